# During a reload, PostgreSQL keeps its primary and its connections. Some settings take effect only at the next start. An earlier run may have
# been interrupted before the reload, so the times of the files are compared, too. If Patroni is stopped, it is not started.
- name: Find files that Patroni has not loaded yet
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        systemctl -q is-active patroni || { echo stopped; exit; }
        # before version 247, systemd prints only seconds; a program is started or reloaded right after its file is written
        moment() {
          systemctl show --timestamp=us+utc -p "$1" --value patroni 2>/dev/null ||
            TZ=UTC systemctl show -p "$1" --value patroni | sed 's/ UTC$/.999999 UTC/'
        }
        started=$(moment ExecMainStartTimestamp)
        [ -z "$(find /run/patroni-had-login -newermt "$started" 2>/dev/null)" ] || { echo keeps its login; exit; }
        since=$(moment StateChangeTimestamp) && [ -n "$since" ] || exit 0
        find /etc/patroni/config.yml /etc/patroni/tls -type f -newermt "$since"
  register: pg_unread
  changed_when: false
  check_mode: false

# Not right after a start: until Patroni handles SIGHUP, the signal kills it.
- name: Reload Patroni if its configuration or certificates have changed
  ansible.builtin.systemd_service:
    name: patroni
    state: reloaded
  when:
    - pg_unread.stdout not in ['stopped', 'keeps its login']
    - pg_unread.stdout != '' or pg_conf | default({}) is changed or pg_certs | default({}) is changed
    - pg_start_primary | default({}) is not changed
    - pg_start_replica | default({}) is not changed
