- ansible.builtin.import_tasks: assert.yml
  tags: pg_assert

- ansible.builtin.import_tasks: install.yml
  tags: pg_install

- tags: pg_config
  block:
    - ansible.builtin.import_tasks: cert_issue.yml
      tags: [pg_cert, pg_cert_issue]
    - tags: [pg_login, pg_conf]
      block:
        - ansible.builtin.import_tasks: members.yml
        - ansible.builtin.import_tasks: secrets.yml
        - ansible.builtin.import_tasks: login.yml
    - ansible.builtin.import_tasks: conf.yml
      vars:
        pg_launches: "{{ ansible_run_tags | intersect(['all', 'pg_launch']) != [] and 'pg_launch' not in ansible_skip_tags }}"
        # A new address works only together with the certificate that names it.
        pg_keeps_certificates: "{{ ansible_run_tags | intersect(['all'] + copying) == [] or ansible_skip_tags | intersect(copying) != [] }}"
        copying: [pg_config, pg_cert, pg_cert_copy]
      tags: pg_conf
    - tags: [pg_cert, pg_cert_copy]
      block:
        - ansible.builtin.import_tasks: found.yml
        - ansible.builtin.import_tasks: cert_copy.yml
    - ansible.builtin.import_tasks: password.yml
      tags: [pg_login, pg_conf]

- ansible.builtin.import_tasks: launch.yml
  tags: pg_launch
