- vars:
    etcd_turn_of: "{{ etcd_drain }}"
  block:
    - ansible.builtin.import_tasks: switch.yml

    - name: Create the folders for the record
      ansible.builtin.file:
        path: "{{ etcd_drain.copy_of_record | dirname }}"
        state: directory
        mode: "0755"
      loop: "{{ [inventory_hostname] + etcd_drain.others }}"
      delegate_to: "{{ item }}"
      changed_when: false

    # The copies speak for the host while it is off.
    - name: Record that {{ etcd_drain.host }} is drained
      ansible.builtin.copy:
        dest: "{{ etcd_drain.record if item == inventory_hostname else etcd_drain.copy_of_record }}"
        content: "{{ etcd_drain.drain }}\n"
        mode: "0644"
      loop: "{{ [inventory_hostname] + etcd_drain.others }}"
      delegate_to: "{{ item }}"

    - name: Create the folders for the conditions
      ansible.builtin.file:
        path: "{{ item | dirname }}"
        state: directory
      loop: "{{ etcd_conditions }}"
      changed_when: false

    - name: Keep the units from starting
      ansible.builtin.copy:
        dest: "{{ item }}"
        content: |
          # This host is drained. `quorate undrain` brings it back, and deletes this file.
          [Unit]
          ConditionPathExists=!{{ etcd_drain.record }}
        mode: "0644"
      loop: "{{ etcd_conditions }}"

    - name: Let systemd read the conditions
      ansible.builtin.systemd_service:
        daemon_reload: true

    # Before any pause, in which Patroni would leave PostgreSQL running.
    - name: Stop PostgreSQL and its services on {{ etcd_drain.host }}
      ansible.builtin.systemd_service:
        name: "{{ item }}"
        state: stopped
      loop: "{{ etcd_drain.units }}"

    - ansible.builtin.import_tasks: away.yml
      vars:
        etcd_goes_for: drain
      when: etcd_drain.member is mapping

    - ansible.builtin.import_tasks: ready.yml
