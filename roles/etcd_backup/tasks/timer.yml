# The timer runs the same command as a person would, as the same user and in the same folder.
- name: Get the user, the folder and the program of this run
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        id -un; pwd
        own=$(readlink -f "/proc/$PPID/exe"); case ${own##*/} in quorate*) echo "$own" ;; *) command -v quorate ;; esac
        [ -d /run/systemd/system ] || exit 3
        [ -z "$1" ] || systemd-analyze calendar "$1" >/dev/null
      - sh
      - "{{ etcd_backup_schedule }}"
    chdir: "{{ lookup('ansible.builtin.env', 'PWD') }}"
  register: etcd_backup_place
  changed_when: false
  failed_when: etcd_backup_place.rc not in [0, 3]
  check_mode: false
  become: false
  delegate_to: localhost
  run_once: true

- name: Check that the controller runs systemd
  ansible.builtin.assert:
    that: etcd_backup_place.rc == 0
    fail_msg: >-
      the timer for backups runs on this machine, which does not run systemd. Nothing was changed. Run the same command on a machine
      that does, or set etcd_backup_on_members (see quorate backup --help), or let cron run: cd {{ lookup('ansible.builtin.env', 'PWD') | quote }} && quorate backup
    quiet: true
  run_once: true

- delegate_to: localhost
  run_once: true
  block:
    - name: Become root on the controller
      ansible.builtin.ping:
      become: true
  rescue:
    - name: Report that the timer needs root
      ansible.builtin.fail:
        msg: >-
          the timer for backups is a unit of this machine, and sudo has failed here. Nothing was changed. If sudo needs a password, add -K.
          Otherwise let the members save the snapshots: quorate backup --help describes etcd_backup_on_members
      become: false

- when: etcd_backup_schedule != ''
  delegate_to: localhost
  run_once: true
  block:
    - name: Check whether the last run of the timer has failed
      ansible.builtin.command:
        argv: [systemctl, is-failed, "{{ etcd_backup_unit }}.service"]
      register: etcd_backup_failed
      changed_when: false
      failed_when: false
      check_mode: false

    - ansible.builtin.import_tasks: trial.yml
      vars:
        etcd_backup_service: "{{ lookup('ansible.builtin.template', 'etcd-backup.service.j2') | trim }}"
        etcd_backup_installed: "/etc/systemd/system/{{ etcd_backup_unit }}.service"
      when: >-
        etcd_backup_failed.rc == 0 or etcd_backup_installed is not exists or lookup('ansible.builtin.file', etcd_backup_installed) != etcd_backup_service

    - name: Write the units of the timer
      ansible.builtin.template:
        src: "{{ item }}.j2"
        dest: "/etc/systemd/system/{{ etcd_backup_unit }}.{{ item | regex_replace('.*[.]', '') }}"
        mode: "0644"
      loop: [etcd-backup.service, etcd-backup.timer]
      register: etcd_backup_units
      become: true

    # an earlier run may have been interrupted before systemd was reloaded
    - name: Check whether systemd has loaded the units
      ansible.builtin.command:
        argv: [systemctl, show, -p, NeedDaemonReload, --value, "{{ etcd_backup_unit }}.service", "{{ etcd_backup_unit }}.timer"]
      register: etcd_backup_unread
      changed_when: false
      check_mode: false

    - name: Start the timer
      ansible.builtin.systemd_service:
        name: "{{ etcd_backup_unit }}.timer"
        state: "{{ 'restarted' if due else 'started' }}"
        enabled: true
        daemon_reload: "{{ due }}"
      vars:
        due: "{{ etcd_backup_units is changed or 'yes' in etcd_backup_unread.stdout }}"
      become: true

- name: Remove the timer
  ansible.builtin.command:
    argv: [sh, -c, 'systemctl disable --now "$1.timer" && rm "/etc/systemd/system/$1.timer" "/etc/systemd/system/$1.service" && systemctl daemon-reload', sh, "{{ etcd_backup_unit }}"]
    removes: "/etc/systemd/system/{{ etcd_backup_unit }}.timer"
  become: true
  when: etcd_backup_schedule == ''
  delegate_to: localhost
  run_once: true
