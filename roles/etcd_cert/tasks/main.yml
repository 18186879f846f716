- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Check that the cluster uses TLS
  ansible.builtin.assert:
    that: etcd_tls | bool
    fail_msg: "cluster {{ etcd_cluster }} does not use TLS (etcd_tls: false), so it has no certificates. Nothing was changed"
    quiet: true

- name: Check etcd_cert and the hosts of this run
  ansible.builtin.assert:
    that:
      - etcd_cert | default('') in ['', 'renew', 'ca', 'ca_trust', 'ca_issue', 'ca_drop']
      - etcd_rest | length == 0 or etcd_cert | default('') in ['', 'renew']
    fail_msg: >-
      {{ 'a CA is replaced for all members together, but ' ~ etcd_rest | join(', ') ~ ' is not in this run: run it without -l' if etcd_rest else
         'invalid etcd_cert: expected renew, ca, ca_trust, ca_issue or ca_drop' }}. Nothing was changed
    quiet: true

- name: Check whether /etc/etcd exists
  ansible.builtin.stat:
    path: /etc/etcd
    get_checksum: false
  register: etcd_configured
  when: etcd_runtime == 'systemd' and not etcd_keep | bool

- name: Check that the host has etcd
  ansible.builtin.assert:
    that: etcd_configured is skipped or etcd_configured.stat.exists
    fail_msg: "{{ inventory_hostname }} has no etcd. Nothing was changed. Create the cluster with etcd.yml, which also issues its certificates"
    quiet: true

- ansible.builtin.import_role:
    name: etcd
    tasks_from: look
  when: etcd_runtime != 'systemd' or etcd_keep | bool

- name: Record whether another tool has issued the certificates
  ansible.builtin.set_fact:
    etcd_cert_replaces: "{{ not etcd_keep | bool and etcd_runtime != 'staticpod' }}"

# RKE has one CA for etcd and Kubernetes.
- name: Find other programs that use the member's CA
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - for file in $(grep -lsF -e "=$1" /proc/[0-9]*/cmdline); do grep -sxE 'kube.*' "${file%/*}/comm"; done | sort -u
      - sh
      - "{{ etcd_paths.ca | first }}"
  register: etcd_ca_users
  changed_when: false
  check_mode: false
  when: etcd_foreign and etcd_paths.ca | default([]) | length > 0

- name: Check that Quorate may replace the CA
  ansible.builtin.assert:
    that: etcd_cert | default('') in ['', 'renew'] or etcd_cert_replaces and not users
    fail_msg: >-
      {{ inventory_hostname }}: Quorate does not replace the CA of this cluster, since
      {{ users | join(', ') ~ ' would not trust the new one' if users else 'another tool has issued its certificates' }}. Nothing was changed. Replace it
      with the tool that set the cluster up (RKE: `rke cert rotate --rotate-ca`; kubeadm: "Manual Rotation of CA Certificates" in the manual of
      Kubernetes). To renew only the certificates: -e etcd_cert=renew
    quiet: true
  vars:
    users: "{{ etcd_ca_users.stdout_lines | default([]) }}"

- name: Check that the certificates of the member are known
  ansible.builtin.assert:
    that: etcd_cert_replaces or etcd_cert_needed | length > 0
    fail_msg: >-
      {{ inventory_hostname }}: cannot determine which certificates {{ etcd_process.name }} uses, since Quorate did not set it up. Nothing was changed.
      List the files of its cert-file and peer-cert-file in the inventory: etcd_cert_paths: [PATH, …]
    quiet: true

- name: Check whether the CA exists
  ansible.builtin.stat:
    path: "{{ pki_dir }}/ca.crt"
    get_checksum: false
  register: etcd_ca_file
  delegate_to: localhost
  become: false
  run_once: true

- name: Read the expiry date of the CA
  community.crypto.x509_certificate_info:
    path: "{{ pki_dir }}/ca.crt"
  register: etcd_ca_now
  delegate_to: localhost
  become: false
  run_once: true
  when: etcd_ca_file.stat.exists

