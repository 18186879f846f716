- name: Create the directory for temporary data inside the mount point
  ansible.builtin.file:
    path: "{{ etcd_beside | dirname }}"
    state: directory
    mode: "0700"
  when: etcd_beside != etcd_data
