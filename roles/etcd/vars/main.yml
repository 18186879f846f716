# Internal variables; do not set them. They are in vars/, so that they override the inventory.
# Rules and computations are in crates/etcd/role, one function for each name of the lookup. They read the inventory, the other variables of
# this file, and results of earlier tasks. Each is computed when it is used, so that every tag works by itself.

# ── The cluster in the inventory ────────────────────────────────────────────────────────────────────────────
etcd_hosts: "{{ lookup('quorate.etcd', 'hosts') }}"    # sorted by etcd_seq, even if -l limits this run to some of them
etcd_here: "{{ lookup('quorate.etcd', 'here') }}"
etcd_rest: "{{ lookup('quorate.etcd', 'rest') }}"
etcd_drained: "{{ groups.etcd_drained | default([]) | intersect(etcd_hosts) }}"    # those of the rest that are left alone
etcd_speaker: "{{ etcd_here | first }}"   # runs the tasks that run once for each cluster (run_once means once for each play)
etcd_members: "{{ lookup('quorate.etcd', 'members') }}"    # host: {name, address, endpoint, peer}
etcd_me: "{{ etcd_members[inventory_hostname] }}"
# URLs that the member publishes to clients and to other members. They differ from the above during a move (roles/etcd_move).
etcd_advertised: "{{ etcd_me.endpoint }}"
etcd_announced: "{{ etcd_me.peer }}"
etcd_client_ca: "{{ etcd_top }}/etc/etcd/ca.crt"
etcd_listen_urls: "{{ lookup('quorate.etcd', 'listen_urls') }}"    # {client, peer}
etcd_endpoints: "{{ lookup('quorate.etcd', 'endpoints') }}"
etcd_learners: "{{ lookup('quorate.etcd', 'learners') }}"
etcd_expected: "{{ lookup('quorate.etcd', 'expected') }}"    # `expect` of etcd_health for this host's member
etcd_clientless: "{{ lookup('quorate.etcd', 'clientless') }}"    # hosts that clients must not use
etcd_admins: "{{ lookup('quorate.etcd', 'admins') }}"    # they get etcdctl's environment, too
etcd_own_admins: "{{ lookup('quorate.etcd', 'own_admins') }}"    # the same on etcd_speaker, and none on other hosts
etcd_postgres: "{{ lookup('quorate.etcd', 'postgres') }}"
etcd_postgres_of_others: "{{ lookup('quorate.etcd', 'postgres_of_others') }}"    # the hosts with a Patroni of another project, such as Pigsty
etcd_patronis: "{{ (etcd_postgres + etcd_postgres_of_others) | union(lookup('quorate.etcd', 'api_servers') | map(attribute='host')) }}"    # with hosts that may have a Patroni of others
# host: [names and addresses]. No member gets a certificate or a purge for those of another host, whatever it reports.
etcd_addresses: "{{ lookup('quorate.etcd', 'addresses') }}"

# The operator's certificate. It works even without a quorum, when etcd accepts no passwords.
etcd_operator:
  ca: "{{ pki_dir }}/ca.crt"
  cert: "{{ pki_dir }}/etcd/root.crt"
  key: "{{ pki_dir }}/etcd/root.key"

# ── Decisions ───────────────────────────────────────────────────────────────────────────────────────────────
# What the files of tasks do on this host, and with which arguments.
etcd_do:
  main: "{{ lookup('quorate.etcd', 'main') }}"
  check: "{{ lookup('quorate.etcd', 'check') }}"
  download: "{{ lookup('quorate.etcd', 'download') }}"
  settings: "{{ lookup('quorate.etcd', 'settings') }}"
  purge: "{{ lookup('quorate.etcd', 'purge') }}"
  saved: "{{ lookup('quorate.etcd', 'saved') }}"
  install: "{{ lookup('quorate.etcd', 'install') }}"
  upgrade: "{{ lookup('quorate.etcd', 'upgrade') }}"
  given: "{{ lookup('quorate.etcd', 'given') }}"
  release: "{{ lookup('quorate.etcd', 'release') }}"
  dir: "{{ lookup('quorate.etcd', 'dir') }}"
  conf: "{{ lookup('quorate.etcd', 'conf') }}"
  names: "{{ lookup('quorate.etcd', 'names') }}"
  etcdctl: "{{ lookup('quorate.etcd', 'etcdctl') }}"
  admin_files: "{{ lookup('quorate.etcd', 'admin_files') }}"
  certificate_files: "{{ lookup('quorate.etcd', 'certificate_files') }}"
  launch: "{{ lookup('quorate.etcd', 'launch') }}"
  run: "{{ lookup('quorate.etcd', 'run') }}"
  api_servers: "{{ lookup('quorate.etcd', 'api_servers') }}"
  api_revision: "{{ lookup('quorate.etcd', 'api_revision') }}"
  kubelet_note: "{{ lookup('quorate.etcd', 'kubelet_note') }}"
