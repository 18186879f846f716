etcd_sync_destroy: 1      # maximum number of members that one run may remove; 0: each removal needs --remove-members
etcd_sync_create: false   # true: create an empty cluster, even if snapshots of a cluster with this name exist, or it was seen on other hosts
etcd_sync_rename: false   # true: running members may get other names
etcd_sync_confirmed: false   # true: on a terminal, do not wait before a member is removed
