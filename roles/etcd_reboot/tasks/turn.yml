# One host of a reboot.
- when: etcd_reboot_playbook == ''
  block:
    - ansible.builtin.import_tasks: switch.yml
    - ansible.builtin.import_tasks: away.yml
      vars:
        etcd_goes_for: reboot
    - ansible.builtin.import_tasks: returned.yml

- ansible.builtin.include_tasks: patch.yml
  when: etcd_reboot_playbook != ''

- name: Record that this host has had its turn
  etcd_client_plan:
    request: rebooted
    round: "{{ etcd_reboots.round }}"
    is_last: "{{ not etcd_reboots.continues and inventory_hostname == etcd_reboots.turns[-1].host }}"
