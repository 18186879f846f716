# Creates users and roles. tasks/enable.yml turns authentication on later, once every client has its login.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Check that the inventory sets etcd_auth
  ansible.builtin.assert:
    that: etcd_auth is defined and etcd_auth | string | lower in ['true', 'false', 'yes', 'no']
    fail_msg: >-
      the inventory does not set etcd_auth for cluster {{ etcd_cluster }}: set `etcd_auth: true` (or false) for the cluster. Nothing was changed
    quiet: true

- name: Check that the cluster uses TLS
  ansible.builtin.assert:
    that: etcd_tls | bool or not etcd_auth | bool
    fail_msg: >-
      cluster {{ etcd_cluster }} does not use TLS (etcd_tls: false). Passwords would be readable on the network, and playbooks would have no
      certificate to authenticate with. Nothing was changed. Authentication needs a cluster with etcd_tls: true
    quiet: true

- name: Check etcd_users and etcd_roles
  ansible.builtin.assert:
    that: taken == [] and unnamed == [] and not twice and unknown == []
    fail_msg: >-
      {{ 'an entry of etcd_users or etcd_roles has no valid `name`' if unnamed else
         'two entries of etcd_users have the same name' if twice else
         'unknown fields in etcd_users or etcd_roles: `' ~ unknown | join('`, `') ~ '`. A user has name, password, roles and state; a role has name, permissions and state' if unknown else
         'etcd_users must not contain ' ~ taken | join(', ') ~ ': this playbook manages root and the users of etcdctl, and any client of the JSON gateway could act as a user with the name of a member' }}. Nothing was changed
    quiet: true
  vars:
    unnamed: "{{ (etcd_users + etcd_roles) | map(attribute='name', default=none) | reject('string') | reject('number') | list }}"
    names: "{{ etcd_users | map(attribute='name', default='') | map('string') | list }}"
    unknown: >-
      {{ etcd_users | map('list') | flatten | difference(['name', 'password', 'roles', 'state'])
         + etcd_roles | map('list') | flatten | difference(['name', 'permissions', 'state']) }}
    taken: "{{ names | intersect(['root'] + etcd_auth_members) }}"
    twice: "{{ names | length != names | unique | length }}"

# kube-apiserver, CoreDNS and Traefik authenticate with the common name of their certificate, or with a login in their configuration.
- name: Check that other clients have users
  ansible.builtin.assert:
    that: not etcd_auth | bool or others == [] or etcd_users | length > 0
    fail_msg: >-
      etcd_users is empty, but clients on {{ others | join(', ') }} (group etcd_clients) use this cluster: they would lose access. Nothing was changed.
      Add a user for each client, with the common name of its certificate as `name`
    quiet: true
  vars:
    first: "{{ groups['etcd'] | map('extract', hostvars, 'etcd_cluster') | min }}"
    others: "{{ groups['etcd_clients'] | default([]) | map('extract', hostvars) | selectattr('etcd_client_of', 'undefined') | map(attribute='inventory_hostname') | list if first == etcd_cluster else [] }}"

- name: Turn authentication off
  etcd_auth:
    state: disabled
  when: not etcd_auth | bool and inventory_hostname == etcd_speaker

- when: etcd_auth | bool and inventory_hostname == etcd_speaker
  block:
    - name: Check whether root exists
      etcd_user:
        name: root
      register: etcd_auth_root
      check_mode: true    # nothing is created
      changed_when: false

    # A file that was deleted from the folder asks for a new password. Without the folder, this is another copy of the project.
    - name: Check that the controller has the password of root
      ansible.builtin.assert:
        that: etcd_root_password != '' or not etcd_auth_root.auth_enabled or etcd_secrets is directory
        fail_msg: >-
          root has a password, but the folder {{ etcd_secrets }} does not exist. Nothing was changed. Copy it from the controller that set the cluster up;
          etcd-secrets.yml lists all files that this project lacks. If the password is lost, write a new one into {{ etcd_secrets }}/{{ etcd_cluster }}-etcd-root
        quiet: true

    - name: Generate the password of root
      ansible.builtin.set_fact:
        etcd_generated: "{{ lookup('ansible.builtin.password', '/dev/null' if ansible_check_mode else etcd_secrets ~ '/' ~ etcd_cluster ~ '-etcd-root', length=32, chars=['ascii_letters', 'digits']) }}"
      no_log: true
      when: etcd_root_password == ''

    # The operator's certificate authenticates as this user, even if the password is lost.
    - name: Set the password of root
      etcd_user:
        name: root
        password: "{{ etcd_root_password }}"
        roles: [root]
        append: true

    - name: Create, change and delete roles
      etcd_role:
        name: "{{ item.name }}"
        permissions: "{{ item.permissions | default(omit) }}"
        state: "{{ item.state | default('present') }}"
      loop: "{{ etcd_roles }}"
      loop_control:
        label: "{{ item.name }}"

    - name: Create, change and delete users
      etcd_user:
        name: "{{ item.name }}"
        password: "{{ item.password | default(omit) }}"
        roles: "{{ item.roles | default(omit) }}"
        append: "{{ item.name in etcd_auth_patroni }}"
        state: "{{ item.state | default('present') }}"
      loop: "{{ etcd_users }}"
      loop_control:
        label: "{{ item.name }}"

- ansible.builtin.import_tasks: etcdctl.yml
  when: etcd_auth | bool
