# Whether any cluster of the inventory uses TLS.
etcd_monitor_tls: "{{ groups['etcd'] | map('extract', hostvars) | map(attribute='etcd_tls', default=true) | map('bool') is any }}"
etcd_monitor_blocks: "{{ lookup('quorate.etcd', 'prometheus') }}"    # {rules, job}
# The copy is in the same directory, since the file may contain relative paths.
etcd_monitor_validate: >-
  sh -c 'cp "$1" "$2.check" && promtool check config "$2.check"; end=$?; rm -f "$2.check"; exit $end' sh %s {{ etcd_monitor_config }}
