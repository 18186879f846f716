# The first round of conf.yml. Afterwards, pg_found has the next stage.
- ansible.builtin.import_tasks: roll.yml

- name: Write the configuration of a stopped instance
  ansible.builtin.template:
    src: patroni.yml.j2
    dest: /etc/patroni/config.yml
    owner: root
    group: postgres
    mode: "0640"
  when: pg_config_from.stdout == 'pgsql.yml' and not pg_found.runs

- ansible.builtin.import_tasks: examine.yml
