# The controller issues certificates, but the hosts verify them, with their own CA file and their own clock.
#
#   etcd_ca_anew   true: the present CA of the host does not matter, since the whole cluster gets another one (roles/etcd_cert),
#                  or the host is new in the cluster
- name: Read the host's clock and the CA that its member trusts
  etcd_host_facts:
    ca: "{{ etcd_paths.ca | first | default('/etc/etcd/ca.crt') }}"
  register: etcd_trusts

- name: Check that the host accepts the certificates of the controller
  ansible.builtin.assert:
    that: etcd_refusal.trust == ''
    fail_msg: "{{ etcd_refusal.trust }}"
    quiet: true
