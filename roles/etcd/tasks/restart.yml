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
          when: etcd_patronis | length > 0 and not ansible_check_mode

        - name: Restart etcd on {{ etcd_turn }}
          etcd_service:
            state: restarted
            no_block: true
            process: "{{ etcd_process }}"
            data: "{{ etcd_data }}"
          when: etcd_runner.has_host

        - name: Delete the pod of {{ etcd_turn }}; its StatefulSet creates it again
          ansible.builtin.include_role:
            name: etcd_pod
            tasks_from: restart
          when: not etcd_runner.has_host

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
          when: etcd_patronis | length > 0 and not ansible_check_mode
