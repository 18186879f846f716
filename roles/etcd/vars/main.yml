# Internal variables; do not set them. They are in vars/, so that they override the inventory.
# All are computed from the inventory alone, so that every tag works by itself.

# All hosts of the cluster, sorted by etcd_seq, even if -l limits this run to some of them.
etcd_hosts: >-
  {{ groups['etcd'] | map('extract', hostvars)
     | selectattr('etcd_cluster', 'defined') | selectattr('etcd_cluster', 'equalto', etcd_cluster)
     | sort(attribute='etcd_seq') | map(attribute='inventory_hostname') | list }}
etcd_here: "{{ etcd_hosts | select('in', ansible_play_hosts_all) | list }}"
etcd_rest: "{{ etcd_hosts | reject('in', ansible_play_hosts_all) | list }}"
etcd_speaker: "{{ etcd_here | first }}"   # runs the tasks that run once for each cluster (run_once means once for each play)

# host: {name, address, endpoint, peer}. hostvars does not contain role defaults, so they are repeated here.
etcd_members: "{{ etcd_members_text | from_yaml }}"
etcd_members_text: |
  {% for host in etcd_hosts %}
  {% set it = hostvars[host] %}
  {% set address = it.etcd_address | default('') or it.ansible_host | default('') or it.ansible_ssh_host | default('') or host %}
  {% set dialled = '[' ~ address ~ ']' if ':' in address else address %}
  {% set scheme = 'https://' if it.etcd_tls | default(true) | bool else 'http://' %}
  {{ host | to_json }}:
    name: {{ (etcd_cluster ~ '-' ~ it.etcd_seq) | to_json }}
    address: {{ address | to_json }}
    endpoint: {{ (scheme ~ dialled ~ ':' ~ etcd_port) | to_json }}
    peer: {{ (scheme ~ dialled ~ ':' ~ etcd_peer_port) | to_json }}
  {% endfor %}
etcd_me: "{{ etcd_members[inventory_hostname] }}"
# URLs that the member publishes to clients and to other members. They differ from the above during a move (roles/etcd_move).
etcd_advertised: "{{ etcd_me.endpoint }}"
etcd_announced: "{{ etcd_me.peer }}"
etcd_client_ca: /etc/etcd/ca.crt
# etcd listens on IP addresses only: if etcd_address is a name, the member listens on all addresses.
etcd_by_name: "{{ etcd_me.address is not regex('^[0-9.]+$|:') }}"
# URLs to listen on. With an address for all interfaces, there is no other URL, since its port would be in use.
etcd_listen_urls: "{{ etcd_listen_urls_text | from_yaml }}"
etcd_listen_urls_text: |
  {% set scheme = 'https://' if etcd_tls | bool else 'http://' %}
  {% set own = ['0.0.0.0'] if etcd_by_name else [etcd_me.address] %}
  {% set ports = {
       'client': {'port': etcd_port, 'at': etcd_listen or own, 'local': ['127.0.0.1']},
       'peer': {'port': etcd_peer_port, 'at': etcd_peer_listen or own, 'local': []} } %}
  {% for name, it in ports.items() %}
  {{ name }}:
  {%  for address in (it.at if it.at | intersect(['0.0.0.0', '::']) else it.at + it.local | difference(etcd_listen)) %}
    - {{ (scheme ~ ('[' ~ address ~ ']' if ':' in address else address) ~ ':' ~ it.port) | to_json }}
  {%  endfor %}
  {% endfor %}
etcd_endpoints: "{{ etcd_hosts | reject('in', etcd_clientless) | list | map('extract', etcd_members, 'endpoint') | list }}"

# Hosts that clients must not use: members that this run removes (roles/etcd_rm), learners, which reject clients, and
# hosts of the inventory that are not members of the cluster.
etcd_leavers: >-
  {{ etcd_hosts | map('extract', hostvars) | selectattr('etcd_leaving', 'defined') | selectattr('etcd_leaving')
     | map(attribute='inventory_hostname') | list }}
etcd_learners: >-
  {{ etcd_hosts | map('extract', hostvars) | selectattr('etcd_learner', 'defined') | selectattr('etcd_learner')
     | map(attribute='inventory_hostname') | list }}
