# Finds files and lines with the endpoint of a removed member. Changes nothing. Needs `etcd_now` (from etcd_info) on the hosts of
# group etcd, and sets `etcd_stale`.
#
# An endpoint is reported if no member has it, and it either belongs to a host of the inventory, or is in a file that also has the
# endpoint of a member. Other files belong to other clusters. Comments are ignored.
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
  changed_when: false
  failed_when: false
  check_mode: false
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message

- name: Record which files have the endpoint of a removed member
  ansible.builtin.set_fact:
    etcd_stale: "{{ found | from_yaml or [] }}"
  vars:
    looked: "{{ groups['etcd'] | default([]) | map('extract', hostvars) | selectattr('etcd_now', 'defined') | map(attribute='etcd_now') | selectattr('quorum', 'defined') | selectattr('quorum') | list }}"
    members: "{{ looked | map(attribute='members') | flatten | map(attribute='client_urls') | flatten | map('regex_replace', '^https?://', '') | unique | list }}"
    ours: "{{ all | from_yaml or [] }}"
    all: |
      {% for host in groups['etcd'] | default([]) %}
      {% set it = hostvars[host] %}
      {% set address = it.etcd_address | default(it.ansible_host | default(it.ansible_ssh_host | default(host))) %}
      - {{ (('[' ~ address ~ ']' if ':' in address else address) ~ ':' ~ it.etcd_port | default(2379)) | to_json }}
      {% endfor %}
    lines: "{{ etcd_named.stdout_lines | default([]) | map('split', '|') | list }}"
    alive: "{{ lines | selectattr(2, 'in', members) | map(attribute=0) | unique | list }}"
    ports: "{{ members | map('regex_search', '[0-9]+$') | unique | list }}"
    found: |
      {% if members %}
      {% for file, line, pair in lines %}
      {% set name = pair | regex_replace(':[0-9]+$', '') %}
      {% if pair not in members and pair | regex_search('[0-9]+$') in ports and name not in ['127.0.0.1', 'localhost', '0.0.0.0', '[::1]', '[::]'] and (pair in ours or file in alive) %}
      - {{ (file ~ ':' ~ line ~ ' names ' ~ pair ~ ', which is not a member: update it with etcd-clients.yml') | to_json }}
      {% endif %}
      {% endfor %}
      {% endif %}
