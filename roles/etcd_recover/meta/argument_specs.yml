argument_specs:
  main:
    short_description: Recover an etcd cluster that has lost its majority
    description:
      - Finds the newest copy of the data, and creates a new cluster from it. Without etcd_recover, it only reports which data is left.
    options:
      etcd_recover:
        type: str
        default: ""
        description: Name of the cluster, to confirm its recovery.
      etcd_fenced:
        type: str
        default: ""
        description: Unreachable hosts, separated by commas, to confirm that etcd is stopped there, and stays stopped. A member that is not in the inventory is named by its address.
      etcd_recover_copy:
        type: bool
        default: true
        description: Keep a copy of the data from which the new cluster is created.
      etcd_new_addresses:
        type: bool
        default: false
        description: Write the new addresses of hosts into the settings and certificates of imported members.
