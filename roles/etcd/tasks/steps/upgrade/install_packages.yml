- name: Find packages that an interrupted run left half installed
  etcd_release_facts:
    packages: "{{ etcd_packages }}"
  register: etcd_halves

- ansible.builtin.import_tasks: ../../access.yml

- ansible.builtin.include_tasks: "../../{{ etcd_do.upgrade.package_file }}"
  when: etcd_next.lacks or etcd_halves.is_unfinished
