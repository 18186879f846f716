# If the run is interrupted, the next one sees from /etc/etcd/joined that the data on this host belongs to this member.
- name: Record the ID of the member on this host
  ansible.builtin.copy:
    content: "{{ etcd_entry.id }}\n"
    dest: "{{ etcd_top }}/etc/etcd/{{ item }}"
    owner: "{{ etcd_admin.owner }}"
    group: "{{ etcd_group }}"
    mode: "0644"
  loop: "{{ etcd_do.conf.id_files }}"
