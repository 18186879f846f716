- name: Write etcd.conf
  ansible.builtin.template:
    src: etcd.conf.j2
    dest: "{{ etcd_top }}/etc/etcd/etcd.conf"
    owner: "{{ etcd_admin.owner }}"
    group: "{{ etcd_group }}"
    mode: "0640"
  register: etcd_conf_file
