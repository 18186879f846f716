# Gives etcdctl on each member's host its own user, and deletes users that have the name of a member. etcd's JSON gateway calls the member with
# the member's certificate, so any client of the gateway could act as such a user, without a login. Earlier releases gave etcdctl that name.
# No member restarts, and etcdctl keeps working. Runs on all hosts of a cluster that has `etcd_auth: true`.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- ansible.builtin.import_tasks: member.yml
  vars:
    etcd_auth_member: "{{ etcd_me.name }}"

- name: Read the certificate of etcdctl
  community.crypto.x509_certificate_info:
    path: /etc/etcd/client.crt
  register: etcd_auth_ctl
  failed_when: false

- name: Read the certificate that the external CA has signed for etcdctl
  community.crypto.x509_certificate_info:
    path: "{{ pki_cert_file | default(pki_dir ~ '/signed/' ~ pki_leaf | replace('/', '-') ~ '.crt') }}"
  vars:
    pki_leaf: "etcd/{{ inventory_hostname }}-client"
  register: etcd_auth_signed
  delegate_to: localhost
  become: false
  failed_when: false
  when: etcd_auth_shares_name and pki_ca_file | default('') != ''

- name: Check whether authentication is on, and whether a user has the member's name
  etcd_user:
    name: "{{ etcd_me.name }}"
    state: absent
  register: etcd_auth_namesake
  check_mode: true    # nothing is deleted
  changed_when: false

- name: Check that etcdctl can get its own name
  ansible.builtin.assert:
    that: not etcd_auth_stuck or etcd_auth_namesake.auth_enabled
    fail_msg: "etcdctl on {{ inventory_hostname }} has a certificate with the member's name, which must not be a user. Authentication was not turned on. {{ etcd_auth_cure }}"
    quiet: true

- name: Report that clients of the JSON gateway still have all permissions
  ansible.builtin.debug:
    msg: >-
      WARNING: any client with a certificate of the cluster's CA can use all keys through the JSON gateway of {{ etcd_me.name }}, without a login. The user
      {{ etcd_me.name }} was not deleted, since etcdctl on {{ inventory_hostname }} needs it. {{ etcd_auth_cure }}
  vars:
    quorate_summary: true
  when: etcd_auth_stuck and etcd_auth_namesake.exists

- when: etcd_auth_shares_name and not etcd_auth_stuck
  block:
    - ansible.builtin.import_role:
        name: pki
        tasks_from: leaf
      vars:
        pki_leaf: "etcd/{{ inventory_hostname }}-client"
        pki_cn: "{{ etcd_me.name }}-etcdctl"
        pki_usage: [clientAuth]
      delegate_to: localhost
      become: false

    - name: Copy the new certificate of etcdctl
      ansible.builtin.copy:
        src: "{{ pki_dir }}/etcd/{{ inventory_hostname }}-client.{{ item.suffix }}"
        dest: "/etc/etcd/client.{{ item.suffix }}"
        mode: "{{ item.mode }}"
      loop:
        - { suffix: key, mode: "0600" }
        - { suffix: crt, mode: "0644" }
      loop_control:
        label: "client.{{ item.suffix }}"
      changed_when: true    # a plan has not issued it

# A Patroni that ran when authentication was turned on may never have logged in, since it was not asked to.
- name: Restart Patroni, so that it logs in
  etcd_patroni:
    hosts: "{{ etcd_postgres }}"
    restart: true
    required: "{{ etcd_client_ready | default(true) }}"
  when:
    - inventory_hostname == etcd_speaker and etcd_auth_namesake.auth_enabled and not etcd_auth_stuck
    - etcd_here | map('extract', hostvars) | selectattr('etcd_auth_namesake.exists') | list != []

- name: Delete the user with the member's name
  etcd_user:
    name: "{{ etcd_me.name }}"
    state: absent
  when: not etcd_auth_stuck
