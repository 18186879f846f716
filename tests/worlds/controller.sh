#!/bin/sh
# controller.sh WORK PROGRAMS COMMAND: runs inside `quorate lab exec`, which has mounts of its own. The command gets the world's
# settings of ssh in place of the lab's logins, and a read-only root, since it may be advice that nobody has read.
set -e
: "${QUORATE_LAB_RUN:?this script must run inside quorate lab exec}"
mount --bind "$1" "$1"
mount --bind "$1/ssh_config" /etc/ssh/ssh_config
mount -o remount,bind,ro /
unset QUORATE_LAB QUORATE_LAB_RUN
export PATH="$2:$1/bin:$PATH" HOME="$1" TMPDIR="$1" XDG_RUNTIME_DIR="$1" XDG_STATE_HOME="$1/state" XDG_CACHE_HOME="$1/cache"
cd "$1/project"
exec timeout 600 bash -c "$3"
