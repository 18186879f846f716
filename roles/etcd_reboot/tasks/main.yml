- name: Check that a service manager runs the member
  ansible.builtin.assert:
    that: etcd_runtime | default('') != 'process'
    fail_msg: "this playbook does not support etcd_runtime process: it needs a service manager. Use hosts with systemd. Nothing was changed"
    quiet: true

- name: Check that the clusters survive the reboots, and plan their order
  etcd_client_plan:
    request: reboot
    hosts: "{{ ansible_play_hosts_all }}"
    playbook: "{{ etcd_reboot_playbook }}"
  register: etcd_reboots
  vars:
    quorate_summary: true
  run_once: true

- name: Check the playbook
  etcd_plan:
    request: playable
    cluster: "{{ etcd_reboots.turns[0].clusters[0].name }}"
    file: "{{ etcd_reboot_playbook }}"
    hosts: "{{ etcd_reboots.turns | map(attribute='host') | list }}"
  register: etcd_playable
  when: etcd_reboot_playbook != '' and etcd_reboots.turns != []
  run_once: true

- name: Report the order
  ansible.builtin.debug:
    msg: "order of the {{ 'hosts' if etcd_reboot_playbook else 'reboots' }}: {{ etcd_reboots.turns | map(attribute='host') | join(', ') }}"
  vars:
    quorate_summary: true
  run_once: true

- name: Give one host after another its turn
  ansible.builtin.include_tasks:
    file: turn.yml
    apply:
      when: inventory_hostname == etcd_turn_of.host
  loop: "{{ etcd_reboots.turns }}"
  loop_control:
    loop_var: etcd_turn_of
    label: "{{ etcd_turn_of.host }}"

- name: Continue with the other hosts
  ansible.builtin.include_tasks: main.yml
  when: etcd_reboots.continues and not ansible_check_mode
