# The certificate is first: an application that cannot get one is not recorded, and so does not make later runs fail.
- ansible.builtin.import_tasks: certificate.yml
  delegate_to: localhost
  become: false

- ansible.builtin.import_tasks: record.yml

# The user is created even if authentication is off, so that turning it on locks no application out.
- when: etcd_app_now.owns_user and etcd_apps_planned.has_quorum
  block:
    - name: Limit the role {{ etcd_app_now.role }} to its prefix
      etcd_role:
        name: "{{ etcd_app_now.role }}"
        permissions:
          - { key: "{{ etcd_app_now.prefix }}", recursive: true, permission: "{{ etcd_app_now.permission }}" }

    # A user that is created without a password can never get one. So a login by certificate has one that is not kept.
    - name: Set up the user {{ etcd_app_now.name }}
      etcd_user:
        name: "{{ etcd_app_now.name }}"
        password: "{{ lookup('ansible.builtin.file', etcd_app_password_file) if is_kept else etcd_app_new_password }}"
        update_password: "{{ 'always' if is_due else 'on_create' }}"
        roles: ["{{ etcd_app_now.role }}"]
        append: true
      vars:
        is_kept: "{{ etcd_app_now.has_password and etcd_app_password_file is file }}"
        is_used: "{{ etcd_apps_planned.has_auth or etcd_auth | default(false) | bool }}"
        is_due: "{{ etcd_app_now.has_password != etcd_app_now.had_password or is_kept and is_used }}"

- name: Delete the former password of {{ etcd_app_now.name }}
  ansible.builtin.file:
    path: "{{ etcd_app_password_file }}"
    state: absent
  delegate_to: localhost
  become: false
  when: not etcd_app_now.has_password

- ansible.builtin.import_tasks: files.yml
  vars:
    etcd_app_has_folder: true
