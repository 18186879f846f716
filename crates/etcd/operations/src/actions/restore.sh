# shellcheck shell=sh
# Creates a data directory from a snapshot, on the host. It is one script, so that incomplete data never has the final name.
# Its last line is `same`, `would` or `done`.
set -eu
data=$1 snapshot=$2 sum=$3 name=$4 peer=$5 cluster=$6 token=$7 bump=$8 skip=$9 owner=${10} unit=${11} check=${12}
image=${13} runtime=${14}
# official releases have their programs there, and sudo of Red Hat's family leaves it out
PATH=$PATH:/usr/local/bin
export ETCDCTL_API=3
say() { echo "$*" >&2; exit 3; }
[ -f "$snapshot" ] || say "$snapshot does not exist"
found=$(sha256sum <"$snapshot"); found=${found%% *}
[ -z "$sum" ] || [ "$sum" = "$found" ] || say "$snapshot has the SHA-256 $found, not $sum"
mark="$found $token"
if [ -d "$data/member" ] && [ "$(cat "$data/.restored" 2>/dev/null)" = "$mark" ]; then echo same; exit; fi
if [ -n "$unit" ] && [ -d /run/systemd/system ] && systemctl is-active -q "$unit"; then say "$unit is running: stop it first"; fi
if [ -e "$data" ] && [ -n "$(ls -A "$data")" ]; then say "$data is not empty: move it aside first"; fi

# Each of these runs a program of etcd with its arguments.
on_host() { command -v "$1" >/dev/null && "$@"; }
in_container() { # as root, with both directories under the paths that they have here
  entry=$1 above=$(dirname "$data") beside=$(dirname "$snapshot"); shift
  set -- --entrypoint="$entry" "$image" "$@"
  [ "$beside" = "$above" ] || set -- -v "$beside:$beside" "$@"
  "$runtime" run --rm --network=host --user=0:0 --security-opt=label=disable -v "$above:$above" --env=ETCDCTL_API=3 "$@"
}
of_mounted_image() { # etcd's programs need nothing else of their image
  entry=$1; shift
  for folder in usr/local/bin usr/bin; do
    if [ -x "$root/$folder/$entry" ]; then "$root/$folder/$entry" "$@"; return; fi
  done
  return 127
}

# containerd's ctr cannot run a container with the kubelet's settings, but it can mount the image.
root=/run/quorate-etcd-image
unmount() { ctr -n k8s.io images unmount --rm --snapshotter "$snapshotter" "$root" >/dev/null 2>&1 || true; }
mount_image() {
  command -v ctr >/dev/null || return 1
  configured=$(containerd config dump 2>/dev/null | sed -n "s/^ *snapshotter = [\"']\([a-z0-9.-]\{1,\}\)[\"'].*/\1/p")
  # containerd has the name with its registry
  full=$(ctr -n k8s.io images ls -q 2>/dev/null | awk -v name="$image" '$0 == name || substr($0, length($0) - length(name)) == "/" name { print; exit }')
  for snapshotter in $configured overlayfs native; do
    unmount; mkdir -p "$root"
    if ctr -n k8s.io images mount --snapshotter "$snapshotter" "${full:-$image}" "$root" >/dev/null 2>&1; then
      trap 'unmount; rmdir "$root" 2>/dev/null || true' EXIT
      return
    fi
    unmount
  done
  rmdir "$root" 2>/dev/null; return 1
}

run=on_host
if [ -n "$image" ] && [ "$runtime" != staticpod ]; then
  run=in_container
elif [ -n "$image" ] && mount_image; then
  run=of_mounted_image
elif [ -n "$image" ]; then
  # podman has the images of CRI-O
  for runtime in podman docker; do
    if "$runtime" image inspect "$image" >/dev/null 2>&1; then run=in_container; break; fi
  done
fi
# images of 3.4 have no etcdutl
if $run etcdutl version >/dev/null 2>&1; then tool=etcdutl
elif $run etcdctl version >/dev/null 2>&1; then tool=etcdctl
elif [ $run != on_host ]; then say "the image $image has neither etcdutl nor etcdctl, or cannot be run"
elif [ -n "$image" ]; then say "neither ctr nor podman nor docker has the image $image: pull it, or install etcdutl of its release"
else say "neither etcdutl nor etcdctl is installed"; fi
[ $tool = etcdutl ] || $run etcdctl snapshot restore --help 2>&1 | grep -q -- --data-dir ||
  say "from 3.6 on, only etcdutl restores a snapshot, and ${image:+the image }${image:-this host} lacks it: add the one of etcd's release"
# the tool of an older release leaves the former members in the database
if [ $run = on_host ] && [ -n "$image" ]; then
  release=$(echo "$image" | sed -n 's/.*:v\{0,1\}\(3\.[0-9]*\.\).*/\1/p')
  $tool version | grep -qF "$tool version: $release" ||
    say "neither ctr nor podman nor docker has the image $image, and $tool on the host has another release: pull the image, or install etcdutl ${release}x"
fi

set --
if [ "$skip" = yes ]; then set -- --skip-hash-check=true; fi
can_bump() { $run $tool snapshot restore --help 2>&1 | grep -q -- --bump-revision; }
if [ "$bump" = auto ]; then
  if can_bump; then bump=1000000000; else bump=0; fi
fi
if [ "$bump" != 0 ]; then
  can_bump || say "$tool cannot raise revisions by a number: this needs etcdutl 3.5.10 or later"
  set -- "$@" --bump-revision "$bump" --mark-compacted
fi
[ "$check" = no ] || { echo would; exit; }
new=$data.restoring
rm -rf "$new"
mkdir -p "$(dirname "$data")"
$run $tool snapshot restore "$snapshot" --data-dir "$new" --name "$name" --initial-advertise-peer-urls "$peer" \
  --initial-cluster "$cluster" --initial-cluster-token "$token" "$@"
echo "$mark" >"$new/.restored"
case $owner in *:*) ;; *) owner=$owner:$owner ;; esac
chown -R "$owner" "$new"
chmod 0700 "$new"
sync -f "$new"
[ ! -e "$data" ] || rmdir "$data"
mv -T "$new" "$data"
echo "done"
