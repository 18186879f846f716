# The path may be relative to the current folder or to the inventory's.
etcd_restore_source: "{{ [etcd_snapshot, inventory_dir ~ '/' ~ etcd_snapshot] | select('exists') | first | default(etcd_snapshot) }}"
etcd_restore_file: "{{ etcd_file.src }}"    # after a download from the second location
# The new data, until it is moved into place. In check mode, the data of an earlier run is not really deleted.
etcd_restore_staged: "{{ etcd_beside }}.{{ 'planned' if ansible_check_mode else 'restored' }}"
