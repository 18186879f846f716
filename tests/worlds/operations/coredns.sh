#!/bin/bash
# A client that Quorate knows as CoreDNS: it reads its endpoints from the Corefile at its start and at a reload. It writes a
# number every 0.25 s, and notes each that no endpoint takes within three tries.
read_endpoints() { endpoints=$(sed -n 's/^ *endpoint //p' /etc/coredns/Corefile); }
put() {
  local url
  for url in $endpoints $endpoints $endpoints; do
    curl -sSf -m 2 --cacert /etc/coredns/ca.crt --cert /etc/coredns/client.crt --key /etc/coredns/client.key "$url/v3/kv/put" \
      -d "{\"key\": \"$(printf app | base64)\", \"value\": \"$(printf %s "$1" | base64)\"}" >/dev/null && { echo "$1 $url" >>/run/app.written; return; }
  done
  echo "$1 $endpoints" >>/run/app.lost
}
trap read_endpoints HUP; read_endpoints; touch /run/app.lost /run/app.written
# in a subshell, since bash 5.2 exits if a trap interrupts the parsing of a `$(…)`
for ((n = 1; ; n++)); do (put $n); sleep 0.25; done
