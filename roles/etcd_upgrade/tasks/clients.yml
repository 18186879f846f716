# Checks that the clients can work with the new release, before the first member restarts.
#
# Prints `v2` and the file if a Patroni uses the v2 API of this cluster, and the release of a Patroni that logs in.
- name: Find out how Patroni uses etcd
  ansible.builtin.command:
    argv: "{{ ['sh', '-c', look, 'sh'] + etcd_members.values() | map(attribute='address') | list }}"
  vars:
    look: |
      for file in /etc/patroni/*.yml /etc/patroni/*.yaml /etc/patroni.yml; do
        [ -f "$file" ] || continue
        for address; do
          if sed -n '/^etcd:/,/^[a-z]/p' "$file" | grep -v '^ *#' | grep -qwF -e "$address"; then echo "v2 $file"; break; fi
        done
      done
      if sed -n '/^etcd3:/,/^[a-z]/p' /etc/patroni/config.yml 2>/dev/null | grep -q '^ *username:'; then timeout 20 patroni --version; fi
  loop: "{{ (etcd_postgres + groups['etcd_clients'] | default([]) + etcd_hosts) | unique if etcd_version | string is version('3.6', '>=') else [] }}"
  delegate_to: "{{ item }}"
  register: etcd_patronis
  changed_when: false
  failed_when: false
  check_mode: false
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message

- name: Check that no Patroni uses the v2 API
  ansible.builtin.assert:
    that: v2 == []
    fail_msg: >-
      etcd {{ etcd_version }} has no v2 API, but Patroni on {{ v2 | map(attribute='item') | join(', ') }} uses it: its primary would step down. Nothing was changed.
      Run `patronictl pause --wait`, rename the section `etcd:` to `etcd3:` in {{ v2 | map(attribute='stdout') | map('regex_search', '(?m)(?<=^v2 ).*') | unique | join(', ') }},
      restart Patroni on the primary and then on the replicas, and run `patronictl resume`. Then run the same command again
    quiet: true
  vars:
    v2: "{{ etcd_patronis.results | selectattr('stdout', 'defined') | selectattr('stdout', 'match', 'v2 ') | list }}"

- name: Report a Patroni that does not recognize the errors of the new release
  ansible.builtin.debug:
    msg: >-
      WARNING: Patroni {{ old | join(', ') }} does not recognize the error that etcd 3.6 and later return for an expired login. Playbooks pause PostgreSQL's
      cluster while a member restarts, but if a member fails by itself, the primary may step down. Upgrade Patroni to 4.1.1 or later
  vars:
    quorate_summary: true
    old: "{{ etcd_patronis.results | map(attribute='stdout', default='') | map('regex_findall', '(?m)^patroni ([0-9.]+)$') | flatten | unique | select('version', '4.1.1', '<') | list }}"
  when: old != []

# etcd_user refuses to set a password meanwhile
- name: Report that users must not change during the upgrade
  ansible.builtin.debug:
    msg: "WARNING: until all members run 3.5, do not add users or change passwords with etcdctl: members of 3.4 would reject these passwords"
  when: etcd_auth | default(false) | bool and etcd_version | string is match('3[.]5') and etcd_before.members | selectattr('status.version', 'defined') | selectattr('status.version', 'match', '3[.]4') | list != []
