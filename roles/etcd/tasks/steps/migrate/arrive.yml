- name: Move the data to the data directory
  etcd_volume:
    action: arrive
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"
    log: "{{ '' if etcd_adopted else etcd_wal }}"

- ansible.builtin.import_tasks: ../start.yml
  vars:
    etcd_admins: []   # clients get the new endpoint once the member is healthy

# the member looks healthy as soon as it can connect to the others, even if they cannot connect to it
- name: Check that the other members can connect to it
  ansible.builtin.wait_for:
    host: "{{ etcd_me.peer | urlsplit('hostname') }}"
    port: "{{ etcd_peer_port }}"
    timeout: 5
    msg: >-
      {{ item }} cannot connect to the moved member at {{ etcd_me.peer | urlsplit('netloc') }}. The member answers clients, but the next
      election or snapshot may fail. Open the port for all members, or correct the address, then run the same command again
  loop: "{{ etcd_next.witnesses }}"
  delegate_to: "{{ item }}"
  become: false
  when: not ansible_check_mode

- name: Delete the copy on the controller
  ansible.builtin.file:
    path: "{{ etcd_stage }}"
    state: absent
  delegate_to: localhost
  become: false
