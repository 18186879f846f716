- ansible.builtin.include_tasks: "{{ etcd_do.upgrade.file }}"
  vars:
    etcd_tries_release: true

- ansible.builtin.import_tasks: ../../allow.yml

- name: Get the installed version
  etcd_release_facts:
    program: "{{ etcd_do.upgrade.program }}"
  register: etcd_installed

- name: Check that the installed program runs
  ansible.builtin.assert:
    that: etcd_installed.version != '' or ansible_check_mode
    fail_msg: "{{ inventory_hostname }}: {{ etcd_do.upgrade.program }} --version prints no version. The member was not restarted"
    quiet: true
  vars:
    quorate_code: E0431

- name: Record the installed version
  ansible.builtin.set_fact:
    etcd_installed_release: "{{ etcd_installed.version }}"
