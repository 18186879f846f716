etcd_renewal: "{{ lookup('quorate.etcd', 'renewal') }}"    # {needed, beside, own}
etcd_cert_of_operator: "{{ lookup('ansible.builtin.file', etcd_operator.cert) }}"
etcd_cert_new: "{{ lookup('quorate.etcd', 'renewed') }}"    # {remote, local, refusal}
