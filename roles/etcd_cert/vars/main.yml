# Certificates that another tool has issued (tasks/in_place.yml). Those of a unit are known only if it has the configuration of role etcd.
etcd_cert_needed: >-
  {{ ((etcd_paths.cert | default([]) if etcd_foreign else etcd_paths.cert | select('in', etcd_noted) | list) + etcd_cert_paths) | unique }}
# Client certificates that are renewed if they exist: kubeadm's for the probes and for the API server, and that of etcdctl.
etcd_cert_beside: >-
  {{ (etcd_cert_needed[:1] | map('dirname') | product(['healthcheck-client.crt', '../apiserver-etcd-client.crt']) | map('join', '/') | map('normpath') | list
      + etcd_cert_needed | select('equalto', '/etc/etcd/server.crt') | map('replace', 'server', 'client') | list) | difference(etcd_cert_needed) }}
etcd_cert_key_advice: >-
  Put the key of the cluster's CA into {{ pki_dir }}/ca.key for this run, and run the same command again. kubeadm has it in
  /etc/kubernetes/pki/etcd/ca.key, RKE in the file cluster.rkestate
