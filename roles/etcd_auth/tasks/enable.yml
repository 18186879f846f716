# Turns authentication on, and off again if a Patroni of the inventory does not work with it.
- ansible.builtin.import_role:
    name: etcd
    tasks_from: assert

- ansible.builtin.import_role:
    name: etcd_clients
    tasks_from: give
  vars:
    etcd_client_gives: login
  when: etcd_auth | bool

- ansible.builtin.import_tasks: plan.yml
  vars:
    etcd_auth_request: auth_switch
