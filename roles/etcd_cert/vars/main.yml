etcd_renewal: "{{ lookup('quorate.etcd', 'renewal') }}"    # {needed, beside}
etcd_cert_of_operator: "{{ lookup('ansible.builtin.file', etcd_operator.cert, errors='ignore') or '' }}"
etcd_cert_new: "{{ lookup('quorate.etcd', 'renewed') }}"    # {remote, local, refusal}
etcd_node_signs: "{{ etcd_ca_key_of_node.stat.exists | default(false) }}"    # so the key need not be copied to the controller
