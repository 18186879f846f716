# An admin host gets etcdctl's files unless another tool has such files there. One that is lost must not stop a repair.
- name: Find out who has written etcdctl's files on admin hosts
  ansible.builtin.command:
    argv:
      - sh
      - -c
      # Up to 0.6.0, only a comment in the profile showed that.
      - |
        if [ -e /etc/etcd/quorate-admin.json ] || grep -qs 'written by etcd.yml' /etc/profile.d/etcdctl.sh; then echo quorate
        elif [ -s /etc/profile.d/etcdctl.sh ] || [ -e /etc/etcd/server.key ]; then echo others
        else echo nobody; fi
  loop: "{{ etcd_own_admins }}"
  delegate_to: "{{ item }}"
  register: etcd_admins_seen
  changed_when: false
  check_mode: false
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message

- name: Report the admin hosts that are left out
  ansible.builtin.debug:
    msg: "{{ item }}"
  vars:
    quorate_summary: true
  loop: "{{ etcd_do.admin_files.warnings }}"

- name: Create /etc/etcd on admin hosts
  ansible.builtin.file:
    path: /etc/etcd
    state: directory
    mode: "0755"
  loop: "{{ etcd_do.admin_files.hosts }}"
  delegate_to: "{{ item }}"

- name: Record on admin hosts that etcdctl's files are Quorate's
  ansible.builtin.copy:
    content: "{{ {'version': 1} | to_nice_json }}\n"
    dest: /etc/etcd/quorate-admin.json
    mode: "0644"
  loop: "{{ etcd_do.admin_files.hosts }}"
  delegate_to: "{{ item }}"
