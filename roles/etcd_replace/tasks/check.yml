# Checks whether the member has to be replaced, and can be. Changes nothing.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars: &alone    # only this host is changed: the state of the cluster is read from the others, and no running member is purged
    etcd_here: ["{{ inventory_hostname }}"]
    etcd_rest: "{{ etcd_hosts | reject('in', [inventory_hostname]) | list }}"
    etcd_init: existing
    etcd_admins: []   # clients get the new endpoint after the promotion, since a learner rejects them

- ansible.builtin.import_role:
    name: etcd_preflight
  vars: *alone

- name: Get the members of the cluster
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before

- name: Check that the cluster has a quorum, and that -l names the member
  ansible.builtin.assert:
    that:
      - etcd_before.quorum
      - ansible_limit is defined or ansible_play_hosts_all | length == 1 or etcd_replace_hosts is defined
    fail_msg: >-
      {{ 'name the member with -l HOST' if etcd_before.quorum else
         'cluster ' ~ etcd_cluster ~ ' has no quorum, so no member can be replaced: ' ~ etcd_before.why | join('; ') }}.
      Nothing was changed
    quiet: true

# If the host joined less than an hour ago, an interrupted run of this playbook added the member, and this run finishes it.
- name: Read the ID of the member that joined on this host in the last hour
  ansible.builtin.command:
    argv: [sh, -c, 'find /etc/etcd/joined -mmin -60 -exec cat {} + 2>/dev/null || true']
  register: etcd_joined_as
  changed_when: false
  check_mode: false

- name: Check that a new member can take the old one's place
  ansible.builtin.assert:
    that: etcd_arrival.replace_refusal == ''
    fail_msg: "{{ etcd_arrival.replace_refusal }}"
    quiet: true

# Playbooks that update clients leave out hosts with etcd_leaving, since the new member first has no vote.
- name: Record what is replaced
  ansible.builtin.set_fact:
    etcd_has_old_member: "{{ etcd_arrival.removes != '' }}"
    etcd_old_member_id: "{{ etcd_arrival.removes }}"
    etcd_old_member_dead: "{{ etcd_arrival.is_dead }}"
    etcd_old_member_data: "{{ etcd_arrival.has_leftovers }}"
    etcd_leaving: "{{ etcd_arrival.is_away }}"
