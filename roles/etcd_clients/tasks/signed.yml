# With a company's CA, a Patroni that pgsql.yml did not set up shares one certificate with its vip-manager. This checks those that are
# signed, for give.yml, or writes the requests. A host without one keeps what it has, unless it is about to need TLS.
#
#   etcd_client_needs_tls   true: the cluster moves to TLS
- when: pki_ca_file | default('') != '' and groups['etcd_clients'] is defined and inventory_hostname == etcd_speaker
  block:
    - name: Find the certificates of other Patronis
      etcd_client_plan:
        request: certificates
      register: etcd_client_holders

    - ansible.builtin.import_role:
        name: pki
        tasks_from: ca
      vars:
        pki_for: patroni
      delegate_to: localhost
      become: false
      when: etcd_client_holders.hosts != []

    - name: Check the certificates that a company's CA has signed for other Patronis
      ansible.builtin.include_role:
        name: pki
        tasks_from: leaf
        apply:
          delegate_to: localhost
          become: false
          when: pki_request_only or pki_cert_file is file or etcd_client_needs_tls | default(false) and not etcd_client_holder.has_tls
      vars:
        pki_leaf: "patroni/{{ etcd_client_holder.host }}"
        pki_cn: ""    # with authentication, etcd's JSON gateway rejects a common name
        pki_usage: [clientAuth]
        pki_sans: ["IP:0.0.0.0"]    # so that it does not open the peer port
        pki_needs: []
      loop: "{{ etcd_client_holders.hosts }}"
      loop_control:
        loop_var: etcd_client_holder
        label: "{{ etcd_client_holder.host }}"
