# The new address is written to the member list before the member starts: otherwise it would look healthy, although the others cannot
# connect to it.
- ansible.builtin.import_tasks: ../look.yml
- ansible.builtin.import_tasks: ../urls.yml
  vars:
    etcd_readdress: true

- name: Let the member listen for peers with TLS
  etcd_setting:
    settings:
      listen-peer-urls: "{{ etcd_next.listen }}"
    suffix: .before-tls
    hide_copy: true
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
  when: etcd_next.listen is defined

- name: Stop the member at its old address
  etcd_service:
    state: stopped
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- name: Update the address of the member in the cluster
  etcd_member:
    state: updated
    id: "{{ etcd_next.id }}"
    peer: "{{ etcd_me.peer }}"

- ansible.builtin.import_tasks: start.yml
