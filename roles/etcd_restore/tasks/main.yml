- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true

- name: Check that the run names a snapshot
  ansible.builtin.assert:
    that: etcd_snapshot is defined
    fail_msg: "name the snapshot: -e etcd_snapshot=FILE. Nothing was changed"
    quiet: true

- name: Verify the snapshot
  etcd_snapshot_copy:
    src: "{{ etcd_restore_source }}"
    passphrase_file: "{{ etcd_backup_passphrase or omit }}"
    bare: "{{ etcd_restore_bare }}"
  register: etcd_file
  run_once: true

- name: Warn if the primary of an imported Patroni may step down
  ansible.builtin.include_role:
    name: etcd_bound
    tasks_from: away
  vars:
    etcd_bound: false
  when: etcd_postgres | length == 0 and groups['etcd_clients'] is defined and not etcd_runner.has_manifest

- block:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request:
          request: restore
          hosts: "{{ etcd_here }}"
          snapshot: "{{ etcd_file }}"
          confirm: "{{ etcd_restore }}"
          fenced: "{{ etcd_fenced | default([]) }}"
          token: "{{ etcd_restore_token | default('') }}"
          raise_revision: "{{ etcd_restore_bump == 'auto' }}"
        # without etcd_version, members keep their release, since an older one might not be able to read the snapshot
        etcd_program_kept: "{{ etcd_version | string == '' }}"
  always:
    - name: Leave no manifest parked
      ansible.builtin.include_role:
        name: etcd_kubeadm
        tasks_from: unpark
      when: etcd_stops_kubernetes | default(false)
