# The controller issues certificates, but the hosts verify them, with their own CA file and their own clock.
#
#   etcd_ca_anew   true: the present CA of the host does not matter, since the whole cluster gets another one (roles/etcd_cert),
#                  or the host is new in the cluster
- name: Read the host's clock and the CA that its member trusts
  ansible.builtin.command:
    argv: [sh, -c, 'date +%s; cat "$1" 2>/dev/null || true', sh, "{{ etcd_paths.ca | first | default('/etc/etcd/ca.crt') }}"]
  register: etcd_trusts
  changed_when: false
  check_mode: false

- name: Check that the host's clock accepts new certificates
  ansible.builtin.assert:
    that: behind | int < 43200 * (pki_back_days | default(1) | int) and behind | int > -2592000
    fail_msg: >-
      the clock of {{ inventory_hostname }} is {{ behind | int | abs }} s {{ 'behind' if behind | int > 0 else 'ahead of' }} the controller's: new certificates would not
      be valid there. Nothing was changed. Correct the clock first
    quiet: true
  vars:
    behind: "{{ now(utc=true).timestamp() | int - etcd_trusts.stdout_lines[0] | int }}"

- name: Check that the member trusts the CA on the controller
  ansible.builtin.assert:
    that: etcd_ca_anew | default(false) or not etcd_distrusts
    fail_msg: >-
      etcd on {{ inventory_hostname }} trusts the CA in {{ etcd_paths.ca | first | default('/etc/etcd/ca.crt') }}, but the controller
      {{ 'has another CA in ' ~ pki_dir ~ '/ca.crt' if query('ansible.builtin.fileglob', pki_dir ~ '/ca.crt') else 'does not have it: ' ~ pki_dir ~ '/ca.crt is missing' }}. Nothing was changed. Copy the
      cluster's ca.crt and ca.key to {{ pki_dir }}{{ ': with RKE they are kube-ca.pem and kube-ca-key.pem, with kubeadm
      /etc/kubernetes/pki/etcd/ca.crt and ca.key' if etcd_foreign else ', from the controller that created the cluster. If they are lost, replace the CA of all members, with an outage of seconds: etcd-cert.yml -e etcd_cert=ca' }}
    quiet: true
  when:
    - etcd_seen is not defined or etcd_seen.wal | default(true) or etcd_is_live
    - not etcd_is_purged | default(false) and not (etcd_init == 'new' and etcd_may_clean)    # the CA of a purged member does not matter
