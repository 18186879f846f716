# Removes the member from the cluster first, then from its host: the data of a member of the cluster is never changed.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars: &alone    # only this host is changed: the state of the cluster is read from the others, and no running member is purged
    etcd_here: ["{{ inventory_hostname }}"]
    etcd_rest: "{{ etcd_hosts | reject('in', [inventory_hostname]) | list }}"
    etcd_init: existing

- name: Remove the member
  block:
    - name: Remove the member from the cluster
      etcd_member:
        state: absent
      register: etcd_removed_member
  rescue:
    - name: Report that the member was not removed
      ansible.builtin.fail:
        msg: >-
          cannot remove {{ inventory_hostname }} from the cluster: {{ ansible_failed_result.msg | default('') }}. Clients no longer use it. To remove it, run the same command again.
          To keep it, update the clients again with etcd-clients.yml

- name: Report the remaining fault tolerance
  ansible.builtin.debug:
    msg: >-
      cluster {{ etcd_cluster }} now has {{ etcd_removed_member.members | rejectattr('learner') | list | length }} voters.
      {{ 'WARNING: no more members may fail' if etcd_removed_member.members | rejectattr('learner') | list | length < 3
         else 'Members that may fail: ' ~ (etcd_removed_member.members | rejectattr('learner') | list | length - 1) // 2 }}
  vars:
    quorate_summary: true

- name: Check whether the host is reachable
  ansible.builtin.ping:
  ignore_unreachable: true
  any_errors_fatal: false   # otherwise an unreachable host would end the play for all hosts, without a message
  register: etcd_reached

- name: Purge the host
  when: not etcd_reached.unreachable | default(false)
  block:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: observe
      vars: *alone
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: purge
      vars:
        etcd_here: ["{{ inventory_hostname }}"]
        etcd_rest: "{{ etcd_hosts | reject('in', [inventory_hostname]) | list }}"
        etcd_init: existing
        etcd_removing: true
        etcd_purges_host: true

- name: Report that the host could not be purged
  ansible.builtin.debug:
    msg: >-
      WARNING: {{ inventory_hostname }} is unreachable, so its data was not removed. When the host is back, its etcd stops
      by itself; then purge the host: etcd.yml -t etcd_purge -l {{ inventory_hostname }}
  vars:
    quorate_summary: true
  when: etcd_reached.unreachable | default(false)
