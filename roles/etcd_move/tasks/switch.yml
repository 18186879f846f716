# All members listen at both URLs, and the clients of the inventory use the new ones. Now the member list gets the new URLs, from which other
# clients learn them.

- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- ansible.builtin.import_role:
    name: etcd_clients
    tasks_from: give
  vars:
    etcd_client_gives: tls
    etcd_client_members: "{{ etcd_endpoints }}"

- name: Check that no Patroni needs the old URLs
  etcd_client_plan:
    request: move
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker

# This run holds the lock by the old URLs, which are closed soon. The next step acquires it again by the new ones.
- name: Release the lock of the cluster
  etcd_lock:
    state: absent
  changed_when: false
  when: inventory_hostname == etcd_speaker

- name: Publish the new URLs of the members, one after another
  ansible.builtin.include_tasks: publish.yml
  loop: "{{ etcd_move_order }}"
  loop_control:
    loop_var: etcd_turn
  vars:
    etcd_move_listen: "{{ etcd_move_steps.after }}"
    etcd_move_at: { endpoint: "{{ etcd_me.endpoint }}", peer: "{{ etcd_me.peer }}" }

# A member looks healthy as soon as it can connect to the others, even if they cannot connect to it.
- name: Check that the other members can connect to {{ inventory_hostname }}
  ansible.builtin.wait_for:
    host: "{{ etcd_me.peer | urlsplit('hostname') }}"
    port: "{{ etcd_peer_port }}"
    timeout: 15
    msg: >-
      {{ item }} cannot connect to {{ inventory_hostname }} at {{ etcd_me.peer | urlsplit('netloc') }}. The member still listens at its old URL, too.
      Open the port for all members, then run the same command again
  loop: "{{ etcd_move_others }}"
  delegate_to: "{{ item }}"
  become: false

- name: Record that the member list has the new URLs
  ansible.builtin.set_fact:
    etcd_at: {}
