# Without a quorum, PostgreSQL already works without etcd.
- ansible.builtin.include_tasks: ../../postgres/away.yml
  when: etcd_postgres | length > 0 and etcd_next.serves

- name: Delete what an interrupted restore has left
  ansible.builtin.file:
    path: "{{ etcd_beside }}.{{ item }}"
    state: absent
  loop: [snapshot, restored, restored.restoring]

- ansible.builtin.import_tasks: ../../install.yml
  vars:
    etcd_is_purged: true    # the restored data is created and read with the version in etcd_version
  when: not etcd_adopted

- ansible.builtin.import_tasks: ../../dir.yml

- ansible.builtin.import_tasks: ../../aside.yml

- block:
    - name: Copy the snapshot
      etcd_snapshot_copy:
        src: "{{ etcd_restore_file }}"
        passphrase_file: "{{ etcd_backup_passphrase or omit }}"
        bare: "{{ etcd_restore_bare }}"
        dest: "{{ etcd_beside }}.snapshot"

    - name: Create the new data directory beside the old one
      etcd_restore:
        snapshot: "{{ etcd_beside }}.snapshot"
        sha256: "{{ etcd_file.sha256 }}"
        data: "{{ etcd_restore_staged }}"
        name: "{{ etcd_me.name }}"
        peer: "{{ etcd_me.peer }}"
        initial_cluster: "{{ etcd_next.initial_cluster }}"
        token: "{{ etcd_next.token }}"
        bump: "{{ etcd_restore_bump | string | replace('auto', '0') }}"    # auto: by the next task
        skip_hash_check: true    # the controller has checked that hash, and sha256 shows that this is the same file
        unit: ""
        owner: "{{ etcd_owner }}:{{ etcd_group }}"
        image: "{{ lookup('quorate.etcd', 'tool_image') }}"
        runtime: "{{ etcd_runtime }}"
      register: etcd_made

    - name: Delete the copy of the snapshot, to make room for the trial
      ansible.builtin.file:
        path: "{{ etcd_beside }}.snapshot"
        state: absent

    # PostgreSQL is not restored, so it keeps its settings and its system identifier. finish.yml fills the keys.
    - name: Empty the keys with Patroni's settings
      etcd_log:
        data: "{{ etcd_restore_staged }}"
        state: emptied

    # A client that has seen a higher revision than the cluster has misses changes until the cluster has reached it again.
    - name: Raise the revision of the new data
      etcd_log:
        data: "{{ etcd_restore_staged }}"
        state: raised
        revision: "{{ etcd_next.revision }}"

    - name: Try the start with a copy of the new data
      etcd_trial:
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
        program: "{{ etcd_program if etcd_runner.is_unit and not etcd_adopted else omit }}"
        copy_of: "{{ etcd_restore_staged }}"
      register: etcd_trial
      when: not ansible_check_mode

    - name: Check that etcd starts with the new data
      ansible.builtin.assert:
        that: etcd_trial.refusal | default('') == ''
        fail_msg: "{{ inventory_hostname }}: etcd does not start with the restored data: {{ etcd_trial.refusal | default('') }}. No member was stopped"
        quiet: true

    - ansible.builtin.import_tasks: guard.yml

    - name: Record that the new data is complete
      ansible.builtin.set_fact:
        etcd_restore_litter: [snapshot]
  always:
    - name: Delete the copy of the snapshot, and the new data if the restore cannot continue
      ansible.builtin.command:
        argv: "{{ ['rm', '-rf', '--'] + [etcd_beside] | product(litter) | map('join', '.') | list }}"
      vars:
        litter: "{{ etcd_restore_litter | default(['snapshot', 'restored.restoring', 'restored']) }}"
