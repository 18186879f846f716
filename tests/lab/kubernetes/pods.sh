# shellcheck shell=bash disable=SC2154
# `one_node` sets up a node of kubeadm with CoreDNS, and the StatefulSet shop/etcd by Helm. A script sources this after `workplace`.
with_todays_etcd || exit 1
export KUBECONFIG=$work/kubeconfig PATH=$work/bin:$programs/bin:$PATH XDG_STATE_HOME=$work/guide/.local/state
k8s() { in_lab kubectl --namespace=shop "$@"; }
ctl() { k8s exec "${at:-etcd-1}" -- etcdctl --command-timeout=5s "$@"; }
all_serve() { [ "$(ctl endpoint health --cluster 2>&1 | grep -c 'is healthy')" = 3 ] && [ "$(ctl member list | grep -c 'false$')" = 3 ]; }
well() { soon all_serve; }
chart() { in_lab helm --namespace shop "$1" etcd "$here/tests/lab/kubernetes/chart" --set "tag=$etcd" "${@:2}"; }
one_node() {
  local number
  nodes $a etcd-shell && init $a && on $a cat /etc/kubernetes/admin.conf | sed "s/api.lab/$a/" >kubeconfig || return 1
  on $a 'cat >/usr/bin/coredns; chmod 755 /usr/bin/coredns' <"$programs/conda/bin/coredns"
  on $a 'ip link add pods address 02:00:00:00:10:10 up type bridge; ip address add 10.10.10.129/26 dev pods
    printf ".:53 {\nbind 10.10.10.129\nkubernetes cluster.local {\nkubeconfig /etc/kubernetes/admin.conf\n}\n}\n" >/etc/Corefile
    systemd-run --unit coredns coredns -conf /etc/Corefile' && k8s create namespace shop || return 1
  # in place of a provisioner
  for number in $(seq 8); do
    echo "--- {apiVersion: v1, kind: PersistentVolume, metadata: {name: disk$number}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi},
      hostPath: {path: /disks/$number, type: DirectoryOrCreate}}}" | sed 's/^--- /---\n/'
  done | k8s create -f - && from_conda kubernetes-helm helm && chart install && well && ctl put kept yes
}
