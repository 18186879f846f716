# If a snapshot was restored on this host only, a separate cluster runs at the member's address.
- name: Check with the guard that the separate cluster on this host may be purged
  etcd_guard:
    step: purge
    hosts: ["{{ inventory_hostname }}"]
    members: "{{ {inventory_hostname: etcd_me} }}"

- name: Stop the separate cluster on this host
  etcd_service:
    state: stopped
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
