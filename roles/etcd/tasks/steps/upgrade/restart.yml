# Only now that the planner has checked the installed release: until then, a host that reboots starts its old one.
- when: etcd_runner.is_unit and not etcd_keep | bool
  block:
    - name: Use the programs of the new release
      ansible.builtin.set_fact:
        etcd_program: "{{ etcd_do.upgrade.program }}"

    - ansible.builtin.import_tasks: ../../unit.yml

    - ansible.builtin.include_tasks: ../../packaged.yml
      when: etcd_source == 'package' and etcd_program_there == etcd_released_program

- ansible.builtin.include_tasks: test_flags.yml
  when: etcd_adopted

# A setting in etcd_extra_config may have another name in the new release.
- ansible.builtin.include_tasks: ../../conf.yml
  vars:
    etcd_init: existing
  when: etcd_extra_config | length > 0 and not etcd_keep | bool and not ansible_check_mode

- ansible.builtin.import_tasks: ../../restart.yml
  vars:
    etcd_turn: "{{ inventory_hostname }}"
