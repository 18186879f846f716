#!/usr/bin/env -S quorate play
#
#   ./etcd-sync.yml -t etcd_diff      show the differences between the inventory and the cluster; changes nothing
#   ./etcd-sync.yml                   change the cluster to match the inventory
#
# A host that was added to the inventory is added as a member. A host that was deleted from it is removed, and purged if it
# answers. A host that has lost its data gets a new member. All lists of members (etcd.conf, etcdctl, Patroni, vip-manager,
# monitoring) are updated. To remove more than one member, confirm the number: -e etcd_sync_destroy=2. If the run is
# interrupted, the same command finishes it.
#
# Authentication and the members' backup timers are applied, too, and certificates that are due are renewed. Patroni, Prometheus and the
# controller's backup timer are not set up: the last lines name their playbooks.
---
- ansible.builtin.import_playbook: etcd-secrets.yml

- name: etcd-sync
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tags: [always]
  vars:
    quorate_drained: spare
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: assert
      vars:
        etcd_pods: true
        etcd_processes: true

    - name: Check the address of the only node of kubeadm
      ansible.builtin.include_role:
        name: etcd_kubeadm
        tasks_from: same_address
      when: etcd_runner.has_manifest and etcd_hosts | length == 1

    # The steps until clients have to be updated, or until none is left. With -t etcd_diff, or any other tag, they are only shown.
    - &steps
      ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request:
          request: sync
          hosts: "{{ etcd_here }}"
          allow_destroy: "{{ etcd_sync_destroy }}"
          show: "{{ 'etcd_diff' in ansible_run_tags or 'all' not in ansible_run_tags }}"
          pause: true

    - name: Find the hosts that an interrupted run has not purged
      ansible.builtin.include_role:
        name: etcd
        tasks_from: gone
      vars:
        etcd_gone_hosts: "{{ etcd_next.unpurged }}"
      when: etcd_next.unpurged | default([]) | length > 0

# The plays below wait for the clients, and a client that is locked out may be waiting for a restart or for its user.
- name: etcd-sync find members that lock clients out
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - when: "'etcd_clients_due' in group_names or etcd_auth is defined"    # otherwise the clients come last anyway
      block:
        - name: Try the logins of the clients at each member
          etcd_plan:
            request: served
          register: etcd_served
          when:
            - groups.pgsql is defined or groups.etcd_clients is defined
            - etcd_runtime | default('') != 'statefulset' and not etcd_leaving | default(false)

        - name: Record that the member gets its settings before the clients are updated
          ansible.builtin.group_by:
            key: etcd_sync_locking
          changed_when: false
          when: etcd_served.locks_out | default(false)

- name: etcd-sync update the configuration and the users of these members first
  hosts: etcd_sync_locking
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd
      vars:
        etcd_init: existing

    - name: Create the users, or turn authentication off
      ansible.builtin.include_role:
        name: etcd_auth
      when: etcd_auth is defined

# before a member is replaced
- ansible.builtin.import_playbook: etcd-clients.yml
  when: groups['etcd_clients_due'] is defined

- name: etcd-sync continue
  hosts: etcd_clients_due    # all members, if the steps have paused for the clients
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - *steps

# Before healthy members are removed, so that no client loses its last endpoint.
- ansible.builtin.import_playbook: etcd-clients.yml
  when: groups.etcd_clients_due is defined

- name: etcd-sync remove healthy members
  hosts: etcd_clients_due
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - *steps

- name: etcd-sync purge removed members
  hosts: etcd_sync_gone
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: purge_gone

- name: etcd-sync update the configuration
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd
      vars:
        etcd_init: existing
      when: etcd_runner.has_host    # a StatefulSet configures its pods

    # with a larger quota, the alarm NOSPACE can be cleared now
    - <<: *steps
      when: etcd_next.is_full | default(false)

    - name: Renew the certificates that Quorate has issued for other Patronis
      ansible.builtin.include_role:
        name: etcd_clients
        tasks_from: certificates
      vars:
        etcd_renews_only_ours: true
      when: groups.etcd_clients is defined and quorate_pigsty is not defined and etcd_runner.has_host

- name: etcd-sync renew the certificates of Patroni and vip-manager
  hosts: pgsql
  gather_facts: false
  become: true
  ignore_unreachable: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: due

# After the restarts, which may be what a client that does not work is waiting for. If the only clients are etcdctl and
# Prometheus, the role etcd above is enough.
- ansible.builtin.import_playbook: etcd-clients.yml
  when:
    - groups.etcd_clients_due is not defined
    - groups.pgsql is defined or groups.etcd_clients is defined or etcd_client_rke_out | default('') != '' or quorate_pigsty is defined

- name: etcd-sync update monitoring
  hosts: infra
  gather_facts: false
  become: true
  ignore_unreachable: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_monitor
        tasks_from: sync
      when: groups.etcd | default([]) | map('extract', hostvars) | selectattr('quorate_pigsty', 'defined') | list == []

- name: etcd-sync export expiry dates for monitoring
  hosts: etcd
  gather_facts: false
  become: true
  tasks:
    - when: etcd_textfile_dir | default('') != '' and etcd_runtime | default('') != 'statefulset'
      block:
        - name: Read the variables of the member
          ansible.builtin.include_role:
            name: etcd
            tasks_from: assert
            public: true

        - name: Export the expiry dates of the member's host
          ansible.builtin.include_role:
            name: etcd_cert
            tasks_from: metric
          vars:
            etcd_cert_files: "{{ etcd_renewal.needed + etcd_renewal.beside + ['/etc/etcd/ca.crt'] }}"

- name: etcd-sync export expiry dates of clients for monitoring
  hosts: pgsql:infra:!etcd
  gather_facts: false
  become: true
  ignore_unreachable: true
  tasks:
    - name: Export the expiry dates of the client's host
      ansible.builtin.include_role:
        name: etcd_cert
        tasks_from: metric
      vars:
        etcd_cert_files: []
      when: etcd_textfile_dir | default('') != ''

- ansible.builtin.import_playbook: etcd-stale.yml

# It ends with etcd-verify.yml, which also reports what this playbook does not apply.
- ansible.builtin.import_playbook: etcd-auth.yml
  vars:
    etcd_auth_optional: true
    etcd_app_renews: "{{ pki_ca_file | default('') == '' }}"    # another CA has to sign first
