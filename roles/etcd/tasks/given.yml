# Only for a new cluster: a member that joins gets the version of the others.
- name: Get the version of the new cluster
  etcd_release_facts:
    process: "{{ etcd_process }}"
    program: "{{ etcd_program }}"
  register: etcd_given
  when: etcd_new

- name: Report the version of the new cluster
  ansible.builtin.debug:
    msg: "{{ etcd_do.given }}"
  vars:
    quorate_summary: true
  when: etcd_do.given != ''
