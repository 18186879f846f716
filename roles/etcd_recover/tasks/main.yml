# Reports which data of a cluster is left, and creates a new cluster from the newest.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true

- name: Record whether the host is off, so that no task waits for it
  ansible.builtin.set_fact:
    etcd_is_off: "{{ inventory_hostname in [etcd_fenced] | flatten | join(',') | split(',') | map('trim') }}"

- name: Check whether the only node of kubeadm has a new address
  ansible.builtin.include_role:
    name: etcd_kubeadm
    tasks_from: find_address
  when: etcd_runner.has_manifest and etcd_hosts | length == 1 and not etcd_is_off

- block:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: converge
      vars:
        etcd_request:
          request: recover
          hosts: "{{ etcd_here }}"
          confirm: "{{ etcd_recover }}"
          fenced: "{{ etcd_fenced }}"
          copy_data: "{{ etcd_recover_copy }}"
  always:
    - name: Leave no manifest parked
      ansible.builtin.include_role:
        name: etcd_kubeadm
        tasks_from: unpark
      when: etcd_stops_kubernetes | default(false)

- when: etcd_recover != ''
  block:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: kubernetes_ready
      when: inventory_hostname == etcd_speaker

    - name: Finish the change of the address
      ansible.builtin.include_role:
        name: etcd_kubeadm
        tasks_from: publish_address
      when: etcd_former_address.stdout | default('') != ''

    - name: Record whether clients must not use the host
      ansible.builtin.set_fact:
        etcd_leaving: "{{ etcd_is_off and inventory_hostname not in hostvars[etcd_speaker].etcd_for_kubernetes.members | map(attribute='host') }}"
