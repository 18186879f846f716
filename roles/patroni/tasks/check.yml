- ansible.builtin.import_tasks: found.yml

- name: Check that the inventory fits the host
  ansible.builtin.assert:
    that: pg_found.refusals == []
    fail_msg: "{{ inventory_hostname }}: {{ pg_found.refusals | join('; and ') }}. Patroni's files were not changed"
    quiet: true
  any_errors_fatal: true

- name: Check that a running PostgreSQL keeps its major version
  ansible.builtin.assert:
    that: not pg_found.runs or pg_found.version | default(pg_version) | int == pg_version | int
    fail_msg: >-
      {{ inventory_hostname }} runs PostgreSQL {{ pg_found.version | default('') }}, but pg_version is {{ pg_version }}, which could not start with its data.
      Patroni's files were not changed. Take the edit back; pgsql.yml does not upgrade PostgreSQL
    quiet: true
  any_errors_fatal: true
