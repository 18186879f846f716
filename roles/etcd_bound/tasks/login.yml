# After a restore, Patroni still uses its login at the old cluster, and hangs. A new Patroni process logs in again, while PostgreSQL keeps running.
- name: Check whether etcd authenticates its clients
  etcd_auth:
    state: disabled
  register: etcd_asks_logins
  check_mode: true    # nothing is turned off
  changed_when: false

- when: etcd_asks_logins.was_enabled
  block:
    # The snapshot may be older than the password.
    - name: Read the login that Patroni uses
      ansible.builtin.slurp:
        src: /etc/patroni/config.yml
      loop: "{{ etcd_postgres }}"
      delegate_to: "{{ item }}"
      register: etcd_patroni_files
      failed_when: false
      ignore_unreachable: true
      no_log: true

    # The file is the host's own, so it sets only the password of the user that the inventory has for this host.
    - name: Set the password that Patroni uses
      etcd_user:
        name: "{{ item.name }}"
        password: "{{ item.password }}"
        append: true
      vars: &logins
        logins: "{{ logins_text | from_yaml or [] }}"
        logins_text: |
          {% for it in etcd_patroni_files.results if it.content is defined %}
          {% set login = (it.content | b64decode | from_yaml or {}).etcd3 | default({}) %}
          {% set user = hostvars[it.item].pg_etcd_user | default('patroni') %}
          {% if login.username is defined and login.password is defined %}
          - { host: {{ it.item | to_json }}, name: {{ user | to_json }}, password: {{ login.password | string | to_json }},
              valid: {{ login.username == user and user not in ['root'] + etcd_members | default({}) | dict2items | map(attribute='value.name') | list }} }
          {% endif %}
          {% endfor %}
      loop: "{{ logins | selectattr('valid') | unique(attribute='name') }}"
      no_log: true

    - name: Report hosts on which Patroni uses another user
      ansible.builtin.debug:
        msg: >-
          WARNING: Patroni on {{ others | join(', ') }} does not use the user in pg_etcd_user ({{ others | map('extract', hostvars) | map(attribute='pg_etcd_user', default='patroni')
          | unique | join(', ') }}), so its password in etcd was not set. If Patroni cannot log in, set pg_etcd_user to the user in /etc/patroni/config.yml, and run the same command again
      vars:
        <<: *logins
        quorate_summary: true
        others: "{{ logins | rejectattr('valid') | map(attribute='host') | list }}"
      when: others | length > 0

    - name: Restart Patroni and vip-manager
      etcd_patroni:
        hosts: "{{ etcd_postgres }}"
        restart: true
        required: "{{ etcd_client_ready | default(true) }}"
