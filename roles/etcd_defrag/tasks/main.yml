# A member does not answer while it is defragmented. So the guard allows one member at a time, and a leader first transfers its leadership.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert
  vars:
    etcd_pods: true
    etcd_processes: true

- name: Get the state of the cluster
  etcd_info:
  register: etcd_before

- name: Check that the members can be asked
  ansible.builtin.assert:
    that: etcd_before.unknown == ''
    fail_msg: "the state of cluster {{ etcd_cluster }} is unknown: {{ etcd_before.unknown }}. Nothing was changed"
    quiet: true

- name: Check that the cluster answers
  ansible.builtin.assert:
    that: etcd_before.members | length > 0
    fail_msg: "no member of cluster {{ etcd_cluster }} answers: {{ etcd_before.why | join('; ') }}. Nothing was changed"
    quiet: true

# etcd writes the pages in use to a new file beside the old one
- ansible.builtin.include_role:
    name: etcd
    tasks_from: preflight/room
  vars:
    etcd_room: "{{ lookup('quorate.etcd', 'defrag_bytes') }}"
    etcd_room_for: defragmenting the database
  when: etcd_runner.has_host and etcd_room | int > 0

- when: inventory_hostname == etcd_speaker
  block:
    - name: Check that the cluster can do without each member for a moment
      etcd_plan:
        request: defrag
        hosts: "{{ etcd_here }}"
      register: etcd_defrag_plan

    - name: Compact the history
      etcd_compact:
      when: etcd_compact | default(false) | bool

    - name: Defragment the members, the leader last
      etcd_defrag:
        host: "{{ item }}"
        min_free_percent: "{{ etcd_defrag_percent }}"
        min_free_bytes: "{{ etcd_defrag_bytes }}"
      loop: "{{ etcd_defrag_plan.turns }}"
      register: etcd_defragmented

    - name: Report what was freed
      ansible.builtin.debug:
        msg: "{{ etcd_defragmented.results | map(attribute='msg') | list }}"
      vars:
        quorate_summary: true