etcd_clientless: "{{ etcd_leavers + etcd_learners + etcd_outside }}"
etcd_outside: "{{ etcd_outside_text | from_yaml or [] }}"
etcd_outside_text: |
  {% set now = hostvars[etcd_speaker].etcd_cluster_seen | default({}) %}
  {% if now.quorum | default(false) and not etcd_is_purged | default(false) %}
  {% set listed = now.members | map(attribute='peer_urls') | flatten %}
  {% for host in etcd_hosts if etcd_members[host].peer not in listed %}
  - {{ host | to_json }}
  {% endfor %}
  {% endif %}

# Admin hosts get etcdctl's environment, too, for one cluster: the first by name.
etcd_admins: >-
  {{ groups['infra'] | default([]) | reject('in', groups['etcd']) | list
     if etcd_cluster == groups['etcd'] | map('extract', hostvars, 'etcd_cluster') | min else [] }}

# Hosts of PostgreSQL clusters that use this etcd cluster, by the same rule as in role patroni.
etcd_postgres: "{{ etcd_postgres_text | from_yaml or [] }}"
etcd_postgres_text: |
  {% for host in groups['pgsql'] | default([]) %}
  {% set it = hostvars[host] %}
  {% if it.pg_cluster is defined and it.pg_etcd_cluster | default(groups['etcd'] | map('extract', hostvars, 'etcd_cluster') | min) == etcd_cluster %}
  - {{ host | to_json }}
  {% endif %}
  {% endfor %}

# host: [names and addresses]. No member gets a certificate or a purge for those of another host, whatever it reports.
etcd_addresses: "{{ etcd_addresses_text | from_yaml }}"
etcd_addresses_text: |
  {% for host in groups['all'] | difference(groups['etcd_sync_gone'] | default([])) %}
  {% set it = hostvars[host] %}
  {{ host | to_json }}: {{ [host, it.ansible_host | default(''), it.ansible_ssh_host | default(''), it.etcd_address | default(''), it.pg_address | default('')] | unique | to_json }}
  {% endfor %}

# The operator's certificate. It works even without a quorum, when etcd accepts no passwords.
etcd_operator:
  ca: "{{ pki_dir }}/ca.crt"
  cert: "{{ pki_dir }}/etcd/root.crt"
  key: "{{ pki_dir }}/etcd/root.key"

# Used in several messages.
etcd_protection: "{{ 'etcd_safeguard is on' if etcd_safeguard | bool else 'etcd_keep is on' if etcd_keep | bool else 'etcd_clean is off' }}"

# ── Decisions ───────────────────────────────────────────────────────────────────────────────────────────────
# `-t etcd_clean` and `-t etcd_purge` remove a cluster; any other run that purges it also rebuilds it.
etcd_removing: "{{ ansible_run_tags | intersect(['etcd_clean', 'etcd_purge']) | length > 0 }}"
etcd_may_clean: "{{ etcd_clean | bool and not etcd_safeguard | bool and not etcd_keep | bool }}"

etcd_known: "{{ hostvars[etcd_speaker].etcd_cluster_seen }}"
etcd_entry: "{{ etcd_known.members | selectattr('peer_urls', 'contains', etcd_me.peer) | first | default({}) }}"
etcd_is_live: "{{ etcd_seen.verdict in ['live', 'unknown'] }}"  # if the state is not certain, the member counts as running
# The content of this host's etcd.conf before this run.
etcd_noted: "{{ (etcd_seen.files | default({}, true))['/etc/etcd/etcd.conf'] | default('') }}"

# What the run does with this host's member, or why it must not change it. The rules are in crates/planner/src/setup.rs, with
# tests on random clusters; their input is collected here, from tasks/observe.yml.
etcd_setup: "{{ lookup('quorate.etcd_setup', etcd_setup_input) }}"
etcd_setup_input:
  host: "{{ inventory_hostname }}"
  cluster_name: "{{ etcd_cluster }}"
  member: "{{ etcd_me.name }}"
  peer: "{{ etcd_me.peer }}"
  peers: "{{ etcd_members.values() | map(attribute='peer') | list }}"
  existing: "{{ etcd_init == 'existing' }}"
  purpose: "{{ 'build' if not etcd_removing else 'purge' if 'etcd_purge' in ansible_run_tags else 'clean' }}"
  may_purge: "{{ etcd_may_clean }}"
  protection: "{{ etcd_protection }}"
  token: "{{ etcd_token | string }}"
  data: "{{ etcd_data }}"
  quota: "{{ etcd_quota_bytes }}"
  configures: "{{ etcd_conf_file is defined or etcd_runtime != 'systemd' }}"
  purged: "{{ etcd_is_purged | default(false) }}"
  joined: "{{ etcd_joined.content | default('') | b64decode | trim }}"
  neighbours: "{{ etcd_kin.stdout_lines | default([]) }}"
  cluster: "{{ hostvars[etcd_speaker].etcd_cluster_seen | default(etcd_before | default({})) }}"
  seen: "{{ etcd_seen | default({}) }}"
  here: "{{ dict(etcd_here | zip(etcd_here | map('extract', hostvars) | map(attribute='etcd_seen', default={}))) }}"
