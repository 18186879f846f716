argument_specs:
  main:
    short_description: Restore an etcd cluster from a snapshot
    description:
      - All members get the data of the snapshot. Their present data is moved aside.
    options:
      etcd_snapshot:
        type: str
        description: Snapshot, a file on the controller or in the second location.
      etcd_restore:
        type: str
        default: ""
        description: Name of the cluster, to confirm the restore.
      etcd_restore_bare:
        type: bool
        default: false
        description: The snapshot is a copy of a member's `member/snap/db`, which has no hash.
      etcd_restore_new_ca:
        type: bool
        default: false
        description: Create a new CA if the project has none, even if a vault has the old one. All clients need new certificates then.
      etcd_restore_bump:
        type: str
        default: auto
        description: With `auto`, the revision becomes higher than any before, so that watchers notice the restore. A number is added to the snapshot's revision instead.
