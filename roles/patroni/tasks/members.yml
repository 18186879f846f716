# Clients are configured for the etcd cluster as it is. A removed member may still be in the inventory, and authentication is turned on and off
# later than etcd_auth changes.
- name: Get the members of the etcd cluster
  etcd_info: &cluster
    members: "{{ pg_etcd_asked }}"
    ca: "{{ pki_dir }}/ca.crt"
    cert: "{{ pki_dir }}/etcd/root.crt"
    key: "{{ pki_dir }}/etcd/root.key"
  register: pg_etcd_now
  delegate_to: localhost
  become: false
  failed_when: false
  check_mode: false

- name: Check whether authentication is on in etcd
  etcd_auth:
    <<: *cluster
    state: disabled
  register: pg_auth_on
  check_mode: true    # nothing is turned off
  changed_when: false
  failed_when: false
