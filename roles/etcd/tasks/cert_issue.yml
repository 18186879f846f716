# Runs on the controller only: it creates the keys and certificates of the hosts, and cert_copy.yml copies them.
# With etcd_keep, the member has its own, and the CA's key is not needed.
#
#   etcd_prepared   true: steps/prepare.yml has just issued them
#   etcd_trust_is_checked   true: the checks of the host have just done what trust.yml does
- when: etcd_tls | bool and not etcd_keep | bool and etcd_prepared is not defined
  block:
    - ansible.builtin.import_tasks: trust.yml
      when: not etcd_trust_is_checked | default(false)

    - ansible.builtin.import_role:
        name: pki
        tasks_from: ca
      vars:
        pki_for: etcd
      run_once: true
      delegate_to: localhost
      become: false

    # CN=root: if authentication is on, this certificate authenticates as etcd's user root, even without a quorum.
    - ansible.builtin.import_role:
        name: pki
        tasks_from: leaf
      vars:
        pki_leaf: etcd/root
        pki_cn: root
        pki_usage: [clientAuth]
        pki_sans: "{{ etcd_client_sans + (['DNS:localhost'] if etcd_has_open_apps else []) }}"
      run_once: true
      delegate_to: localhost
      become: false

    # One key and certificate for both ports, as server and as client: a member also connects to its peers, and to itself for the JSON gateway.
    - ansible.builtin.import_role:
        name: pki
        tasks_from: leaf
      vars:
        pki_leaf: "etcd/{{ inventory_hostname }}"
        pki_cn: "{{ etcd_allowed_cns[0] if etcd_allowed_cns and etcd_me.name not in etcd_allowed_cns else etcd_me.name }}"
        pki_usage: [serverAuth, clientAuth]
        pki_needs: "{{ etcd_do.names.needed }}"
        pki_sans: "{{ etcd_do.names.all + etcd_peer_sans + etcd_client_sans }}"
      delegate_to: localhost
      become: false

    - name: Read the present certificate of etcdctl
      community.crypto.x509_certificate_info:
        path: "{{ etcd_do.etcdctl.present }}"
      vars:
        pki_leaf: "etcd/{{ inventory_hostname }}-client"
      register: etcd_ctl_certificate
      delegate_to: localhost
      become: false
      failed_when: false

    # For etcdctl on the host; if authentication is on, it is a separate user of etcd. A certificate of an earlier release has the member's name,
    # and keeps it until the new user exists (roles/etcd_auth/tasks/etcdctl.yml).
    - ansible.builtin.import_role:
        name: pki
        tasks_from: leaf
      vars:
        pki_leaf: "etcd/{{ inventory_hostname }}-client"
        pki_cn: "{{ etcd_do.etcdctl.name }}"
        pki_usage: [clientAuth]
        pki_sans: "{{ etcd_client_sans }}"
        etcd_auth: "{{ not etcd_do.etcdctl.shares_name and hostvars[inventory_hostname].etcd_auth | default(false) }}"    # whether the name is checked
      delegate_to: localhost
      become: false

    # On admin hosts, etcdctl authenticates as the operator. Each host has a separate key, so that a single one can be revoked.
    - name: Issue the certificates of admin hosts
      ansible.builtin.include_role:
        name: pki
        tasks_from: leaf
        apply:
          tags: [etcd_config, etcd_cert, etcd_cert_issue]
          delegate_to: localhost
          become: false
      vars:
        pki_leaf: "etcd/{{ etcd_admin }}-client"
        pki_cn: root
        pki_usage: [clientAuth]
        pki_sans: "{{ etcd_client_sans }}"
      loop: "{{ etcd_own_admins }}"
      loop_control:
        loop_var: etcd_admin

    - name: Check the company's certificate for the client port
      ansible.builtin.include_tasks:
        file: port_issue.yml
        apply:
          tags: always
      when: etcd_server_ca_file != ''
