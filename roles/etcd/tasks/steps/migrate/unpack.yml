# Into a temporary directory: etcd must not start with this data before the cluster has the new address.
- ansible.builtin.import_tasks: ../../dir.yml

- name: Give the data directory to the member's user
  ansible.builtin.file:
    path: "{{ etcd_data }}"
    state: directory
    owner: "{{ etcd_owner }}"
    group: "{{ etcd_group }}"

- ansible.builtin.import_tasks: ../../aside.yml

- name: Copy the archive to the new host
  ansible.builtin.copy:
    src: "{{ etcd_stage }}"
    dest: "{{ etcd_beside }}.tar"
    mode: "0600"

- name: Unpack the archive
  etcd_volume:
    action: unpack
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"

# before the start: a member that starts with an address that the others do not have only looks healthy
- name: Update the address of the member in the cluster
  etcd_member:
    state: updated
    id: "{{ etcd_next.id }}"
    peer: "{{ etcd_me.peer }}"
