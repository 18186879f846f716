# shellcheck shell=sh
# Asks PostgreSQL about parameters, as the user postgres. The instance and its files are left alone.
# Arguments: the question, the directory of the programs, and the data directory. The input has a line `NAME = 'VALUE'` for each parameter.
#
#   refusal   prints why an empty PostgreSQL does not start with the instance's parameters and these; nothing if it does
#   ignored   prints the name of each one to which the instance's files give another value
set -e; cd /; programs=$2; data=$3; server=
scratch=$(mktemp -d /var/tmp/quorate-trial.XXXXXX)
trap '[ -z "$server" ] || { kill -QUIT "$server" 2>/dev/null || true; wait; }; rm -rf "$scratch"' EXIT
cat >"$scratch/new.conf"

if [ "$1" = ignored ]; then
  mv "$scratch/new.conf" "$scratch/postgresql.conf"
  while read -r name _; do
    [ "$("$programs/postgres" -D "$scratch" -C "$name" 2>/dev/null)" = "$("$programs/postgres" -D "$data" -C "$name" 2>/dev/null)" ] || echo "$name"
  done <"$scratch/postgresql.conf"
  exit
fi

# If the host runs out of memory, the trial ends, and not the instance.
echo 1000 2>/dev/null >/proc/self/oom_score_adj || true
trial=$scratch/data
"$programs/initdb" --no-sync --auth=reject --locale=C "$trial" >/dev/null
# The files of the instance, for its includes and for relative paths of certificates. Its memory is in use already.
find "$data/" -maxdepth 1 -type f \( -name '*.crt' -o -name '*.key' -o -name '*.pem' -o -name '*.crl' \) -exec ln -s -t "$trial" {} +
ln -s "$data" "$scratch/instance"
printf "include '%s'\nshared_buffers = 16MB\ninclude '%s'\n" "$scratch/instance/postgresql.conf" "$scratch/new.conf" >"$trial/postgresql.conf"

# It listens on no port, archives nothing, and writes only into its own directory.
LC_ALL=C timeout -s QUIT 40 "$programs/postgres" -D "$trial" -c data_directory="$trial" -c listen_addresses= -c unix_socket_directories="$scratch" \
  -c external_pid_file="$scratch/pid" -c hba_file="$trial/pg_hba.conf" -c ident_file="$trial/pg_ident.conf" -c archive_mode=off \
  -c huge_pages=off -c logging_collector=off -c log_destination=stderr -c lc_messages=C >"$scratch/log" 2>&1 &
server=$!
until grep -qs '^ready' "$trial/postmaster.pid"; do
  kill -0 $server 2>/dev/null || { sed -n 's/.*\(LOG\|FATAL\):  *//p' "$scratch/log" | grep -v 'shut down$' | tail -n 3 | grep . || echo 'it has exited'; exit; }
  sleep 0.2
done
