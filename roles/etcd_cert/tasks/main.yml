# Collects the facts, and asks the planner for the stages. The rules are in crates/etcd/planner/src/certificates.rs.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Check whether /etc/etcd exists
  ansible.builtin.stat:
    path: /etc/etcd
    get_checksum: false
  register: etcd_configured

- ansible.builtin.import_role:
    name: etcd
    tasks_from: look

- ansible.builtin.import_role:
    name: etcd
    tasks_from: owner

- name: Read the expiry date of the CA
  community.crypto.x509_certificate_info:
    path: "{{ etcd_ca_dir }}/ca.crt"
  register: etcd_ca_now
  delegate_to: localhost
  become: false
  run_once: true
  failed_when: false    # it may be lost

# with etcd_cert=ca, a CA that the member does not trust is no error, since it is replaced
- ansible.builtin.import_role:
    name: etcd
    tasks_from: trust
  vars:
    etcd_ca_anew: "{{ etcd_cert | default('') == 'ca' or not etcd_tls | bool }}"

- name: Get the state of the cluster
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before
  failed_when: false    # without a CA and a certificate, the cluster cannot be queried
  when: inventory_hostname == etcd_speaker

- name: Record who has issued the certificates, and whether the member trusts the CA
  ansible.builtin.set_fact:
    etcd_cert_replaces: "{{ not etcd_keep | bool and not etcd_runner.has_manifest }}"
    etcd_ca_is_strange: "{{ etcd_distrusts }}"

- name: Check whether the node has the key of the CA, as with kubeadm
  ansible.builtin.stat:
    path: "{{ etcd_paths.ca | first | dirname }}/ca.key"
    get_checksum: false
  register: etcd_ca_key_of_node
  when: etcd_runner.has_manifest and etcd_paths.ca != [] and (pki_dir ~ '/ca.key') is not file

- name: Plan the stages
  etcd_plan:
    request: certificates
    given:
      host: "{{ inventory_hostname }}"
      mode: "{{ etcd_cert | default('') | string }}"
      tls: "{{ etcd_tls | bool }}"
      rest: "{{ etcd_rest }}"
      renew_days: "{{ pki_renew_days | default(90) | int }}"
      directory: "{{ etcd_ca_dir }}"
      files: "{{ [etcd_ca_dir] | product(['ca.key', 'ca.next.crt', 'ca.expired.crt']) | map('join', '/') | select('file') | map('basename') | list + (['ca.key'] if etcd_node_signs else []) }}"
      is_external: "{{ pki_ca_file | default('') != '' }}"
      has_expired: "{{ etcd_ca_now.expired | default(false) }}"
      not_after: "{{ etcd_ca_now.not_after | default('') }}"
      is_configured: "{{ etcd_configured.stat.exists or not etcd_runner.is_unit or etcd_keep | bool }}"
      is_foreign: "{{ not etcd_cert_replaces }}"
      certificates: "{{ etcd_renewal.needed }}"
      here: "{{ etcd_here }}"
      ca_users: "{{ etcd_trusts.ca_users }}"
      is_distrusted: "{{ etcd_here | map('extract', hostvars, 'etcd_ca_is_strange') is any }}"
      lacks_members: "{{ (pki_dir ~ '/etcd/' ~ etcd_speaker ~ '.crt') is not file }}"
      cluster: "{{ hostvars[etcd_speaker].etcd_before }}"
  register: etcd_cert_stages

- name: Check that the cluster can do without each member for a moment
  etcd_plan:
    request: configure
    show: true
    hosts: "{{ etcd_here }}"
  when: inventory_hostname == etcd_speaker and (etcd_cert_stages.trusts or etcd_cert_stages.drops)

- name: Check that the clients work with the new CA
  etcd_client_plan:
    request: ca
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker and etcd_cert | default('') in ['ca', 'ca_issue', 'ca_drop']

- ansible.builtin.import_tasks: expired.yml
  when: etcd_cert_stages.at_once

- ansible.builtin.include_role:
    name: etcd
    tasks_from: postgres/check
  when: etcd_cert_stages.rolls
