# Moves a member with its data: stops it, copies the data, updates its URL in the cluster, and starts it on the new host. It keeps its ID,
# and must never run on both hosts. The URL in the member list shows which steps an interrupted run has done.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: observe
  vars: &moving
    etcd_here: ["{{ etcd_from }}", "{{ etcd_to }}"]
    etcd_rest: "{{ etcd_hosts | reject('in', [etcd_from, etcd_to]) | list }}"
    etcd_init: existing

- name: Get the members of the cluster
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before

- name: Record which steps of the move are done
  ansible.builtin.set_fact:
    etcd_moving: "{{ etcd_before.members | selectattr('peer_urls', 'contains', etcd_members[etcd_from].peer) | list | length > 0 }}"
    etcd_moved: "{{ etcd_before.members | selectattr('peer_urls', 'contains', etcd_members[etcd_to].peer) | list | length > 0 }}"
    etcd_stage: "{{ inventory_dir }}/files/migrate-{{ etcd_cluster }}.tar"

- name: Check that there is a member to move
  ansible.builtin.assert:
    that:
      - etcd_moving != etcd_moved
      - etcd_before.quorum
      # its URL is changed while the member is stopped: the others need a quorum
      - etcd_moved or etcd_before.members | rejectattr('learner') | list | length > 2
    fail_msg: >-
      {{ 'the cluster has no quorum' if not etcd_before.quorum else
         'moving a member with its data needs 3 voters or more, and the cluster has ' ~ etcd_before.members | rejectattr('learner') | list | length ~ ' (use -e etcd_by=learner instead, which moves it without an outage)' if etcd_moving and not etcd_moved else
         'both hosts are members already (remove the old one with etcd-rm.yml)' if etcd_moving else
         etcd_from ~ ' is not a member of the cluster' }}: {{ etcd_before.why | join('; ') }}. Nothing was changed
      {{- '' if etcd_before.quorum else '. First start a stopped member that does not move: etcd.yml -t etcd_launch -l HOST' }}
    quiet: true

# space for its database and its log
- ansible.builtin.include_role:
    name: etcd_preflight
    tasks_from: room
  vars:
    etcd_room: "{{ (etcd_before.members | selectattr('host', 'equalto', etcd_from) | map(attribute='status.db_size', default=0) | first | default(0, true) + 402653184) * (2 if inventory_hostname == etcd_to else 1) }}"
    etcd_room_for: moving the member with its data
  when: etcd_moving

- name: Prepare the new host
  when: inventory_hostname == etcd_to
  vars: &alone
    etcd_here: ["{{ inventory_hostname }}"]
    etcd_rest: "{{ etcd_hosts | reject('in', [inventory_hostname]) | list }}"
    etcd_init: existing
    etcd_admins: []   # clients get the new endpoint once the member is healthy
  block:
    - ansible.builtin.import_role:
        name: etcd_preflight
    - name: Check that the new host may be configured
      ansible.builtin.assert:
        that: not etcd_keep | bool or etcd_seen.wal and etcd_moved
        fail_msg: >-
          etcd_keep is on for {{ etcd_to }}, so Quorate would not configure and start the member there. Nothing was changed. Set
          etcd_keep: false in this host's line of the inventory. With TLS, also put the CA's key in files/pki/ca.key
        quiet: true
    - name: Check that the new host is empty
      ansible.builtin.assert:
        that: etcd_moved or etcd_seen.verdict in ['absent', 'remnant'] or left
        fail_msg: >-
          {{ etcd_to }} already has a member or data of etcd ({{ etcd_seen.why | join('; ') }}). Nothing was changed. Purge it first:
          etcd.yml -t etcd_purge -l {{ etcd_to }}
        quiet: true
      vars:
        # data of a former member of this cluster
        left: >-
          {{ etcd_seen.verdict == 'dormant' and [etcd_seen.log.cluster | default('')] == etcd_before.cluster_ids
             and etcd_before.members | selectattr('id', 'equalto', etcd_seen.log.member | default('')) | list | length == 0 }}
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: install
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: dir
      when: not etcd_moved
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_issue
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_copy

