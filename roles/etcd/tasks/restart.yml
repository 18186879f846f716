# Restarts one member. The next one restarts only once this one is a healthy voter again.
- when: inventory_hostname == etcd_turn
  block:
    - name: Check with the guard that {{ etcd_turn }} may restart
      etcd_guard:
        step: restart
        hosts: ["{{ etcd_turn }}"]
        members: "{{ etcd_members }}"
        ca: "{{ etcd_operator.ca }}"
        cert: "{{ etcd_operator.cert }}"
        key: "{{ etcd_operator.key }}"
      delegate_to: localhost
      become: false

    - block:
        - ansible.builtin.include_role:
            name: etcd_bound
            tasks_from: hold

        - ansible.builtin.include_role:
            name: "{{ etcd_runner.role }}"
            tasks_from: restart_process

        - name: Wait until {{ etcd_turn }} is back
          etcd_health:
            members: "{{ {etcd_turn: etcd_members[etcd_turn]} }}"
            expect: "{{ etcd_do.run.expect }}"
            timeout: "{{ etcd_launch_timeout }}"
            ca: "{{ etcd_operator.ca }}"
            cert: "{{ etcd_operator.cert }}"
            key: "{{ etcd_operator.key }}"
          delegate_to: localhost
          become: false
      always:
        - ansible.builtin.include_role:
            name: etcd_bound
            tasks_from: resume
