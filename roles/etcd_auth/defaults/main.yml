# Authentication of etcd's clients: users, and the keys that they may read and write. One variable has no default: if it is not set,
# authentication is neither turned on nor off.
#
#   etcd_auth   true: turn authentication on. false: turn it off

etcd_secrets: "{{ inventory_dir }}/files/secrets"    # folder on the controller for generated passwords
etcd_root_password: "{{ lookup('ansible.builtin.password', etcd_secrets ~ '/' ~ etcd_cluster ~ '-etcd-root') if (etcd_secrets ~ '/' ~ etcd_cluster ~ '-etcd-root') is file else etcd_no_password }}"

# Roles and users for your clients. Those that are not listed are not changed; `state: absent` deletes one.
#
#   - { name: app, permissions: [{ key: /app/, recursive: true, permission: readwrite }] }
etcd_roles: []
#   - { name: app, password: "{{ vault_app_password }}", roles: [app] }
# Without a password, a user authenticates with a certificate whose common name is the name of the user.
etcd_users: []
