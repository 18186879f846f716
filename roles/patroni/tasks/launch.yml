# The instances with the newest rows start first, or in a new cluster the primary. If everything runs already, nothing is changed.
- ansible.builtin.import_tasks: found.yml

- name: Check that the start of Patroni harms no data
  ansible.builtin.assert:
    that: pg_found.start_refusal == ''
    fail_msg: "{{ inventory_hostname }}: {{ pg_found.start_refusal }}"
    quiet: true
  any_errors_fatal: true

- name: Start Patroni on the primary
  ansible.builtin.systemd_service:
    name: patroni
    state: started
    enabled: true
  register: pg_start_primary
  when: pg_found.starts_first

# A plan starts nothing, so it would wait in vain.
- when: (pg_found.starts_first or pg_found.copies) and not ansible_check_mode
  block:
    - name: Wait until the cluster has a primary
      ansible.builtin.command:
        argv: [patronictl, -c, /etc/patroni/config.yml, list, -f, json]
      register: pg_list
      changed_when: false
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
  when: not pg_found.starts_first

- ansible.builtin.import_tasks: reload.yml

- when: pg_found.copies and not ansible_check_mode
  block:
    - name: Wait until the replica has copied its data
      etcd_patroni:
        state: copied
        timeout: "{{ pg_launch_timeout }}"
  rescue:
    - ansible.builtin.import_tasks: timed_out.yml
      vars:
        pg_awaited: "the copy of the data to {{ pg_name }} has not progressed"
        pg_awaited_unit: patroni

- when: not ansible_check_mode
  block:
    - name: Wait until the instance is running
      ansible.builtin.command:
        argv: [patronictl, -c, /etc/patroni/config.yml, list, -f, json]
      register: pg_list
      changed_when: false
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