etcd_purges_host: "{{ etcd_setup.purge }}"
etcd_has_data: "{{ etcd_setup.has_data }}"
etcd_joining: "{{ etcd_setup.joins }}"
etcd_new: "{{ etcd_setup.founds }}"    # the run creates a cluster, and does not only start members of an existing one

# ── Data that is moved aside ────────────────────────────────────────────────────────────────────────────────
# Old data is moved beside the data directory, with a suffix. A mount point (or a symlink to one) cannot be renamed: there, old data
# is moved to the folder `.aside` inside.
etcd_beside: "{{ etcd_on_host.aside | default('', true) or etcd_data }}"
# Facts from tasks/look.yml or tasks/place.yml.
etcd_on_host: "{{ etcd_place if etcd_place.aside | default('', true) else etcd_seen | default({}) }}"
# The Red Hat family has other package names, and uses tasks/rpms.yml instead of tasks/packages.yml.
etcd_by_dnf: "{{ etcd_on_host.pkg_mgr | default('', true) in ['dnf', 'dnf5', 'yum'] }}"
etcd_package_cache: "{{ '/var/cache/' if etcd_by_dnf else '/var/cache/apt/archives/' }}"    # for etcd_debs
# Repositories of rpm packages have several releases: the newest patch of the requested release, or of the cluster's release, is installed.
etcd_rpms: "{{ etcd_packages | map('regex_replace', '^(.+)$', '\\1-' ~ etcd_rpm_release ~ '[.-]*' if etcd_rpm_release else '\\1') | list }}"
etcd_rpm_release: "{{ etcd_version | string or etcd_cluster_release | default('') }}"
# Finds what an interrupted upgrade has left: the older of two releases of the same package.
etcd_rpm_leftovers: >-
  for name; do rpm -q --qf '%{INSTALLTIME} %{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}\n' "$name" | grep '^[0-9]' | sort -n | sed '$d; s/.* //'; done
etcd_purged_as: "purged-{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}"
etcd_last_copies: "{{ etcd_setup.last_copies }}"    # no other member would keep a copy of the data
# Moves the data aside. Arguments: the data directory, and the suffix for its name.
etcd_put_aside: |
  set -e
  if mountpoint -q "$1" 2>/dev/null || [ -L "$1" ]; then
    to=$1/.aside/${1##*/}.$2
    mkdir -p "$1/.aside"; chmod 0700 "$1/.aside"; mkdir -p "$to"; chmod 0700 "$to"
    for entry in "$1"/* "$1"/.[!.]*; do
      case ${entry##*/} in '*' | '.[!.]*' | .aside | lost+found) ;; *) mv "$entry" "$to/" ;; esac
    done
  else
    mv -T "$1" "$1.$2"
  fi
# Moves restored data into place. Arguments: the data directory, and etcd_beside. The directory `member` is moved last: once it
# exists, the step is complete.
etcd_put_in_place: |
  set -e
  [ -d "$2.restored/member" ]
  if [ "$1" = "$2" ]; then
    mv -T "$2.restored" "$1"
  else
    cp -p "$2.restored/.restored" "$1/.restored"; mv -T "$2.restored/member" "$1/member"; rm -rf "$2.restored"
  fi

# ── Process manager ─────────────────────────────────────────────────────────────────────────────────────────
etcd_contained: "{{ etcd_runtime in ['podman', 'docker'] }}"
# Quorate did not set the member up: its files keep their owners, and a restore changes only its data.
etcd_adopted: "{{ etcd_keep | bool or etcd_foreign }}"
# User and group of the member's files. In the role's own containers, etcd runs as root; for adopted members, see tasks/owner.yml.
etcd_ids: "{{ etcd_runs_as.stdout_lines[0] | default('etcd:etcd' if etcd_runtime == 'systemd' else 'root:root') | split(':') }}"
etcd_owner: "{{ etcd_ids[0] }}"
etcd_group: "{{ etcd_ids[1] }}"

