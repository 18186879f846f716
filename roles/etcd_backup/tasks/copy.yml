- name: Copy missing snapshots to the off-site location, and delete old ones there
  etcd_snapshot_sync:
    src: "{{ etcd_backup_dir }}"
    dest: "{{ etcd_backup_copy }}"
    cluster: "{{ etcd_cluster }}"
    keep: "{{ etcd_backup_copy_keep }}"
    retention: "{{ etcd_backup_copy_retention }}"
    encrypted_only: "{{ etcd_backup_passphrase is truthy }}"
    s3_endpoint: "{{ etcd_backup_s3_endpoint }}"
    s3_region: "{{ etcd_backup_s3_region }}"
    s3_access_key: "{{ etcd_backup_s3_access_key }}"
    s3_secret_key: "{{ etcd_backup_s3_secret_key }}"
    s3_ca_file: "{{ etcd_backup_s3_ca_file }}"
  register: etcd_backup_copied

- name: Report the snapshots that are not encrypted
  ansible.builtin.debug:
    msg: "{{ etcd_backup_copied.notes }}"
  vars:
    quorate_summary: true
  when: etcd_backup_copied.notes | length > 0
