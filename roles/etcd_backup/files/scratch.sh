# shellcheck shell=sh
# scratch.sh FOLDER CLIENT-URL PEER-URL: starts a temporary etcd with the files there, reads all keys, and stops it. Prints
# etcdctl's answer as JSON: the revision and the number of keys, but no values.
set -u
data=$1/data cert=$1/test.crt key=$1/test.key client=$2 peer=$3
# etcd and etcdctl refuse a flag for which the environment has a variable
for name in $(env | sed -n 's/^\(ETCD[A-Z0-9_]*\)=.*/\1/p' | grep -v UNSUPPORTED_ARCH); do unset "$name"; done
set --
for side in '' peer-; do
  set -- "$@" "--${side}client-cert-auth" "--${side}trusted-ca-file=$cert" "--${side}cert-file=$cert" "--${side}key-file=$key"
done
nice -n 19 etcd --name scratch --data-dir "$data" --listen-client-urls "$client" --advertise-client-urls "$client" \
  --listen-peer-urls "$peer" --logger zap --log-level error "$@" >"$data.log" 2>&1 &
pid=$!
trap 'kill "$pid" 2>/dev/null; wait "$pid" 2>/dev/null' EXIT
set -- --cacert="$cert" --cert="$cert" --key="$key"
export ETCDCTL_API=3
for _ in $(seq 60); do
  kill -0 "$pid" 2>/dev/null || break
  etcdctl --endpoints="$client" --command-timeout=5s "$@" get '' --prefix --keys-only --limit=1 -w json 2>"$data.why" && exit 0
  sleep 0.5
done
tail -n 2 "$data.log" "$data.why" >&2
exit 1
