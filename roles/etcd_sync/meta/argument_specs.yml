argument_specs:
  main:
    short_description: Make the members of an etcd cluster equal to the inventory
    description:
      - Creates the cluster, and starts, adds, replaces and removes members. It returns when clients have to be updated; the playbook etcd-sync.yml then runs it again.
    options:
      etcd_sync_destroy:
        type: int
        default: 1
        description: Maximum number of members that one run may remove.
      etcd_sync_create:
        type: bool
        default: false
        description: Create an empty cluster if no host has data, even if snapshots of a cluster with this name exist.
