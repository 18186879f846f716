# Creates Patroni's user in etcd before Patroni needs it. At the JSON gateway, etcd authenticates clients by password only. The password of an
# existing user is changed later, once Patroni has the new one (password.yml).
- when: pg_etcd_managed and inventory_hostname == pg_speaker
  block:
    - name: Create the role for Patroni's keys
      etcd_role:
        cluster: "{{ pg_etcd_cluster }}"
        name: patroni
        permissions:
          - { key: "{{ pg_all_keys }}", recursive: true, permission: readwrite }
        append: true

    - name: Create Patroni's user in etcd
      etcd_user:
        cluster: "{{ pg_etcd_cluster }}"
        name: "{{ pg_etcd_user }}"
        password: "{{ pg_etcd_password }}"
        update_password: on_create
        roles: [patroni]
        append: true
