# The pod and its StatefulSet. The API server is taken from the variables of the connection kubectl.
etcd_pod: "{{ ansible_kubectl_pod | default(inventory_hostname) }}"
etcd_pod_container: "{{ ansible_kubectl_container | default('') }}"     # container of etcd; empty: the one that looks like it
etcd_statefulset: "{{ etcd_pod | regex_replace('-[0-9]+$', '') }}"
etcd_pod_timeout: 180       # s to wait until the pod has ended, and until its member serves
