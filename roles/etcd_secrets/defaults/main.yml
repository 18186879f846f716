pki_dir: "{{ inventory_dir }}/files/pki"            # folder on the controller for the CA, keys and certificates
etcd_secrets: "{{ inventory_dir }}/files/secrets"   # folder on the controller for the password of etcd's root
pg_secrets: "{{ inventory_dir }}/files/secrets"     # folder on the controller for Patroni's passwords
