# Replaces a member whose pod has lost its volume: removes it from the cluster, and adds it again as a learner with an empty volume. All pods
# of a StatefulSet have the same flags, so initial-cluster-state is set to `existing` for all of them: pods with data ignore it, and a pod
# without data must not create another cluster. The update strategy is set to OnDelete, since otherwise the new template would restart all pods.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true

- name: Get the members of the cluster
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before

- name: Check that -l names a pod, and that the cluster has a quorum
  ansible.builtin.assert:
    that: etcd_do.pod.refusal == ''
    fail_msg: "{{ etcd_do.pod.refusal }}"
    quiet: true

- name: Replace the old member with a new one
  when: etcd_do.pod.is_due
  block:
    - name: Check whether the pod still has the member's data
      ansible.builtin.command:
        argv: "{{ etcd_do.pod.lists_log }}"
      register: etcd_pod_data
      changed_when: false
      failed_when: false
      check_mode: false
      delegate_to: localhost
      become: false

    - name: Check that the member's data is lost
      ansible.builtin.assert:
        that: etcd_do.pod.data_refusal == ''
        fail_msg: "{{ etcd_do.pod.data_refusal }}"
        quiet: true

    - name: Read the StatefulSet
      ansible.builtin.command:
        argv: "{{ etcd_kubectl + ['get', 'statefulset', etcd_statefulset, '-o', 'json'] }}"
      register: etcd_pod_set
      changed_when: false
      check_mode: false
      delegate_to: localhost
      become: false

    - name: Check that a new pod without data can join the cluster
      ansible.builtin.assert:
        that: etcd_do.statefulset.refusal == ''
        fail_msg: "{{ etcd_do.statefulset.refusal }}"
        quiet: true

    - name: Set initial-cluster-state to existing, and the update strategy to OnDelete
      ansible.builtin.command:
        argv: "{{ etcd_kubectl + ['patch', 'statefulset', etcd_statefulset, '--type=merge', '--patch=' ~ etcd_do.statefulset.patch] }}"
      when: etcd_do.statefulset.patch != ''
      delegate_to: localhost
      become: false

    - name: Remove the dead member from the cluster
      etcd_member:
        state: absent
        id: "{{ item }}"
      loop: "{{ etcd_do.pod.dead }}"

    - name: Announce the new member
      etcd_member:
        state: present

    - when: etcd_do.pod.is_recreated
      delegate_to: localhost
      become: false
      block:
        # without waiting, since the claim is deleted only once its pod is, in the next task
        - name: Delete the volume
          ansible.builtin.command:
            argv: "{{ etcd_kubectl + ['delete', 'pvc', item, '--wait=false', '--ignore-not-found'] }}"
          loop: "{{ etcd_do.statefulset.claims }}"

        - name: Delete the pod; its StatefulSet creates it again
          ansible.builtin.command:
            argv: "{{ etcd_kubectl + ['delete', 'pod', etcd_pod, '--wait=true', '--ignore-not-found', '--timeout=' ~ etcd_pod_timeout ~ 's'] }}"

    - name: Wait for the new pod
      ansible.builtin.wait_for_connection:
        timeout: "{{ etcd_pod_timeout }}"
        sleep: 1

    - name: Wait until the new member has joined
      etcd_health:
        members: "{{ {inventory_hostname: etcd_me} }}"
        expect: learner
        timeout: "{{ etcd_pod_timeout }}"
        ca: "{{ etcd_operator.ca }}"
        cert: "{{ etcd_operator.cert }}"
        key: "{{ etcd_operator.key }}"
      delegate_to: localhost
      become: false

    - name: Promote the new member once it has caught up
      etcd_member:
        state: promoted
