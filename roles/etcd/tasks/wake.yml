# Starts the member with the unit, container or manifest that it has.
#
# All members at once, without waiting for systemd: a member is ready only once it has found a quorum
# of its peers, so the first of three would wait for the second forever.
- name: Start etcd
  etcd_service:
    state: started
    enabled: "{{ etcd_do.run.enabled }}"
    no_block: true
    process: "{{ etcd_process }}"

# The new member can connect to the others, but if they cannot connect to it, it waits without an error.
- name: Check that the other members can connect to the new member
  ansible.builtin.wait_for:
    host: "{{ etcd_me.peer | urlsplit('hostname') }}"
    port: "{{ etcd_peer_port }}"
    timeout: 15
    msg: >-
      {{ item }} cannot connect to the new member at {{ etcd_me.peer | urlsplit('netloc') }}. The cluster has announced it, but it has
      no vote yet. Open the port for all members, or correct the address, then run the same command again. If the
      member has ended: {{ etcd_runner.log }}
  loop: "{{ etcd_do.run.peers }}"
  delegate_to: "{{ item }}"
  become: false
  when: not ansible_check_mode and etcd_published | bool

- name: Wait until the member answers
  etcd_health:
    members: "{{ {inventory_hostname: etcd_me} }}"
    count: "{{ etcd_do.run.count }}"
    expect: "{{ etcd_do.run.expect }}"
    timeout: "{{ etcd_launch_timeout }}"
    ca: "{{ etcd_operator.ca }}"
    cert: "{{ etcd_operator.cert }}"
    key: "{{ etcd_operator.key }}"
  delegate_to: localhost
  become: false
