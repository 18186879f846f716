# The state of etcd on this host; if it has no member yet, how the other hosts run theirs.
- name: Find out how other hosts run their members
  etcd_facts:
    process:
      runtime: "{{ etcd_runtime }}"
      name: "{{ etcd_process.name }}"
    data: "{{ etcd_data }}"
  loop: "{{ etcd_models }}"
  delegate_to: "{{ item }}"
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message
  failed_when: false
  register: etcd_pattern

- name: Find a running member and its data
  etcd_live:
    endpoint: "{{ etcd_me.endpoint }}"
    peer: "{{ etcd_me.peer }}"
    process:
      runtime: "{{ etcd_runtime }}"
      name: "{{ etcd_process.name }}"
      image: "{{ etcd_image }}"
      mounts: "{{ etcd_process.mounts }}"
      like_most: "{{ etcd_process.like_most }}"
    data: "{{ etcd_data }}"
    programs: "{{ etcd_program_paths + [etcd_top ~ '/usr/bin/etcdctl', '/usr/sbin/needrestart'] }}"
    files: [/etc/etcd/etcd.conf, /etc/etcd/quorate.json, /etc/etcd/joining, /etc/etcd/joined, /etc/systemd/system/etcd.service]
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  register: etcd_seen
  when: etcd_runner.has_host   # the process of a stopped pod cannot be inspected

- name: Check that etcd_data is the member's data directory
  ansible.builtin.assert:
    that: etcd_refusal.data == ''
    fail_msg: "{{ etcd_refusal.data }}"
    quiet: true
