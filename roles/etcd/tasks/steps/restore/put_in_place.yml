- name: Move the old data aside, and the new data into place
  etcd_volume:
    action: place
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"