# The processes of members on other hosts (tasks/look.yml). A new member gets what most of them have in common, as far as a member needs
# it: no host decides what runs on another one (agent/src/modules/etcd_service/like.rs). Empty if most of them are from this role.
etcd_likes: "{{ etcd_likes_text | from_yaml or [] }}"
etcd_likes_text: |
  {% set all = etcd_pattern.results | default([]) | selectattr('process', 'defined') | selectattr('process.exists') | list %}
  {% set others = all | rejectattr('process.own') | list %}
  {% for it in others if others | length * 2 > all | length %}
  {%  set there = etcd_members[it.item].address %}
  {%  set swap = {there: etcd_me.address, there | replace('.', '-') | replace(':', '-'): etcd_me.address | replace('.', '-') | replace(':', '-')} %}
  {%  if it.process.shape is defined %}
  {%   set shape = it.process.shape %}
  {%  else %}
  {%   set pod = (it.process.manifest | from_yaml).spec %}
  {%   set volumes = dict(pod.volumes | map(attribute='name') | zip(pod.volumes | map(attribute='hostPath.path', default=''))) %}
  {%   set own = pod.containers | first %}
  {%   set inside = own.volumeMounts | map(attribute='mountPath') | list %}
  {%   set shape = {'image': own.image, 'argv': own.command | default([]) + own.args | default([]), 'network': 'host',
         'mounts': own.volumeMounts | map(attribute='name') | map('extract', volumes) | zip(inside) | map('join', ':') | list} %}
  {%  endif %}
  - {{ shape | combine({'swap': swap | combine({it.process.member: etcd_me.name} if it.process.member else {})}) | to_json }}
  {% endfor %}

# The image with etcdctl (templates/etcdctl.sh.j2): on a member's host that of its container, on admin hosts the one that most members have.
etcd_ctl_image: "{{ etcd_image or [etcd_seen.process.shape.image | default('')] | select('match', etcd_image_form) | first | default('') }}"
etcd_image_form: '^[A-Za-z0-9][A-Za-z0-9._/:@-]*\Z'
etcd_images: >-
  {{ etcd_here | map('extract', hostvars) | selectattr('etcd_seen.process.shape.image', 'defined') | map(attribute='etcd_seen.process.shape.image') | list
     + etcd_pattern.results | default([]) | selectattr('process.shape.image', 'defined') | map(attribute='process.shape.image') | list }}
etcd_image_of_most: >-
  {%- for image in etcd_images | unique if image is match(etcd_image_form) and etcd_images | select('equalto', image) | length * 2 > etcd_images | length %}
  {{- image }}
  {%- endfor %}

# Quorate did not create this container or pod: its mounts and files are not changed, and of its flags only those that a join needs.
etcd_foreign: "{{ etcd_runtime != 'systemd' and not etcd_seen.process.own | default(true) }}"
etcd_paths: "{{ etcd_seen.process.files if etcd_foreign else {'ca': ['/etc/etcd/ca.crt'], 'cert': ['/etc/etcd/server.crt'], 'key': ['/etc/etcd/server.key']} }}"

etcd_process:
  runtime: "{{ etcd_runtime }}"
  name: "{{ etcd_container if etcd_contained else etcd_manifest if etcd_runtime == 'staticpod' else etcd_unit if etcd_keep | bool else 'etcd' }}"
  image: "{{ etcd_image }}"
  argv: [etcd, --config-file, /etc/etcd/etcd.conf]
  mounts: ["/etc/etcd:/etc/etcd:ro", "{{ etcd_data }}:{{ etcd_data }}"]
  like_most: "{{ etcd_likes }}"
  flags: "{{ {'initial-cluster': etcd_listed, 'initial-cluster-state': 'existing'} if etcd_foreign and etcd_joining and etcd_entry != {} else {} }}"
  mark: "{{ '' if etcd_runtime == 'systemd' else etcd_fingerprint }}"

# initial-cluster for a member that joins, from the cluster's member list. etcd compares the number of members and their addresses, but only
# its own name. Names and URLs are from the other members, and part of a configuration file here.
etcd_listed: >-
  {%- set mine = etcd_hosts | map('extract', etcd_members, 'peer') | list %}
  {%- set listed = etcd_known.members | map(attribute='peer_urls') | flatten | select('match', 'https?://[A-Za-z0-9_.:%\\[\\]-]+\\Z') | list %}
  {%- set order = (mine | select('in', listed) | list) + (listed | difference(mine) | sort) %}
  {%- for url in order %}
  {%-   set member = etcd_known.members | selectattr('peer_urls', 'contains', url) | first %}
  {%-   set name = member.name if member.name is match('[A-Za-z0-9_.-]+\\Z') else 'member-' ~ member.id %}
  {{-   (etcd_seen.process.member | default(etcd_me.name, true) if url == etcd_me.peer else name) ~ '=' ~ url }}{{ '' if loop.last else ',' }}
  {%- endfor %}

