# A member that Quorate did not set up gets new data and nothing else. So it has to start with this data as it is configured.
- name: Look for the unit
  ansible.builtin.command:
    argv: [sh, -c, 'systemctl cat -- "$1" >/dev/null 2>&1 || echo missing', sh, "{{ etcd_process.name }}"]
  register: etcd_unit_is
  changed_when: false
  check_mode: false
  when: etcd_runner.is_unit

- name: Check that the container has its data in a volume
  ansible.builtin.assert:
    that: etcd_seen.process.lacks_volume | default('', true) == ''
    fail_msg: >-
      the container {{ etcd_container }} has its data in no volume, so Quorate cannot replace it. Nothing was changed. Create the
      container again with a volume at {{ etcd_seen.process.lacks_volume | default('') }}, and run the same command again
    quiet: true
  when: etcd_runner.is_container

- name: Get the members of the cluster
  etcd_info:
  register: etcd_before

- name: Check that the member can start with restored data
  ansible.builtin.assert:
    that: etcd_refusal.restore == ''
    fail_msg: "{{ etcd_refusal.restore }}"
    quiet: true
