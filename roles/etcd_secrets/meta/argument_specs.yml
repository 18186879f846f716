argument_specs:
  main:
    short_description: Checks that the controller has the keys and passwords that are in use
    description:
      - Lists all files that a copy of the project lacks, for the hosts of the groups `etcd` and `pgsql`. Changes nothing.
    options:
      pki_dir:
        type: path
        default: "{{ inventory_dir }}/files/pki"
        description: Folder on the controller for the CA, keys and certificates.
      etcd_secrets:
        type: path
        default: "{{ inventory_dir }}/files/secrets"
        description: Folder on the controller for the password of etcd's user root.
      pg_secrets:
        type: path
        default: "{{ inventory_dir }}/files/secrets"
        description: Folder on the controller for Patroni's passwords.
