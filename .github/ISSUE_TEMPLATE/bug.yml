name: Bug report
description: Quorate did something wrong, or something else than ansible-core.
body:
  - type: markdown
    attributes:
      value: Replace passwords, keys and host names before you paste anything. Report a security problem privately, as SECURITY.md describes.

  - type: textarea
    id: happened
    attributes:
      label: What happened, and what did you expect?
      description: Say so first if a cluster has lost its quorum, data or clients.
    validations:
      required: true

  - type: textarea
    id: command
    attributes:
      label: The command and its output
      description: Begin with `quorate --version`. For a cluster, add the output of `quorate doctor`.
      render: console
    validations:
      required: true

  - type: textarea
    id: files
    attributes:
      label: The smallest inventory and playbook that show it
      render: yaml

  - type: input
    id: surroundings
    attributes:
      label: Systems and releases
      description: Name the distribution of the hosts, the release of etcd or ansible-core, and the tool that created the cluster.
