- ansible.builtin.import_tasks: ../../observe.yml
  vars:
    etcd_init: existing

- name: Get the versions of the members
  etcd_info:
  register: etcd_before

- name: Check that the clients can work with the new version
  etcd_client_plan:
    request: upgrade
    release: "{{ etcd_version | string }}"
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker

- name: Check that the new version supports etcd_extra_config
  etcd_settings:
    settings: "{{ etcd_extra_config }}"
    version: "{{ etcd_version }}"
  when: not etcd_keep | bool    # such a member does not get them; the planner checks its own settings

# So that a version that does not exist, or not for this CPU architecture, is found before anything is changed.
- ansible.builtin.include_tasks: ../../fetch.yml
  when: etcd_source != 'package' and etcd_runner.is_unit

- ansible.builtin.include_tasks: ../../postgres/check.yml

- ansible.builtin.import_tasks: ../../image.yml

- name: Get the installed version
  etcd_release_facts:
    process: "{{ etcd_process }}"
    program: "{{ etcd_program }}"
  register: etcd_installed

- name: Check that the installed program runs
  ansible.builtin.assert:
    that: etcd_installed.version != ''
    fail_msg: "{{ inventory_hostname }}: `etcd --version` prints no version for {{ etcd_process.name }}. Nothing was changed"
    quiet: true

- name: Record the versions that the host has and can get
  ansible.builtin.set_fact:
    etcd_installed_release: "{{ etcd_installed.version }}"
    etcd_newest: "{{ etcd_release.version | default('') }}"
