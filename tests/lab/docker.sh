# shellcheck shell=sh
# Runs on a lab host before Docker is installed.
# A host of the lab may neither raise limits, nor make keyrings, nor say which devices a container has.
mkdir -p /etc/docker /etc/systemd/system/docker.service.d /etc/systemd/system/containerd.service.d
printf '{"storage-driver": "vfs", "iptables": false, "ip6tables": false, "bridge": "none", "ip-forward": false, "default-runtime": "lab", "runtimes": {"lab": {"path": "/usr/local/sbin/runc-lab"}}, "exec-opts": ["native.cgroupdriver=cgroupfs"]}\n' >/etc/docker/daemon.json
for unit in docker containerd; do printf '[Service]\nLimitNOFILE=\nLimitNOFILE=1024:4096\nLimitNPROC=\nLimitCORE=\nOOMScoreAdjust=0\nExecStartPre=\n' >/etc/systemd/system/$unit.service.d/lab.conf; done
# Docker turns IPv6 off in a container's own network, unless it sees no such setting. Those of a lab host are read-only.
echo 'ExecStartPre=/bin/mount -t tmpfs -o ro none /proc/sys/net' >>/etc/systemd/system/docker.service.d/lab.conf
cat >/usr/local/sbin/runc-lab <<'S3'
#!/bin/sh
for word; do
  # Docker sets kernel settings for a container that has a network of its own
  [ "${last-}" != --bundle ] || sed -i 's/"sysctl":{[^}]*}/"sysctl":{}/' "$word/config.json"
  shift; set -- "$@" "$word"; last=$word
  case $word in create|run) set -- "$@" --no-new-keyring ;; esac
done
exec /usr/sbin/runc --rootless=true "$@"
S3
cat >/usr/local/bin/by-docker <<'S3'
#!/bin/sh
case "$1 $2" in
  "image exists") exec docker image inspect "$3" >/dev/null 2>&1 ;;
  "import -q") shift 2; exec docker import "$@" ;;
  "rm -f") shift 2; [ "$1" = -t ] && shift 2; exec docker rm -f "$@" ;;
esac
exec docker "$@"
S3
chmod 755 /usr/local/sbin/runc-lab /usr/local/bin/by-docker
