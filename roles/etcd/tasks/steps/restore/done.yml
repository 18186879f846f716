# Until all voters have this line, the same command only finishes the restore. Afterwards, it restores the snapshot again.
- name: Record that the restore has finished
  ansible.builtin.lineinfile:
    path: "{{ etcd_data }}/.restored"
    line: finished
  changed_when: false
  when: etcd_runner.has_host and not etcd_learner | default(false) | bool and not ansible_check_mode
