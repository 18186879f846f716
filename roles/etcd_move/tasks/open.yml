# Makes one member listen at its old and its new URL.
- when: inventory_hostname == etcd_turn
  block:
    - name: Check that another member answers at its old URL while {{ etcd_turn }} restarts
      ansible.builtin.assert:
        that: etcd_move_others == [] or etcd_move_others | map('extract', hostvars) | map(attribute='etcd_move_lost', default=false) is not all
        fail_msg: >-
          {{ etcd_turn }} is the last member that answers clients at its old URL: the others no longer do, which can happen with etcd 3.4. {{ etcd_turn }} was
          not changed. Run the same command again
        quiet: true

    - ansible.builtin.import_tasks: turn.yml

    - name: Check the old URL of {{ etcd_turn }}
      ansible.builtin.include_tasks: old.yml
      loop: [1, 2, 3]
      loop_control:
        loop_var: etcd_try
