# Whether any cluster of the inventory uses TLS.
etcd_monitor_tls: "{{ groups['etcd'] | map('extract', hostvars) | map(attribute='etcd_tls', default=true) | map('bool') is any }}"
etcd_monitor_blocks: "{{ lookup('quorate.etcd', 'prometheus') }}"    # {rules, job}
# The copy is in the same directory, since the file may contain relative paths.
etcd_monitor_validate: >-
  sh -c 'cp "$1" "$2.check" && promtool check config "$2.check"; end=$?; rm -f "$2.check"; exit $end' sh %s {{ etcd_monitor_config }}

etcd_monitor_has_ca: "{{ groups['pgsql'] | default([]) != [] and (etcd_monitor_pki ~ '/ca.crt') is file }}"
etcd_monitor_pki: "{{ pki_dir | default(inventory_dir ~ '/files/pki') }}"
# The targets of all Patronis (tasks/databases.yml). A host that does not answer keeps those that it had.
etcd_monitor_patronis: >-
  {{ (etcd_monitor_found.results | map(attribute='targets') | flatten
      + etcd_monitor_former.content | default('W10=') | b64decode | from_json | selectattr('labels.host', 'defined')
        | selectattr('labels.host', 'in', etcd_monitor_found.results | map(attribute='silent') | flatten) | list)
     | unique | sort(attribute='labels.prefix,labels.ins') }}
etcd_monitor_has_databases: "{{ etcd_monitor_patronis != [] }}"
# One target for each virtual IP: the probe on this host.
etcd_monitor_addresses: >-
  {% set all = [] %}{% for it in etcd_monitor_patronis | map(attribute='labels') if it['__meta_probe'] %}{{
     all.append({'targets': ['127.0.0.1:' ~ etcd_monitor_probe_port],
                 'labels': {'__metrics_path__': '/' ~ it['__meta_probe'], 'cls': it.cls, 'vip': it['__meta_probe'] | split('/') | first}}) or ''
  }}{% endfor %}{{ all | unique | to_json }}
