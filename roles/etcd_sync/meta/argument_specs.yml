argument_specs:
  main:
    short_description: Make the members of an etcd cluster equal to the inventory
    description:
      - Creates the cluster, and starts, adds, replaces and removes members. It returns when clients have to be updated; the playbook etcd-sync.yml then runs it again.
    options:
      etcd_sync_destroy:
        type: int
        default: 1
        description: Maximum number of members that one run may remove. With 0 in the inventory, each removal needs `--remove-members`.
      etcd_sync_create:
        type: bool
        default: false
        description: Create an empty cluster if no host has data, even if snapshots of a cluster with this name exist, or it was last seen on other hosts.
      etcd_sync_rename:
        type: bool
        default: false
        description: Give running members the names that `etcd_cluster` and `etcd_seq` now give them. Snapshots with the old name of the cluster stay where they are.
      etcd_sync_confirmed:
        type: bool
        default: false
        description: On a terminal, do not wait ten seconds before a member is removed.
