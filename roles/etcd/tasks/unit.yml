- name: Write the unit
  ansible.builtin.template:
    src: etcd.service.j2
    dest: /etc/systemd/system/etcd.service
    owner: root
    group: root
    mode: "0644"
  register: etcd_unit_file

- name: Keep a removed member from starting again and again
  ansible.builtin.copy:
    src: removed.conf
    dest: /etc/systemd/system/etcd.service.d/
    owner: root
    group: root
    mode: "0644"
    directory_mode: "0755"
  register: etcd_unit_addition

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: etcd_unit_file is changed or etcd_unit_addition is changed
