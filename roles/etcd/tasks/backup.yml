# Before members are added or removed, so that a mistake can be undone.
- name: Save a snapshot, unless a recent one exists
  etcd_snapshot:
    dest: "{{ etcd_backup_dir }}/"
    compress: "{{ etcd_backup_compress }}"
    max_age: "{{ etcd_backup_before }}"
    passphrase_file: "{{ etcd_backup_passphrase or omit }}"
  when: etcd_backup_before | int > 0
