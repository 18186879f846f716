# 3.6 exits if the log has v2 data. Only etcdutl of 3.5 has this check. If a host already has that of 3.6, an interrupted run has done the check
# before.
- name: Check whether the log has v2 data
  ansible.builtin.command:
    argv:
      - sh
      - -c
      - |
        data=$1 engine=$3 image=$4 checked=
        in_image() { "$engine" run --rm --network=host --user=0:0 --security-opt=label=disable -v "$data:$data:ro" --entrypoint=etcdutl "$image" "$@"; }
        for tool in ${image:+in_image} "/opt/etcd/$2/bin/etcdutl" etcdutl; do
          said=$("$tool" check v2store --data-dir "$data" 2>&1) && exit
          case $?:$said in
            127:*) ;;
            *"unknown command"*) checked=before ;;
            *"detected custom"*) printf '%s\n' "$said"; exit 1 ;;
            *) printf 'etcdutl could not look for data of the v2 API, which 3.6 cannot read: %s\n' "$said" >&2; exit 127 ;;
          esac
        done
        [ "$checked" ] || { echo "etcdutl of 3.5 is needed to look for data of the v2 API, which 3.6 cannot read. Install it, then run the same command again" >&2; exit 127; }
      - sh
      - "{{ etcd_data }}"
      - "{{ etcd_next.runs[inventory_hostname] }}"
      - "{{ etcd_runtime }}"
      - "{{ etcd_seen.process.shape.image | default('') }}"
  register: etcd_v2
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check that etcdutl has read the log
  ansible.builtin.assert:
    that: etcd_v2.rc != 127
    fail_msg: "{{ inventory_hostname }}: {{ etcd_v2.stderr | default('') }}"
    quiet: true

- name: Check that the log has no v2 data
  vars:
    etcd_v2_said: "{{ etcd_v2.stdout_lines | last | default('') }}"
    etcd_v2_is_in_log: "{{ 'v2store' not in etcd_v2_said }}"
  ansible.builtin.assert:
    that: etcd_v2.rc == 0
    fail_msg: >-
      {{ inventory_hostname }}: the member has {{ 'requests' if etcd_v2_is_in_log else 'data' }} of the v2 API, which 3.6 cannot read: {{ etcd_v2_said }}. Nothing was changed.
      {{ 'The program of 3.6 is in place already, so this member would not survive a restart: first put that of 3.5 back.' if etcd_installed_release | default('') is match('3[.]6') else 'Keep the program of 3.5 in place.' }}
      {{ 'On 3.4, each call of /health has written one. If a client has ever used the v2 API, delete' if etcd_v2_is_in_log else 'Delete' }} its keys through
      that API, or migrate them to v3, as etcd's upgrade guide describes. If that API is off, first turn it on with `enable-v2`;
      a member then lists them at /v2/keys?recursive=true. The log forgets requests with its next snapshot:
      {{ 'run `quorate set snapshot-count=1 enable-v2=`, and then `quorate set snapshot-count=`' if etcd_keep | bool else
         'in etcd_extra_config, set `snapshot-count: 1` and remove `enable-v2`; run quorate sync; remove `snapshot-count` again, and run it once more' }}.
      Then run the same command again
    quiet: true
