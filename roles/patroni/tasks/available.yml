# In version 8 of the Red Hat family, the system's module for PostgreSQL hides the packages of PGDG.
- when: pg_by_dnf and ansible_facts.distribution_major_version | default('') == '8'
  block:
    - name: Look for PostgreSQL and its module
      ansible.builtin.command:
        argv: [sh, -c, '[ -e "$1" ] || grep -q "^state *= *disabled" /etc/dnf/modules.d/postgresql.module', sh, "{{ pg_bin }}/postgres"]
      register: pg_offered
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Check that PostgreSQL can be installed
      ansible.builtin.assert:
        that: pg_offered.rc == 0
        fail_msg: >-
          {{ inventory_hostname }}: dnf's module postgresql hides the packages of PGDG. Nothing was changed. Run there: dnf -y module disable postgresql
        quiet: true
      any_errors_fatal: true
