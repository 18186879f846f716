# Internal variables; do not set them. Each tag computes what it needs, so that it works by itself.
pg_hosts: >-
  {{ groups['pgsql'] | map('extract', hostvars)
     | selectattr('pg_cluster', 'defined') | selectattr('pg_cluster', 'equalto', pg_cluster)
     | sort(attribute='pg_seq') | map(attribute='inventory_hostname') | list }}
pg_speaker: "{{ pg_here | first }}"    # runs the tasks that run once for each cluster
pg_here: "{{ pg_hosts | select('in', ansible_play_hosts) | list }}"
pg_examined: "{{ pg_here | map('extract', hostvars) | selectattr('pg_found.refusals', 'defined') | map(attribute='inventory_hostname') | list }}"
pg_with_address: "{{ pg_examined | map('extract', hostvars) | selectattr('pg_found.interface') | map(attribute='inventory_hostname') | list }}"
pg_name: "{{ pg_cluster }}-{{ pg_seq }}"
# Where Patroni has its keys in etcd, with one `/` at each end: those of all clusters, and those of this one.
pg_all_keys: "{{ ('/' ~ pg_namespace ~ '/') | regex_replace('/+', '/') }}"
pg_keys: "{{ (pg_all_keys ~ pg_cluster ~ '/') | regex_replace('/+', '/') }}"
# Uses hostvars, since in a delegated task, ansible_host is that of the other host.
pg_dialled: >-
  {{ hostvars[inventory_hostname].pg_address
     | default(hostvars[inventory_hostname].ansible_host | default(inventory_hostname)) }}
# The CA, the key and the certificate on the controller; empty if a plan has not issued them. etcd_patroni changes the files that pg_tls_texts has.
pg_issued: >-
  {{ query('ansible.builtin.file', *pg_issued_files, rstrip=false) if pg_issued_files | select('file') | list | length == 3 else ['', '', ''] }}
pg_issued_files: ["{{ pki_dir }}/ca.crt", "{{ pki_dir }}/patroni/{{ inventory_hostname }}.key", "{{ pki_dir }}/patroni/{{ inventory_hostname }}.crt"]
pg_ca_text: "{{ pg_tls_texts[0] }}"
pg_key_text: "{{ pg_tls_texts[1] }}"
pg_certificate_text: "{{ pg_tls_texts[2] }}"
# On the Red Hat family, PostgreSQL and Patroni come from PGDG's repositories.
pg_by_dnf: "{{ ansible_facts.os_family | default('') == 'RedHat' }}"
pg_bin: "{{ '/usr/pgsql-' ~ pg_version if pg_by_dnf else '/usr/lib/postgresql/' ~ pg_version }}/bin"
pg_home: "{{ '/var/lib/pgsql' if pg_by_dnf else '/var/lib/postgresql' }}"
pg_packages: >-
  {{ ['postgresql' ~ pg_version ~ '-server', 'patroni', 'patroni-etcd'] if pg_by_dnf else
     ['postgresql-' ~ pg_version, 'patroni', 'python3-etcd', 'python3-dnspython'] }}

# Hosts of the etcd cluster that clients may use, sorted by etcd_seq, as in etcd's own configuration.
pg_etcd_hosts: >-
  {{ groups['etcd'] | map('extract', hostvars)
     | selectattr('etcd_cluster', 'defined') | selectattr('etcd_cluster', 'equalto', pg_etcd_cluster)
     | rejectattr('inventory_hostname', 'in', pg_etcd_aside)
     | sort(attribute='etcd_seq') | map(attribute='inventory_hostname') | list }}
# Hosts that clients must not use: members that this run removes, learners, which reject clients, and hosts that are not members of the cluster.
pg_etcd_aside: >-
  {{ (groups['etcd'] | map('extract', hostvars) | selectattr('etcd_leaving', 'defined') | selectattr('etcd_leaving') | list
      + groups['etcd'] | map('extract', hostvars) | selectattr('etcd_learner', 'defined') | selectattr('etcd_learner') | list)
     | map(attribute='inventory_hostname') | list + pg_etcd_outside }}
# Hosts that are not members, from tasks/members.yml. If the cluster does not answer, all hosts of the inventory count as members.
pg_etcd_outside: >-
  {{ pg_etcd_asked.keys() | difference(pg_etcd_now.members | rejectattr('learner') | map(attribute='host') | list) if pg_etcd_now.quorum | default(false) else [] }}
pg_etcd_has_learner: >-
  {{ pg_etcd_asked.keys() | map('extract', hostvars) | map(attribute='etcd_learner', default=false) | map('bool') | select | list != [] }}
pg_etcd_asked: "{{ lookup('quorate.etcd', 'patroni_members') }}"
pg_etcd_tls: "{{ hostvars[pg_etcd_hosts | first].etcd_tls | default(true) | bool }}"
pg_etcd_auth_wanted: "{{ pg_etcd_hosts != [] and hostvars[pg_etcd_hosts | first].etcd_auth | default(false) | bool }}"
# Whether etcd's clients have to authenticate: as the cluster has it (tasks/members.yml), unless etcd-auth.yml is about to change that. With a
# login that etcd does not expect, Patroni may not start.
pg_etcd_auth: "{{ pg_etcd_auth_wanted if pg_etcd_enabling | default(false) else pg_auth_on.was_enabled | default(pg_etcd_auth_wanted) }}"
pg_etcd_managed: "{{ pg_etcd_auth and pg_etcd_auth_wanted }}"    # whether playbooks create Patroni's user
pg_etcd_logs_in: "{{ pg_etcd_user != '' and (pg_etcd_auth or not pg_etcd_auth_wanted) }}"
# Beside a learner, Patroni has `use_proxies`. It then starts only if its first endpoint answers, and so does patronictl. So each instance
# begins with the member on its own host, or else with one that depends on its number.
pg_etcd_first: >-
  {{ [inventory_hostname] if inventory_hostname in pg_etcd_hosts else pg_etcd_hosts[pg_seq | int % (pg_etcd_hosts | length or 1):] }}
pg_etcd_endpoints: >-
  {{ ((pg_etcd_first if pg_etcd_has_learner else []) + pg_etcd_hosts) | unique
     | map('extract', pg_etcd_asked, 'endpoint') | map('urlsplit', 'netloc') | list }}

# Files in pg_secrets that are needed and do not exist (tasks/secrets.yml). Only pgsql.yml, which examines the host, needs that of the REST API.
pg_unsaved: >-
  {{ [[pg_cluster ~ '-superuser', pg_superuser_password], [pg_cluster ~ '-replication', pg_replication_password],
      [pg_cluster ~ '-api', pg_api_password if pg_found is defined else 'none'],
      [pg_etcd_cluster ~ '-patroni', pg_etcd_password if pg_etcd_auth else 'none']] | selectattr(1, 'equalto', '') | map('first') | list }}
# The value of a password without a file: in a plan one that is not saved, otherwise none.
pg_no_password: "{{ pg_generated | default('') if ansible_check_mode else '' }}"
