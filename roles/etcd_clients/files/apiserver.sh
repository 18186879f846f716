# shellcheck shell=sh
# Succeeds if the API server on this host runs with the endpoints in $1, and is ready. Otherwise it prints why not. The kubelet replaces
# the pod some time after its manifest has changed, and the old process answers until then.
named() { grep -lx "$1" /proc/[0-9]*/comm 2>/dev/null | sed 's/comm$/cmdline/'; }
[ -n "$(named kubelet)" ] || exit 0    # nothing is about to restart
flags=
for file in $(named kube-apiserver); do
  flags=$(tr '\0' '\n' <"$file")
  echo "$flags" | grep -qxF -e "--etcd-servers=$1" || { echo "the kubelet has not replaced its process"; exit 1; }
done
[ -n "$flags" ] || { echo "it does not run"; exit 1; }
port=$(echo "$flags" | sed -n 's/^--secure-port=//p') address=$(echo "$flags" | sed -n 's/^--bind-address=//p')
case $address in '' | 0.0.0.0 | ::) address=127.0.0.1 ;; *:*) address="[$address]" ;; esac
url=https://$address:${port:-6443}
# the second way is for servers that reject anonymous requests
curl -gksf --max-time 5 -o /dev/null "$url/readyz" ||
  kubectl --kubeconfig /etc/kubernetes/admin.conf --server "$url" --tls-server-name kubernetes --request-timeout 5s get --raw /readyz >/dev/null 2>&1 ||
  { echo "$url/readyz fails"; exit 1; }
