# Upgrades one member: installs the programs, checks their release, and restarts the member. The next one follows once this one is healthy.
- name: Find packages that an interrupted run left half installed
  ansible.builtin.command:
    argv: "{{ (['sh', '-c', etcd_rpm_leftovers ~ ' | sed \"s/^/Status: install ok half-installed /\"', 'sh'] if etcd_by_dnf else ['dpkg', '-s']) + etcd_packages }}"
  register: etcd_halves
  changed_when: false
  failed_when: false
  check_mode: false
  when: inventory_hostname == etcd_turn and etcd_source == 'package' and etcd_runtime == 'systemd'

- name: Install the release on {{ etcd_turn }}
  ansible.builtin.include_role:
    name: etcd
    tasks_from: "{{ 'programs' if etcd_source != 'package' else 'rpms' if etcd_by_dnf else 'packages' }}"
  when: inventory_hostname == etcd_turn and (etcd_lacks or etcd_halves.stdout | default('') is search(' ok (half-|unpacked|triggers-)')) and etcd_runtime == 'systemd'

- name: Allow packages to start services again on {{ etcd_turn }}
  ansible.builtin.include_role:
    name: etcd
    tasks_from: allow
  when: inventory_hostname == etcd_turn

- name: Get the installed release of {{ etcd_turn }}
  ansible.builtin.command:
    argv: "{{ ['/usr/bin/etcd', '--version'] if etcd_source == 'package' and etcd_runtime == 'systemd' else etcd_version_of }}"
  register: etcd_installed
  changed_when: false
  failed_when: etcd_installed.rc | default(1) != 0 and not ansible_check_mode    # in check mode, the package may not be there yet
  check_mode: false
  when: inventory_hostname == etcd_turn

- name: Check that it is the requested release
  ansible.builtin.assert:
    that: ansible_check_mode or (etcd_installed.stdout_lines[0].split() | last ~ '.').startswith(etcd_version ~ '.')
    fail_msg: >-
      {{ inventory_hostname }} has {{ etcd_installed.stdout_lines[0] }}, not {{ etcd_version }}, which {{ 'its package repositories do' if etcd_runtime == 'systemd' else 'the image ' ~ etcd_image ~ ' does' }} not have.
      This member was not restarted. Set {{ 'etcd_debs to the packages of that release, or use an official release with etcd_source: release' if etcd_runtime == 'systemd' else 'etcd_image to an image of that release' }}
    quiet: true
  when: inventory_hostname == etcd_turn

- name: Check that the release cannot corrupt data
  ansible.builtin.assert:
    that: etcd_installed.stdout | default('') is not search('Version[:] *3[.]5[.][012]\\s')
    fail_msg: >-
      {{ inventory_hostname }} has {{ etcd_installed.stdout_lines[0] }}, which can corrupt data in a crash. This member was not restarted. Before it restarts, set
      {{ 'etcd_debs to packages of a later 3.5' if etcd_runtime == 'systemd' else 'etcd_image to an image of a later 3.5' }}
    quiet: true
  when: inventory_hostname == etcd_turn

# Only after the release of the package is checked: until then, a host that reboots starts its old release.
- name: Use the programs of the package on {{ etcd_turn }}
  ansible.builtin.set_fact:
    etcd_program: /usr/bin/etcd
  when: inventory_hostname == etcd_turn and etcd_runtime == 'systemd' and etcd_source == 'package'

# the unit has the path of the programs; after an interrupted run, it may still have the old one
- name: Write the unit of {{ etcd_turn }}
  ansible.builtin.include_role:
    name: etcd
    tasks_from: unit
  when: inventory_hostname == etcd_turn and etcd_runtime == 'systemd' and not etcd_keep | bool

- name: Remove the programs of the official release from the path of {{ etcd_turn }}
  ansible.builtin.include_role:
    name: etcd
    tasks_from: packaged
  when: inventory_hostname == etcd_turn and etcd_runtime == 'systemd' and etcd_source == 'package' and etcd_program_there == etcd_released_program

# etcd exits if it does not support a flag. It checks the flags before it prints its version, so the next task can test them.
- name: Read the flags of a unit that Quorate did not write
  ansible.builtin.command:
    argv: [sh, -c, "systemctl show -p ExecStart --value \"$1\" | sed -n 's/.*argv[[]]=\\([^;]*\\);.*/\\1/p'", sh, "{{ etcd_unit }}"]
  register: etcd_unit_flags
  changed_when: false
  failed_when: false
  check_mode: false
  when: inventory_hostname == etcd_turn and etcd_runtime == 'systemd' and etcd_keep | bool

- name: Test the flags with the new release
  ansible.builtin.command:
    argv: "{{ etcd_version_of[:-1] + flags + ['--version'] }}"
  vars:
    flags: "{{ (etcd_unit_flags.stdout | default('', true)).split()[1:] | reject('match', '[$]') | list if etcd_runtime == 'systemd' else etcd_seen.process.shape.argv[1:] }}"
  register: etcd_flags
  changed_when: false
  failed_when: false
  check_mode: false
  when:
    - inventory_hostname == etcd_turn
    - etcd_keep | bool if etcd_runtime == 'systemd' else etcd_contained and etcd_foreign and (etcd_seen.process.shape.argv | default([''], true))[0] is search('(^|/)etcd$')

- name: Check that the new release supports the flags
  ansible.builtin.assert:
    that: etcd_flags.rc | default(0) == 0
    fail_msg: >-
      {{ inventory_hostname }}: etcd {{ etcd_version }} does not support a flag of {{ etcd_process.name }}: {{ etcd_flags.stderr_lines | default([]) | first | default('') }}.
      This member was not restarted. Remove the flag from {{ 'the unit' if etcd_runtime == 'systemd' else 'the container' }}, then run the same command again
    quiet: true
  when: inventory_hostname == etcd_turn

# a setting in etcd_extra_config may have another name in the new release
- name: Write the configuration of {{ etcd_turn }} for the new release
  ansible.builtin.include_role:
    name: etcd
    tasks_from: conf
  vars:
    etcd_init: existing
  when: inventory_hostname == etcd_turn and etcd_extra_config | length > 0 and not etcd_keep | bool and not ansible_check_mode

- name: Restart {{ etcd_turn }}
  ansible.builtin.include_role:
    name: etcd
    tasks_from: restart
