# The file has times, not ages, so that it stays correct while no playbook runs. Alert rules compare them with the current time.
- name: Get the size and time of the snapshot
  ansible.builtin.stat:
    path: "{{ etcd_backup.dest }}"
    get_checksum: false
  register: etcd_backup_file
  delegate_to: localhost
  become: false

- name: Write the metrics of the newest snapshot
  ansible.builtin.copy:
    content: |
      # HELP etcd_backup_last_success_timestamp_seconds Time when the newest snapshot of a cluster was saved, in seconds since 1970.
      # TYPE etcd_backup_last_success_timestamp_seconds gauge
      etcd_backup_last_success_timestamp_seconds{cluster={{ etcd_cluster | to_json }}} {{ etcd_backup_file.stat.mtime | int }}
      # HELP etcd_backup_size_bytes Size of the newest snapshot.
      # TYPE etcd_backup_size_bytes gauge
      etcd_backup_size_bytes{cluster={{ etcd_cluster | to_json }}} {{ etcd_backup_file.stat.size }}
      # HELP etcd_backup_other_data 1 if the cluster had another ID or a higher revision before.
      # TYPE etcd_backup_other_data gauge
      etcd_backup_other_data{cluster={{ etcd_cluster | to_json }}} {{ etcd_backup.other_data | default(false) | int }}
      {% if tested or etcd_backup_test | bool %}
      # HELP etcd_backup_last_test_timestamp_seconds Time when a snapshot of the cluster was last restored as a test, in seconds since 1970.
      # TYPE etcd_backup_last_test_timestamp_seconds gauge
      etcd_backup_last_test_timestamp_seconds{cluster={{ etcd_cluster | to_json }}} {{ tested or 0 }}
      {% endif %}
    dest: "{{ etcd_backup_metrics }}"
    mode: "0644"
  vars:
    earlier: "{{ lookup('ansible.builtin.file', etcd_backup_metrics, errors='ignore') | default('', true) }}"
    tested: "{{ etcd_backup_tested | default(earlier | regex_findall('(?m)^etcd_backup_last_test_timestamp_seconds.* (.*)') | join) }}"
  delegate_to: localhost
  become: false
