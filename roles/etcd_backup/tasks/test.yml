# Restores the snapshot into a temporary member, which listens on the loopback address with the certificates of the host's member. Its
# data is deleted afterwards.
- name: Restore the snapshot as a test
  vars:
    scratch: "/var/tmp/etcd-scratch-{{ etcd_cluster }}"
    url: "{{ etcd_me.endpoint | urlsplit('scheme') }}://127.0.0.1:"
    noted: "{{ lookup('ansible.builtin.file', etcd_backup.dest ~ '.json') | from_json }}"
  block:
    - name: Check the programs and the free space of {{ etcd_backup_test_host }}
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - |
            rm -rf "$1" "$1".*; PATH=$PATH:/usr/local/bin; host=$3
            refuse() { echo "the snapshot is saved, but cannot be tested on $host: $1. Set etcd_backup_test_host to another host" >&2; exit 1; }
            command -v etcd >/dev/null && command -v etcdctl >/dev/null || refuse "etcd or etcdctl is not installed there"
            free=$(df -Pk /var/tmp | awk 'END { print $4 }')
            [ "$free" -gt $(($2 * 3 / 1024 + 131072)) ] || refuse "only $((free / 1024)) MiB are free in /var/tmp"
          - sh
          - "{{ scratch }}"
          - "{{ noted.bytes }}"
          - "{{ etcd_backup_test_host }}"
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Copy the snapshot
      etcd_snapshot_copy:
        src: "{{ etcd_backup.dest }}"
        passphrase_file: "{{ etcd_backup_passphrase or omit }}"
        dest: "{{ scratch }}.db"
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Create the data of a temporary member
      etcd_restore:
        snapshot: "{{ scratch }}.db"
        data: "{{ scratch }}"
        name: scratch
        peer: "{{ url }}{{ etcd_backup_test_port | int + 1 }}"
        initial_cluster: "scratch={{ url }}{{ etcd_backup_test_port | int + 1 }}"
        token: "scratch-{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}"
        bump: "0"
        unit: ""
        owner: root
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Start the temporary member, and read its keys
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - "{{ lookup('ansible.builtin.file', role_path ~ '/files/scratch.sh') }}"
          - sh
          - "{{ scratch }}"
          - "{{ url }}{{ etcd_backup_test_port }}"
          - "{{ url }}{{ etcd_backup_test_port | int + 1 }}"
      register: etcd_backup_read
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    # the revision is noted before the snapshot begins, and clients may write in between
    - name: Check that the restored data has the revision of the snapshot
      ansible.builtin.assert:
        that: answer.header.revision >= noted.revision
        fail_msg: "{{ etcd_backup.dest }} was saved at revision {{ noted.revision }}, but has revision {{ answer.header.revision }} after the test restore"
        success_msg: "{{ etcd_backup.dest }} was restored as a test: revision {{ answer.header.revision }}, {{ answer.count | default(0) }} keys"
      vars:
        answer: "{{ etcd_backup_read.stdout | from_json }}"

    - name: Record that the snapshot was tested
      ansible.builtin.set_fact:
        etcd_backup_tested: "{{ now(utc=true).timestamp() | int }}"
  always:
    - name: Delete the data of the temporary member
      ansible.builtin.command:
        argv: [sh, -c, 'rm -rf "$1" "$1".*', sh, "{{ scratch }}"]
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"
