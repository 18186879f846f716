- name: Examine the hosts, unless this run has done so
  ansible.builtin.include_tasks:
    file: examine.yml
    apply:
      tags: always
      any_errors_fatal: true
  when: pg_found is not defined
