# PGDG's package owns /etc/etcd, and rpm gives it to root:root with mode 0750 at each update. etcd reads its certificate there for
# each connection. An entry in the directory's access control list outlasts that. systemd can set one, and setfacl may be missing.
- name: Keep the configuration directory open to etcd when its package is updated
  ansible.builtin.command:
    argv: [systemd-tmpfiles, --create, "-"]
    stdin: a+ /etc/etcd - - - - user:etcd:r-x
  changed_when: false
  when: etcd_by_dnf and etcd_runner.is_unit and not etcd_keep | bool
