- name: Generate missing passwords, unless they are in use
  ansible.builtin.include_tasks:
    file: generate.yml
    apply:
      tags: always
      any_errors_fatal: true
  when: pg_unsaved != []
