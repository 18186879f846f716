- ansible.builtin.import_tasks: owner.yml

- name: Write etcdctl's environment
  ansible.builtin.template:
    src: etcdctl.sh.j2
    dest: "{{ etcd_top }}/etc/profile.d/etcdctl.sh"
    owner: "{{ etcd_admin.owner }}"
    group: "{{ etcd_admin.group }}"
    mode: "0644"

- name: Check the admin hosts
  ansible.builtin.include_tasks:
    file: admins.yml
    apply:
      tags: always
  when: etcd_own_admins != []

- name: Write etcdctl's environment on admin hosts
  ansible.builtin.template:
    src: etcdctl.sh.j2
    dest: /etc/profile.d/etcdctl.sh
    owner: root
    group: root
    mode: "0644"
  vars:
    etcd_ctl_image: "{{ etcd_image or etcd_image_of_most }}"
  loop: "{{ etcd_do.admin_files.hosts }}"
  delegate_to: "{{ item }}"
