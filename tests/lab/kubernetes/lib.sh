# shellcheck shell=bash disable=SC2034,SC2154
# What the suites on real Kubernetes share. A suite sources this after ../lib.sh.
a=10.10.10.10 b=10.10.10.11 c=10.10.10.12
cache=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}
manifests=/etc/kubernetes/manifests
. "$here/crates/lab/assets/kubeadm/steps.sh"

q() { in_lab "$quorate" "$@" -i inventory.yml </dev/null; }
play() { local book=$1; shift; q play "playbooks/$book.yml" "$@"; }
servers() { on "$1" "tr '\0' '\n' </proc/\$(pgrep -x kube-apiserver)/cmdline" | sed -n 's/^--etcd-servers=//p'; }
# One controller manager and one scheduler are enough, and leave the processors to etcd.
lighten() { local host; for host; do on "$host" "rm -f $manifests/kube-{scheduler,controller-manager}.yaml"; done; }
boot() { # boot SHAPE HOST…: the lab, and the function that sets it up
  local shape=$1; shift
  base=$("$quorate" lab up -n "$lab" "${@/#/--host=}" 2>&1 | sed -n 's/^base image: //p') || exit 1
  "$shape" >made.out 2>&1 || { tail -n 40 made.out; echo "FAIL Kubernetes was not set up"; exit 1; }
}
with_todays_etcd() { # in place of Debian's, the release that this kubeadm chooses
  local folder; folder=$(etcd_release 3.6) && programs=$cache/kubernetes-1.34-$(basename "${folder%/*}") &&
    flock "$cache" bash "$assets/programs" "$programs" 1.34 "$folder"
}

pod_runs() { # a new pod is scheduled, and runs
  local name=new-$SECONDS
  kube $a "run $name --image localhost/lab/pause:lab --overrides '{\"spec\": {\"hostNetwork\": true, \"automountServiceAccountToken\": false}}'" &&
    soon kube $a wait --for condition=Ready pod/$name --timeout 15s && kube $a delete pod $name --wait=false
}
cached() { kube "$1" get --raw "'/api/v1/namespaces/default/configmaps?resourceVersion=0'" >cache && grep -q '"before"' cache && ! grep -q '"after"' cache; }
# writing COMMAND…: meanwhile a client creates objects through any API server. None is missing afterwards, and no write fails on all.
writing() {
  local job rc=0 count=0 longest=0 began host name
  on $a cat /etc/kubernetes/admin.conf | sed -n 's/^ *client-\(certificate\|key\)-data: //p' | while read -r part; do base64 -d <<<"$part"; done >admin.pem
  api() { in_lab curl -ksf -m 20 --cert admin.pem "https://$1:6443/api/v1/namespaces/kube-public/configmaps" "${@:2}"; }
  : >created; "$@" & job=$!
  while kill -0 $job 2>/dev/null; do
    began=$SECONDS name=
    for host in $a $b $c $a $b $c; do
      count=$((count + 1))
      api $host -o /dev/null -H 'Content-Type: application/json' -d "{\"metadata\": {\"name\": \"w$job-$count\"}}" && name=w$job-$count && break
    done
    if [ -n "$name" ]; then echo "$name" >>created; else echo "no API server took a write"; rc=1; fi
    longest=$((SECONDS - began > longest ? SECONDS - began : longest)); sleep 2
  done
  wait $job && ready $a && api $a | grep -o "w$job-[0-9]*" >found && ! grep -vxFf found created || return 1
  note="$(wc -l <created) objects, longest wait $longest s"; return $rc
}
# killed WORDS COMMAND…: the controller is killed once it has printed a line with these words; the same command finishes it
killed() {
  local words=$1 job; shift
  in_lab sh -c 'echo $$ >killed.pid; exec "$@"' sh "$quorate" "$@" -i inventory.yml </dev/null >killed.out 2>&1 & job=$!
  until grep -qE "$words" killed.out; do kill -0 $job 2>/dev/null || { cat killed.out; echo "it ended before: $words"; return 1; }; sleep 0.05; done
  kill -9 "$(cat killed.pid)"; wait $job 2>/dev/null; cat killed.out; q "$@"
}
