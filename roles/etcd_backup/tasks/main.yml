# Runs after a snapshot, on one host of the cluster. `etcd_backup` is the result of etcd_snapshot.
- name: Copy snapshots to {{ etcd_backup_copy }}
  ansible.builtin.include_tasks: copy.yml
  when: etcd_backup_copy != ''

# A failed test has its own alert.
- block:
    - name: Test the newest snapshot
      ansible.builtin.include_tasks: test.yml
      when: etcd_backup_test | bool
  always:
    - name: Report the age of the newest snapshot
      ansible.builtin.include_tasks: metric.yml
      when: etcd_backup_textfile_dir != ''