# An interrupted run leaves the file ca.expired.crt beside the new CA, and this run has to finish the replacement.
- name: Check whether the replacement of an expired CA was interrupted
  ansible.builtin.stat:
    path: "{{ pki_dir }}/ca.expired.crt"
    get_checksum: false
  register: etcd_ca_mark
  delegate_to: localhost
  become: false
  run_once: true

# with etcd_cert=ca, a CA that the member does not trust is no error, since it is replaced
- ansible.builtin.import_role:
    name: etcd
    tasks_from: trust
  vars:
    etcd_ca_anew: "{{ etcd_cert | default('') == 'ca' }}"

- name: Get the state of the cluster
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before
  failed_when: false    # without a CA and a certificate, the cluster cannot be queried
  when: inventory_hostname == etcd_speaker

- name: Record whether the CA has expired, and whether the member trusts it
  ansible.builtin.set_fact:
    etcd_ca_is_old: "{{ etcd_ca_now.expired | default(false) or etcd_ca_mark.stat.exists }}"
    etcd_ca_is_strange: "{{ etcd_distrusts }}"

# If the CA has expired or is lost, or only some members trust it, handshakes fail, and members cannot be changed one by one.
- name: Record whether all members need a new CA at once
  ansible.builtin.set_fact:
    etcd_ca_expired: >-
      {{ etcd_ca_is_old or etcd_cert | default('') == 'ca'
         and (etcd_here | map('extract', hostvars) | selectattr('etcd_ca_is_strange') | list != []
              or not hostvars[etcd_speaker].etcd_before.quorum | default(false)) }}

- name: Check that the run may replace an expired CA
  ansible.builtin.assert:
    that: not etcd_ca_expired or etcd_cert | default('') == 'ca'
    fail_msg: >-
      the CA expired on {{ etcd_ca_now.not_after | default('') }}: the certificates that it signed are no longer valid, and members stay connected
      only until one of them restarts. Nothing was changed. To replace the CA, with an outage of seconds: -e etcd_cert=ca
    quiet: true

- name: Check that the CA's key exists to renew certificates
  ansible.builtin.assert:
    that: etcd_cert | default('') != 'renew' or pki_ca_file | default('') != '' or query('ansible.builtin.fileglob', pki_dir ~ '/ca.key') | length > 0
    fail_msg: >-
      {{ pki_dir }}/ca.key does not exist, and is needed to sign certificates. Nothing was changed.
      {{ 'Put the key there for this run, and run the same command again. If the key is lost, replace the CA with -e etcd_cert=ca, which restarts the members one by one'
         if etcd_cert_replaces else etcd_cert_key_advice }}
    quiet: true

- name: Check that Quorate created the CA
  ansible.builtin.assert:
    that: pki_ca_file | default('') == '' or etcd_cert | default('') in ['', 'renew'] or etcd_ca_expired
    fail_msg: >-
      this cluster uses an external CA (pki_ca_file), which this playbook cannot replace. Nothing was changed. Put the certificates of the old and the new CA
      into that file, then run etcd-cert.yml, and etcd.yml -e etcd_init=existing
    quiet: true

- ansible.builtin.import_tasks: expired.yml
  when: etcd_ca_expired

- name: Check that every member is healthy before the CA changes
  ansible.builtin.assert:
    that: etcd_before.quorum and etcd_before.members | rejectattr('learner') | rejectattr('healthy') | list | length == 0
    fail_msg: "not every member is healthy: {{ etcd_before.why | join('; ') }}. Nothing was changed. A member that does not get the new CA could no longer connect to the others"
    quiet: true
  when:
    - inventory_hostname == etcd_speaker
    - etcd_cert | default('') not in ['', 'renew']
    - not etcd_ca_expired

- ansible.builtin.include_role:
    name: etcd_bound
  when:
    - etcd_cert | default('') not in ['', 'renew']
    - not etcd_ca_expired
    - etcd_postgres | length > 0
