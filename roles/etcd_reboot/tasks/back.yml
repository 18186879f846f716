- vars:
    etcd_turn_of: "{{ etcd_drain }}"
    etcd_returns: "{{ etcd_drain.member is mapping and etcd_drain.member.returns }}"
  block:
    - block:
        - name: Let the units start again
          ansible.builtin.file:
            path: "{{ item }}"
            state: absent
          loop: "{{ etcd_conditions }}"

        - name: Let systemd forget the conditions
          ansible.builtin.systemd_service:
            daemon_reload: true

        - name: Start PostgreSQL and its services on {{ etcd_drain.host }}
          ansible.builtin.systemd_service:
            name: "{{ item }}"
            state: started
            no_block: true
          loop: "{{ etcd_drain.units | reverse | list }}"
          when: etcd_drain.has_record

        - name: Start etcd on {{ etcd_drain.host }}
          etcd_service:
            state: started
            no_block: true
            process: "{{ etcd_drain.member.process }}"
            data: "{{ etcd_drain.member.data }}"
          when: etcd_drain.has_record and etcd_returns
      always:
        # Also if a unit does not start, since no repair touches a drained host. Until here, the same command starts them.
        - name: Record that {{ etcd_drain.host }} is in service
          ansible.builtin.file:
            path: "{{ etcd_drain.record if item == inventory_hostname else etcd_drain.copy_of_record }}"
            state: absent
          loop: "{{ etcd_drain.others + [inventory_hostname] }}"
          delegate_to: "{{ item }}"

    - name: Wait until the member has caught up
      etcd_health:
        members: "{{ {inventory_hostname: etcd_drain.member.urls} }}"
        expect: learner    # or a voter
        timeout: "{{ etcd_reboot_timeout if etcd_drain.member.has_quorum else 30 }}"
      when: etcd_returns and not ansible_check_mode

    - ansible.builtin.import_tasks: returned.yml
