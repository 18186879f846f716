# A unit lacks the environment of the user's shell. The backup is tried in a temporary unit, so that a timer that works stays as it is.
- name: Try the backup as the timer runs it
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        unit=trial-$1.service log=/run/trial-$1.log
        trap 'rm -f "/run/systemd/system/$unit" "$log"; systemctl reset-failed "$unit" 2>/dev/null; systemctl daemon-reload' EXIT
        install -m 600 /dev/null "$log" && { cat; echo "StandardOutput=append:$log"; } >"/run/systemd/system/$unit" || exit
        systemctl daemon-reload && systemctl start "$unit" 2>/dev/null && { systemctl reset-failed "$1.service" 2>/dev/null; exit 0; }
        grep -m 1 -A 4 -E '^(error|fatal|refused)' "$log" || tail -n 8 "$log" | grep . || journalctl -o cat -n 5 -u "$unit"
        exit 1
      - sh
      - "{{ etcd_backup_unit }}"
    stdin: "{{ lookup('ansible.builtin.template', 'etcd-backup.service.j2', template_vars={'etcd_backup_trial': true}) }}"
  register: etcd_backup_tried
  failed_when: false
  become: true

- name: Check that the timer can save a snapshot
  ansible.builtin.assert:
    that: etcd_backup_tried.rc | default(0) == 0
    fail_msg: >-
      the backup fails when systemd runs it, so the timer was not set up or changed. A unit has neither the variables nor the SSH agent
      of your shell: use --vault-password-file and --private-key, and set the keys of S3 in the inventory. The run reported:
      {{ etcd_backup_tried.stdout | default('') }} {{ etcd_backup_tried.stderr | default('') }}
    quiet: true
