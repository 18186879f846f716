- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- name: Check that the run names a snapshot, and includes the whole cluster
  ansible.builtin.assert:
    that:
      - etcd_snapshot is defined
      - etcd_rest | length == 0
    fail_msg: >-
      {{ 'name the snapshot: -e etcd_snapshot=FILE' if etcd_snapshot is not defined else
         'a cluster is restored as a whole, but ' ~ etcd_rest | join(', ') ~ ' is not in this run: run it without -l' }}. Nothing was changed
    quiet: true

- name: Verify the snapshot
  etcd_snapshot_copy:
    src: "{{ etcd_restore_file }}"
    passphrase_file: "{{ etcd_backup_passphrase or omit }}"
    bare: "{{ etcd_restore_bare }}"
  register: etcd_file
  run_once: true

- ansible.builtin.import_role:
    name: etcd
    tasks_from: place

- name: Read which snapshot an earlier run has restored
  ansible.builtin.command:
    argv: [sh, -c, 'for at in "$1" "$2.restored"; do [ -d "$at/member" ] && cat "$at/.restored" 2>/dev/null || echo none; done', sh, "{{ etcd_data }}", "{{ etcd_beside }}"]
  register: etcd_marks
  changed_when: false
  check_mode: false

# All hosts need the same token, and a run that finishes an interrupted one needs its token: the one that most hosts have.
- name: Set the token of the new cluster
  ansible.builtin.set_fact:
    etcd_new_token: >-
      {{ etcd_restore_token | default(tokens | from_yaml | default([], true) | sort(attribute='hosts', reverse=true) | map(attribute='token') | first
         | default(etcd_cluster ~ '-r' ~ now(utc=true, fmt='%Y%m%d%H%M%S'), true)) }}
  vars:
    found: >-
      {{ etcd_here | map('extract', hostvars) | map(attribute='etcd_marks.stdout_lines') | map('unique') | flatten
         | select('match', etcd_file.sha256) | map('regex_replace', '^[^ ]+ ', '') | list }}
    tokens: |
      {% for token in found | unique | sort %}
      - { token: {{ token | to_json }}, hosts: {{ found | select('equalto', token) | length }} }
      {% endfor %}
  run_once: true

- name: Record whether the host already has the data of the snapshot
  ansible.builtin.set_fact:
    etcd_restored: "{{ etcd_marks.stdout_lines[0] == etcd_file.sha256 ~ ' ' ~ etcd_new_token }}"

# The same command finishes an interrupted run, so a second run changes nothing. To restore the snapshot again, another token is needed.
- name: Report that the snapshot was restored before
  ansible.builtin.debug:
    msg: >-
      an earlier run has already restored cluster {{ etcd_cluster }} from this snapshot. This run only finishes it, and ALL WRITES SINCE
      THEN ARE KEPT. To restore the snapshot again: -e etcd_restore_token={{ etcd_cluster }}-r{{ now(utc=true, fmt='%Y%m%d%H%M%S') }}
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker and etcd_restore_due | length == 0

- name: Get the state of the cluster
  etcd_info:
  register: etcd_before
  when: inventory_hostname == etcd_speaker

# Members start only once all of them have the restored data. If some lack it although the cluster has a quorum, they have joined later.
- name: Check that no members have joined since an earlier restore
  ansible.builtin.assert:
    that: not etcd_before.quorum or etcd_restore_due | length in [0, etcd_restore_voters | length]
    fail_msg: >-
      cluster {{ etcd_cluster }} was already restored from this snapshot, and {{ etcd_restore_due | join(', ') }} joined it later. Nothing was
      changed. To restore the snapshot again: -e etcd_restore_token={{ etcd_cluster }}-r{{ now(utc=true, fmt='%Y%m%d%H%M%S') }}
    quiet: true
  when: inventory_hostname == etcd_speaker

- name: Record whether the learner is restored, too
  ansible.builtin.set_fact:
    etcd_restored: "{{ etcd_restore_due | length == 0 }}"
  when: inventory_hostname in etcd_learners

- name: Report what the restore changes
  ansible.builtin.debug:
    msg: >-
      {{ 'restoring' if etcd_restore == etcd_cluster else 'would restore' }} cluster {{ etcd_cluster }}
      ({{ etcd_here | join(', ') }}) from {{ etcd_snapshot }}, saved at {{ etcd_file.saved }},
      {{ etcd_file.size }} bytes; every later write is lost{{ '' if etcd_restore == etcd_cluster else '. To confirm: -e etcd_restore=' ~ etcd_cluster }}
  when: inventory_hostname == etcd_speaker and etcd_restore_due | length > 0

