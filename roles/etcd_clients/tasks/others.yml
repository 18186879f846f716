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

- name: Find clients that an interrupted run did not reload
  ansible.builtin.command:
    argv: [sh, -c, 'ls /run/etcd-client-* 2>/dev/null || true']
  register: etcd_client_unread
  changed_when: false
  check_mode: false
  when: etcd_client_files.results | selectattr('content', 'defined') | list | length > 0

- name: Update the clients
  ansible.builtin.include_tasks: "{{ 'apiserver.yml' if etcd_client.item.what == 'kube-apiserver' else 'other.yml' }}"
  loop: "{{ etcd_client_files.results | selectattr('content', 'defined') | list }}"
  loop_control:
    loop_var: etcd_client
    label: "{{ etcd_client.item.what }}: {{ etcd_client.item.file }}"
  vars:
    etcd_client_text: "{{ etcd_client.content | b64decode }}"
    etcd_client_list: "{{ etcd_client.item.with.replace('...', etcd_client_servers | default(etcd_client_serving | map(attribute=etcd_client.item.each) | join(etcd_client.item.between))) }}"
    etcd_client_mark: "/run/etcd-client{{ etcd_client.item.file | replace('/', '-') }}"
    etcd_client_before: "{{ etcd_client.item.file | dirname | dirname }}/etcd-servers.before"
    etcd_client_kubectl: [kubectl, --kubeconfig=/etc/kubernetes/admin.conf, --namespace=kube-system, --request-timeout=30s]
  when: etcd_client_is_ours or etcd_client.item.what == 'kube-apiserver'

- ansible.builtin.import_tasks: container.yml
