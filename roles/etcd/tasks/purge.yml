# Removes members from their hosts. Before a whole cluster is purged, a snapshot is saved. The data directory is renamed, not deleted.
# Later purges delete the oldest of these copies, but never the only copy of the data.
- name: Record whether the member is purged
  ansible.builtin.set_fact:
    etcd_is_purged: "{{ etcd_purges_host }}"

# A whole cluster may be purged. Some of its members may be purged only if the others keep a quorum.
- name: Check with the guard that these members may be purged
  etcd_guard:
    step: purge
    hosts: "{{ etcd_do.purge.hosts }}"
    members: "{{ etcd_members }}"
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  delegate_to: localhost
  become: false
  when: etcd_do.purge.hosts | length > 0

- name: Check that PostgreSQL loses no rows if etcd starts empty
  etcd_client_plan:
    request: rebuild
  when: etcd_do.purge.pauses_postgres

# The whole cluster is purged: without a snapshot, its data would be on the hosts only, and later purges could delete it.
- name: Save a snapshot of the data
  ansible.builtin.include_tasks: save.yml
  when: etcd_do.purge.saves

# Patroni remembers the pause, and the primary writes it into the new cluster.
- ansible.builtin.include_tasks: postgres/hold.yml
  vars:
    etcd_client_ready: false    # a cluster is also rebuilt because it does not work
  when: etcd_do.purge.pauses_postgres

- when: etcd_is_purged
  block:
    # A removed member has stopped by itself. Its unit is disabled all the same: systemd takes links that are left in
    # /etc/rc*.d for an enabled unit, a later run would not enable it, and it would not start at the next boot. An imported unit
    # would start an empty cluster then.
    - name: Stop etcd
      etcd_service:
        state: "{{ etcd_do.purge.state }}"
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      register: etcd_disabled
      failed_when: etcd_disabled is failed and not (etcd_keeps_unit and 'Could not find the requested service' in etcd_disabled.msg)
      when: etcd_do.purge.stops == 'first'

    # It has no quorum now, so it is killed: an orderly stop would answer a waiting Patroni with an error, after which that
    # shuts its primary down. etcd writes its database every 100 ms, and the snapshot gets the last writes from there.
    - name: Let the leader write its database
      ansible.builtin.wait_for:
        timeout: 1
      when: etcd_do.purge.stops == 'last' and not ansible_check_mode

    - name: Stop the leader, after the others
      etcd_service:
        state: "{{ etcd_do.purge.state }}"
        kill: true
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      when: etcd_do.purge.stops == 'last'

    # Stopping the unit does not stop an etcd that was started by hand. Its data must not be moved while it runs.
    - name: Wait until no member answers
      etcd_live:
        endpoint: "{{ etcd_me.endpoint }}"
        peer: "{{ etcd_me.peer }}"
        process:
          runtime: "{{ etcd_runtime }}"
          name: "{{ etcd_process.name }}"
        data: "{{ etcd_data }}"
        ca: "{{ etcd_operator.ca }}"
        cert: "{{ etcd_operator.cert }}"
        key: "{{ etcd_operator.key }}"
      register: etcd_gone
      until: etcd_gone.verdict not in ['live', 'unknown']
      retries: 10
      delay: 1
      when: etcd_do.purge.waits and not ansible_check_mode

    # Clients write until the members stop. If this fails, the data that is moved aside is never deleted.
    - name: Add the last writes to the snapshot
      etcd_snapshot:
        dest: "{{ etcd_saved.dest }}"
        compress: "{{ etcd_backup_compress }}"
        passphrase_file: "{{ etcd_backup_passphrase or omit }}"
        stopped: "{{ etcd_do.purge.hosts }}"
      register: etcd_completed
      failed_when: false
      when: etcd_do.purge.saves and etcd_saved.dest is defined and not ansible_check_mode

    - name: Move the data aside
      etcd_volume:
        action: empty
        data: "{{ etcd_data }}"
        process: "{{ etcd_process }}"
        log: "{{ etcd_seen.process.wal | default(etcd_wal, true) }}"    # a container is gone by now
        removes: "{{ etcd_data if etcd_beside == etcd_data else etcd_data ~ '/member' }}"
      register: etcd_moved

    # A file `.saved` in a directory means that a snapshot or another member has the data, too.
    - name: Find purged data that also exists elsewhere
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - |
            if [ "$2" = True ]; then for at in "$1.purged-"*; do newest=$at; done; [ ! -d "$newest" ] || touch "$newest/.saved"; fi
            for at in "$1.purged-"*; do [ ! -e "$at/.saved" ] || echo "$at"; done
          - sh
          - "{{ etcd_beside }}"
          - "{{ etcd_do.purge.is_saved | string }}"
      register: etcd_aside
      changed_when: false
      when: etcd_moved is changed

    - name: Delete the oldest purged data
      ansible.builtin.file:
        path: "{{ item }}"
        state: absent
      loop: "{{ (etcd_aside.stdout_lines | default([]) | sort(reverse=true))[etcd_purge_keep | int:] }}"

# Only if the member is removed for good: a rebuild writes these files again.
- when: etcd_is_purged and etcd_removing
  block:
    - ansible.builtin.import_tasks: remove.yml

    - name: Remove the member from monitoring
      ansible.builtin.file:
        path: "{{ etcd_targets }}/{{ etcd_me.name }}.yml"
        state: absent
      loop: "{{ groups['infra'] | default([]) }}"
      delegate_to: "{{ item }}"
      ignore_unreachable: true
      any_errors_fatal: false   # a lost admin host must not stop a repair
