# folder.sh FROM TO CLUSTER KEEP: copies snapshots to another folder, and keeps the newest KEEP there. Prints the files that it copies
# and deletes.
set -eu; umask 077
[ -d "$2" ] || { echo "$2 is not a folder on the controller: create or mount it" >&2; exit 1; }
for name in $newest; do
  [ -e "$2/$name" ] && continue
  # a file without the suffix .part is complete
  for file in "$name.json" "$name"; do
    [ ! -e "$1/$file" ] || { cp -p "$1/$file" "$2/$file.part"; sync "$2/$file.part"; mv "$2/$file.part" "$2/$file"; }
  done
  echo "copied $name"
done
ls "$2" | grep -E "$names" | sort -r | tail -n "+$(($4 + 1))" | while read -r name; do rm -f "$2/$name" "$2/$name.json"; echo "deleted $name"; done
