# shellcheck shell=bash disable=SC2154
# Sets up control planes of kubeadm on the hosts of a lab. Needs `quorate` (the program), `lab` (its name), `cache` (a folder for
# downloads) and `base` (the hosts' image). `stacked` is `quorate lab up --kubeadm`; the tests build other shapes from its steps.
assets=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
choose_release() { kubernetes_minor=$1 programs=$cache/kubernetes${1:+-$1}; } # such as 1.33; empty for the default
choose_release ''

in_lab() { "$quorate" lab exec -n "$lab" -- "$@"; }
on() { local host=$1; shift; "$quorate" lab ssh -n "$lab" "$host" "$@"; }
soon() { for _ in $(seq 150); do "$@" >/dev/null 2>&1 && return; sleep 2; done; "$@"; }
kube() { local host=$1; shift; on "$host" "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 20s $*"; }
ready() { local host; for host; do soon kube "$host" get --raw /readyz || return 1; done; }

get() { # get PACKAGE…: Kubernetes and its images into $programs, and these packages into $debs
  debs=$cache/debs-$(IFS=-; echo "$*")-${base##*/}
  flock "$cache" bash "$assets/programs" "$programs" "$kubernetes_minor" && read -r kubernetes etcd <"$programs/releases" &&
    flock "$cache" sh "$assets/container-packages" "$base" "$debs" "$@"
}
nodes() { # nodes HOSTS [IMAGE]: makes hosts, with commas, ready for kubeadm
  get containerd runc containernetworking-plugins &&
    (cd "$assets" && in_lab "$quorate" play node.yml --no-journal -u root -i "$1," \
      -e "programs='$programs' debs='$debs' images=pause,etcd,kube-apiserver,kube-controller-manager,kube-scheduler${2:+,$2}")
}
configure() { # configure HOST [ETCD]: writes the configuration of kubeadm, with this section `etcd`
  local section="{ local: { imageTag: $etcd } }"
  sed "s/ADDRESS/$1/; s/KUBERNETES/$kubernetes/; s#ETCD#${2:-$section}#" "$assets/kubeadm.yml" | on "$1" 'cat >kubeadm.yml'
}
# The name api.lab is each node's own API server, in place of a load balancer.
api_is() { on "$1" "{ grep -v api.lab /etc/hosts; echo $2 api.lab; } >hosts; cat hosts >/etc/hosts; mkdir -p .kube; ln -sf /etc/kubernetes/admin.conf .kube/config"; }
init() { configure "$@" && api_is "$1" "$1" && on "$1" kubeadm init --config kubeadm.yml --skip-phases preflight,addon; } # init HOST [ETCD]
join() { # join HOST THROUGH: another control-plane node
  local command key
  { on "$2" test -e kubeadm.yml || configure "$2"; } && command=$(on "$2" kubeadm token create --print-join-command) &&
    key=$(on "$2" kubeadm init phase upload-certs --upload-certs --config kubeadm.yml | tail -1) && api_is "$1" "$2" &&
    on "$1" "$command --certificate-key $key --control-plane --apiserver-advertise-address $1 --skip-phases preflight" && api_is "$1" "$1"
}
for_pods() { # for_pods ADDRESS…: a control plane and its workers, with an image of etcd that has a shell
  local host command
  nodes "$(IFS=,; echo "$*")" etcd-shell && init "$1" && command=$(on "$1" kubeadm token create --print-join-command) || return
  for host in "${@:2}"; do api_is "$host" "$1" && on "$host" "$command --skip-phases preflight" || return; done
  # they lose their elections on a busy machine
  on "$1" 'sed -i s/leader-elect=true/leader-elect=false/ /etc/kubernetes/manifests/kube-{scheduler,controller-manager}.yaml'
}
stacked() { # stacked ADDRESS…: hosts that are nodes already stay as they are. Progress goes to descriptor 3
  local host first='' new=()
  for host; do
    if on "$host" test -e /etc/kubernetes/kubelet.conf; then first=${first:-$host}; else new+=("$host"); fi
  done
  [ ${#new[@]} != 0 ] || return 0
  echo "installing Kubernetes" >&3; nodes "$(IFS=,; echo "${new[*]}")" || return
  for host in "${new[@]}"; do
    if [ -z "$first" ]; then
      echo "kubeadm init on $host" >&3; init "$host" && first=$host
    else
      echo "kubeadm join on $host" >&3; join "$host" "$first"
    fi || return
  done
  ready "${new[@]}"
}
