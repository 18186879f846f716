- name: Try the new version with a copy of the data
  etcd_trial:
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
    program: "{{ etcd_do.upgrade.program if etcd_runner.is_unit and not etcd_keep | bool else omit }}"
    reload: true
  register: etcd_trial
  when: not ansible_check_mode

- name: Check that the new version starts
  ansible.builtin.assert:
    that: etcd_trial.refusal | default('') == ''
    fail_msg: >-
      {{ inventory_hostname }}: etcd {{ etcd_version }} does not start with the member's settings and a copy of its data: {{ etcd_trial.refusal | default('') }}.
      The member keeps running with its old version. `{{ lookup('quorate.command', 'doctor') }}` shows whether it would start again, and what makes it so
    quiet: true

# Only now that the planner has checked the installed version: until then, a host that reboots starts its old one.
- when: etcd_runner.is_unit and not etcd_keep | bool
  block:
    - name: Use the programs of the new version
      ansible.builtin.set_fact:
        etcd_program: "{{ etcd_do.upgrade.program }}"

    - ansible.builtin.import_tasks: ../../unit.yml

    - ansible.builtin.include_tasks: ../../packaged.yml
      when: etcd_source == 'package' and etcd_program_there == etcd_released_program

# The corruption checks, and settings in etcd_extra_config, may have other names in the new version.
- ansible.builtin.include_tasks: ../../conf.yml
  vars:
    etcd_init: existing
    etcd_checks_release: "{{ etcd_version | string }}"
    etcd_checks_renamed: >-
      {{ etcd_version | string is match('3[.]7') and 'experimental-initial-corrupt-check' in etcd_noted or
         etcd_version | string is match('3[.]5') and 'InitialCorruptCheck' in etcd_noted }}
  when: (etcd_extra_config | length > 0 or etcd_checks_renamed | bool) and not etcd_keep | bool and not ansible_check_mode

- ansible.builtin.import_tasks: ../../restart.yml
  vars:
    etcd_changes_release: true    # the former program may not read the data any more
    etcd_turn: "{{ inventory_hostname }}"
