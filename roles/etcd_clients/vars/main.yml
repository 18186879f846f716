# The cluster that the hosts of group etcd_clients use: etcd_client_of, or the first cluster of the inventory by name.
etcd_client_cluster: "{{ etcd_client_of | default(groups['etcd'] | map('extract', hostvars, 'etcd_cluster') | min) }}"
etcd_client_all: "{{ etcd_client_all_text | from_yaml or [] }}"
etcd_client_all_text: |
  {% for host in groups['etcd'] %}
  {% set it = hostvars[host] %}
  {% set address = it.etcd_address | default(it.ansible_host | default(it.ansible_ssh_host | default(host))) %}
  {% set pair = ('[' ~ address ~ ']' if ':' in address else address) ~ ':' ~ it.etcd_port | default(2379) %}
  - cluster: {{ it.etcd_cluster | default('') | to_json }}
    pair: {{ pair | to_json }}
    url: {{ (('https://' if it.etcd_tls | default(true) | bool else 'http://') ~ pair) | to_json }}
    quoted: {{ pair | to_json | to_json }}
    seq: {{ it.etcd_seq | default(0) }}
    serves: {{ not (it.etcd_leaving | default(false) or it.etcd_learner | default(false)) }}
  {% endfor %}
etcd_client_seen: "{{ etcd_client_all | selectattr('cluster', 'equalto', etcd_client_cluster) | list }}"
etcd_client_serving: "{{ etcd_client_seen | selectattr('serves') | sort(attribute='seq') | list }}"
# host:port of the members, now and before a move (playbooks/etcd-move.yml). Members publish the latter themselves, so none may be that of
# another cluster.
etcd_client_pairs: >-
  {{ etcd_client_seen | map(attribute='pair') | list
     + etcd_client_gone | default([]) | difference(etcd_client_all | rejectattr('cluster', 'equalto', etcd_client_cluster) | map(attribute='pair')) }}
# If a client's settings (etcd_client_text) have no present or former endpoint of this cluster, it belongs to another cluster.
etcd_client_is_ours: >-
  {{ etcd_client_text | regex_findall('(?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9_.-]+):[0-9]+') | intersect(etcd_client_pairs) != [] }}
# The member on this host.
etcd_client_own: "{{ dict(groups['etcd'] | zip(etcd_client_all)).get(inventory_hostname, {}) if etcd_cluster | default('') == etcd_client_cluster else {} }}"
etcd_client_change: "{{ lookup('quorate.etcd', 'api_change') }}"
