# try.sh CONF PROGRAM USER: tests a configuration, since etcd reads some values only when it starts. Starts a temporary one-member cluster
# with its own data directory and ports, and stops it once it is ready. If etcd exits with an error, prints the error and fails.
set -u; umask 077
id "$3" >/dev/null 2>&1 && [ -x "$2" ] && dir=$(mktemp -d /var/tmp/etcd-try.XXXXXX) || exit 0
trap 'rm -rf "$dir"' EXIT
# The trial logs elsewhere, so the files of `log-outputs` are only checked.
sed -n 's/^log-outputs: *//p' "$1" | grep -o '"/[^"]*' | cut -c 2- | while read -r log; do
  setpriv --reuid "$3" --regid "$3" --init-groups -- sh -c '[ -w "$1" ] || { [ ! -e "$1" ] && [ -w "${1%/*}/" ]; }' sh "$log" ||
    { echo "the user $3 cannot write to $log, which is in log-outputs" >&2; exit 1; }
done || exit 1
scheme=http tls='^(client|peer)-transport-security:|^ '
# an interrupted run may have copied the key, but not yet its certificate or the CA
if grep -q '^client-transport-security:' "$1" && [ -e /etc/etcd/server.key ] && [ -e /etc/etcd/ca.crt ] &&
  [ -z "$(find /etc/etcd/server.key -newer /etc/etcd/server.crt 2>&1)" ]; then
  scheme=https tls='^$'
fi
# a run tests the configuration of a new cluster before it changes anything, and again when it writes the file
tried=/run/etcd-tried trial=$({ grep . "$1"; ls -lL --full-time "$2"; echo "$3 $scheme"; } | sha256sum)
[ -z "$(find $tried -mmin -1 2>/dev/null)" ] || [ "$(cat $tried)" != "$trial" ] || exit 0
{
  grep -Ev "^(name|data-dir|wal-dir|listen-|advertise-|initial-|discovery|force-new-cluster|heartbeat-interval|election-timeout|log-level|log-output|enable-log-rotation|log-rotation)|$tls" "$1"
  # port 0 selects any free port; the role has checked the two times, and short ones end the election at once
  cat <<END
name: try
data-dir: $dir/data
listen-metrics-urls: $(sed -nE '/^listen-metrics-urls: */ { s///; s/:[0-9]+(,|$)/:0\1/g; p }' "$1")
listen-client-urls: $scheme://127.0.0.1:0
advertise-client-urls: $scheme://127.0.0.1:0
listen-peer-urls: $scheme://127.0.0.1:0
initial-advertise-peer-urls: $scheme://127.0.0.1:0
initial-cluster: try=$scheme://127.0.0.1:0
heartbeat-interval: 10
election-timeout: 50
log-level: info
END
} >"$dir/conf"
chown -R "$3" "$dir"
setpriv --reuid "$3" --regid "$3" --init-groups -- "$2" --config-file "$dir/conf" >"$dir/log" 2>&1 &
pid=$!
for _ in $(seq 400); do
  if ! kill -0 "$pid" 2>/dev/null; then
    ! grep -q 'no space left' "$dir/log" || exit 0
    why=$(sed -nE 's/.*"error":"(([^"\\]|\\.)*)".*/\1/p' "$dir/log" | tail -n 1 | sed 's/\\"/"/g')
    echo "${why:-$(tail -n 1 "$dir/log")}" >&2
    exit 1
  fi
  grep -q 'serving client traffic' "$dir/log" && { echo "$trial" >$tried; break; }
  sleep 0.025
done
kill -9 "$pid"; wait "$pid" 2>/dev/null
exit 0
