# shellcheck shell=sh
# Prints what runs on a host with Patroni: lines of NAME=VALUE, an empty line, and Patroni's configuration. Changes nothing.
# Arguments: Patroni's configuration, and the record of the last check.
[ -s "$1" ] || exit 0
show() { systemctl show --timestamp=us+utc --value -p "$2" "$1" 2>/dev/null || systemctl show --value -p "$2" "$1"; }
echo "patroni=$(show patroni ActiveState)"
echo "process=$(show patroni InvocationID)"
echo "kill_mode=$(show patroni KillMode)"
started=$(show patroni ExecMainStartTimestamp)
if [ -n "$started" ] && newer=$(find -L "$1" -newermt "$started") && [ -z "$newer" ]; then echo knows_config=; fi
if [ -e "$1.paused" ]; then echo pause_file=; fi
if [ -e "$2" ]; then echo "record=$(head -n 1 "$2")"; fi

data=$(sed -n 's/^  data_dir: //p' "$1")
if [ ! -e "$data/standby.signal" ] && [ -s "$data/postmaster.pid" ] && [ -d "/proc/$(head -n 1 "$data/postmaster.pid")" ]; then echo primary=; fi

if head -n 1 /etc/default/vip-manager.yml 2>/dev/null | grep -q 'written by pgsql.yml'; then
  echo "vip_manager=$(show vip-manager ActiveState)"
  if [ -n "$(ip -o address show to "$(sed -n 's/^ip: //p' /etc/default/vip-manager.yml)")" ]; then echo address=; fi
fi
echo
cat "$1"