- name: Restore the cluster
  when: etcd_restore == etcd_cluster
  vars:
    # without etcd_version, members keep their release, since an older one might not be able to read the snapshot
    etcd_program_kept: "{{ etcd_version | string == '' }}"
  block:
    - name: Check that all members will have the same release
      ansible.builtin.assert:
        that: etcd_version | string != '' or released in [[], etcd_here]
        fail_msg: >-
          {{ released | join(', ') }} {{ 'has' if released | length == 1 else 'have' }} an official release of etcd, but {{ etcd_here | difference(released) | join(', ') }}
          would get the package, since the inventory does not set etcd_version. Nothing was changed. Set the same release for all members:
          -e etcd_source=release -e etcd_version={{ made_by or '3.X.Y' }}
        quiet: true
      vars:
        released: "{{ etcd_here | map('extract', hostvars) | selectattr('etcd_place.programs', 'defined') | selectattr('etcd_place.programs', 'contains', etcd_released_program) | map(attribute='inventory_hostname') | list }}"
        made_by: "{{ etcd_file.release }}"
      when: etcd_runtime == 'systemd' and not etcd_keep | bool

    - name: Check that the release can read the snapshot
      ansible.builtin.assert:
        that: etcd_version | string == '' or etcd_file.release == '' or (etcd_version | string).split('.')[1] | int >= etcd_file.release.split('.')[1] | int
        fail_msg: >-
          {{ etcd_snapshot }} was saved by etcd {{ etcd_file.release }}, but etcd_version is {{ etcd_version }}, which may not be able to read it. Nothing was changed.
          Restore it with -e etcd_version={{ etcd_file.release }}, or use a snapshot from before the upgrade
        quiet: true

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: look
    - ansible.builtin.import_tasks: adopted.yml
      when: etcd_adopted
    - ansible.builtin.import_role:
        name: etcd_preflight
        tasks_from: host

    # A restore needs new certificates only for hosts that have none.
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_issue
      vars:
        pki_renew_days: 0
      when: not etcd_adopted

    - name: Delete what an interrupted restore has left
      ansible.builtin.file:
        path: "{{ etcd_beside }}.{{ item }}"
        state: absent
      loop: [snapshot, restored, restored.restoring]
      when: not etcd_restored

    # the copy of the snapshot and the new data directory need space while the old members still run
    - ansible.builtin.include_role:
        name: etcd_preflight
        tasks_from: room
      vars:
        etcd_room: "{{ 2 * etcd_file.size }}"
        etcd_room_for: restoring this snapshot
      when: not etcd_restored

    # without a quorum, PostgreSQL already works without etcd
    - ansible.builtin.include_role:
        name: etcd_bound
        tasks_from: away
      when:
        - etcd_postgres | length > 0
        - hostvars[etcd_speaker].etcd_before.quorum
        - not etcd_restored

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: install
      vars:
        etcd_is_purged: "{{ not etcd_restored }}"    # the restored data is created and read with the release in etcd_version
      when: not etcd_adopted
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: dir

    - block:
        - ansible.builtin.import_tasks: stage.yml

        # all members or none: an old member beside the new ones would be a second cluster
        - name: Check with the guard that the whole cluster may stop
          etcd_guard:
            step: purge
            hosts: "{{ etcd_here }}"
          when:
            - inventory_hostname == etcd_speaker
            - etcd_here | map('extract', hostvars) | rejectattr('etcd_restored') | list | length > 0

        - name: Record that the members may stop
          ansible.builtin.set_fact:
            etcd_restore_goes_on: true
      always:
        - name: Delete the copy of the snapshot, and the new data if the restore cannot continue
          ansible.builtin.command:
            argv: "{{ ['rm', '-rf', '--'] + [etcd_beside] | product(ends) | map('join', '.') | list }}"
          vars:
            ends: "{{ ['snapshot', 'restored.restoring'] + ([] if etcd_restore_goes_on is defined else ['restored']) }}"
          when: not etcd_restored

    - when: not etcd_adopted
      block:
        - ansible.builtin.import_role:
            name: etcd
            tasks_from: conf
          vars:
            etcd_init: new
            etcd_is_purged: true     # the new data, which this file depends on, is not in place yet
          when: not etcd_restored
        - ansible.builtin.import_role:
            name: etcd
            tasks_from: cert_copy
        - ansible.builtin.import_role:
            name: etcd
            tasks_from: env

    - name: Stop etcd
      etcd_service:
        state: stopped
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      when: not etcd_restored

    # before the data of the voters is in place, which marks the restore as done
    - name: Move the data of a learner aside
      ansible.builtin.command:
        argv: [sh, -c, "{{ etcd_put_aside }}", sh, "{{ etcd_data }}", "{{ etcd_purged_as }}"]
        removes: "{{ etcd_data }}/member"
      when: inventory_hostname in etcd_learners and not etcd_restored

    - name: Move the old data aside, and the new data into place
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - |
            set -e
            [ -d "$2.restored/member" ]
            if [ -d "$1/member" ] && [ "$(stat -Lc %u "$1/member")" = "$(stat -c %u "$2.restored")" ]; then
              chown --reference="$1" "$2.restored"; chmod --reference="$1" "$2.restored"
            fi
            if [ -e "$1/member" ] || { [ "$1" = "$2" ] && [ -e "$1" ]; }; then sh -c "$4" sh "$1" "$3"; fi
            sh -c "$5" sh "$1" "$2"
          - sh
          - "{{ etcd_data }}"
          - "{{ etcd_beside }}"
          - "{{ etcd_purged_as }}"
          - "{{ etcd_put_aside }}"
          - "{{ etcd_put_in_place }}"
      when: not etcd_restored and inventory_hostname not in etcd_learners

    # all members at once: the first of three would wait for the second forever
    - name: Start etcd
      etcd_service:
        state: started
        enabled: "{{ omit if etcd_adopted else true }}"
        no_block: true
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"
      when: inventory_hostname not in etcd_learners

    - name: Wait until all members are healthy
      etcd_health:
        # while its API server waits for etcd, a kubelet may need minutes to start a pod
        timeout: "{{ etcd_launch_timeout | int * (3 if etcd_runtime == 'staticpod' else 1) }}"
        members: "{{ dict(voters | zip(voters | map('extract', etcd_members))) }}"
        count: "{{ voters | length }}"
      vars:
        voters: "{{ etcd_hosts | reject('in', etcd_learners) | list }}"
      when: inventory_hostname == etcd_speaker

    - ansible.builtin.include_role:
        name: etcd_bound
        tasks_from: login
      when:
        - etcd_auth | default(false) | bool
        - etcd_postgres | length > 0
        - inventory_hostname == etcd_speaker

    # the restore has renamed the keys of the PostgreSQL primary from the time of the snapshot
    - name: Delete the outdated keys of Patroni
      etcd_key:
        name: "{{ item }}"
        state: absent
      loop: "{{ etcd_made.hidden | default([]) | select('match', '.*/-[a-z]+\\Z') | list }}"
      failed_when: false    # no client reads them
      when: inventory_hostname == etcd_speaker

    - name: Set initial-cluster-state to existing
      ansible.builtin.lineinfile:
        path: /etc/etcd/etcd.conf
        regexp: '^initial-cluster-state:'
        line: 'initial-cluster-state: existing'
      when: not etcd_adopted

    - name: Report what to do next
      ansible.builtin.debug:
        msg: >-
          cluster {{ etcd_cluster }} is restored, with a new ID.
          {{ 'Its revision is higher than before, so clients that watch keys read them again.' if etcd_restore_bump == 'auto' else
             'If its revision is lower than before, restart the clients that watch keys, first the API servers of Kubernetes.' }}
          {{ "The PostgreSQL primary stays; Patroni's settings (`patronictl show-config`) are those of the snapshot." if etcd_postgres else '' }}
          {{ 'Add the learners again, with etcd-learner.yml: ' ~ etcd_learners | join(', ') if etcd_learners else '' }}
      vars:
        quorate_summary: true
      when: inventory_hostname == etcd_speaker and etcd_restore_due | length > 0

- name: Report that nothing was restored yet
  ansible.builtin.debug:
    msg: >-
      nothing was changed. The snapshot of cluster {{ etcd_cluster }} was saved at {{ etcd_file.saved }}; a restore loses every later write.
      To confirm it: -e etcd_restore={{ etcd_cluster }}
  vars:
    quorate_summary: true
    quorate_confirm: etcd_restore={{ etcd_cluster }}
  when: inventory_hostname == etcd_speaker and etcd_restore != etcd_cluster and etcd_restore_due | length > 0
