# Copies missing snapshots to the second location, then deletes the oldest there. A snapshot that is missing on the controller is not
# deleted there.
- name: Copy missing snapshots to the second location
  ansible.builtin.command:
    argv: [sh, -c, "{{ lookup('ansible.builtin.file', role_path ~ '/files/choose.sh') }}\n{{ lookup('ansible.builtin.file', role_path ~ '/files/' ~ ('folder.sh' if etcd_backup_copy is match('/') else 's3.sh' if etcd_backup_copy is match('s3:') else 'rsync.sh')) }}", sh, "{{ etcd_backup_dir }}", "{{ etcd_backup_copy }}", "{{ etcd_cluster }}", "{{ etcd_backup_copy_keep }}", "{{ etcd_backup_passphrase }}"]
  register: etcd_backup_copied
  changed_when: etcd_backup_copied.stdout_lines | default([]) | reject('match', 'plain ') | list | length > 0
  failed_when: false
  environment: "{{ etcd_backup_s3 if etcd_backup_copy is match('s3:') else {} }}"
  delegate_to: localhost
  become: false

- name: Check that the snapshots were copied
  ansible.builtin.assert:
    that: etcd_backup_copied.rc == 0
    fail_msg: >-
      the snapshot is saved on the controller, but cannot be copied to {{ etcd_backup_copy }}:
      {{ etcd_backup_copied.stderr_lines | default([]) | join('; ') or etcd_backup_copied.msg | default('') }}
    quiet: true

- name: Report the snapshots that are not encrypted
  ansible.builtin.debug:
    msg: >-
      WARNING: not encrypted, and so not copied to {{ etcd_backup_copy }}: {{ plain | join(', ') }} in {{ etcd_backup_dir }}
  vars:
    plain: "{{ etcd_backup_copied.stdout_lines | select('match', 'plain ') | map('replace', 'plain ', '') | list }}"
    quorate_summary: true
  when: plain | length > 0
