argument_specs:
  main:
    short_description: Replace a member of an etcd cluster in a StatefulSet
    description:
      - Holds its pod, moves the files on its volume aside, and adds a new member as a learner.
    options:
      etcd_pod:
        type: str
        default: "{{ ansible_kubectl_pod | default(inventory_hostname) }}"
        description: Name of the pod.
      etcd_pod_container:
        type: str
        default: "{{ ansible_kubectl_container | default('') }}"
        description: "Container of etcd. Empty: the one that looks like it."
      etcd_statefulset:
        type: str
        default: "{{ etcd_pod | regex_replace('-[0-9]+$', '') }}"
        description: StatefulSet of the pod.
      etcd_kubectl:
        type: list
        elements: str
        default: "{{ ['kubectl']\n   + (['--namespace=' ~ ansible_kubectl_namespace] if ansible_kubectl_namespace is defined else [])\n   + (['--kubeconfig=' ~ (ansible_kubectl_kubeconfig | default(ansible_kubectl_config))] if ansible_kubectl_kubeconfig is defined or ansible_kubectl_config is defined else [])\n   + (['--context=' ~ ansible_kubectl_context] if ansible_kubectl_context is defined else [])\n   + (['--server=' ~ (ansible_kubectl_host | default(ansible_kubectl_server))] if ansible_kubectl_host is defined or ansible_kubectl_server is defined else []) }}"
        description: "`kubectl` with its options."
      etcd_pod_timeout:
        type: int
        default: 180
        description: Seconds to wait until the pod has ended, and until its member serves.
      etcd_replace_intact:
        type: bool
        description: Replace a member although its data may be intact.
