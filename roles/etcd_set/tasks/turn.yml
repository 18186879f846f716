# One member gets its new settings right before its restart, so the others keep files with which they are known to start.
# If it does not pass the check of that restart, the restart takes the edit back.
- when: inventory_hostname == etcd_turn
  vars:
    etcd_edits_files: "{{ etcd_set_plan.edits[etcd_turn] != [] and not etcd_runner.has_manifest }}"    # otherwise the restart sets the flags
  block:
    - name: Copy the file, and change the setting
      etcd_setting:
        settings: "{{ etcd_set_plan.settings[etcd_turn] }}"
        suffix: "{{ etcd_set_plan.suffix }}"
        hide_copy: true
        rollback: true
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      when: etcd_edits_files

    # In the kubelet's folder, the copy would be a second pod.
    - name: Copy the manifest
      ansible.builtin.copy:
        src: "{{ etcd_manifest }}"
        dest: "{{ etcd_manifest | dirname | dirname }}/{{ etcd_manifest | basename }}{{ etcd_set_plan.suffix }}"
        remote_src: true
        mode: preserve
      when: etcd_runner.has_manifest

    - name: Copy the definition of the container
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - 'mkdir -p /var/backups && umask 077 && "$1" container inspect "$2" >"/var/backups/$2.json$3"'
          - sh
          - "{{ etcd_runtime }}"
          - "{{ etcd_container }}"
          - "{{ etcd_set_plan.suffix }}"
        expand_argument_vars: false
      changed_when: true
      when: not etcd_runner.is_unit and not etcd_runner.has_manifest

    # an interrupted run may have changed the unit
    - name: Reload the units
      ansible.builtin.systemd_service:
        daemon_reload: true
      when: etcd_runner.is_unit

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: restart
      vars:
        etcd_new_flags: "{{ {} if etcd_edits_files else etcd_set_plan.flags }}"
  always:
    - name: Take the edit back, if the restart was refused
      etcd_fallback:
        state: withdrawn
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
