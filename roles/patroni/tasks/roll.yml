# Gives the running instances the files for their stage in pg_found, and etcd the edited settings.
- name: Change the running Patronis one at a time, and verify each
  etcd_patroni:
    state: configured
    cluster: "{{ pg_etcd_cluster }}"
    hosts: "{{ pg_hosts }}"
    "on": "{{ pg_examined }}"
    timeout: "{{ etcd_client_timeout | default(60) }}"
    required: "{{ etcd_client_ready | default(true) }}"
  vars:
    pg_tls_texts: "{{ ['', '', ''] if pg_keeps_certificates | default(true) else pg_issued }}"
    pg_patroni_text: "{{ lookup('ansible.builtin.template', 'patroni.yml.j2') }}"
  register: pg_rolled
  any_errors_fatal: true
  when: inventory_hostname == pg_examined | first
