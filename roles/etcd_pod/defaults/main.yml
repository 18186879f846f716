# The pod and its StatefulSet. The API server is taken from the variables of the connection kubectl.
etcd_pod: "{{ ansible_kubectl_pod | default(inventory_hostname) }}"
etcd_pod_container: "{{ ansible_kubectl_container | default('') }}"     # container of etcd; empty: the one that looks like it
etcd_statefulset: "{{ etcd_pod | regex_replace('-[0-9]+$', '') }}"
etcd_pod_timeout: 180       # s to wait until the pod has ended, and until its member serves
etcd_kubectl: >-
  {{ ['kubectl']
     + (['--namespace=' ~ ansible_kubectl_namespace] if ansible_kubectl_namespace is defined else [])
     + (['--kubeconfig=' ~ (ansible_kubectl_kubeconfig | default(ansible_kubectl_config))] if ansible_kubectl_kubeconfig is defined or ansible_kubectl_config is defined else [])
     + (['--context=' ~ ansible_kubectl_context] if ansible_kubectl_context is defined else [])
     + (['--server=' ~ (ansible_kubectl_host | default(ansible_kubectl_server))] if ansible_kubectl_host is defined or ansible_kubectl_server is defined else []) }}