- name: Stop the member on the old host, and copy its data
  when: inventory_hostname == etcd_from and etcd_moving
  block:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: backup

    # the guard checks this step, and a leader first transfers its leadership
    - name: Stop and disable the member
      etcd_service:
        state: stopped
        enabled: false
        process: "{{ etcd_process }}"
        data: "{{ etcd_data }}"

    - name: Wait until no process uses the data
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
      until: etcd_gone.verdict == 'dormant'
      retries: 20
      delay: 0.5

    - name: Create the directory for temporary data inside the mount point
      ansible.builtin.file: &aside
        path: "{{ etcd_beside | dirname }}"
        state: directory
        mode: "0700"
      when: etcd_beside != etcd_data

    # compressed, since etcd preallocates 64 MiB for each log file
    - name: Pack the data
      ansible.builtin.command:
        argv: [tar, -I, gzip -1, --dereference, --exclude=*.tmp, -C, "{{ etcd_data }}", -cf, "{{ etcd_beside }}.tar", member]

    - name: Copy the archive to the controller
      ansible.builtin.fetch:
        src: "{{ etcd_beside }}.tar"
        dest: "{{ etcd_stage }}"
        flat: true

    - name: Delete the archive on the old host
      ansible.builtin.file:
        path: "{{ etcd_beside }}.tar"
        state: absent

# into a temporary directory: etcd must not start with this data before the cluster has the new address
- name: Copy the data to the new host
  when: inventory_hostname == etcd_to and not etcd_moved
  block:
    - name: Delete the data of an interrupted run
      ansible.builtin.file:
        path: "{{ etcd_data }}/{{ item }}"
        state: absent
      loop: [.moving, member]

    - name: Create the directory for temporary data inside the mount point
      ansible.builtin.file: *aside
      when: etcd_beside != etcd_data

    - name: Copy the archive to the new host
      ansible.builtin.copy:
        src: "{{ etcd_stage }}"
        dest: "{{ etcd_beside }}.tar"
        mode: "0600"

    # The archive is from the old host: of its content, only the files that etcd writes are kept, no links, devices or programs. tar itself creates
    # nothing outside of the new directory.
    - name: Unpack the archive
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - |
            set -e; umask 077; mkdir "$1/.moving"; trap '[ $? = 0 ] || rm -rf "$1/.moving"' EXIT
            tar -C "$1/.moving" --no-same-owner --no-same-permissions -xf "$3.tar"
            find "$1/.moving" -mindepth 1 -regextype posix-extended ! \( -type d -regex '.*/[.]moving/member(/snap|/wal)?' \
              -o -type f -regex '.*/[.]moving/member/(snap/(db|[0-9a-f-]+[.]snap([.]db)?)|wal/[0-9a-f-]+[.]wal)' \) -delete
            ls "$1/.moving/member/wal/"*.wal >/dev/null || { echo "the archive has no write-ahead log of etcd" >&2; exit 1; }
            chmod -R a-s,u=rwX,go= "$1/.moving"; chown "$2:$2" "$1"; chown -R "$2:$2" "$1/.moving"
            sync -f "$1"; rm "$3.tar"
          - sh
          - "{{ etcd_data }}"
          - "{{ etcd_owner }}"
          - "{{ etcd_beside }}"

    # before the start: a member that starts with an address that the others do not have only looks healthy
    - name: Update the address of the member in the cluster
      etcd_member:
        state: updated
        host: "{{ etcd_from }}"
        peer: "{{ etcd_me.peer }}"

- name: Start the member on the new host
  when: inventory_hostname == etcd_to
  vars: *alone
  block:
    - name: Move the data to the data directory
      ansible.builtin.command:
        argv: [sh, -c, 'test -d member || mv .moving/member member && rm -rf .moving']
        chdir: "{{ etcd_data }}"
        removes: .moving

    - ansible.builtin.import_role:
        name: etcd

    # the member looks healthy as soon as it can connect to the others, even if they cannot connect to it
    - name: Check that the other members can connect to it
      ansible.builtin.wait_for:
        host: "{{ etcd_me.address }}"
        port: "{{ etcd_peer_port }}"
        timeout: 5
        msg: >-
          {{ item }} cannot connect to the moved member at {{ etcd_me.address }}:{{ etcd_peer_port }}. The member answers clients, but the next
          election or snapshot may fail. Open the port for all members, or correct the address, then run the same command again
      loop: "{{ etcd_before.members | selectattr('healthy') | map(attribute='host') | reject('in', ['', etcd_from, etcd_to]) | list }}"
      delegate_to: "{{ item }}"
      become: false
      when: not ansible_check_mode

- name: Delete the copy on the controller
  ansible.builtin.file:
    path: "{{ etcd_stage }}"
    state: absent
  delegate_to: localhost
  become: false
  run_once: true
