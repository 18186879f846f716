- name: Copy the snapshot
  etcd_snapshot_copy:
    src: "{{ etcd_restore_file }}"
    passphrase_file: "{{ etcd_backup_passphrase or omit }}"
    bare: "{{ etcd_restore_bare }}"
    dest: snapshot.db

- name: Create the new data beside the old
  etcd_pod:
    state: staged
    snapshot: snapshot.db
    sha256: "{{ etcd_file.sha256 }}"
    bare: "{{ etcd_restore_bare }}"
    token: "{{ etcd_next.token }}"
    revision: "{{ etcd_next.revision }}"