# Why the run must not continue; empty if it may.
etcd_refusal:
  inventory: "{{ lookup('quorate.etcd', 'inventory_refusal') }}"
  data: "{{ lookup('quorate.etcd', 'data_refusal') }}"
  ownership: "{{ lookup('quorate.etcd', 'owner_refusal') }}"
  urls: "{{ lookup('quorate.etcd', 'urls_refusal') }}"
  trust: "{{ lookup('quorate.etcd', 'trust_refusal') }}"
  restore: "{{ lookup('quorate.etcd', 'restore_refusal') }}"
  host: "{{ lookup('quorate.etcd', 'host_refusal') }}"
  ca: "{{ lookup('quorate.etcd', 'ca_refusal') }}"
etcd_warnings: "{{ lookup('quorate.etcd', 'inventory_warnings') }}"

# `-t etcd_clean` and `-t etcd_purge` remove a cluster; any other run that purges it also rebuilds it.
etcd_removing: "{{ ansible_run_tags | intersect(['etcd_clean', 'etcd_purge']) | length > 0 }}"
# These tags are an order to purge, and so is `etcd_clean: true`. With false, only `-t etcd_purge` is obeyed.
etcd_may_clean: "{{ etcd_clean | default(etcd_removing) | bool and not etcd_safeguard | bool and not etcd_keep | bool }}"
etcd_existing: "{{ etcd_init == 'existing' or etcd_applies | default(false) }}"

etcd_known: "{{ hostvars[etcd_speaker].etcd_cluster_seen }}"
etcd_entry: "{{ lookup('quorate.etcd', 'entry') }}"    # this host in the member list
# The content of this host's etcd.conf before this run.
etcd_noted: "{{ (etcd_seen.files | default({}, true))['/etc/etcd/etcd.conf'] | default('') }}"

# What the run does with this host's member, or why it must not change it. The rules are in crates/etcd/planner/src/setup.rs, with
# tests on random clusters; their input is collected here, from tasks/observe.yml.
etcd_setup: "{{ lookup('quorate.etcd_setup', etcd_setup_input) }}"
etcd_setup_input:
  host: "{{ inventory_hostname }}"
  cluster_name: "{{ etcd_cluster }}"
  member: "{{ etcd_me.name }}"
  peer: "{{ etcd_me.peer }}"
  peers: "{{ etcd_members.values() | map(attribute='peer') | list }}"
  drained: "{{ etcd_drained }}"
  existing: "{{ etcd_existing }}"
  purpose: "{{ lookup('quorate.etcd', 'purpose') }}"
  is_ordered: "{{ etcd_removing or etcd_clean | default(false) | bool }}"
  may_purge: "{{ etcd_may_clean }}"
  protection: "{{ lookup('quorate.etcd', 'protection') }}"
  token: "{{ '' if etcd_token is none else etcd_token | string }}"
  data: "{{ etcd_data }}"
  quota: "{{ etcd_quota_bytes }}"
  configures: "{{ etcd_conf_file is defined or not etcd_runner.is_unit or etcd_keeps_unit }}"
  purged: "{{ etcd_is_purged | default(false) }}"
  joined: "{{ (etcd_seen.files | default({}, true))['/etc/etcd/joined'] | default('') | trim }}"
  neighbours: "{{ etcd_kin.stdout_lines | default([]) }}"
  cluster: "{{ hostvars[etcd_speaker].etcd_cluster_seen | default(etcd_before | default({})) }}"
  seen: "{{ etcd_seen | default({}) }}"
  here: "{{ dict(etcd_here | zip(etcd_here | map('extract', hostvars) | map(attribute='etcd_seen', default={}))) }}"
etcd_purges_host: "{{ etcd_setup.purge }}"
etcd_joining: "{{ etcd_setup.joins }}"
etcd_new: "{{ etcd_setup.founds }}"    # the run creates a cluster, and does not only start members of an existing one

# ── Data that is moved aside ────────────────────────────────────────────────────────────────────────────────
# Old data is moved beside the data directory, with a suffix. A mount point (or a symlink to one) cannot be renamed: there, old data
# is moved to the folder `.aside` inside.
etcd_beside: "{{ etcd_on_host.aside | default('', true) or etcd_data }}"

