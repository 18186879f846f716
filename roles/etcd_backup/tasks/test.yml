- name: Check that a host can run the temporary member
  ansible.builtin.assert:
    that: etcd_runner.has_host or etcd_backup_test_host not in etcd_hosts
    fail_msg: >-
      the snapshot is saved, but a pod cannot test it. Name a host that has etcd {{ (lookup('ansible.builtin.file', etcd_backup.dest ~ '.json') | from_json).version }},
      for example -e etcd_backup_test_host=localhost
    quiet: true

# Restores the snapshot into a temporary member, which listens on the loopback address. It accepts only a certificate that is made for
# this test, whose name is that of etcd's user root. Its files are deleted afterwards.
- name: Restore the snapshot as a test
  vars:
    scratch: "/var/tmp/etcd-scratch-{{ etcd_cluster }}"
    url: "https://127.0.0.1:"
    noted: "{{ lookup('ansible.builtin.file', etcd_backup.dest ~ '.json') | from_json }}"
  block:
    - name: Find the member's process on {{ etcd_backup_test_host }}
      etcd_facts:
        data: "{{ hostvars[etcd_backup_test_host].etcd_data | default(etcd_data) }}"
      register: etcd_backup_member
      delegate_to: "{{ etcd_backup_test_host }}"

    # the member's own programs have its version, and may be outside of PATH or in an image
    - name: Check the programs and the free space of {{ etcd_backup_test_host }}
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - |
            rm -rf "$1" "$1".*; mkdir -m 700 "$1" "$1/bin" || exit; PATH=$1/bin:$PATH:/usr/local/bin; host=$3
            for pid in $4; do
              own=$(readlink "/proc/$pid/exe"); [ "${own##*/}" = etcd ] || continue
              for program in "/proc/$pid/root$own" "/proc/$pid/root${own}ctl" "/proc/$pid/root${own}utl"; do
                [ ! -O "$program" ] || ! "$program" --help >/dev/null 2>&1 || ln -sf "$program" "$1/bin"
              done
            done
            echo "$PATH"
            refuse() { echo "the snapshot is saved, but cannot be tested on $host: $1. Set etcd_backup_test_host to another host" >&2; exit 1; }
            command -v etcd >/dev/null && command -v etcdctl >/dev/null || refuse "etcd or etcdctl is not installed there"
            free=$(df -Pk /var/tmp | awk 'END { print $4 }')
            [ "$free" -gt $(($2 * 3 / 1024 + 131072)) ] || refuse "only $((free / 1024)) MiB are free in /var/tmp"
          - sh
          - "{{ scratch }}"
          - "{{ noted.bytes }}"
          - "{{ etcd_backup_test_host }}"
          - "{{ etcd_backup_member.holders | default([], true) | join(' ') }}"
        expand_argument_vars: false
      register: etcd_backup_path
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Create a key for the test
      community.crypto.openssl_privatekey:
        path: "{{ scratch }}/test.key"
        type: ECC
        curve: secp256r1
        mode: "0600"
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Create its signing request
      community.crypto.openssl_csr_pipe:
        privatekey_path: "{{ scratch }}/test.key"
        common_name: root
        subject_alt_name: ["IP:127.0.0.1"]
        basic_constraints: ["CA:TRUE"]
      register: etcd_backup_request
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Sign its certificate
      community.crypto.x509_certificate:
        path: "{{ scratch }}/test.crt"
        provider: selfsigned
        privatekey_path: "{{ scratch }}/test.key"
        csr_content: "{{ etcd_backup_request.csr }}"
        selfsigned_not_before: "-1d"
        selfsigned_not_after: "+1d"
        mode: "0600"
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Copy the snapshot
      etcd_snapshot_copy:
        src: "{{ etcd_backup.dest }}"
        passphrase_file: "{{ etcd_backup_passphrase or omit }}"
        dest: "{{ scratch }}/snapshot.db"
      changed_when: false
      delegate_to: "{{ etcd_backup_test_host }}"

    - name: Create the data of a temporary member
      etcd_restore:
        snapshot: "{{ scratch }}/snapshot.db"
        data: "{{ scratch }}/data"
        name: scratch
        peer: "{{ url }}{{ etcd_backup_test_port | int + 1 }}"
        initial_cluster: "scratch={{ url }}{{ etcd_backup_test_port | int + 1 }}"
        token: "scratch-{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}"
        bump: "0"
        unit: ""
        owner: root
      environment:
        PATH: "{{ etcd_backup_path.stdout }}"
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
      environment:
        PATH: "{{ etcd_backup_path.stdout }}"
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
        quorate_code: E0431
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
