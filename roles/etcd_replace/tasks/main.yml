- name: Report that there is nothing to replace
  ansible.builtin.debug:
    msg: >-
      the member on {{ inventory_hostname }} is healthy, so it was not replaced. To replace it all the same, and lose its data: -e etcd_replace_intact=true
  vars:
    quorate_summary: true
  when: not etcd_leaving

# Removes the member, moves its data aside, and adds a new member. Slow steps run before the removal, since the cluster tolerates one failure
# fewer until the new member has its vote. check.yml has found out what to replace.
- name: Replace the old member with a new one
  when: etcd_leaving
  block:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: install
    # systemd may be restarting the member, which fails without its data. A separate cluster on this host is stopped further down.
    - name: Stop the dead member
      etcd_service:
        state: stopped
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      when: etcd_old_member_dead and etcd_before.cluster_ids | length < 2
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: release
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_issue
      vars: &alone    # only this host is changed: the state of the cluster is read from the others, and no running member is purged
        etcd_here: ["{{ inventory_hostname }}"]
        etcd_rest: "{{ etcd_hosts | reject('in', [inventory_hostname]) | list }}"
        etcd_init: existing
        etcd_admins: []   # clients get the new endpoint after the promotion, since a learner rejects them
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: dir
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_copy
      vars: *alone

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: backup
      when: etcd_has_old_member

    # If a snapshot was restored on this host only, a separate cluster runs at the member's address.
    - name: Check with the guard that the separate cluster on this host may be purged
      etcd_guard:
        step: purge
        hosts: ["{{ inventory_hostname }}"]
        members: "{{ {inventory_hostname: etcd_me} }}"
      when: etcd_has_old_member and etcd_before.cluster_ids | length > 1

    - name: Stop the separate cluster on this host
      etcd_service:
        state: stopped
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      when: etcd_has_old_member and etcd_before.cluster_ids | length > 1

    - name: Remove the dead member from the cluster
      etcd_member:
        state: absent
        id: "{{ etcd_old_member_id }}"
      vars:
        etcd_allow_shrink: true   # only until the new member is added
      when: etcd_has_old_member

    # the data of a removed member cannot be used any more
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: purge
      vars:
        etcd_here: ["{{ inventory_hostname }}"]
        etcd_rest: "{{ etcd_hosts | reject('in', [inventory_hostname]) | list }}"
        etcd_init: existing
        etcd_removing: false
        etcd_purges_host: true
        etcd_is_live: "{{ etcd_seen.verdict in ['live', 'unknown'] }}"
      when:
        - etcd_has_old_member or etcd_old_member_data
        - etcd_seen.verdict not in ['absent', 'remnant'] or etcd_seen.wal

    - ansible.builtin.import_role:
        name: etcd_add

- name: Record that clients may use the member again
  ansible.builtin.set_fact:
    etcd_leaving: false
