# Finds the keys and passwords that hosts use and the controller lacks. A password that the inventory sets needs no file.
- name: Find out which keys and passwords the host uses
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        if [ -e /etc/etcd/etcd.conf ] && [ -e /etc/etcd/client.crt ] && [ -d "$1/member" ]; then echo member; fi
        head -n 1 /etc/patroni/config.yml 2>/dev/null | grep -q 'written by pgsql.yml' || exit 0
        echo patroni
        if grep -q '^  password:' /etc/patroni/config.yml; then echo login; fi
      - sh
      - "{{ etcd_data | default('/data/etcd') }}"
  register: etcd_secrets_used
  changed_when: false
  check_mode: false

- name: Check whether root has a password in use
  etcd_user:
    name: root
  register: etcd_secrets_root
  check_mode: true    # nothing is created
  changed_when: false
  failed_when: false
  when: etcd_auth | default(false) | bool and 'member' in etcd_secrets_used.stdout_lines | default([])

- name: Record which files the controller lacks
  ansible.builtin.set_fact:
    etcd_secrets_lacking: "{{ files | from_yaml | default([], true) | rejectattr('path', 'file') | list }}"
  vars:
    uses: "{{ etcd_secrets_used.stdout_lines | default([]) }}"
    # `needed`: no playbook can replace the file without harm. The CA's key may be kept elsewhere, and it can sign the others again.
    files: |
      {% macro file(path, needed=true) %}- { path: {{ path | to_json }}, needed: {{ needed }} }{% endmacro %}
      {% if 'member' in uses and etcd_cluster is defined and not etcd_keep | default(false) | bool %}
      {{ file(pki_dir ~ '/ca.crt') }}
      {{ file(pki_dir ~ ('/ca.crt' if pki_ca_file | default('') else '/ca.key'), false) }}
      {%  for suffix in ['.crt', '.key'] %}
      {{ file(pki_dir ~ '/etcd/root' ~ suffix, (pki_dir ~ '/ca.key') is not file) }}
      {{ file(pki_dir ~ '/etcd/' ~ inventory_hostname ~ suffix, false) }}
      {{ file(pki_dir ~ '/etcd/' ~ inventory_hostname ~ '-client' ~ suffix, false) }}
      {%  endfor %}
      {%  if etcd_root_password is not defined and etcd_secrets_root is not skipped and etcd_secrets_root.auth_enabled | default(true) %}
      {{ file(etcd_secrets ~ '/' ~ etcd_cluster ~ '-etcd-root') }}
      {%  endif %}
      {% endif %}
      {% if 'patroni' in uses and pg_cluster is defined %}
      {{ file(pki_dir ~ '/patroni/' ~ inventory_hostname ~ '.crt', false) }}
      {{ file(pki_dir ~ '/patroni/' ~ inventory_hostname ~ '.key', false) }}
      {{ file(pg_secrets ~ '/' ~ pg_cluster ~ '-superuser') if pg_superuser_password is not defined else '' }}
      {{ file(pg_secrets ~ '/' ~ pg_cluster ~ '-replication') if pg_replication_password is not defined else '' }}
      {{ file(pg_secrets ~ '/' ~ pg_etcd_cluster | default(groups['etcd'] | map('extract', hostvars, 'etcd_cluster') | min) ~ '-patroni')
         if 'login' in uses and pg_etcd_password is not defined else '' }}
      {% endif %}

- name: Check that the controller has the keys and passwords that are in use
  ansible.builtin.assert:
    that: lacking | selectattr('needed') | list == []
    fail_msg: >-
      this project lacks keys or passwords that the hosts use: {{ lacking | map(attribute='path') | unique | sort | map('relpath', inventory_dir) | join(', ') }}.
      Nothing was changed.
      {{ 'Unpack them: quorate vault decrypt --output - files/keys.vault | tar -xz -C files' if (inventory_dir ~ '/files/keys.vault') is file else
         'Copy them from the controller that set the cluster up' }}.
      If they are lost: /etc/patroni/config.yml on the hosts has Patroni's passwords; write a new password for root into its file, and run
      etcd-auth.yml; etcd-cert.yml -e etcd_cert=ca replaces all keys
    quiet: true
  vars:
    lacking: "{{ ansible_play_hosts | map('extract', hostvars, 'etcd_secrets_lacking') | flatten }}"
  run_once: true
