# Ansible removes a host that failed in an earlier play from this one, and the other members would be changed without it.
- name: Check that no member has failed in this run
  ansible.builtin.assert:
    that: lost | length == 0
    fail_msg: >-
      {{ lost | join(', ') }} failed earlier in this run, and the members of a cluster are changed together.
      Fix the error there, then run the same command again
    quiet: true
  vars:
    lost: "{{ etcd_here | difference(ansible_play_hosts) }}"

# The next checks find errors in the inventory, without a connection to the hosts.
- name: Check that each member has a valid etcd_seq
  ansible.builtin.assert:
    that: hostvars[item].etcd_seq is defined and hostvars[item].etcd_seq is integer and hostvars[item].etcd_seq >= 0
    fail_msg: >-
      {{ item }}: etcd_seq must be an integer ≥ 0, and is {{ hostvars[item].etcd_seq | default('missing') | to_json }}
    quiet: true
  loop: >-
    {{ groups['etcd'] | map('extract', hostvars)
       | selectattr('etcd_cluster', 'defined') | selectattr('etcd_cluster', 'equalto', etcd_cluster)
       | map(attribute='inventory_hostname') | list }}

- name: Check that each member has a unique etcd_seq and address
  ansible.builtin.assert:
    that:
      - seqs | unique | length == seqs | length
      - addresses | unique | length == addresses | length
    fail_msg: >-
      cluster {{ etcd_cluster }}: two hosts have the same etcd_seq or the same address:
      {{ etcd_hosts | zip(seqs, addresses) | map('join', ' ') | join(', ') }}
    quiet: true
  vars:
    seqs: "{{ etcd_hosts | map('extract', hostvars, 'etcd_seq') | map('string') | list }}"
    addresses: "{{ etcd_hosts | map('extract', etcd_members, 'address') | list }}"

- name: Check that all hosts of this run have the same etcd_init
  ansible.builtin.assert:
    that: etcd_here | map('extract', hostvars) | map(attribute='etcd_init', default='new') | unique | length == 1
    fail_msg: >-
      cluster {{ etcd_cluster }}: etcd_init is `new` on some hosts of this run and `existing` on others;
      limit the run to the hosts that join with -l
    quiet: true

- name: Check etcd_runtime
  ansible.builtin.assert:
    that: etcd_runtime in ['systemd', 'podman', 'docker', 'staticpod'] or (etcd_runtime == 'statefulset' and etcd_pods | default(false))
    fail_msg: >-
      this playbook does not support etcd_runtime {{ etcd_runtime }}{{ ": the StatefulSet creates its pods, with their volumes and flags.
      Playbooks for pods: etcd-pod.yml (replace a member), etcd-restart.yml, etcd-check.yml, etcd-backup.yml, etcd-defrag.yml and etcd-alarm.yml" if etcd_runtime == 'statefulset' else
      ': expected systemd, podman, docker, staticpod or statefulset' }}. Nothing was changed
    quiet: true

- name: Check the names of the container and the image
  ansible.builtin.assert:
    that: not etcd_contained or etcd_image is not search(' ') and etcd_container is match('^[A-Za-z0-9][A-Za-z0-9_.-]*$')
    fail_msg: "etcd_container (`{{ etcd_container }}`) or etcd_image (`{{ etcd_image }}`) has a character that such a name cannot have. Nothing was changed. Correct it in the inventory"
    quiet: true

- name: Check the name of the cluster
  ansible.builtin.assert:
    that: etcd_cluster is match('^[A-Za-z0-9][A-Za-z0-9_.-]*$')
    fail_msg: "invalid etcd_cluster `{{ etcd_cluster }}`: use only letters, digits, `_`, `.` and `-`, and begin with a letter or a digit"
    quiet: true

- name: Check the data directory
  ansible.builtin.assert:
    that: etcd_data is match('^/[^/]+(/[^/]+)+$')
    fail_msg: "invalid etcd_data `{{ etcd_data }}`: expected an absolute path with at least two levels, such as /data/etcd, since a purge renames this directory"
    quiet: true

- name: Check the ports
  ansible.builtin.assert:
    that:
      - etcd_port | int != etcd_peer_port | int
      - "[etcd_port | int, etcd_peer_port | int] | difference(range(1, 65536)) == []"
    fail_msg: "etcd_port is {{ etcd_port }}, and etcd_peer_port is {{ etcd_peer_port }}: expected two different numbers from 1 to 65535"
    quiet: true

# etcd listens on IP addresses only, not on names. With an address for all interfaces, any other address fails: its port is in use.
- name: Check the addresses to listen on
  ansible.builtin.assert:
    that:
      - item | reject('regex', '^[0-9]+([.][0-9]+){3}$|^[0-9a-fA-F:.]*:[0-9a-fA-F:.]*$') | list == []
      - item | intersect(['0.0.0.0', '::']) == [] or item | length == 1
    fail_msg: >-
      invalid etcd_listen or etcd_peer_listen {{ item | to_json }}: expected a list of IP addresses, such as ['10.10.10.10', 'fd00::10'],
      or only one for all addresses: ['0.0.0.0'], or ['::'] with IPv6
    quiet: true
  loop: "{{ [etcd_listen, etcd_peer_listen] }}"
  when: item | length > 0

