# Turns authentication on, and off again if a Patroni of the inventory does not work with it.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Check whether authentication is off
  etcd_auth:
  register: etcd_auth_due
  check_mode: true
  when: etcd_auth | bool and inventory_hostname == etcd_speaker

# Patroni keeps its connections open, and on them etcd still sees the certificate from before. A restart of the member closes them.
- name: Restart members that Patroni has connected to with its old certificate
  ansible.builtin.include_role:
    name: etcd_restart
  vars:
    # the clocks may differ by a minute
    etcd_since: "{{ (etcd_auth_clients | map('extract', hostvars) | map(attribute='etcd_auth_since.stat.mtime') | max) + 60 }}"
  when: hostvars[etcd_speaker].etcd_auth_due is changed and etcd_auth_clients | length > 0 and not ansible_check_mode

- when: etcd_auth | bool and inventory_hostname == etcd_speaker
  block:
    # With etcd 3.6 and later, a Patroni before 4.1.1 does not notice that it has to log in, and its primary would step down.
    - name: Pause PostgreSQL clusters
      etcd_patroni:
        hosts: "{{ etcd_postgres }}"
        state: paused
        required: "{{ etcd_client_ready | default(true) }}"
      changed_when: false
      when: etcd_auth_due is changed

    - name: Turn authentication on
      etcd_auth:
      register: etcd_auth_turned

    - name: Restart Patroni and vip-manager with their login, and resume PostgreSQL clusters
      etcd_patroni:
        hosts: "{{ etcd_postgres }}"
        restart: "{{ etcd_auth_due is changed }}"
        required: "{{ etcd_client_ready | default(true) }}"
  rescue:
    - name: Turn authentication off again
      etcd_auth:
        state: disabled
      when: etcd_auth_turned | default({}) is changed

    - ansible.builtin.include_role:
        name: etcd_bound
        tasks_from: resume

    - name: Report why the run has failed
      ansible.builtin.fail:
        msg: >-
          {{ 'authentication was on before this run, and stays on' if etcd_auth_due is not changed else 'authentication of cluster ' ~ etcd_cluster ~ ' is still off' }}:
          {{ ansible_failed_result.msg | default('') }}
