# The beginning of folder.sh, rsync.sh and s3.sh, with the arguments FROM TO CLUSTER KEEP PASSPHRASE-FILE. Sets `newest` to the
# snapshots that are to be copied. With a passphrase, these are only the encrypted ones; it prints the names of the others.
set -eu
names="^$(printf %s "$3" | sed 's/[.]/[.]/g')-[0-9]{8}T[0-9]{6}Z[.]db([.]vault)?$"
newest=
for name in $(ls "$1" | grep -E "$names" | sort -r | head -n "$4"); do
  # a file that was decrypted in place keeps its name
  if [ -z "$5" ] || [ "$(head -c 14 "$1/$name" | tr -d '\000')" = '$ANSIBLE_VAULT' ]; then newest="$newest $name"; else echo "plain $name"; fi
done
