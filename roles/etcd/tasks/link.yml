# A plain process cannot install a package, so it gets the programs that the host has on its PATH.
- name: Link the host's programs into the prefix
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        for name in etcd etcdctl; do
          found=$(command -v $name) || { echo "$name is not on the PATH of this host: install it, or set etcd_source: release" >&2; exit 1; }
          ln -sf "$found" "$1/usr/bin/$name" || exit
        done
      - sh
      - "{{ etcd_top }}"
    creates: "{{ etcd_top }}/usr/bin/etcdctl"
