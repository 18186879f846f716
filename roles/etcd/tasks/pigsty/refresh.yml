# In a checkout of Pigsty, its playbooks write all lists of members. Then the programs that need it restart.
- name: Let Pigsty update Patroni and vip-manager
  etcd_plan:
    request: pigsty
    line: clients
    without: "{{ etcd_clientless }}"
  vars:
    quorate_summary: true
  any_errors_fatal: true

- name: Restart the Patronis and vip-managers that need it
  etcd_patroni:
    state: working
    hosts: "{{ etcd_postgres_of_others }}"
    uses: "{{ etcd_endpoints }}"
    adopt: true
    timeout: "{{ etcd_client_timeout | default(60) }}"
    required: "{{ etcd_client_ready | default(true) }}"
  any_errors_fatal: true

# A restore changes no list.
- when: etcd_restore | default('') == ''
  vars:
    etcd_of_pigsty: "{{ etcd_here | map('extract', hostvars) | selectattr('etcd_has_pigstys', 'defined') | selectattr('etcd_has_pigstys') | map(attribute='inventory_hostname') | list }}"
    quorate_summary: true
  block:
    - name: Let Pigsty update etcd.conf and etcdctl
      etcd_plan:
        request: pigsty
        line: members
        hosts: "{{ etcd_of_pigsty }}"
        without: "{{ etcd_clientless }}"
      any_errors_fatal: true

    # A failure is only a warning, since a lost admin host must not stop a repair.
    - name: Let Pigsty update monitoring, patronictl and etcdctl on admin hosts
      etcd_plan:
        request: pigsty
        line: admins
        hosts: "{{ etcd_of_pigsty }}"
        without: "{{ etcd_clientless }}"
      when: groups['infra'] | default([]) != []

    # No playbook of Pigsty writes this file once the member of its host is gone.
    - name: Update etcdctl on the hosts of former members
      ansible.builtin.lineinfile:
        path: /etc/profile.d/etcdctl.sh
        regexp: ^export ETCDCTL_ENDPOINTS=
        line: export ETCDCTL_ENDPOINTS="{{ etcd_endpoints | join(',') }}"
        backrefs: true
      loop: "{{ etcd_postgres_of_others | difference(etcd_of_pigsty) | difference(groups['infra'] | default([])) | sort }}"
      delegate_to: "{{ item }}"
      register: etcd_former_environment
      failed_when: etcd_former_environment is failed and etcd_former_environment.rc | default(0) != 257    # the file does not exist
      ignore_unreachable: true
