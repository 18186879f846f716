# Checks whether a member of the installed version can join. etcd rejects a member with an older version than the cluster's, but only
# after it was added to the member list. So this runs before anything is announced or removed.
#
#   etcd_before    state of the cluster, from etcd_info
- name: Get the installed version
  etcd_release_facts: &installed
    process: "{{ etcd_process }}"
    program: "{{ etcd_program }}"
  register: etcd_has_release

- name: Record the version of the cluster
  ansible.builtin.set_fact:
    etcd_cluster_release: "{{ etcd_do.release.of_cluster }}"

- name: Install a newer version
  ansible.builtin.include_tasks: "{{ etcd_release_file }}"
  loop: "{{ etcd_do.release.files }}"
  loop_control:
    loop_var: etcd_release_file

- name: Get the installed version again
  etcd_release_facts: *installed
  register: etcd_has_newer_release
  when: etcd_do.release.files != []

- ansible.builtin.import_tasks: allow.yml
  when: etcd_runner.is_unit

- name: Check that a member of this version can join
  ansible.builtin.assert:
    that: etcd_do.release.refusal == ''
    fail_msg: "{{ etcd_do.release.refusal }}"
    quiet: true
