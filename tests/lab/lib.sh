# shellcheck shell=bash disable=SC2034,SC2154
# What the tests of this folder share. A test sets `here` and `only`, sources this, and calls `workplace NAME`.
# QUORATE is another binary than the one that is built; QUORATE_LAB_KEEP=1 leaves the lab and the folder;
# LAB begins the name of the lab; QUORATE_LAB_LONG=1 runs what takes long, too. QUORATE_LAB_GATE=1 is for the gate: one try for each
# case, and no judgement of how long anything takes.
target=${CARGO_TARGET_DIR:-$here/target}/debug
quorate=${QUORATE:-$target/quorate}
chaos=$target/quorate-chaos
long=${QUORATE_LAB_LONG:-}
gate=${QUORATE_LAB_GATE:-}
# The archives of that folder may be built from source.
[ -z "${QUORATE_ETCD_RELEASES-}" ] || { QUORATE_ETCD_CHECKSUMS=$(find "$QUORATE_ETCD_RELEASES/" -name SHA256SUMS -exec cat {} +); export QUORATE_ETCD_CHECKSUMS; }
passed=0; failed=0; flaky=0; skipped=0

workplace() { # workplace NAME: a folder for a project, left behind as it is entered; the lab's name
  lab=${LAB:-}$1$$; work=$(mktemp -d)
  [ -x "$quorate" ] || (cd "$here" && cargo build --locked) || exit 1
  [ -x "$chaos" ] || (cd "$here" && cargo build --locked -q -p quorate-chaos) || exit 1
  trap leave EXIT
  cp "$here/ansible.cfg" "$work/"
  cd "$work" || exit 1
}
leave() {
  [ -z "${client_job-}" ] || rm -f "$work/writing"
  [ -n "${QUORATE_LAB_KEEP:-}" ] || { "$quorate" lab down -n "$lab" >/dev/null 2>&1; rm -rf "$work" "$work.guide"; }
}

