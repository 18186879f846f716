# One timer for each inventory, since a controller may have several.
etcd_backup_inventory: "{{ ansible_inventory_sources | join(',') }}"
etcd_backup_unit: "quorate-backup-{{ etcd_backup_inventory | hash('sha1') | truncate(8, true, '') }}"
etcd_backup_words: >-
  {{ [etcd_backup_place.stdout_lines[2], 'play', playbook_dir ~ '/etcd-backup.yml']
     + ansible_inventory_sources | map('regex_replace', '^', '--inventory=') | list + etcd_backup_arguments }}
etcd_backup_metrics: "{{ etcd_backup_textfile_dir }}/etcd_backup_{{ etcd_cluster }}.prom"
# Environment of rclone, with the settings of a remote named `quorate`.
etcd_backup_s3: >-
  {{ {
       'RCLONE_CONFIG_QUORATE_PROVIDER': 'Other' if etcd_backup_s3_endpoint else 'AWS',
       'RCLONE_CONFIG_QUORATE_ENDPOINT': etcd_backup_s3_endpoint,
       'RCLONE_CONFIG_QUORATE_REGION': etcd_backup_s3_region,
       'RCLONE_CONFIG_QUORATE_ENV_AUTH': 'true' if etcd_backup_s3_access_key == '' else 'false',
       'RCLONE_CONFIG_QUORATE_ACCESS_KEY_ID': etcd_backup_s3_access_key,
       'RCLONE_CONFIG_QUORATE_SECRET_ACCESS_KEY': etcd_backup_s3_secret_key,
       'RCLONE_CA_CERT': etcd_backup_s3_ca_file
     } | dict2items | rejectattr('value', 'equalto', '') | items2dict }}