# ── The member's process ────────────────────────────────────────────────────────────────────────────────────
etcd_runner: "{{ lookup('quorate.etcd', 'runtime') }}"    # what tasks have to know about etcd_runtime
etcd_contained: "{{ etcd_runner.is_container }}"
# Quorate did not create this container or pod: its mounts and files are not changed, and of its flags only those that a join needs.
etcd_foreign: "{{ not etcd_seen.process.own | default(true) }}"
# Quorate did not set the member up: its files keep their owners, and a restore changes only its data.
etcd_adopted: "{{ etcd_keep | bool or etcd_foreign }}"
etcd_keeps_unit: "{{ etcd_keep | bool and etcd_runner.is_unit }}"
etcd_keeps_logins: "{{ lookup('quorate.etcd', 'keeps_logins') }}"
etcd_lacks_client_ca: "{{ lookup('quorate.etcd', 'lacks_client_ca') }}"
etcd_ids: "{{ lookup('quorate.etcd', 'ids') }}"
etcd_owner: "{{ etcd_ids[0] }}"
etcd_group: "{{ etcd_ids[1] }}"
# What comes before each path of the role, and who owns the files that etcd only reads.
etcd_top: "{{ etcd_prefix if etcd_runtime == 'process' else '' }}"
etcd_admin:
  owner: "{{ etcd_owner if etcd_top else 'root' }}"
  group: "{{ etcd_group if etcd_top else 'root' }}"
etcd_paths: "{{ lookup('quorate.etcd', 'paths') }}"    # {ca, cert, key}, each a list of files
etcd_models: "{{ lookup('quorate.etcd', 'models') }}"    # hosts that show how a new container or pod should look

etcd_process:
  runtime: "{{ etcd_runtime }}"
  name: "{{ lookup('quorate.etcd', 'process_name') }}"
  image: "{{ etcd_image }}"
  argv: "{{ ['etcd', '--config-file', '/etc/etcd/etcd.conf'] + etcd_only_flags }}"
  mounts: ["/etc/etcd:/etc/etcd:ro,z", "{{ etcd_data }}:{{ etcd_data }}:z"]    # z: with SELinux, containers may use them
  like_most: "{{ lookup('quorate.etcd', 'likes') }}"
  flags: "{{ lookup('quorate.etcd', 'join_flags') }}"
  mark: "{{ lookup('quorate.etcd', 'mark') }}"

# The image with etcdctl (templates/etcdctl.sh.j2): on a member's host that of its container, on admin hosts the one that most members have.
etcd_ctl_image: "{{ lookup('quorate.etcd', 'ctl_image') }}"
etcd_image_of_most: "{{ lookup('quorate.etcd', 'image_of_most') }}"

# What the members demand of certificates: common names of peers, and one host name for each port.
etcd_allowed_cns: "{{ [etcd_extra_config['peer-transport-security']['allowed-cn'] | default([], true)] | flatten }}"
etcd_peer_sans: "{{ ([etcd_extra_config['peer-transport-security']['allowed-hostname'] | default([], true)] | flatten)[:1] | map('regex_replace', '^', 'DNS:') | list }}"
etcd_client_sans: "{{ ([etcd_extra_config['client-transport-security']['allowed-hostname'] | default([], true)] | flatten)[:1] | map('regex_replace', '^', 'DNS:') | list }}"

# Certificates that 0.7.0 has issued to applications open the peer port, and cannot be revoked. If there may be any, that port demands
# the name localhost. Each member that Quorate has set up has it, and the operator gets it.
etcd_has_open_apps: "{{ pki_ca_file | default('') == '' and (pki_dir ~ '/apps') is directory and (pki_dir ~ '/apps/.confined') is not file }}"
etcd_peer_limits: >-
  {{ {'allowed-hostname': 'localhost', 'skip-client-san-verification': true}
     if etcd_has_open_apps and etcd_allowed_cns + etcd_peer_sans == []
        and etcd_hosts | map('extract', hostvars) | map(attribute='etcd_keep', default=false) | map('bool') | select | list == []
     else {} }}

# ── Its configuration ───────────────────────────────────────────────────────────────────────────────────────
etcd_listed: "{{ lookup('quorate.etcd', 'listed') }}"    # initial-cluster for a member that joins
etcd_corruption_checks: "{{ lookup('quorate.etcd', 'corruption_checks') }}"
etcd_marks: "{{ lookup('quorate.etcd', 'marks') }}"    # what later runs have to know of this configuration
etcd_configuration_models: "{{ lookup('quorate.etcd', 'configuration_models') }}"
# etcd reads these only as flags.
etcd_only_flags: "{{ etcd_extra_config.items() | selectattr(0, 'match', 'raft-') | map('join', '=') | map('regex_replace', '^', '--') | list }}"
# The files that etcd_extra_config names: lists of revoked certificates, and the keys for tokens.
etcd_named_files: >-
  {{ (etcd_extra_config.values() | select('mapping') | selectattr('crl-file', 'defined') | map(attribute='crl-file') | list
      + etcd_extra_config['auth-token'] | default('') | regex_findall('-key=(/[^,]+)')) | unique | list }}
