# Finds files and lines with the endpoint of a removed member. Changes nothing. Needs `etcd_now` (from etcd_info) on the hosts of
# group etcd, and sets `etcd_stale`.
- name: Find the endpoints in the files of clients
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        for file in $1; do
          [ -f "$file" ] || continue
          awk '!/^[ \t]*(#|\/\/)/ {
            line = $0
            while (match(line, /(\[[0-9A-Fa-f:]+\]|[A-Za-z0-9_.-]+):[0-9]+/)) {
              print FILENAME "|" FNR "|" substr(line, RSTART, RLENGTH)
              line = substr(line, RSTART + RLENGTH)
            }
          }' "$file"
        done
      - sh
      - "{{ (etcd_stale_files + (etcd_client_table + etcd_client_more) | map(attribute='file')) | unique | join(' ') }}"
  register: etcd_named
  when: etcd_runtime | default('') != 'statefulset'
  changed_when: false
  failed_when: false
  check_mode: false
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message

- name: Compare the endpoints with the members
  etcd_client_plan:
    request: stale
    found: "{{ etcd_named.stdout_lines | default([]) }}"
    seen: "{{ groups['etcd'] | default([]) | map('extract', hostvars) | map(attribute='etcd_now', default={}) | list }}"
  register: etcd_named_stale

- name: Record which files have the endpoint of a removed member
  ansible.builtin.set_fact:
    etcd_stale: "{{ etcd_named_stale.report }}"
