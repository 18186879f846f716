# Finds the newest patch version in the packages, for a member that runs an older one of the same minor version.
- name: Copy the packages
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: "{{ etcd_package_cache }}{{ item | basename }}"
    mode: "0644"
  loop: "{{ etcd_debs }}"

- name: Update the package index
  ansible.builtin.apt:
    update_cache: true
    cache_valid_time: 3600
  changed_when: false
  failed_when: false    # without a network, the old index is used
  when: etcd_debs | length == 0 and not etcd_by_dnf    # dnf updates an old index by itself

- name: Get the version of the packages
  etcd_release_facts:
    candidate: "{{ etcd_do.upgrade.candidate }}"
  register: etcd_candidate

- name: Record the newest version
  ansible.builtin.set_fact:
    etcd_newest: "{{ etcd_candidate.offered }}"
