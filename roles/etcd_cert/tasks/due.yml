# For etcd-sync.yml: renews the certificates of Patroni and vip-manager if one is due. The hosts take turns under one of them, so all join.
- name: Read Patroni's certificate
  community.crypto.x509_certificate_info:
    path: /etc/patroni/tls/patroni.crt
    valid_at:
      renewal: "+{{ pki_renew_days | default(90) }}d"
  register: pg_cert_present
  failed_when: false
  check_mode: false

- when: false in ansible_play_hosts | map('extract', hostvars) | map(attribute='pg_cert_present.valid_at.renewal', default=true)
  block:
    - name: Find the distribution
      ansible.builtin.setup:
        gather_subset: ['!all', '!min', distribution]

    - name: Renew Patroni's certificate
      ansible.builtin.include_tasks: pgsql.yml
