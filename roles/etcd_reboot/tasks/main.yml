- name: Check that a service manager runs the member
  ansible.builtin.assert:
    that: etcd_runtime | default('') != 'process'
    fail_msg: "this playbook does not support etcd_runtime process: it needs a service manager. Use hosts with systemd. Nothing was changed"
    quiet: true

- name: Check that the clusters survive the reboots, and plan their order
  etcd_client_plan:
    request: reboot
    hosts: "{{ ansible_play_hosts_all }}"
  register: etcd_reboots
  vars:
    quorate_summary: true
  run_once: true

- name: Report the order
  ansible.builtin.debug:
    msg: "order of the reboots: {{ etcd_reboots.turns | map(attribute='host') | join(', ') }}"
  vars:
    quorate_summary: true
  run_once: true

- name: Reboot one host after another
  ansible.builtin.include_tasks:
    file: turn.yml
    apply:
      when: inventory_hostname == etcd_reboot_turn.host
  loop: "{{ etcd_reboots.turns }}"
  loop_control:
    loop_var: etcd_reboot_turn
    label: "{{ etcd_reboot_turn.host }}"
