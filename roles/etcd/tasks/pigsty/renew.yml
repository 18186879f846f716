# In a checkout of Pigsty, its playbook renews the certificate of one member. etcd reads it at each handshake.
- name: Let Pigsty renew the certificate of {{ etcd_turn }}, without a rollback
  etcd_plan:
    request: pigsty
    line: certificate
    hosts: ["{{ etcd_turn }}"]
    renew_days: "{{ etcd_cert_stages.renew_days }}"
  vars:
    quorate_summary: true

- name: Check that the members are healthy with that certificate
  etcd_health:
    timeout: 60
  when: hostvars[etcd_speaker].etcd_before.quorum | default(false)
