# If etcd_data were changed for an existing member, it would keep running, but would not find its data at its next start.
- name: Find the data directory of the member
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        there=$(sed -n 's/^data-dir: *//p' /etc/etcd/etcd.conf 2>/dev/null | tr -d "\"'")
        [ ! -d "$there/member" ] || [ "$there" -ef "$1" ] || echo "$there"
      - sh
      - "{{ etcd_data }}"
  register: etcd_folder
  changed_when: false
  check_mode: false
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message

- name: Check that etcd_data is this directory
  ansible.builtin.assert:
    that: there == ''
    fail_msg: >-
      {{ inventory_hostname }}: the member has its data in {{ there }}, but etcd_data is {{ etcd_data }}: it would not find its data at its next start.
      /etc/etcd/etcd.conf was not changed. Set `etcd_data: {{ there }}` in the inventory. To use another directory, remove the member and add it again
    quiet: true
  vars:
    there: "{{ etcd_folder.stdout | default('') }}"   # an unreachable host has no output, and fail_msg is rendered in any case
