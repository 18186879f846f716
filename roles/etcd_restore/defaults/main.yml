etcd_restore: ""            # name of the cluster, to confirm the restore
etcd_restore_bare: false    # true: the snapshot is a copy of a member's member/snap/db, which has no hash
etcd_restore_new_ca: false  # true: a project without a CA gets a new one, even if a vault has the old one
etcd_restore_bump: auto     # auto: the revision becomes higher than any before. Or a number to add to the snapshot's
