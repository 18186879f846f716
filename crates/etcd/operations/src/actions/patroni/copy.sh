# shellcheck shell=sh
# Prints three lines about the data directory $1: its bytes without WAL, the ID of its process, and when a table was last written.
cd "$1" || exit
du -sbL --exclude=pg_wal . 2>/dev/null | cut -f 1
printf '%s\n' "$(head -n 1 postmaster.pid 2>/dev/null)"
find -L base global pg_tblspc -type f -printf '%T@\n' 2>/dev/null | sort -n | tail -n 1
