# rsync.sh FROM TO CLUSTER KEEP: copies snapshots to HOST:FOLDER, and keeps the newest KEEP there. Prints the files that it copies and
# deletes.
set -eu
command -v rsync >/dev/null || { echo "rsync is not installed on the controller" >&2; exit 1; }
export RSYNC_RSH="${RSYNC_RSH:-ssh -o BatchMode=yes}"
cd "$1"
for name in $newest; do echo "$name.json"; echo "$name"; done |
  rsync -t --chmod=F600 --ignore-missing-args --files-from=- --out-format='copied %n' . "$2/"
# rsync deletes each listed file at the destination, since the source is empty
empty=$(mktemp -d); trap 'rmdir "$empty"' EXIT
old=$(rsync --list-only "$2/" | awk '{ print $NF }' | grep -E "$names" | sort -r | tail -n "+$(($4 + 1))")
[ -z "$old" ] || for name in $old; do echo "$name"; echo "$name.json"; done |
  rsync --delete-missing-args --files-from=- --out-format='deleted %n' "$empty/" "$2/"
