etcd_check_certificates: "{{ lookup('quorate.etcd', 'checked_certificates') }}"
etcd_check_measured:
  state: "{{ etcd_now }}"
  hosts: "{{ etcd_here | map('extract', hostvars, 'etcd_check_host') | list }}"
  zones: "{{ etcd_hosts | zip(etcd_hosts | map('extract', hostvars) | map(attribute='etcd_zone', default='') | map('string')) | list }}"
