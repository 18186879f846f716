#!/usr/bin/env -S quorate play
#
#   ./etcd-cert.yml                            renew certificates that expire in less than pki_renew_days; no restart
#   ./etcd-cert.yml -e etcd_cert=renew         renew all certificates now, whatever their dates; no restart
#   ./etcd-cert.yml -e etcd_cert=ca            replace the CA: members and clients trust both CAs (a rolling restart), get new
#                                              certificates, and then trust only the new CA (another rolling restart).
#                                              If the old CA has expired already, all members restart at once
#   ./etcd-cert.yml -e etcd_cert=ca_trust      the same in three runs, for clients that are not in the inventory: give
#   ./etcd-cert.yml -e etcd_cert=ca_issue      them files/pki/ca.crt after the first run, and new certificates after the
#   ./etcd-cert.yml -e etcd_cert=ca_drop       second
#
# etcd reads its certificates at each handshake, and the CA only when it starts. If the run is interrupted, the same command
# finishes it: which steps are done is read from files/pki and from the hosts.
---
- name: etcd-cert
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    quorate_drained: "{{ 'refuse' if etcd_cert | default('') == 'ca' else 'spare' }}"
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert

- name: etcd-cert trust both CAs
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: trust
      when: etcd_cert_stages.trusts

    # After each stage, they get what the next one needs, also if an earlier run has missed that.
    - &adopted
      ansible.builtin.include_role:
        name: etcd_clients
        tasks_from: give
      vars:
        etcd_client_gives: ca
      when: etcd_cert | default('') in ['ca', 'ca_trust', 'ca_issue', 'ca_drop'] or pki_ca_file | default('') != ''

- name: etcd-cert trust both CAs on clients
  hosts: pgsql
  gather_facts: true
  gather_subset: ['!all', '!min', distribution]
  become: true
  any_errors_fatal: "{{ etcd_cert | default('') not in ['', 'renew'] }}"   # a client that misses a stage is cut off by the next one
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: pgsql
      when: etcd_cert | default('') in ['ca', 'ca_trust']

- name: etcd-cert issue certificates
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: issue
      when: etcd_cert_stages.issues

    - *adopted

- name: etcd-cert issue certificates for clients
  hosts: pgsql
  gather_facts: true
  gather_subset: ['!all', '!min', distribution]
  become: true
  any_errors_fatal: "{{ etcd_cert | default('') not in ['', 'renew'] }}"   # a client that misses a stage is cut off by the next one
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: pgsql
      vars:
        pki_renew_days: "{{ lookup('quorate.etcd', 'client_renew_days') }}"
      when: etcd_cert | default('') != 'ca_trust'   # with ca_drop: for clients that an earlier run missed

- name: etcd-cert renew the certificates of other Patronis
  hosts: etcd
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.include_role:
        name: etcd_clients
        tasks_from: certificates
      when: groups['etcd_clients'] is defined and etcd_cert | default('') in ['', 'renew']

- name: etcd-cert remove the old CA
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: drop
      when: etcd_cert_stages.drops

    - *adopted

- name: etcd-cert remove the old CA from clients
  hosts: pgsql
  gather_facts: true
  gather_subset: ['!all', '!min', distribution]
  become: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: pgsql
      when: etcd_cert | default('') in ['ca', 'ca_drop']

- name: etcd-cert renew the certificates of applications and of Kubernetes
  hosts: etcd
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: others

- name: etcd-cert renew the certificate of Prometheus
  hosts: infra
  gather_facts: false
  become: true
  tasks:
    - name: Check whether Prometheus has a certificate for etcd
      ansible.builtin.stat:
        path: "{{ etcd_monitor_dir | default('/etc/prometheus/etcd') }}/client.crt"
        get_checksum: false
      register: etcd_monitor_has

    - ansible.builtin.import_role:
        name: etcd_monitor
        tasks_from: certificate
      vars:
        pki_renew_days: "{{ lookup('quorate.etcd', 'client_renew_days') }}"
      when: etcd_monitor_has.stat.exists

- name: etcd-cert export expiry dates for monitoring
  hosts: etcd
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: metric
      vars:
        etcd_cert_files: "{{ lookup('quorate.etcd', 'monitored_certificates') }}"

- name: etcd-cert export expiry dates of clients for monitoring
  hosts: pgsql:infra:!etcd
  gather_facts: false
  become: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_cert
        tasks_from: metric
      vars:
        etcd_cert_files: []

- ansible.builtin.import_playbook: etcd-member-timers.yml

- ansible.builtin.import_playbook: etcd-verify.yml
