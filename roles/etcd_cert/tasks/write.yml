# Gives a member its new certificates: those of another tool that in_place.yml has renewed, or those that Quorate issues.
- when: not etcd_cert_replaces and quorate_pigsty is not defined
  vars:
    etcd_replacing: { files: "{{ etcd_cert_new.remote }}", follow: true }
  block:
    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_keep

    - name: Write the renewed certificates
      ansible.builtin.copy:  # noqa: risky-file-permissions
        content: "{{ etcd_cert_new.remote[item] }}"
        dest: "{{ item }}"
        follow: true
      loop: "{{ etcd_cert_new.remote | list }}"
      diff: false

    - ansible.builtin.import_role:
        name: etcd
        tasks_from: cert_check

- ansible.builtin.import_role:
    name: etcd
    tasks_from: cert_copy
