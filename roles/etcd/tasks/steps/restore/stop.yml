- ansible.builtin.import_tasks: guard.yml

- when: not etcd_adopted
  block:
    # It may be older than the version that runs now, and have other names for the corruption checks.
    - name: Get the version that starts with the restored data
      etcd_release_facts:
        process: "{{ etcd_process }}"
        program: "{{ etcd_program }}"
      register: etcd_restored_with

    - ansible.builtin.import_tasks: ../../conf.yml
      vars:
        etcd_checks_release: "{{ etcd_restored_with.version | default('') }}"
        etcd_init: new
        etcd_is_purged: true     # the new data, which this file depends on, is not in place yet
    - ansible.builtin.import_tasks: ../../cert_copy.yml
    - ansible.builtin.import_tasks: ../../env.yml

- when: inventory_hostname == etcd_speaker
  block:
    - ansible.builtin.import_tasks: ../../kubernetes_stop.yml

    # the update of the clients ends this pause
    - ansible.builtin.include_tasks: ../../postgres/hold.yml
      vars:
        etcd_client_ready: false    # without the pause, the start waits for Patroni
      when: etcd_next.serves and not ansible_check_mode

- name: Stop etcd
  etcd_service:
    state: stopped
    kill: true
    process: "{{ etcd_process }}"
    data: "{{ etcd_data }}"
