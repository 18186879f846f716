- ansible.builtin.import_tasks: assert.yml
  tags: pg_assert

- ansible.builtin.import_tasks: install.yml
  tags: pg_install

- tags: pg_config
  block:
    - tags: pg_cert
      block:
        - ansible.builtin.import_tasks: cert_issue.yml
          tags: pg_cert_issue
        - tags: pg_cert_copy
          block:
            - ansible.builtin.import_tasks: found.yml
            - ansible.builtin.import_tasks: cert_copy.yml
    - tags: [pg_login, pg_conf]
      block:
        - ansible.builtin.import_tasks: members.yml
        - ansible.builtin.import_tasks: secrets.yml
        - ansible.builtin.import_tasks: login.yml
    - ansible.builtin.import_tasks: conf.yml
      tags: pg_conf
    - ansible.builtin.import_tasks: password.yml
      tags: [pg_login, pg_conf]

- ansible.builtin.import_tasks: launch.yml
  tags: pg_launch
