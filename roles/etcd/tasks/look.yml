# The state of etcd on this host; if it has no member yet, how the other hosts run theirs.
- name: Find out how other hosts run their members
  etcd_facts:
    process:
      runtime: "{{ etcd_runtime }}"
      name: "{{ etcd_process.name }}"
    data: "{{ etcd_data }}"
  loop: "{{ etcd_rest }}"
  delegate_to: "{{ item }}"
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message
  failed_when: false
  register: etcd_pattern
  when: etcd_runtime not in ['systemd', 'statefulset']

- name: Find a running member and its data
  etcd_live:
    endpoint: "{{ etcd_me.endpoint }}"
    peer: "{{ etcd_me.peer }}"
    process:
      runtime: "{{ etcd_runtime }}"
      name: "{{ etcd_process.name }}"
      image: "{{ etcd_image }}"
      mounts: "{{ etcd_process.mounts }}"
      like_most: "{{ etcd_likes }}"
    data: "{{ etcd_data }}"
    programs: "{{ etcd_program_paths }}"
    files: [/etc/etcd/etcd.conf, /etc/etcd/joining]
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  register: etcd_seen
  when: etcd_runtime != 'statefulset'   # the process of a stopped pod cannot be inspected

- name: Check that etcd_data is the member's data directory
  ansible.builtin.assert:
    that: not etcd_foreign or there in ['', etcd_data]
    fail_msg: >-
      {{ inventory_hostname }}: {{ etcd_process.name }} has its data in {{ there }}, but etcd_data is {{ etcd_data }}.
      Nothing was changed. Set `etcd_data: {{ there }}` in the inventory
    quiet: true
  vars:
    there: "{{ etcd_seen.process.data | default('') }}"
  when: etcd_runtime not in ['systemd', 'statefulset']
