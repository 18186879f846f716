# shellcheck shell=sh
# Prints what keeps PostgreSQL from creating its data in the directory $1: `closed PARENT`, `entry NAME`, or
# `database IDENTIFIER` for one that Patroni has never run. Writes nothing.
cd / || exit
# Before the installation, a user without rights stands in for postgres.
user=postgres; id postgres >/dev/null 2>&1 || user=nobody
parent=$(dirname "$1")
while [ "$parent" != / ] && id $user >/dev/null 2>&1; do
  if [ -d "$parent" ] && ! runuser -u $user -- test -x "$parent"; then closed=$parent; fi
  parent=$(dirname "$parent")
done

if [ -n "${closed:-}" ] && runuser -u $user -- true; then
  printf 'closed %s\n' "$closed"
elif [ -d "$1" ] && [ ! -e "$1/PG_VERSION" ]; then
  find "$1/" -mindepth 1 -maxdepth 1 -printf 'entry %f\n' -quit
elif [ -e "$1/global/pg_control" ] && [ ! -e "$1/patroni.dynamic.json" ]; then
  printf 'database %s\n' "$(od -An -tu8 -N8 "$1/global/pg_control" | tr -d ' ')"
fi
