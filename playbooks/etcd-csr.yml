#!/usr/bin/env -S quorate play
#
#   ./etcd-csr.yml      write signing requests for all certificates of a cluster and its clients, for a company's CA
#
# Needs pki_ca_file or etcd_server_ca_file. The requests are written to files/pki/requests. Copy each signed certificate to
# files/pki/signed, under the name of its request but ending in .crt: the next run of any playbook checks and uses it. Changes no
# host.
---
- name: etcd-csr
  hosts: etcd
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    quorate_locks: false
    pki_request_only: true
  tasks:
    - name: Check that an external CA signs the certificates
      ansible.builtin.assert:
        that: pki_ca_file | default('') != '' or etcd_server_ca_file != ''
        fail_msg: "the inventory does not set pki_ca_file or etcd_server_ca_file, so Quorate's own CA signs the certificates, and no requests are needed. Nothing was changed"
        quiet: true

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_issue
      vars:
        etcd_keep: false    # requests change no host

    - name: Report where the requests are
      ansible.builtin.debug:
        msg: >-
          have the requests in {{ pki_dir | relpath }}/requests signed, and put each certificate into {{ pki_dir | relpath }}/signed, with .crt
          instead of .csr. Then run quorate sync for new members, and quorate renew for a running cluster
      vars:
        quorate_summary: true
      run_once: true

    - name: Write requests for applications
      ansible.builtin.include_role:
        name: etcd_app
        tasks_from: requests
      when: etcd_apps is defined and inventory_hostname == etcd_speaker

    - name: Write requests for other Patronis
      ansible.builtin.include_role:
        name: etcd_clients
        tasks_from: signed
      when: groups['etcd_clients'] is defined

- name: etcd-csr write requests for Patroni
  hosts: pgsql
  gather_facts: true
  gather_subset: ['!all', '!min', distribution]
  become: true
  any_errors_fatal: true
  vars:
    quorate_locks: false
    pki_request_only: true
  tasks:
    - ansible.builtin.import_role:
        name: patroni
        tasks_from: cert_issue

- name: etcd-csr write requests for Prometheus
  hosts: infra
  gather_facts: false
  become: true
  vars:
    quorate_locks: false
    pki_request_only: true
  tasks:
    - ansible.builtin.import_role:
        name: etcd_monitor
        tasks_from: issue
