# The primary starts first, since replicas copy its data. If everything runs already, nothing is changed.
- name: Start Patroni on the primary
  ansible.builtin.systemd_service:
    name: patroni
    state: started
    enabled: true
  register: pg_start_primary
  when: pg_role == 'primary'

- when: pg_role == 'primary'
  block:
    - name: Wait until the cluster has a primary
      ansible.builtin.command:
        argv: [patronictl, -c, /etc/patroni/config.yml, list, -f, json]
      register: pg_list
      changed_when: false
      check_mode: false
      until: >-
        pg_list.rc == 0
        and pg_list.stdout | from_json | selectattr('Role', 'in', ['Leader', 'Standby Leader'])
          | selectattr('State', 'in', ['running', 'streaming', 'in archive recovery']) | length == 1
      retries: "{{ pg_launch_timeout | int // 2 }}"
      delay: 2
  rescue:
    - ansible.builtin.import_tasks: timed_out.yml
      vars:
        pg_awaited: "cluster {{ pg_cluster }} has no primary"
        pg_awaited_unit: patroni

- name: Start Patroni on replicas
  ansible.builtin.systemd_service:
    name: patroni
    state: started
    enabled: true
  register: pg_start_replica
  when: pg_role == 'replica'

- ansible.builtin.import_tasks: reload.yml

- block:
    - name: Wait until the instance is running
      ansible.builtin.command:
        argv: [patronictl, -c, /etc/patroni/config.yml, list, -f, json]
      register: pg_list
      changed_when: false
      check_mode: false
      until: >-
        pg_list.rc == 0
        and pg_list.stdout | from_json | selectattr('Member', 'equalto', pg_name)
          | selectattr('State', 'in', ['running', 'streaming']) | length == 1
      retries: "{{ pg_launch_timeout | int // 2 }}"
      delay: 2
  rescue:
    - ansible.builtin.import_tasks: timed_out.yml
      vars:
        pg_awaited: "{{ pg_name }} is not running"
        pg_awaited_unit: patroni
