# Into a temporary directory: etcd must not start with this data before the cluster has the new address.
- ansible.builtin.import_tasks: ../../dir.yml

- name: Delete the data of an interrupted run
  ansible.builtin.file:
    path: "{{ etcd_data }}/.moving"
    state: absent

- ansible.builtin.import_tasks: ../../aside.yml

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
    id: "{{ etcd_next.id }}"
    peer: "{{ etcd_me.peer }}"
