# Restarts one member. The next one restarts only once this one is a healthy voter again, and all that worked there before works again.
- when: inventory_hostname == etcd_turn
  any_errors_fatal: true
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

    - name: Note what works at {{ etcd_turn }}
      etcd_plan:
        request: served
      register: etcd_served

    - ansible.builtin.include_tasks: write_conf.yml
      when: etcd_writes_conf | default(false)

    - block:
        - name: Compare the process with its next start
          etcd_fallback:
            state: prepared
            process: "{{ etcd_process | combine({'flags': etcd_new_flags}) if etcd_runner.has_manifest and etcd_new_flags is defined else etcd_process }}"
            data: "{{ etcd_data }}"
            warn: "{{ etcd_shows_changes | default(false) }}"
            worked: "{{ etcd_served.works }}"
            rollback: "{{ not etcd_changes_release | default(false) }}"
          register: etcd_rollback_kept
          when: etcd_runner.has_host

        - ansible.builtin.include_tasks: postgres/hold.yml

        - ansible.builtin.include_tasks: "{{ '' if etcd_runner.has_host else 'steps/pods/' }}restart_process.yml"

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

        - ansible.builtin.include_tasks: postgres/watches.yml
          vars:
            etcd_stopped: ["{{ etcd_turn }}"]
          when: etcd_patronis != []

        - name: Check clients and peers, and that the member keeps running
          etcd_plan:
            request: served
            worked: "{{ etcd_served.works }}"
            earlier: "{{ etcd_rollback_kept.earlier | default([]) }}"
          register: etcd_served_again

        # Until then, a later run takes this restart up again. Afterwards, the rollback has nothing to do.
        - name: Note what the new process runs with
          etcd_fallback:
            state: checked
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
          when: etcd_runner.has_host

        # Their files may have the same edit, as after `-t etcd_conf`, which their next crash or boot would apply.
        - name: Keep the other members at their former settings
          etcd_fallback:
            state: held
          loop: "{{ etcd_hosts | reject('eq', etcd_turn) | list }}"
          delegate_to: "{{ item }}"
          register: etcd_held
          failed_when: false
          ignore_unreachable: true
          when:
            - etcd_way_back.why is defined and etcd_runner.is_unit and not etcd_adopted
            - hostvars[item].etcd_runtime | default('systemd') == 'systemd' and not hostvars[item].etcd_keep | default(false) | bool

        - name: Wait until {{ etcd_turn }} serves with its former settings
          etcd_health:
            members: "{{ {etcd_turn: etcd_members[etcd_turn]} }}"
            expect: "{{ etcd_do.run.expect }}"
            timeout: "{{ etcd_launch_timeout }}"
          register: etcd_as_before
          ignore_errors: true    # PostgreSQL is resumed in any case
          when: etcd_way_back.why is defined

        - name: Check clients and peers after the rollback
          etcd_plan:
            request: served
            worked: "{{ etcd_served.works }}"
            earlier: "{{ etcd_rollback_kept.earlier | default([]) }}"
          register: etcd_served_as_before
          ignore_errors: true
          when: etcd_way_back.why is defined and etcd_as_before is not failed

        - name: Note what that process runs with
          etcd_fallback:
            state: checked
            process: "{{ etcd_process }}"
            data: "{{ etcd_data }}"
          when: etcd_way_back.why is defined

        - ansible.builtin.include_tasks: postgres/resume.yml
          vars:
            etcd_resumes_anyway: "{{ etcd_served.locks_out }}"    # its cure may be a later restart, or an update of the clients

        - name: Report the rollback
          ansible.builtin.assert:
            that: etcd_way_back.why is not defined
            fail_msg: >-
              {{ etcd_turn }} did not serve as before after its restart ({{ etcd_way_back.why | default('') }}). It was started with its former settings,
              and {{ 'does not serve with those either' if etcd_as_before is failed or etcd_served_as_before is failed else 'serves again' }}. {{
              etcd_way_back.next | default('') }}{{ '' if etcd_adopted else
              '. If the change is in the inventory, correct it there and run ' ~ lookup('quorate.command', 'sync') }}{{
              '. Until then, a start has the former settings also on ' ~ held | join(', ') if held else '' }}
            quiet: true
          vars:
            quorate_code: E0431
            held: "{{ etcd_held.results | default([]) | select('changed') | map(attribute='item') | list }}"
