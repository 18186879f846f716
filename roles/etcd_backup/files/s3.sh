# s3.sh FROM s3://BUCKET/FOLDER CLUSTER KEEP: copies snapshots to S3-compatible storage with rclone, and keeps the newest KEEP there.
# Prints the files that it copies and deletes. Endpoint and keys come from the environment.
set -eu
command -v rclone >/dev/null || { echo "rclone, which copies snapshots to S3, is not installed on the controller" >&2; exit 1; }
# ignores the user's configuration of rclone, and does not create a missing bucket
export RCLONE_CONFIG= RCLONE_CONFIG_QUORATE_TYPE=s3 RCLONE_CONFIG_QUORATE_NO_CHECK_BUCKET=true
folder=$(printf %s "${2#s3://}" | sed 's|/*$||'); to=quorate:$folder
said=$(mktemp); trap 'rm -f "$said"' EXIT
s3() {
  rc=0; rclone --retries 2 --retries-sleep 2s --low-level-retries 3 --contimeout 10s --timeout 60s "$@" 2>"$said" || rc=$?
  [ "$rc" != 0 ] || return 0
  [ "$1 $rc" != "lsf 3" ] || return 0    # the folder does not exist yet
  why=$(tail -n 1 "$said" | sed -E 's/.*(api error |request send failed, |Failed to [a-z ]+: )//')
  case $(cat "$said") in
    *NoSuchBucket*) help="Create the bucket ${folder%%/*}, or correct etcd_backup_copy" ;;
    *StatusCode:\ 40[13]* | *status\ code:\ 40[13]* | *redentials*) help="Check that the bucket ${folder%%/*} exists, and that etcd_backup_s3_access_key and etcd_backup_s3_secret_key may list, read, write and delete in it" ;;
    *) help="Check etcd_backup_s3_endpoint, and that the storage is running" ;;
  esac
  echo "$why. $help" >&2
  exit 1
}
there=$(s3 lsf "$to" --files-only)
for name in $newest; do
  ! printf '%s\n' "$there" | grep -qxF "$name" || continue
  # an object appears only once it is complete
  [ ! -e "$1/$name.json" ] || s3 copyto "$1/$name.json" "$to/$name.json"
  s3 copyto "$1/$name" "$to/$name"
  echo "copied $name"
done
there=$(s3 lsf "$to" --files-only)
printf '%s\n' "$there" | grep -E "$names" | sort -r | tail -n "+$(($4 + 1))" | while read -r name; do
  s3 deletefile "$to/$name"
  ! printf '%s\n' "$there" | grep -qxF "$name.json" || s3 deletefile "$to/$name.json"
  echo "deleted $name"
done
