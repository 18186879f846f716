# Starts a new member in a unit, container or static pod that Quorate did not create. The files of a unit or of Compose stay as they
# are; of the others, only the flags of the join change.
- name: Check that the member may start without data
  ansible.builtin.assert:
    that: etcd_setup.start_refusal == ''
    fail_msg: "{{ etcd_setup.start_refusal }}"
    quiet: true
  vars:
    quorate_advice: true

- ansible.builtin.import_tasks: dir.yml

- name: Create the directory for the ID of the member
  ansible.builtin.command:
    argv: [mkdir, -m, "0755", /etc/etcd]
    creates: /etc/etcd

- ansible.builtin.import_tasks: joined.yml

- name: Write the empty log with which the member joins
  etcd_volume:
    action: join
    data: "{{ etcd_data }}"
    process: "{{ etcd_process }}"
    member: "{{ etcd_entry.id }}"
    cluster: "{{ etcd_known.cluster_id }}"
  when:
    - etcd_keeps_unit or etcd_seen.process.compose | default('', true) != '' or etcd_seen.process.wal | default('', true) != ''
    - etcd_seen.process.lacks_volume | default('', true) == ''

- ansible.builtin.import_tasks: wake.yml
