# Clients on the hosts of group `etcd_clients` that have the endpoints of etcd in a file. A row applies to the hosts on which its file
# exists. A file without an endpoint of the cluster belongs to another cluster, and is not changed.
#
#   what    name of the client, for task names and messages
#   file    path of the file
#   find    regular expression for the text to replace: the whole list, with the key before it
#   with    replacement; `...` in it is replaced by the cluster's endpoints
#   each    format of an endpoint: url (https://host:2379), pair (host:2379) or quoted ("host:2379")
#   between separator between two endpoints
#   reload  command that makes the client read the file (not needed for manifests, which kubelet watches)
#   ready   command that succeeds once the client is ready again; only then is the next host changed
etcd_client_table:
  - what: kube-apiserver
    file: /etc/kubernetes/manifests/kube-apiserver.yaml
    find: '(--etcd-servers=)[^\s"'']+'
    with: '\g<1>...'
    each: url
    between: ","
  - what: RKE
    file: "{{ etcd_client_rke }}"
    find: '(?m)^([ \t]*)external_urls:.*(?:\n\1[ \t]*- .*)*'
    with: '\g<1>external_urls: [...]'
    each: url
    between: ", "
  - what: CoreDNS
    file: /etc/coredns/Corefile
    find: '(?m)^([ \t]*endpoint)[ \t]+\S.*$'
    with: '\g<1> ...'
    each: url
    between: " "
    reload: systemctl reload coredns
    ready: systemctl is-active coredns
  - what: Traefik
    file: /etc/traefik/traefik.yml
    find: '(?m)^([ \t]*)endpoints:.*(?:\n\1[ \t]*- .*)*'
    with: '\g<1>endpoints: [...]'
    each: quoted
    between: ", "
    reload: systemctl restart traefik
    ready: systemctl is-active traefik
  - what: Traefik
    file: /etc/traefik/traefik.toml
    find: '(?m)^([ \t]*endpoints[ \t]*=[ \t]*)\[[^\]]*\]'
    with: '\g<1>[...]'
    each: quoted
    between: ", "
    reload: systemctl restart traefik
    ready: systemctl is-active traefik
etcd_client_more: []        # more rows, for other clients
etcd_client_rke: /etc/rke/cluster.yml       # RKE's file, in which external_urls is updated; run `rke up` afterwards
etcd_client_rke_out: ""     # file on the controller for the section `services.etcd` of RKE's cluster.yml, to use this cluster; empty: none
etcd_client_rke_path: /registry     # prefix of RKE's keys in etcd
etcd_client_timeout: 60     # s to wait until a client is ready again
etcd_client_ready: true     # false: do not wait until clients are ready again, and let a restart lock them out
# Additional files in which etcd-stale.yml searches for removed members.
etcd_stale_files:
  - /etc/profile.d/etcdctl.sh
  - /etc/profile.d/etcd.sh
  - /etc/patroni/*.yml
  - /etc/default/vip-manager*.yml