from_conda() { # PACKAGE PREFIX: links the programs of a package of conda-forge whose names begin so into bin/
  local programs=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/${1%>*}
  [ -d "$programs/bin" ] || micromamba create -q -y -p "$programs" -c conda-forge "$1" || return 1
  mkdir -p "$work/bin" && ln -sf "$programs/bin/$2"* "$work/bin/"
}
etcd_release() { # MINOR: prints a folder with the programs of its tested release
  local archive folder
  archive=$(echo "$("$here/tests/worlds/releases" "${target%/*}/etcd-releases")/v$1".*/etcd-*.tar.gz) && [ -e "$archive" ] || return 1
  folder=${QUORATE_LAB_DIR:-/var/lib/quorate-lab}/$(basename "$archive" .gz)
  [ -d "$folder" ] || { mkdir -p "$folder.$$" && tar -C "$folder.$$" -xf "$archive" && mv -T "$folder.$$" "$folder"; } && echo "$folder"/*
}
# upgrade_playbook PACKAGE…: prints a playbook that installs these packages of the lab again under a higher version
upgrade_playbook() {
  cat <<YAML
- hosts: all
  become: true
  gather_facts: false
  tasks:
    - shell: |
        set -e; cd "\$(mktemp -d)"
        dpkg-deb -R /opt/lab-apt/{{ item }}_*.deb new && sed -i '/^Version:/s/\$/+1/' new/DEBIAN/control && dpkg-deb -Znone -b new /root/{{ item }}.deb
        rm -r new
      loop: [$(IFS=,; echo "$*")]
    - apt: { deb: "/root/{{ item }}.deb" }
      loop: [$(IFS=,; echo "$*")]
YAML
}
is_upgraded() { on "$1" "dpkg-query -W $2" </dev/null | grep '+1$'; } # is_upgraded HOST PACKAGE
longest_gap() { awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { printf "%.1f\n", most }'; } # of the times that begin lines
in_lab() { "$quorate" lab exec -n "$lab" -- "$@"; }
on() { local host=$1; shift; "$quorate" lab ssh -n "$lab" "$host" "$@"; }
soon() { for _ in $(seq 60); do "$@" && return; sleep 1; done; return 1; } # soon COMMAND…: repeats it until it succeeds
no_change() { grep -q 'failed=0' "$1" && ! grep -E 'changed=[1-9]|failed=[1-9]|unreachable=[1-9]' "$1"; }
again() { # again PLAYBOOK…: it ends well and changes nothing (`play` is the test's)
  play "$@" >again.out 2>&1; local rc=$?
  no_change again.out && [ $rc = 0 ] || { cat again.out; echo "the second run changed something"; return 1; }
}
fails() { # fails WORDS COMMAND…: it fails and says so
  local words=$1; shift
  ! "$@" >failed.out 2>&1 && grep -E "$words" failed.out || { cat failed.out; echo "it did not fail with: $words"; return 1; }
}
refuses() { # refuses WORDS COMMAND…: it fails, says so, and changed nothing
  local words=$1; shift
  "$@" >refused.out 2>&1 && { cat refused.out; echo "it was not refused"; return 1; }
  grep -qE "$words" refused.out || { cat refused.out; echo "it did not say: $words"; return 1; }
  ! grep -E 'changed=[1-9]' refused.out
}

# Members, as the client's etcdctl lists them (`ctl` is the test's): `HOST false` is a voter, `HOST true` a learner.
members() { ctl member list | sed -E 's/.*https:..([0-9.]+):2379.*, (true|false)$/\1 \2/; s/^[0-9a-f]+, unstarted.*/unstarted/' | sort | tr '\n' ' '; }
are() { local now want="" host; for host; do want+="$host false "; done; now=$(members); [ "$now" = "$want" ] || { echo "members: $now, not $want"; return 1; }; }

# A client as an application has it: it writes and reads every 50 ms, tries other endpoints within 1.5 s, and notes
# every answer. etcd itself drops what reaches a leader in the milliseconds in which it hands its leadership over, so a
# client that sends a request once only and waits has lost that one, whoever moves the leader.
client_starts() { # client_starts PREFIX URL…
  touch writing; client_prefix=$1; shift
  in_lab "$chaos" client --pki files/pki --prefix "$client_prefix" --log "$client_prefix.log" "$@" < <(while [ -e writing ]; do sleep 0.1; done) &
  client_job=$!; sleep 0.5
}
# client_ends MS HOSTS URL…: nothing that was acknowledged is lost, no read was stale, no write waited longer. HOSTS
# are the members there are then, with commas between; none where that is not asked. Leaves what it found in `note`.
client_ends() {
  local limit=$1 hosts=$2; shift 2
  sleep 0.3; rm -f writing; wait "$client_job"; client_job=
  in_lab "$chaos" verify --pki files/pki --prefix "$client_prefix" --log "$client_prefix.log" --members "$hosts" "$@" >verified || { cat verified; return 1; }
  note=$(cat verified); waited=$(sed -n 's/.*longest: \([0-9]*\) ms/\1/p' verified)
  [ -n "$gate" ] || [ "$waited" -le "$limit" ] || { echo "$note; more than $limit ms"; return 1; }
}

# said NAME COMMAND…: what it says, both streams and how it ends, is what stands in tests/lab/said/NAME.txt, but for
# times, releases, ids, and which member leads. QUORATE_RECORD=self writes that file.
said() {
  local file=$here/tests/lab/said/$1.txt; shift
  { "$@" 2>&1; echo "? $?"; } | sed -E "/^  waiting (for|until)/d; s#$work#HERE#g; s/$lab/LAB/g; s/[0-9]+(\.[0-9]+)? ?(s|ms|MiB|MB|GiB)\b/N \2/g
    s/\b3\.[0-9]+\.[0-9]+\b/RELEASE/g; s/\b[0-9a-f]{12,16}\b/ID/g; s/\b(leader|voter) healthy/member healthy/g; s/[0-9]{4}-[0-9]{2}-[0-9]{2}( [0-9:]{8})?/WHEN/g; s/ +$//" >"$work/said.now"
  if [ -n "${QUORATE_RECORD:-}" ]; then mkdir -p "${file%/*}"; cp "$work/said.now" "$file"; fi
  diff -u "$file" "$work/said.now"
}

# follow FILE: runs the command at the end of each line that advises one, as a user pastes it (`pasted` is the test's)
follow() {
  local commands command
  commands=$(sed -nE 's/^(next: |New settings|the old keys).*: ((quorate|\.\/)[^:]*)$/\2/p' "$1")
  [ -n "$commands" ] || { cat "$1"; echo "it advises no command"; return 1; }
  while read -r command; do
    echo "\$ $command"
    pasted "$command" </dev/null || { echo "this advice has failed: $command"; return 1; }
  done <<<"$commands"
}

no_finding() { mkdir -p outside && (cd outside && in_lab "$quorate" doctor "$@"); } # no_finding HOST: by doctor, without a project

new_guide() { rm -rf "$work.guide" guide; mkdir "$work.guide" && ln -s "$work.guide" guide; } # an empty folder outside of the project

# shows PAGE#SECTION NUMBER [STATUS]: that command of a how-to guide prints in this folder what the page has below it
shows() { QUORATE=$quorate QUORATE_LAB=$lab "$here/tests/lab/page.py" "$@"; }

# ./test counts the lines of the file QUORATE_TALLY.
tally() { echo "$1: ${0##*/}: $2" >>"${QUORATE_TALLY:-/dev/null}"; }
# skip 'NAME, since REASON': a case that cannot run here
skip() { [ -z "$only" ] || [[ $1 == *$only* ]] || return 0; echo "SKIP $1"; tally skipped "$1"; skipped=$((skipped + 1)); }
# long_case NAME FUNCTION ARGUMENTS…
long_case() { if [ -n "$long" ]; then case_ "$@"; else skip "$1, since QUORATE_LAB_LONG is not set"; fi; }

# try_case FUNCTION ARGUMENTS…: runs it. If it fails, the last line names its check that has failed, also in a chain of `&&`.
try_case() {
  local case_function=$1 last_check="" status
  : >"$work/failed-check"
  set -o functrace; trap 'note_check $? "$LINENO" "$_"' DEBUG
  "$@"; status=$?
  trap - DEBUG; set +o functrace
  [ $status = 0 ] || cat "$work/failed-check"
  return $status
}
note_check() { # STATUS LINE: before each command, with the status of the one before it
  [[ ${FUNCNAME[1]} == "$case_function" || ${FUNCNAME[1]} == try_case ]] || return 0
  [[ $1 == 0 || -z $last_check ]] || echo "the check that has failed: $last_check" >"$work/failed-check"
  last_check="${BASH_SOURCE[1]##*/}:$2: $BASH_COMMAND"
  case $BASH_COMMAND in return* | exit* | '"$@"') last_check="" ;; esac
}

# case_ NAME FUNCTION ARGUMENTS…: PASS or FAIL. There is a clock in most of this: what fails is run once more, and a
# pass is then marked as FLAKY.
case_() {
  local name=$1 began at_first=; shift
  [ -z "$only" ] || [[ $name == *$only* ]] || return 0
  began=$(date +%s); note=
  if ! try_case "$@" >"$work/out" 2>&1; then
    at_first=no
    if [ -z "$gate" ]; then
      echo "AGAIN: $name"; tail -n 60 "$work/out" | sed 's/^/     /'
      after_failure; note=
      ! try_case "$@" >"$work/out" 2>&1 || { at_first=" FLAKY"; flaky=$((flaky + 1)); tally flaky "$name"; }
    fi
  fi
  if [ "$at_first" = no ]; then
    echo "FAIL $name"; tail -n 60 "$work/out" | sed 's/^/     /'; failed=$((failed + 1)); after_failure
  else
    echo "PASS $name ($(($(date +%s) - began)) s)$at_first${note:+: $note}"; passed=$((passed + 1))
  fi
}
after_failure() { kept=; rm -f "$work/writing"; client_job=; }
ends() { echo; [ "$flaky" = 0 ] || echo "$flaky flaky"; [ "$skipped" = 0 ] || echo "$skipped skipped"; echo "$passed passed, $failed failed${1-}"; [ "$failed" = 0 ] && [ "$passed" -gt 0 ]; }