# The member trusts none of the CAs on the controller (there are two while the CA is replaced).
etcd_distrusts: >-
  {{ 'BEGIN CERTIFICATE' in etcd_trusts.stdout | default('')
     and etcd_trusts.stdout | regex_findall('(?s)-----BEGIN CERTIFICATE-----\s*(.*?)\s*-----END') | select('in', etcd_ca_here) | list == [] }}
etcd_ca_here: "{{ lookup('ansible.builtin.file', pki_dir ~ '/ca.crt', errors='ignore') | default('', true) }}"

etcd_quota_bytes: "{{ etcd_quota | string | human_to_bytes }}"

# What etcd reads only when it starts: unit or image, CA and configuration.
etcd_read_at_start: >-
  {{ (etcd_paths.ca if etcd_tls | bool else [])
     + ([] if etcd_foreign else ['/etc/etcd/etcd.conf'])
     + (['/etc/systemd/system/etcd.service'] if etcd_runtime == 'systemd' else []) }}
etcd_fingerprint: >-
  {% if etcd_contained and not etcd_foreign %}{ echo '{{ etcd_image }}'; {% else %}{ {% endif -%}
  cat {{ etcd_read_at_start | map('quote') | join(' ') }} /dev/null; } | grep -Ev '^(initial-|#)' | sha256sum
# In check mode, it is computed from the files as they would be written, so that the run also shows the restarts that would follow.
etcd_fingerprint_then: >-
  {% if ansible_check_mode and etcd_runtime == 'systemd' and not etcd_foreign %}{ cat {{ (etcd_paths.ca if etcd_tls | bool else []) | map('quote') | join(' ') }} /dev/null;
  printf '%s\n' {{ lookup('ansible.builtin.template', 'etcd.conf.j2') | regex_replace('\n+$', '') | quote }}
  {{ lookup('ansible.builtin.template', 'etcd.service.j2') | regex_replace('\n+$', '') | quote }}; } | grep -Ev '^(initial-|#)' | sha256sum
  {%- else %}{{ etcd_fingerprint }}{% endif %}

# ── Programs of members that a unit runs ────────────────────────────────────────────────────────────────────
# A member that has data keeps its programs, whatever the inventory says: only roles/etcd_upgrade changes the release, one member
# after another.
etcd_released_program: /opt/etcd/current/bin/etcd
etcd_program_paths: ["{{ etcd_released_program }}", /usr/bin/etcd]
etcd_machine: "{{ [etcd_on_host.machine | default('', true)] | select('match', '[a-z0-9_]+\\Z') | first | default('') }}"   # part of a path on the controller
etcd_programs_there: "{{ etcd_on_host.programs | default({}, true) }}"
etcd_program_there: "{{ etcd_program_paths | select('in', etcd_programs_there) | first | default('none') }}"
etcd_program_stays: "{{ etcd_program_there != 'none' and (etcd_seen is not defined or (etcd_has_data and not etcd_purges_host) or etcd_program_kept | default(false)) }}"
etcd_programs_from: "{{ etcd_source if etcd_source_missed is not defined else 'package' }}"    # see tasks/fallback.yml
etcd_program: >-
  {{ etcd_program_there if etcd_program_stays else etcd_released_program if etcd_programs_from != 'package' else '/usr/bin/etcd' }}
etcd_packaged: "{{ etcd_program == '/usr/bin/etcd' }}"
etcd_release_due: >-
  {{ etcd_programs_from != 'package' and not etcd_program_stays
     and (etcd_version | string == '' or not (etcd_programs_there[etcd_released_program] | default('') | dirname | dirname | basename ~ '.').startswith(etcd_version ~ '.')) }}

# Prints the release that a member runs after its next start: that of the unit or of the image.
etcd_version_of: >-
  {{ [etcd_program, '--version'] if etcd_runtime == 'systemd' else
     [etcd_runtime, 'run', '--rm', '--network=host', '--entrypoint=etcd', etcd_image, '--version'] }}
