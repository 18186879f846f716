# Tries from each host what clients and a failover need. Tags that only write files skip it, unless they have changed a running program.
- name: Verify the files, logins, replication, REST APIs and the virtual IP
  etcd_patroni:
    state: verified
    hosts: "{{ pg_hosts }}"
    "on": "{{ pg_here }}"
    required: "{{ etcd_client_ready | default(true) }}"
    timeout: "{{ pg_launch_timeout }}"
  vars:
    here: "{{ pg_here | map('extract', hostvars) | list }}"
    has_launched: "{{ pg_start_primary is defined or here | selectattr('pg_vip_started', 'defined') | list != [] }}"
    rolls: "{{ here | map(attribute='pg_rolled', default={}) | list + here | map(attribute='pg_vip_rolled', default={}) | list }}"
  any_errors_fatal: true
  when: inventory_hostname == pg_speaker and ('pg_verify' in ansible_run_tags or has_launched or rolls | select('changed') | list != [])
