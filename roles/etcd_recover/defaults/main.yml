etcd_recover: ""      # name of the cluster, to confirm its recovery
etcd_fenced: ""       # unreachable hosts, separated by commas: confirms that etcd is stopped there, and stays stopped
etcd_recover_copy: true   # false: keep no copy of the data from which the new cluster is created, for a disk without room for it
etcd_new_addresses: false   # true: write the new addresses of hosts into the settings and certificates of imported members
