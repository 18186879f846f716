# shellcheck shell=sh
# Prints lines of NAME=VALUE about a host; `config` begins a Patroni, and `vip_manager` a vip-manager. Changes nothing.
ours=/etc/patroni/config.yml vip=/etc/default/vip-manager.yml found=
show() { systemctl show --value -p "$2" "$1"; }
is_ours() { head -n 1 "$1" 2>/dev/null | grep -q 'written by pgsql.yml'; }
setting() { sed -n "s/^ *$1: *//p" | sed 's/ #.*//; s/[[:space:]]*$//' | tr -d "\"'" | head -n 1; }
lines() { tr '\0' '\n' 2>/dev/null <"$1"; }

# Any user can start a program with a certain name, so only the main process of a system unit may name files and programs.
unit_of() { # PROCESS
  unit=$(sed -n 's#.*/\([A-Za-z0-9_.@-]*\)\.service$#\1#p' "$1/cgroup" 2>/dev/null | head -n 1)
  [ -n "$unit" ] && [ "/proc/$(show "$unit" MainPID)" = "$1" ] && echo "$unit"
}

unit_facts() { # CONFIGURATION UNIT
  echo "unit=$2"
  names=ActiveState,InvocationID,KillMode,UnitFileState,User,ExecMainStartTimestamp
  properties=$(systemctl show --timestamp=us+utc -p $names "$2" 2>/dev/null || systemctl show -p $names "$2")
  echo "$properties"
  started=$(echo "$properties" | sed -n 's/^ExecMainStartTimestamp=//p')
  if [ -z "$1" ] || { [ -n "$started" ] && newer=$(find -L "$1" -maxdepth 1 -type f -newermt "$started") && [ -z "$newer" ]; }; then echo knows_config=; fi
  if [ -e "/var/lib/quorate/$2" ]; then echo "record=$(head -n 1 "/var/lib/quorate/$2")"; fi
}

postgres_facts() { # DATA-DIRECTORY
  echo "data=$1"
  if [ -s "$1/global/pg_control" ]; then echo "identifier=$(od -An -tu8 -N8 "$1/global/pg_control" | tr -d ' ')"; fi
  if [ -s "$1/patroni.dynamic.json" ]; then echo "settings=$(base64 -w0 "$1/patroni.dynamic.json")"; fi
  if [ ! -s "$1/postmaster.pid" ] || [ ! -d "/proc/$(head -n 1 "$1/postmaster.pid")" ]; then return; fi
  if [ ! -e "$1/standby.signal" ] && [ ! -e "$1/recovery.conf" ]; then echo primary=; fi
  if grep -qas '^postgres: .*wal \?receiver' /proc/[0-9]*/cmdline; then echo replicates=; fi
}

option() { # NAME: from vip-manager's command line, its environment or its file
  {
    lines "$process/cmdline" | sed -n -e "s/^--*$1=//p" -e "/^--*$1\$/{n;p;}"
    lines "$process/environ" | sed -n "s/^VIP_$(echo "$1" | tr 'a-z-' 'A-Z_')=//p"
    [ ! -f "$file" ] || setting "$1" <"$file"
  } | grep -m 1 .
}

vip_facts() { # UNIT; reads $process and $file
  echo "vip_manager=$(show "$1" ActiveState)"
  echo "unit=$1"
  if is_ours "$file"; then echo managed=; elif vip-manager --version 2>&1 | grep -qE 'version:? +v?[01][.]'; then echo v2=; fi
  echo "key=$(option trigger-key || option key)"
  echo "certificate=$(option etcd-cert-file)"
  urls=$(option dcs-endpoints || option endpoint || grep -sv '^ *#' "$file")
  echo "endpoints=$(echo "$urls" | grep -oE 'https?://(\[[0-9A-Fa-f:.]+\])?[0-9A-Za-z_.:-]*' | tr '\n' ',')"
  if address=$(option ip) && [ -n "$(ip -o address show to "$address")" ]; then echo address=; fi
}

inspect() { # CONFIGURATION UNIT [DIRECTORY-OF-THE-PROGRAM]
  case " $found " in *" ${1:-$2} "*) return ;; esac
  found="$found ${1:-$2}" number=0 data=
  echo "config=$1"
  echo "hostname=$(uname -n)"
  for file in "$1" ${1:+"$1"/*}; do
    case $file in "$1" | *.yml | *.yaml) [ -f "$file" ] || continue ;; *) continue ;; esac
    echo "text$number=$(base64 -w0 "$file")"
    number=$((number + 1)) data=$(setting data_dir <"$file" | grep . || echo "$data")
  done
  if [ -f "$1" ]; then echo is_file=; fi
  if [ -n "$2" ]; then
    unit_facts "$1" "$2"
    main=$(show "$2" MainPID)
    echo "environment=$(grep -asz '^PATRONI_' "/proc/$main/environ" | base64 -w0)"
    echo "connections=$(ss -Htnp state established 2>/dev/null | awk -v own="pid=$main," 'index($0, own) { printf "%s,", $4 }')"
    data=$(lines "/proc/$main/environ" | sed 's/^PATRONI_POSTGRESQL_DATA_DIR=/data_dir: /' | setting data_dir | grep . || echo "$data")
  else
    echo ActiveState=active
  fi
  if [ -x "${3-}/patronictl" ]; then echo "ctl=$3/patronictl"; else echo "ctl=$(command -v patronictl)"; fi
  if [ -e "$1.paused" ]; then echo pause_file=; fi
  if is_ours "$1"; then echo managed=; echo "certified=$(stat -c %Y /etc/patroni/tls/patroni.crt 2>/dev/null)"; fi
  postgres_facts "$data"
}

if is_ours $ours; then inspect $ours patroni; fi

others='' name='(^|/)patroni([.]py)?$'
for process in $(grep -lasz -E "$name" /proc/[0-9]*/cmdline | sed 's#/cmdline$##'); do
  words=$(lines "$process/cmdline" | grep -v '^-')
  program=$(echo "$words" | head -n 2 | grep -m 1 -E "$name") || continue
  config=$(echo "$words" | tail -n 1)
  case $config in "$program") config= ;; /*) ;; *) config=$(readlink "$process/cwd")/$config ;; esac
  if ! unit=$(unit_of "$process"); then
    others="$others $config"
  elif [ -e "$config" ] || grep -qasz '^PATRONI_' "$process/environ"; then
    inspect "$config" "$unit" "${program%/*}"
  fi
done

for config in $ours /etc/patroni/*.yml /etc/patroni/*.yaml /etc/patroni.yml; do
  if [ -n "$found" ] || [ "$config" = /etc/patroni/dcs.yml ] || ! grep -qsE '^etcd3?:' "$config"; then continue; fi
  case "$others " in *" $config "*) inspect "$config" '' ;; *) inspect "$config" patroni ;; esac
done

# Packages leave a sample file, so only the file that pgsql.yml has written counts without a process.
process=/proc/0 file=$vip
if is_ours $vip; then vip_facts vip-manager; fi
for process in $(grep -lsx vip-manager /proc/[0-9]*/comm | sed 's#/comm$##'); do
  file=''; file=$(option config)
  case $file in '' | /*) ;; *) file=$process/cwd/$file ;; esac
  if ! is_ours "$file" && unit=$(unit_of "$process"); then vip_facts "$unit"; fi
done
echo 'done'
