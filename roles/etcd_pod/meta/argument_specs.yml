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
        description: "The command to run instead of `kubectl`, with its options."
      etcd_pod_timeout:
        type: int
        default: 180
        description: Seconds to wait until the pod has ended, and until its member serves.
      etcd_replace_intact:
        type: bool
        description: Replace a member although its data may be intact.
