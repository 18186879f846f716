- ansible.builtin.import_tasks: look.yml

- name: Check that Patroni's configuration is from pgsql.yml
  ansible.builtin.assert:
    that: pg_config_from.stdout != 'others'
    fail_msg: >-
      {{ inventory_hostname }}: /etc/patroni/config.yml was not written by pgsql.yml, and was not changed. To keep this configuration, move the host from group
      pgsql to group etcd_clients, and add the file to etcd_client_more, so that only its etcd endpoints are updated. To let pgsql.yml configure Patroni, rename the file first
    quiet: true

- ansible.builtin.import_tasks: check.yml

- ansible.builtin.import_tasks: members.yml

- ansible.builtin.import_tasks: secrets.yml

- ansible.builtin.import_tasks: mark.yml
  vars:
    pg_mark: /etc/patroni/quorate.json

- ansible.builtin.import_tasks: wrapper.yml

# An instance demands TLS and a password only from instances that offer both. So a running cluster may need two rounds.
- name: Let all instances offer TLS and the password of the REST API first
  ansible.builtin.include_tasks:
    file: offer.yml
    apply:
      tags: always
      any_errors_fatal: true
  when:
    - not ansible_check_mode
    - pg_examined | map('extract', hostvars) | rejectattr('pg_found.is_last_stage') | list != []

- ansible.builtin.import_tasks: roll.yml

- ansible.builtin.import_tasks: lost_login.yml

# What is left: new instances, and files that have no rollback. Patroni reads its settings for etcd only when it starts (follow.yml).
- name: Write Patroni's configuration
  ansible.builtin.template:
    src: patroni.yml.j2
    dest: /etc/patroni/config.yml
    owner: root
    group: postgres
    mode: "0640"
  register: pg_conf
