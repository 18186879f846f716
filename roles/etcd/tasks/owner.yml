# A member that Quorate did not set up may run as any user. Its data shows which one; if that is lost, its container, pod or unit does.
# The result is in etcd_owner and etcd_group.
- name: Find the user of a member that Quorate did not set up
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        data=$1 user=$2 unit=$3
        owner() { stat -Lc %u:%g "$@" 2>/dev/null; }
        [ -z "$unit" ] || user=$(systemctl show -p User --value -- "$unit")
        {
          owner "$data/member"
          case $user in
            [0-9]*:[0-9]*) echo "$user" ;;
            [0-9]*) echo "${user%%:*}:0" ;;
            ?*) [ -z "$unit" ] || getent passwd "$user" | cut -d: -f3,4 ;;
          esac
          owner "$data".purged-*/member "$data"/.aside/*.purged-*/member "$data"
        } | grep -m1 -xE '[1-9][0-9]*:[0-9]+' || owner "$data/member" || echo 0:0
        if [ -d "$data/member" ]; then echo used; fi
      - sh
      - "{{ etcd_data }}"
      - "{{ (settings | regex_findall('(?m)^(?:--user=| *runAsUser: *)(\\S+)') or ['']) | last }}"
      - "{{ etcd_process.name if etcd_runtime == 'systemd' else '' }}"
  vars:
    settings: "{{ etcd_seen.process.manifest | default(etcd_seen.process.shape.options | default([]) | join('\n')) }}"
  register: etcd_runs_as
  changed_when: false
  check_mode: false
  when: etcd_adopted
