# etcd 3.4 can listen with and without TLS on the same port, but sometimes answers gRPC only with TLS. Another restart usually helps.
- when: not etcd_move_kept
  block:
    - name: Check whether {{ etcd_turn }} still answers at its old URL
      etcd_health:
        members: "{{ {etcd_turn: {'name': etcd_me.name, 'endpoint': etcd_move_old.endpoint, 'peer': etcd_move_old.peer}} }}"
        expect: learner
        timeout: 5
        ca: "{{ etcd_operator.ca }}"
        cert: "{{ etcd_operator.cert }}"
        key: "{{ etcd_operator.key }}"
      register: etcd_move_still
      delegate_to: localhost
      become: false
      failed_when: false

    - name: Record whether {{ etcd_turn }} answers at its old URL
      ansible.builtin.set_fact:
        etcd_move_kept: "{{ etcd_move_still.members is defined }}"

    - name: Restart etcd again on {{ etcd_turn }}
      etcd_service:
        state: restarted
        no_block: true
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      when: etcd_try < 3

    - when: etcd_try == 3
      block:
        - name: Record that {{ etcd_turn }} does not answer at its old URL
          ansible.builtin.set_fact:
            etcd_move_lost: true

        - name: Report that {{ etcd_turn }} answers only at its new URL
          ansible.builtin.debug:
            msg: >-
              WARNING: {{ etcd_turn }} no longer answers clients at {{ etcd_move_old.endpoint }}: this version cannot always listen with and without TLS on the same port. Other members still answer at their old URLs
