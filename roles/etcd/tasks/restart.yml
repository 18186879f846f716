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
        - name: Compare the process with its next start
          etcd_fallback:
            state: prepared
            process: "{{ etcd_process }}"
            data: "{{ etcd_data }}"
            warn: "{{ etcd_shows_changes | default(false) }}"
          when: etcd_runner.has_host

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

        # The way back then leads to the new process, so it has nothing to do.
        - name: Note what the new process runs with
          etcd_fallback:
            state: noted
            process: "{{ etcd_process }}"
            data: "{{ etcd_data }}"
          when: etcd_runner.has_host
      always:
        - name: Go back to the former settings, if the member does not serve with the new ones
          etcd_fallback:
            state: used
            process: "{{ etcd_process }}"
            data: "{{ etcd_data }}"
          register: etcd_way_back
          when: etcd_runner.has_host and not etcd_skips_way_back | default(false)

        - name: Wait until {{ etcd_turn }} serves with its former settings
          etcd_health:
            members: "{{ {etcd_turn: etcd_members[etcd_turn]} }}"
            expect: "{{ etcd_do.run.expect }}"
            timeout: "{{ etcd_launch_timeout }}"
          register: etcd_as_before
          ignore_errors: true    # PostgreSQL is resumed in any case
          when: etcd_way_back.why is defined

        - name: Note what that process runs with
          etcd_fallback:
            state: noted
            process: "{{ etcd_process }}"
            data: "{{ etcd_data }}"
          when: etcd_way_back.why is defined

        - ansible.builtin.include_role:
            name: etcd_bound
            tasks_from: resume

        - name: Report the way back
          ansible.builtin.assert:
            that: etcd_way_back.why is not defined
            fail_msg: >-
              {{ etcd_turn }} did not serve after its restart ({{ etcd_way_back.why | default('') }}). It was started with its former settings,
              and {{ 'does not serve with those either' if etcd_as_before is failed else 'serves again' }}. {{ etcd_way_back.next | default('') }}
            quiet: true
