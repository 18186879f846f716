# Creates the new data beside the old, while the members still run.
- name: Create the directory for temporary data inside the mount point
  ansible.builtin.file:
    path: "{{ etcd_beside | dirname }}"
    state: directory
    mode: "0700"
  when: etcd_beside != etcd_data and not etcd_restored

- when: not etcd_restored and inventory_hostname not in etcd_learners
  block:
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
        initial_cluster: "{{ voters | map('extract', etcd_members, 'name') | zip(voters | map('extract', etcd_members, 'peer')) | map('join', '=') | join(',') }}"
        token: "{{ etcd_new_token }}"
        bump: "{{ etcd_restore_bump | string | replace('auto', '0') }}"    # auto: see below
        skip_hash_check: "{{ etcd_restore_bare | bool }}"
        unit: ""
        owner: "{{ etcd_owner }}:{{ etcd_group }}"
        image: "{{ etcd_restore_image }}"
        runtime: "{{ etcd_runtime }}"
      vars:
        voters: "{{ etcd_hosts | reject('in', etcd_learners) | list }}"
      register: etcd_made

# A client that has seen a higher revision than the cluster has misses changes until the cluster has reached it again.
- when: etcd_restore_bump == 'auto' and etcd_restore_due | length > 0
  block:
    - name: Read the revisions of the old and the new data
      etcd_log:
        data: "{{ item }}"
        state: read
      loop: ["{{ etcd_data }}", "{{ etcd_restore_staged }}"]
      register: etcd_revisions
      failed_when: etcd_restored and etcd_revisions.revision is not defined    # old data may be damaged

    # The old data may be lost, so the revision comes from the clock: 100,000 for each second since 2020, which is more than etcd can write.
    # All members need the same one, so a run that finishes an interrupted one takes that of the data that is in place.
    - name: Set the revision of the new cluster
      ansible.builtin.set_fact:
        etcd_new_revision: "{{ placed | max if placed else by_clock if by_clock | int > highest | int + 10 ** 6 else highest | int + 10 ** 9 }}"
      vars:
        restoring: "{{ etcd_here | map('extract', hostvars) | list }}"
        placed: "{{ restoring | selectattr('etcd_restored') | map(attribute='etcd_revisions.results.0.revision') | list }}"
        highest: "{{ restoring | map(attribute='etcd_revisions.results') | flatten | map(attribute='revision', default=0) | select('lt', 2 ** 62) | max }}"
        by_clock: "{{ (now().timestamp() | int - 1577836800) * 100000 }}"
      when: inventory_hostname == etcd_speaker

    - name: Raise the revision of the new data
      etcd_log:
        data: "{{ etcd_restore_staged }}"
        state: raised
        revision: "{{ hostvars[etcd_speaker].etcd_new_revision }}"
      when: inventory_hostname in etcd_restore_due
