# Changes Patroni's password in etcd, after all Patronis of the cluster have the new one in their files. etcd then ends the user's sessions, so
# the PostgreSQL cluster is paused until Patroni and vip-manager have restarted. While authentication is off, etcd-auth.yml sets the password.
- name: Check whether Patroni's password has changed
  etcd_user: &user
    cluster: "{{ pg_etcd_cluster }}"
    name: "{{ pg_etcd_user }}"
    password: "{{ pg_etcd_password }}"
  register: pg_etcd_password_due
  check_mode: true
  when:
    - pg_etcd_managed and inventory_hostname == pg_speaker
    - pg_hosts | difference(ansible_play_hosts) == [] and pg_hosts | map('extract', hostvars) | selectattr('pg_config_from.unreachable', 'defined') | list == []

- when: pg_auth_on.was_enabled | default(false) and hostvars[pg_speaker].pg_etcd_password_due is changed
  any_errors_fatal: true
  block:
    - ansible.builtin.import_role:
        name: vip_manager
        tasks_from: update

    - name: Pause the PostgreSQL cluster
      etcd_patroni:
        cluster: "{{ pg_etcd_cluster }}"
        hosts: "{{ pg_hosts }}"
        state: paused
        required: false   # a Patroni that is locked out cannot see the pause
      changed_when: false
      when: inventory_hostname == pg_speaker

- name: Change Patroni's password in etcd
  etcd_user: *user
  any_errors_fatal: true
  when: pg_etcd_password_due is changed

- ansible.builtin.import_tasks: follow.yml
  vars:
    pg_follow_restart: true
  when: pg_auth_on.was_enabled | default(false) and pg_etcd_password_due is changed
