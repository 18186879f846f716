# Images of containers and pods contain the programs. No registry has images named localhost/NAME: they were built on the host.
- name: Get the image of the container
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        refuse() { echo "$*. Nothing was changed" >&2; exit 1; }
        command -v "$1" >/dev/null || refuse "$1 is not installed on $3"
        if [ -z "$2" ] || "$1" image inspect "$2" >/dev/null 2>&1; then exit; fi
        case $2 in localhost/*) refuse "$3 does not have the image $2, and it cannot be pulled from a registry: copy it there ($1 save $2 | ssh $3 $1 load)" ;; esac
        why=$("$1" pull -q "$2" 2>&1) || refuse "cannot pull image $2 on $3: $(echo "$why" | tail -n 1)"
      - sh
      - "{{ etcd_runtime }}"
      - "{{ etcd_image }}"
      - "{{ inventory_hostname }}"
  changed_when: false
  check_mode: false
  when: etcd_contained
