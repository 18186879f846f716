# shellcheck shell=sh disable=SC2154
# Tries what an instance needs, and prints a line for each trial: its name, `ok` or `failed`, and the answer. Writes nothing.
# Arguments: the data directory; the virtual IP and its port, which may be empty; then the address and the port of each instance.
# The input sets the username, the password, sslmode and sslrootcert of `superuser` and of `replication`.
cd / || exit; eval "$(cat)"
line() { sed -n "$1p" "$data/postmaster.pid"; }
try() {
  name=$1; shift
  if answer=$(timeout 20 "$@" 2>&1); then result=ok; else result=failed; fi
  printf '%s %s %s\n' "$name" $result "$(printf %s "$answer" | head -n 1)"
}
data=$1; programs=$(dirname "$(readlink "/proc/$(line 1)/exe")"); port=$(line 4)
export LC_ALL=C PGCONNECT_TIMEOUT=8
ask() { try "$1" runuser -u postgres -- "$programs/psql" -XAtw -h "$(line 5)" -p "$port" -d postgres -c "$2"; }

# The answers are empty if all is well. A setting that waits for a restart has an error, too.
ask files "
  select 'line ' || line_number || ' of pg_hba.conf: ' || coalesce(error, 'invalid') from pg_hba_file_rules where error is not null or type is null
  union all
  select 'line ' || sourceline || ' of ' || sourcefile || ': ' || error from pg_file_settings file
    where error is not null and not exists (select from pg_settings where lower(name) = lower(file.name) and pending_restart)" &
ask stream "select 'it receives no WAL' where pg_is_in_recovery() and not exists (select from pg_stat_wal_receiver where status = 'streaming')" &
ask standbys 'show synchronous_standby_names' &
ask pending "select string_agg(name, ', ' order by name) from pg_settings where pending_restart and name !~ '^recovery_target'" &
ask loaded 'select pg_conf_load_time()' &
(export PGPASSWORD="$superuser_password"; try superuser "$programs/psql" -XAtw -h 127.0.0.1 -p "$port" -U "$superuser_username" -d postgres -c '') &
[ -z "$2" ] || try virtual "$programs/pg_isready" -t 8 -h "$2" -p "$3" -U postgres &

shift 3; number=0; export PGPASSWORD="$replication_password"
[ -z "$replication_sslmode" ] || export PGSSLMODE="$replication_sslmode" PGSSLROOTCERT="$replication_sslrootcert"
while [ $# -gt 0 ]; do
  try "replication-$number" "$programs/psql" -XAtw -h "$1" -p "$2" -U "$replication_username" -d replication=true -c IDENTIFY_SYSTEM &
  shift 2; number=$((number + 1))
done
wait
