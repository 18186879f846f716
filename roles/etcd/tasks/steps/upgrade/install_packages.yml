- name: Find packages that an interrupted run left half installed
  etcd_release_facts:
    packages: "{{ etcd_packages }}"
  register: etcd_halves

- ansible.builtin.import_tasks: ../../access.yml

- ansible.builtin.include_tasks: "../../{{ etcd_do.upgrade.package_file }}"
  when:
    - etcd_next.lacks or etcd_halves.is_unfinished
    - etcd_debs | length > 0 or etcd_do.upgrade.program is not match('/(usr/local|opt|home|srv)/')    # no repository has that program
