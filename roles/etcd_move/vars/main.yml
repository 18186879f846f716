# What the planner decides on. The cluster and the certificate are read only if a member moves.
etcd_move_input:
  host: "{{ inventory_hostname }}"
  mode: "{{ etcd_move | string }}"
  here: "{{ etcd_here }}"
  rest: "{{ etcd_rest }}"
  is_adopted: "{{ not etcd_runner.has_host or etcd_adopted }}"
  configuration: "{{ etcd_noted }}"
  wanted: { listen: "{{ etcd_listen_urls }}", endpoint: "{{ etcd_me.endpoint }}", peer: "{{ etcd_me.peer }}" }
  sans: "{{ etcd_sans }}"
  addresses: "{{ etcd_addresses }}"
  other_clients: "{{ lookup('quorate.etcd', 'unnamed_clients') | difference(hostvars[etcd_speaker].etcd_move_clients.imported | default([])) | sort }}"
  interfaces: "{{ etcd_move_addresses.addresses }}"
  sources: "{{ etcd_move_addresses.sources }}"
  certified: "{{ etcd_move_certificate.subject_alt_name | default([], true) }}"
  cluster: "{{ etcd_before_move | default(none) }}"
etcd_move_others: "{{ etcd_hosts | difference([inventory_hostname]) | sort }}"

etcd_move_old: "{{ etcd_move_plan.old }}"
etcd_move_any: "{{ etcd_here | map('extract', hostvars) | map(attribute='etcd_move_plan.is_due') is any }}"
# The same for all hosts, although the leader may change while they ask.
etcd_move_order: "{{ hostvars[etcd_speaker].etcd_move_steps.order }}"
# The member's CA file while it listens for clients with and without TLS (tasks/turn.yml).
etcd_move_ca: /etc/etcd/ca-copies.crt
