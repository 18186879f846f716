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

- name: Read whether the data has authentication, for the rest of the plan
  etcd_log:
    data: "{{ etcd_data }}"
    state: read
  register: etcd_survivor
  failed_when: false    # the database may be damaged
  when: ansible_check_mode

- name: Back up the data
  etcd_volume:
    action: copy
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"
  when: etcd_next['copy']

- name: Give the only node of kubeadm its new address
  ansible.builtin.include_role:
    name: etcd_kubeadm
    tasks_from: address
  when: etcd_runner.has_manifest and etcd_hosts | length == 1

# This also deletes the keys with Patroni's primary, since the data may be older than the last switch, and raises the revision,
# since clients may have seen a higher one.
- name: Remove all other members from the survivor's log
  etcd_log:
    data: "{{ etcd_data }}"
    state: alone
    peer: "{{ etcd_me.peer if etcd_published | bool or etcd_hosts | length > 1 else omit }}"    # an only member that no host reaches keeps its URL
    unit: "{{ etcd_process.name }}"
    process: "{{ etcd_process }}"

- ansible.builtin.include_tasks: ../postgres/stopped.yml

- ansible.builtin.import_tasks: start.yml
  vars:
    etcd_checked: true

# Until Patroni has written its key again, no host has the virtual IP.
- ansible.builtin.include_tasks: ../postgres/login.yml
  vars:
    etcd_client_ready: false    # the other members join in any case; the last play fails if a client does not work

- ansible.builtin.import_tasks: ../kubernetes_start.yml
