# Resumes the PostgreSQL clusters that a playbook has paused, once their Patronis work.
- name: Resume PostgreSQL clusters
  etcd_patroni:
    hosts: "{{ etcd_patronis }}"
    state: resumed
    required: "{{ etcd_client_ready | default(true) }}"
  changed_when: false
