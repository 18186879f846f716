# Updates clients that have the endpoints in a file, one after another: each has to be ready again before the next one is changed.
- name: Read the files of clients
  ansible.builtin.slurp:
    src: "{{ item.file }}"
  loop: "{{ etcd_client_table + etcd_client_more }}"
  loop_control:
    label: "{{ item.what }}: {{ item.file }}"
  register: etcd_client_files
  failed_when: false
  ignore_unreachable: "{{ 'etcd' in group_names }}"    # a lost node must not block the repair of the cluster, or the return of another

# Only a host that also has a Patroni comes so far.
- name: Check that no client would get URLs with TLS, and no certificate
  ansible.builtin.assert:
    that: lookup('quorate.etcd', 'client_updates') == []
    fail_msg: >-
      {{ inventory_hostname }} has clients without TLS whose certificates no playbook configures. The members listen with and without TLS now.
      Configure TLS in these clients, and run the same command with -e etcd_move=finish
    quiet: true
  when: etcd_client_lacks_tls | default(false)

- name: Update the clients
  ansible.builtin.include_tasks: "{{ etcd_client.tasks }}"
  loop: "{{ lookup('quorate.etcd', 'client_updates') }}"
  loop_control:
    loop_var: etcd_client
    label: "{{ etcd_client.what }}: {{ etcd_client.file }}"

- ansible.builtin.import_tasks: container.yml
