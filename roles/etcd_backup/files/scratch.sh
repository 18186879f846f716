# scratch.sh DATA CLIENT-URL PEER-URL: starts a temporary etcd with this data, reads all keys, and stops it. Prints
# etcdctl's answer as JSON: the revision and the number of keys, but no values.
PATH=$PATH:/usr/local/bin    # sudo's PATH may lack this directory
set -u
data=$1 client=$2 peer=$3; set --
case $client in
  https:*) tls="--client-cert-auth --trusted-ca-file=/etc/etcd/ca.crt --cert-file=/etc/etcd/server.crt --key-file=/etc/etcd/server.key
    --peer-client-cert-auth --peer-trusted-ca-file=/etc/etcd/ca.crt --peer-cert-file=/etc/etcd/server.crt --peer-key-file=/etc/etcd/server.key"
    set -- --insecure-skip-tls-verify --cert=/etc/etcd/client.crt --key=/etc/etcd/client.key ;;
  *) tls= ;;
esac
# shellcheck disable=SC2086
nice -n 19 etcd --name scratch --data-dir "$data" --listen-client-urls "$client" --advertise-client-urls "$client" \
  --listen-peer-urls "$peer" --logger zap --log-level error $tls >"$data.log" 2>&1 &
pid=$!
trap 'kill "$pid" 2>/dev/null; wait "$pid" 2>/dev/null; rm -f "$data.log" "$data.why"' EXIT
export ETCDCTL_API=3
for _ in $(seq 60); do
  kill -0 "$pid" 2>/dev/null || break
  etcdctl --endpoints="$client" --command-timeout=5s "$@" get '' --prefix --keys-only --limit=1 -w json 2>"$data.why" && exit 0
  sleep 0.5
done
tail -n 2 "$data.log" "$data.why" >&2
exit 1
