galaxy_info:
  author: The Quorate project
  description: Checks that the controller has the keys and passwords that are in use
  license: Apache-2.0
  min_ansible_version: "2.19"
  platforms:
    - name: Debian
      versions: [bookworm, trixie]
  galaxy_tags: [etcd]
dependencies: []
