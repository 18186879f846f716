# shellcheck shell=bash
# What ./quickstart and ./test find out about this machine, and how they get Debian's packages. Sourced at the top of the checkout.

as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo -E env "PATH=$PATH" "$@"; fi; }
is_debian() { command -v dpkg-query >/dev/null && command -v apt-get >/dev/null; }

# sudo may ask for a password only on a terminal, and only users who are likely to be allowed.
may_be_root() {
  [ "$(id -u)" != 0 ] || return 0
  command -v sudo >/dev/null || return 1
  sudo -n true 2>/dev/null || { [ -t 0 ] && id -Gn | grep -qwE 'sudo|wheel|admin' && sudo -v; }
}

# Root in a container usually lacks the capabilities for this.
may_boot_hosts() { is_debian && as_root unshare --mount --net sh -c '! command -v ip || ip link set lo up' >/dev/null 2>&1; }

is_installed() { dpkg-query -W -f='${Status}' "$1" 2>/dev/null | grep -q 'install ok installed'; }
not_installed() { local package; for package; do is_installed "$package" || printf ' %s' "$package"; done; }

# Programs that were unpacked come last on the PATH.
unpacked=$PWD/target/unpacked
export PATH=$PATH:/usr/sbin:/sbin:$unpacked/bin

# unpack PACKAGE…: unpacks those that are not installed into the checkout, with their libraries. No service starts.
unpack() {
  local package archive program wanted=() libraries
  for package in $(not_installed "$@"); do [ -e "$unpacked/has/$package" ] || wanted+=("$package"); done
  [ ${#wanted[@]} != 0 ] || return 0

  echo "== unpacking into target/unpacked: ${wanted[*]}"
  mkdir -p "$unpacked"/{bin,has,lists/partial,cache/archives/partial}
  local apt=(apt-get -qq -o "Dir::State::lists=$unpacked/lists" -o "Dir::Cache=$unpacked/cache" -o Debug::NoLocking=1 -o "APT::Sandbox::User=$(id -un)")
  { "${apt[@]}" update; "${apt[@]}" install -y --download-only --no-install-recommends "${wanted[@]}"; } >"$unpacked/log" 2>&1 ||
    { tail "$unpacked/log" >&2; echo "error: apt could not download ${wanted[*]}" >&2; return 1; }

  # apt also fetches updates of installed packages, and a second C library would not fit the system's loader
  for archive in "$unpacked"/cache/archives/*.deb; do
    is_installed "$(dpkg-deb -f "$archive" Package)" || dpkg-deb -x "$archive" "$unpacked/root" || return 1
    rm -f "$archive"
  done

  libraries=$(printf '%s:' "$unpacked"/root/{usr/,}lib/*-linux-*)
  for program in "$unpacked"/root/usr/{bin,sbin}/*; do
    [ -x "$program" ] || continue
    printf '#!/bin/bash\nLD_LIBRARY_PATH=%q exec %q "$@"\n' "${libraries%:}" "$program" >"$unpacked/bin/${program##*/}"
    chmod +x "$unpacked/bin/${program##*/}"
  done
  (cd "$unpacked/has" && touch "${wanted[@]}")
}
