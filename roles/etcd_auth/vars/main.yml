# Names that etcd_users must not have: the members' own (tasks/etcdctl.yml), and those of etcdctl on their hosts. etcdctl has all permissions,
# since root on such a host can read the data directory anyway.
etcd_auth_members: "{{ etcd_members.values() | map(attribute='name') | product(['', '-etcdctl']) | map('join') | list }}"
# Patroni's users (roles/patroni), which keep their other roles.
etcd_auth_patroni: "{{ ['patroni'] + etcd_postgres | map('extract', hostvars) | selectattr('pg_etcd_user', 'defined') | map(attribute='pg_etcd_user') | list }}"
# Hosts with a Patroni that pgsql.yml has set up, from tasks/patroni.yml.
etcd_auth_clients: "{{ etcd_postgres | map('extract', hostvars) | selectattr('etcd_auth_since.stat.mtime', 'defined') | map(attribute='inventory_hostname') | list }}"

# Whether etcdctl's certificate on this host has the member's name, and whether it cannot get another one now (tasks/etcdctl.yml).
etcd_auth_shares_name: "{{ etcd_auth_ctl.subject.commonName | default('') == etcd_me.name }}"
etcd_auth_stuck: >-
  {{ etcd_auth_shares_name and (etcd_auth_signed.subject.commonName | default('') != etcd_me.name ~ '-etcdctl' if pki_ca_file | default('') else (pki_dir ~ '/ca.key') is not file) }}
etcd_auth_cure: >-
  {{ 'Have a certificate with the common name ' ~ etcd_me.name ~ '-etcdctl signed for etcd/' ~ inventory_hostname ~ '-client (etcd-csr.yml writes the request)'
     if pki_ca_file | default('') else "Put the CA's key back into " ~ pki_dir ~ '/ca.key' }}, then run etcd-auth.yml

# The value of root's password if it has no file: in a plan one that is not saved, otherwise none.
etcd_no_password: "{{ etcd_generated | default('') if ansible_check_mode else '' }}"