- name: Check etcd_source
  ansible.builtin.assert:
    that: wrong == ''
    fail_msg: "{{ wrong }}. Nothing was changed"
    quiet: true
  vars:
    wrong: >-
      {{ 'invalid etcd_source ' ~ etcd_source ~ ': expected package, release or file' if etcd_source not in ['package', 'release', 'file'] else
         'etcd_version is not set, and `etcd_source: release` needs it: set it to a release such as 3.6.14' if etcd_source == 'release' and etcd_version | string == '' else
         'etcd_files is not set, and `etcd_source: file` needs it: set it to a list of tarballs such as etcd-v3.6.14-linux-amd64.tar.gz' if etcd_source == 'file' and etcd_files == [] else '' }}

- name: Warn about a release that gets no more fixes
  ansible.builtin.debug:
    msg: "WARNING: etcd {{ etcd_version }} gets no more fixes, not even for security. Upgrade to the newest 3.5: etcd-upgrade.yml -e etcd_version=3.5.X"
  vars:
    quorate_summary: true
  when: inventory_hostname == etcd_speaker and etcd_source != 'package' and etcd_version | string is match('3[.][0-4]([.]|$)')

# For typos and wrong types in any release; tasks/settings.yml checks the settings of the member's release.
- name: Check the names and types in etcd_extra_config
  etcd_settings:
    settings: "{{ etcd_extra_config }}"
  when: etcd_extra_config | length > 0

- name: Check the heartbeat interval and the election timeout
  ansible.builtin.assert:
    that:
      - etcd_election_timeout | int >= 5 * etcd_heartbeat_interval | int
      - etcd_election_timeout | int <= 50000
    fail_msg: >-
      etcd_election_timeout is {{ etcd_election_timeout }} ms, and etcd_heartbeat_interval is {{ etcd_heartbeat_interval }} ms.
      The election timeout must be at least 5 heartbeat intervals (10 are recommended), and at most 50000 ms: otherwise etcd does not start
    quiet: true

# systemd ignores a line with an invalid value, and the member would run without that limit.
- name: Check sizes and priorities
  ansible.builtin.assert:
    that: wrong == []
    fail_msg: "{{ wrong | join('; ') }}. Nothing was changed"
    quiet: true
  vars:
    wrong: >-
      {{ ([] if etcd_quota | string is match('^[0-9]+([.][0-9]+)?([KMGT]B?)?$') else ['invalid etcd_quota `' ~ etcd_quota ~ '`: expected a number of bytes, or a number with a unit, such as 8G'])
         + ([] if etcd_memory_max | string is match('^$|^[0-9]+([KMGT]|%)?$|^infinity$') else ['invalid etcd_memory_max `' ~ etcd_memory_max ~ '`: expected a size such as 4G, or a percentage such as 50%'])
         + ([] if etcd_nice | int in range(-20, 20) else ['invalid etcd_nice ' ~ etcd_nice ~ ': expected a number from -20 to 19'])
         + ([] if etcd_oom_score_adjust | int in range(-1000, 1001) else ['invalid etcd_oom_score_adjust ' ~ etcd_oom_score_adjust ~ ': expected a number from -1000 to 1000']) }}

# Without such a cipher suite, etcd starts, but exits as soon as it accepts clients.
- name: Check that the cipher suites include one that HTTP/2 needs
  ansible.builtin.assert:
    that: etcd_cipher_suites == [] or etcd_cipher_suites | intersect(needed) != []
    fail_msg: "etcd_cipher_suites has no cipher suite with AES_128_GCM_SHA256, which HTTP/2 needs. Nothing was changed. Add {{ needed | join(' or ') }}, depending on the type of the certificates' keys"
    quiet: true
  vars:
    needed: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256]

- name: Warn about an even number of voters
  ansible.builtin.debug:
    msg: >-
      WARNING: cluster {{ etcd_cluster }} has {{ voters }} voters in the inventory. An even number of voters
      tolerates no more failures than one voter fewer: add or remove one.
  vars:
    quorate_summary: true
    voters: "{{ etcd_hosts | difference(etcd_learners) | length }}"
  when:
    - inventory_hostname == etcd_speaker
    - voters | int is divisibleby 2

# The controller may not be able to resolve the pods' names: etcd is queried through a pod that can be reached.
- name: Connect to the pods
  ansible.builtin.wait_for_connection:
    timeout: 5
    sleep: 1
  loop: "{{ etcd_hosts }}"
  delegate_to: "{{ item }}"
  failed_when: false
  when: etcd_runtime == 'statefulset' and inventory_hostname == etcd_speaker
