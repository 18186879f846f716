# shellcheck shell=bash disable=SC2154
# A virtual machine in qemu, without KVM, as the host $a. It has the Debian release of this machine, and a network of its own.
images=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/kernels-$(cksum <"${BASH_SOURCE[0]}" | cut -d' ' -f1)

in_net() { ip netns exec "$lab" "$@"; }
guest() { in_net ssh -F "$work/ssh_config" "$a" "$@" </dev/null; }

bootstrap() { # bootstrap ARCH VARIANT PACKAGES
  local common=systemd,systemd-sysv,udev,dbus,kmod,iproute2,procps,openssh-server,etcd-server,etcd-client,linux-image-cloud-$1 release
  release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
  rm -rf --one-file-system "${images:?}/$1"; mkdir -p "$images"
  # shellcheck disable=SC2016  # fields of apt
  apt-get indextargets --format 'deb $(REPO_URI) $(CODENAME) main' "Codename: $release" | sort -u |
    unshare -m mmdebstrap -q --arch="$1" --variant="$2" --include="$common,$3" "$release" "$images/$1" -
}

image_amd64() {
  bootstrap amd64 apt selinux-basics,selinux-policy-default,auditd,fapolicyd || return
  systemctl -q --root="$images/amd64" disable etcd fapolicyd
  sed -i 's/^SELINUX=.*/SELINUX=enforcing/' "$images/amd64/etc/selinux/config"
}

# No program of the image runs here, so this does what its packages need to boot.
image_arm64() {
  local root=$images/arm64
  bootstrap arm64 extract '?essential,mawk,passwd' || return
  cp "$root/usr/share/base-passwd/passwd.master" "$root/etc/passwd"; cp "$root/usr/share/base-passwd/group.master" "$root/etc/group"
  printf 'u %s -\n' sshd etcd >"$root/usr/lib/sysusers.d/lab.conf"; systemd-sysusers --root="$root" 2>/dev/null
  ln -s mawk "$root/usr/bin/awk"
  touch "$root/etc/ssh/sshd_config"; ssh-keygen -A -f "$root"
  depmod -b "$root" "$(ls "$root/lib/modules")"
}

new_machine() { # new_machine ARCH
  local root=$images/$1
  power_cut; arch=$1
  [ -e "$root.done" ] || { "image_$1" && touch "$root.done"; } || return

  printf '%s\n' '[Match]' 'Name=e*' '[Network]' "Address=$a/24" >"$root/etc/systemd/network/lab.network"
  echo machine >"$root/etc/hostname"; echo '127.0.0.1 localhost machine' >"$root/etc/hosts"; systemd-id128 new >"$root/etc/machine-id"
  SYSTEMCTL_SKIP_SYSV=1 systemctl -q --root="$root" enable systemd-networkd ssh
  install -D -m 600 "$work/key.pub" "$root/root/.ssh/authorized_keys"
  [ ! -e "$root/etc/selinux/config" ] ||
    unshare -mpf --mount-proc="$root/proc" chroot "$root" setfiles -m -e /proc /etc/selinux/default/contexts/files/file_contexts / || return

  rm -f "$root/.autorelabel" "$work/disk"
  mkfs.ext4 -q -d "$root" "$work/disk" 8G && power_on
}

power_on() {
  local boot=$images/$arch/boot words='root=/dev/nvme0n1 rw quiet mitigations=off systemd.getty_auto=0' machine
  case $arch in
    amd64) machine=(qemu-system-x86_64 -M q35 -cpu Nehalem) words+=' console=ttyS0 security=selinux' ;;
    arm64) machine=(qemu-system-aarch64 -M virt -cpu cortex-a72) ;;
  esac
  in_net "${machine[@]}" -m 2G -nodefaults -display none -serial "file:$work/console" -daemonize -pidfile "$work/qemu.pid" \
    -kernel "$boot"/vmlinuz-* -append "$words" -drive "file=$work/disk,format=raw,if=none,id=disk" -device nvme,serial=1,drive=disk \
    -netdev tap,id=net,ifname=tap0,script=no,downscript=no -device virtio-net-pci,netdev=net,romfile= || return

  for _ in $(seq 100); do guest true 2>/dev/null && return; sleep 2; done
  tail -n 30 "$work/console"; return 1
}

# All that the kernel has not written to its disk is lost.
power_cut() {
  local pid
  pid=$(cat "$work/qemu.pid" 2>/dev/null) || return 0
  kill -KILL "$pid"; rm "$work/qemu.pid"
  while [ -e "/proc/$pid/fd/0" ]; do sleep 0.1; done
}

new_network() {
  ip netns add "$lab" && printf '%s\n' 'link set lo up' 'tuntap add tap0 mode tap' "address add ${a%.*}.254/24 dev tap0" 'link set tap0 up' | in_net ip -b -
  ssh-keygen -q -t ed25519 -N '' -f "$work/key"
  printf '%s\n' 'User root' "IdentityFile $work/key" 'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel error' \
    'BatchMode yes' 'ConnectTimeout 60' >"$work/ssh_config"
}
