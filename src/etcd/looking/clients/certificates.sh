# shellcheck shell=sh
# Prints lines of NAME=VALUE about the certificates and passwords that a host uses. Prints no key and no password, and changes nothing.
# Arguments: etcd's data directory, and the directory with the certificate of Prometheus.
show() { if [ -s "$2" ]; then echo "$1=$(sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' "$2" | base64 -w0)"; fi; }
show server /etc/etcd/server.crt
show etcdctl /etc/etcd/client.crt
show patroni /etc/patroni/tls/patroni.crt
show prometheus "$2/client.crt"
if [ -e /etc/etcd/etcd.conf ] && [ -e /etc/etcd/client.crt ] && [ -d "$1/member" ]; then echo member=; fi
if head -n 1 /etc/patroni/config.yml 2>/dev/null | grep -q 'written by pgsql.yml'; then
  echo postgres=
  if grep -q '^  password:' /etc/patroni/config.yml; then echo login=; fi
fi