etcd_quota_bytes: "{{ etcd_quota | string | human_to_bytes }}"
etcd_conf_text: "{{ lookup('ansible.builtin.template', 'etcd.conf.j2') }}"
etcd_has_new_settings: "{{ etcd_conf_text.splitlines() | symmetric_difference(etcd_noted.splitlines()) | reject('match', 'initial-cluster|#|$') | list != [] }}"
etcd_unit_text: "{{ lookup('ansible.builtin.template', 'etcd.service.j2') }}"
# Shell commands: a hash of what etcd reads only when it starts, and its comparison with that of the running process.
etcd_fingerprint: "{{ lookup('quorate.etcd', 'fingerprint') }}"
etcd_unchanged_test: "{{ lookup('quorate.etcd', 'unchanged_test') }}"

# The key and the certificates of the client port, as {path: text}; none in a plan that has not issued them.
etcd_port_texts: >-
  {{ {} if etcd_server_ca_file == '' or etcd_port_sources | reject('file') | list != [] else
     {etcd_top ~ '/etc/etcd/client-port.key': lookup('ansible.builtin.file', etcd_port_sources[0]) ~ etcd_line_break,
      etcd_top ~ '/etc/etcd/client-port.crt': query('ansible.builtin.file', *etcd_port_sources[1:]) | join(etcd_line_break) ~ etcd_line_break} }}
etcd_port_sources:
  - "{{ pki_dir }}/etcd/{{ inventory_hostname }}-server.key"
  - "{{ pki_dir }}/etcd/{{ inventory_hostname }}-server.crt"
  - "{{ pki_dir }}/server-ca.crt"
etcd_line_break: "\n"

# From tasks/cert_keep.yml. A learner answers, but is never healthy.
etcd_worked_before_copy: >-
  {{ etcd_before_copy.members | default([]) | selectattr('host', 'eq', inventory_hostname) | selectattr('status')
     | selectattr('learner' if etcd_expected == 'learner' else 'healthy') | list != [] }}
etcd_has_former_certificates: "{{ etcd_worked_before_copy or etcd_compared.is_unchecked | default(false) }}"

etcd_clock: "{{ now(utc=true).timestamp() | int }}"
etcd_distrusts: "{{ lookup('quorate.etcd', 'distrusts') }}"    # the member trusts none of the CAs on the controller
# Pigsty has its CA in a folder of its own. That renews the certificates of its members, and signs none of Quorate's.
etcd_ca_dir: "{{ pki_dir ~ '/ca' if etcd_keep | bool and (pki_dir ~ '/ca.crt') is not file and (pki_dir ~ '/ca/ca.crt') is file else pki_dir }}"
etcd_ca_here: "{{ etcd_saved_ca | default('') or lookup('ansible.builtin.file', etcd_ca_dir ~ '/ca.crt', errors='ignore') | default('', true) }}"

# ── Its programs ────────────────────────────────────────────────────────────────────────────────────────────
etcd_released_program: "{{ etcd_top }}/opt/etcd/current/bin/etcd"
etcd_program_paths: ["{{ etcd_released_program }}", "{{ etcd_top }}/usr/bin/etcd"]
etcd_program_there: "{{ lookup('quorate.etcd', 'program_there') }}"
etcd_program: "{{ lookup('quorate.etcd', 'program') }}"

# Facts from tasks/look.yml or tasks/place.yml.
etcd_on_host: "{{ lookup('quorate.etcd', 'on_host') }}"
etcd_machine: "{{ lookup('quorate.etcd', 'machine') }}"
# The Red Hat family has other package names, and uses tasks/rpms.yml instead of tasks/packages.yml.
etcd_by_dnf: "{{ etcd_on_host.by_dnf }}"
etcd_package_cache: "{{ etcd_on_host.package_cache }}"
etcd_rpms: "{{ lookup('quorate.etcd', 'rpms') }}"
# Finds what an interrupted upgrade has left: the older of two versions of the same package.
etcd_rpm_leftovers: >-
  for name; do rpm -q --qf '%{INSTALLTIME} %{NAME}-%{VERSION}-%{RELEASE}.%{ARCH}\n' "$name" | grep '^[0-9]' | sort -n | sed '$d; s/.* //'; done
