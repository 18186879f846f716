- name: Show the old and the new URLs
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }}: URL for clients {{ etcd_move_old.endpoint }} → {{ etcd_me.endpoint }}, for members {{ etcd_move_old.peer }} → {{ etcd_me.peer }}

- name: Get the state of the cluster
  etcd_info:
    timeout: 10     # an election may be under way
  register: etcd_before_move

- name: Read the present certificate of the member
  community.crypto.x509_certificate_info:
    path: "{{ pki_dir }}/etcd/{{ inventory_hostname }}.crt"
  register: etcd_move_certificate
  delegate_to: localhost
  become: false
  failed_when: false    # without TLS, there is none yet

- name: Check that the cluster can move
  etcd_plan:
    request: move
    given: "{{ etcd_move_input }}"
  register: etcd_move_steps

- name: Say that a move has no rollback
  ansible.builtin.debug:
    msg: a move has no rollback. If it fails, the same command continues it, and with the former inventory, it moves the members back
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker

- ansible.builtin.include_role:
    name: etcd
    tasks_from: postgres/check

- ansible.builtin.import_role:
    name: etcd
    tasks_from: backup
  when: inventory_hostname == etcd_speaker

# Until all members have moved, the others connect to the old address of a member, so its certificate has both.
- ansible.builtin.include_tasks: certificates.yml
  when: etcd_tls | bool

- name: Make the members listen at the old and the new URLs, one after another
  ansible.builtin.include_tasks: open.yml
  loop: "{{ etcd_move_order }}"
  loop_control:
    loop_var: etcd_turn
  vars:
    etcd_move_listen: "{{ etcd_move_steps.before }}"
    etcd_move_at: { endpoint: "{{ etcd_move_old.endpoint }}", peer: "{{ etcd_move_old.peer }}" }
  when: not ansible_check_mode

- name: Show how to continue
  ansible.builtin.debug:
    msg: >-
      the members of {{ etcd_cluster }} listen for clients at {{ etcd_hosts | map('extract', hostvars) | map(attribute='etcd_move_plan.old.endpoint') | join(', ') }} and at
      {{ etcd_members.values() | map(attribute='endpoint') | join(', ') }}. Change your clients to the new URLs, then run the same command again with -e etcd_move=finish
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker and etcd_move == 'open'
