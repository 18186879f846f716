# An earlier run that was killed may have left PostgreSQL clusters paused.
- ansible.builtin.import_tasks: resume.yml
  when: inventory_hostname == etcd_speaker

# Compares how long the PostgreSQL primaries can work without etcd with how long a restart of a member may interrupt it. Runs before the
# first restart.
#
# Patroni refreshes its lock every loop_wait seconds, retries for retry_timeout seconds, and the lock expires after ttl seconds. So no
# primary steps down in an outage that is shorter than both retry_timeout and ttl - loop_wait. A restart causes one election at most (none,
# if the leadership was transferred before), which takes up to twice the election timeout, and a second for clients to reconnect.
- name: Get Patroni's timeouts
  ansible.builtin.uri:
    url: "https://{{ '[' ~ dialled ~ ']' if ':' in dialled else dialled }}:{{ hostvars[item].pg_api_port | default(8008) }}/config"
    ca_path: "{{ etcd_operator.ca }}"
    return_content: true
    timeout: 5
  vars:
    dialled: "{{ hostvars[item].pg_address | default(hostvars[item].ansible_host | default(item)) }}"
  loop: "{{ etcd_postgres }}"
  register: etcd_patroni_times
  delegate_to: localhost
  become: false
  failed_when: false
  check_mode: false
  when: inventory_hostname == etcd_speaker

- name: Report how long the PostgreSQL cluster can work without etcd
  ansible.builtin.debug:
    msg: >-
      PostgreSQL cluster {{ it.pg_cluster }} can work without etcd for {{ '%g' | format(room | float) }} s; a restart of a member interrupts etcd
      for {{ '%g' | format(cost | float) }} s at most
  vars: &times
    it: "{{ hostvars[item.item] }}"
    live: "{{ item.json if item.json is defined and item.json is mapping else {} }}"
    ttl: "{{ live.ttl | default(it.pg_ttl | default(30)) }}"
    wait: "{{ live.loop_wait | default(it.pg_loop_wait | default(10)) }}"
    retry: "{{ live.retry_timeout | default(it.pg_retry_timeout | default(10)) }}"
    room: "{{ [retry | float, (ttl | float) - (wait | float)] | min }}"
    cost: "{{ 2 * (etcd_election_timeout | float) / 1000 + 1 }}"
  loop: "{{ etcd_patroni_times.results | default([]) }}"
  loop_control:
    label: "{{ item.item }}"
  when: inventory_hostname == etcd_speaker

- name: Check that no PostgreSQL primary steps down during a restart
  ansible.builtin.assert:
    that: not etcd_bound | bool or room | float > cost | float
    fail_msg: >-
      PostgreSQL cluster {{ it.pg_cluster }}: its primary steps down after {{ '%g' | format(room | float) }} s without etcd (ttl {{ ttl }},
      loop_wait {{ wait }}, retry_timeout {{ retry }}), and an election of {{ etcd_cluster }} may take {{ '%g' | format(cost | float) }} s
      (etcd_election_timeout {{ etcd_election_timeout }} ms). Nothing was changed. Increase ttl and retry_timeout with `patronictl edit-config`
      (loop_wait + 2 × retry_timeout must not be more than ttl). To let the primary step down: -e etcd_bound=false
    quiet: true
  vars: *times
  loop: "{{ etcd_patroni_times.results | default([]) }}"
  loop_control:
    label: "{{ item.item }}"
  when: inventory_hostname == etcd_speaker
