# Installs the program with which a member's backup timer reaches the off-site location.
- vars:
    etcd_copier: "{{ 'rclone' if etcd_backup_copy is match('s3://') else 'rsync' }}"
  block:
    - name: Look for the program that copies backups
      ansible.builtin.command:
        argv: [sh, -c, 'PATH=/usr/local/bin:/usr/bin:/bin; command -v "$1" || true', sh, "{{ etcd_copier }}"]
      register: etcd_copier_found
      changed_when: false
      check_mode: false

    - name: Install the program that copies backups
      environment:
        NEEDRESTART_SUSPEND: "1"    # it would restart an imported member whose libraries were replaced earlier
      ansible.builtin.package:
        name: "{{ etcd_copier }}"
        update_cache: true
      when: etcd_copier_found.stdout == ''
