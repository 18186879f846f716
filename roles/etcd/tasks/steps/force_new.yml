# The removal of all other members is appended to the survivor's log, as `force-new-cluster` would do it. So the member starts with its
# usual unit, container or manifest, and no setting is left behind that would create another cluster at a later start.
- name: Check with the guard that the old cluster may stop
  etcd_guard:
    step: purge
    hosts: "{{ etcd_next.reachable }}"
    fenced: "{{ etcd_next.fenced }}"

- ansible.builtin.import_tasks: ../place.yml
- ansible.builtin.import_tasks: ../patience.yml
- ansible.builtin.import_tasks: ../kubernetes_stop.yml

- name: Stop the survivor
  etcd_service:
    state: stopped
    kill: true
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"

- name: Find the log, which wal-dir or a link may put elsewhere
  etcd_facts:
    unit: "{{ etcd_process.name }}"
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
  register: etcd_survivor
  when: etcd_next['copy']

- name: Back up the data
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        set -e; mkdir -p "${2%/*}"; mkdir -m 0700 "$2"; chown --reference="$1" "$2"
        cp -a --reflink=auto "$1/member" "$2/" || { rm -rf "$2"; exit 1; }
        if [ -d "$3" ] && { [ -L "$1/member/wal" ] || [ ! "$3" -ef "$1/member/wal" ]; }; then
          cp -a --reflink=auto "$3/." "$2/wal-dir" || { rm -rf "$2"; exit 1; }
        fi
      - sh
      - "{{ etcd_data }}"
      - "{{ etcd_beside }}.before-recovery-{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}"
      - "{{ etcd_survivor.log_directory }}"
  when: etcd_next['copy']

- name: Give the only node of kubeadm its new address
  ansible.builtin.include_role:
    name: etcd_kubeadm
    tasks_from: address
  when: etcd_runner.has_manifest and etcd_hosts | length == 1

# This also deletes the keys with Patroni's primary, since the data may be older than the last switch.
- name: Remove all other members from the survivor's log
  etcd_log:
    data: "{{ etcd_data }}"
    state: alone
    peer: "{{ etcd_me.peer }}"
    unit: "{{ etcd_process.name }}"
    process: "{{ etcd_process }}"

- ansible.builtin.include_role:
    name: etcd_bound
    tasks_from: stopped

- ansible.builtin.import_tasks: start.yml
  vars:
    etcd_checked: true

# Until Patroni has written its key again, no host has the virtual IP.
- ansible.builtin.include_role:
    name: etcd_bound
    tasks_from: login
  vars:
    etcd_client_ready: false    # the other members join in any case; the last play fails if a client does not work

- ansible.builtin.import_tasks: ../kubernetes_start.yml
