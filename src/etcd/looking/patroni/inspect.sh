# shellcheck shell=sh
# Prints lines of NAME=VALUE about a host; `config` begins a Patroni, and `vip_manager` a vip-manager. Changes nothing.
ours=/etc/patroni/config.yml vip=/etc/default/vip-manager.yml found='' vips=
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
  names=ActiveState,InvocationID,KillMode,MainPID,UnitFileState,User,ExecMainStartTimestamp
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

connections() { ss -Htnp state established 2>/dev/null | awk -v own="pid=$1," 'index($0, own) { printf "%s,", $4 }'; }

# Patroni opens its REST API only after etcd has answered. Without a sign in its log, it gets 30 s for that.
waits() { # PROCESS LOG
  if ! grep -qasz -E '(^|/)patroni([.]py)?$' "/proc/$1/cmdline" || ! readlink "/proc/$1/fd/1" >/dev/null; then return 1; fi
  if ! listening=$(ss -Htlnp 2>/dev/null) || echo "$listening" | grep -q "pid=$1,"; then return 1; fi
  echo "$2" | grep -qE 'waiting on etcd|list of machines|not get cluster from dcs' || [ "$(ps -o etimes= -p "$1")" -gt 30 ] 2>/dev/null
}

# The interpreter of patronictl answers much sooner than patronictl itself.
release_of() { # UNIT PATRONICTL
  # shellcheck disable=SC2016
  script='$(sed -n "1s/^#!//p" "$1") -c "from patroni.version import __version__ as it; print(it)" || "$1" version'
  (cd / && runuser -u "$(show "$1" User | grep . || echo root)" -- timeout 3 sh -c "$script" sh "$2" 2>/dev/null) | sed -n '$s/.* //;$p'
}

next_environment() { # UNIT: a later line overrides an earlier one
  show "$1" Environment | tr ' ' '\n'
  show "$1" EnvironmentFiles | sed 's/ (ignore_errors=.*//' | while read -r path; do
    sed -E "s/^([A-Z_]*=)[\"'](.*)[\"'] *\$/\1\2/" "$path" 2>/dev/null; echo
  done
}

vip_facts() { # UNIT [PROCESS]: without a process, what the unit would start with
  case " $vips " in *" $1 "*) return ;; esac
  if [ -n "${2-}" ]; then
    words=$(lines "$2/cmdline") variables=$(lines "$2/environ") folder=$(readlink "$2/cwd")
  else
    words=$(show "$1" ExecStart | sed 's/.* argv\[\]=//; s/ ; .*//' | tr ' ' '\n' | grep -v '=.*[$]')
    variables=$(next_environment "$1") folder=$(show "$1" WorkingDirectory)
  fi
  vips="$vips $1" file=$(printf '%s\n' "$variables" "$words" | sed -n 's/^VIP_CONFIG=//p; s/^--*config=//p; /^--*config$/{n;p;}' | tail -n 1)
  case $file in '' | /*) ;; *) file=${folder%/}/$file ;; esac
  echo "vip_manager=$file"
  echo "hostname=$(uname -n)"
  unit_facts "$file" "$1"
  if is_ours "$file"; then echo managed=; fi
  echo "release=$(vip-manager --version 2>&1 | sed -nE 's/.*version:? +v?([0-9][0-9.]*).*/\1/p' | head -n 1)"
  echo "words=$(printf '%s\n' "$words" | base64 -w0)"
  echo "environment=$(printf '%s\n' "$variables" | grep '^VIP_' | base64 -w0)"
  if [ -f "$file" ]; then echo "text=$(base64 -w0 "$file")"; fi
  echo "addresses=$(ip -o address | awk '{ sub("/.*", "", $4); printf "%s,", $4 }')"
  if [ -n "${2-}" ]; then echo "connections=$(connections "${2##*/}")"; echo "started=$(date -d "$started" +%s)"; fi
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
  if [ -x "${3-}/patronictl" ]; then ctl=$3/patronictl; else ctl=$(command -v patronictl); fi
  echo "ctl=$ctl"
  if [ -n "$2" ]; then
    unit_facts "$1" "$2"
    main=$(show "$2" MainPID)
    echo "environment=$(grep -asz '^PATRONI_' "/proc/$main/environ" | base64 -w0)"
    echo "connections=$(connections "$main")"
    log=$(journalctl -q -o cat -n 8 "_PID=$main" 2>/dev/null) waiting=
    if waits "$main" "$log"; then waiting=yes; echo waits=; fi
    if [ -n "$waiting" ] || ! is_ours "$1"; then
      echo "error=$(printf '%s\n' "$log" | grep -E 'list of machines|Request to server|CommonName' | tail -n 1 | base64 -w0)"
    fi
    if [ -n "$waiting" ] || [ "$main" = 0 ]; then echo "release=$(release_of "$2" "$ctl")"; fi
    data=$(lines "/proc/$main/environ" | sed 's/^PATRONI_POSTGRESQL_DATA_DIR=/data_dir: /' | setting data_dir | grep . || echo "$data")
  else
    echo ActiveState=active
  fi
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

for process in $(grep -lsx vip-manager /proc/[0-9]*/comm | sed 's#/comm$##'); do
  if unit=$(unit_of "$process"); then vip_facts "$unit" "$process"; fi
done
# Packages leave a sample file, so a stopped one counts only if pgsql.yml has set it up, or its unit is enabled.
if is_ours $vip; then vip_facts vip-manager; fi
for unit in $(grep -lsE '^ExecStart=.*/vip-manager( |$)' /etc/systemd/system/*.wants/*.service | sed -n 's#.*/\([A-Za-z0-9_.@-]*\)\.service$#\1#p'); do
  vip_facts "$unit"
done
echo 'done'
