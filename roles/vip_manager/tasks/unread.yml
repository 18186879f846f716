# vip-manager reads its files only when it starts. An earlier run may have been interrupted before the restart, so the times of the files are compared.
- name: Find files that vip-manager has not loaded yet
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        systemctl -q is-active vip-manager || { echo stopped; exit; }
        # before version 247, systemd prints only seconds; a program is started or reloaded right after its file is written
        moment() {
          systemctl show --timestamp=us+utc -p "$1" --value vip-manager 2>/dev/null ||
            TZ=UTC systemctl show -p "$1" --value vip-manager | sed 's/ UTC$/.999999 UTC/'
        }
        since=$(moment ActiveEnterTimestamp) && [ -n "$since" ] || exit 0
        find /etc/default/vip-manager.yml /etc/systemd/system/vip-manager.service /etc/patroni/tls -type f -newermt "$since"
  register: pg_vip_unread
  changed_when: false
  check_mode: false

# The host that has it restarts last.
- name: Check whether the host has the virtual IP
  ansible.builtin.command:
    argv: [ip, -o, address, show, to, "{{ pg_vip_address | split('/') | first }}"]
  register: pg_vip_held
  changed_when: false
  failed_when: false
  check_mode: false
