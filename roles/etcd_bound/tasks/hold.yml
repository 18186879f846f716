# Patroni's login at a member expires when the member restarts. Patroni before 4.1.1 does not recognize the error that etcd 3.6 and later
# return then, and its primary would step down. While the PostgreSQL cluster is paused, the primary keeps its role. resume.yml ends the pause.
- name: Pause PostgreSQL clusters whose primary would step down
  etcd_patroni:
    hosts: "{{ etcd_postgres }}"
    state: paused
    if_logins_expire: true
    required: "{{ etcd_client_ready | default(true) }}"
  changed_when: false
