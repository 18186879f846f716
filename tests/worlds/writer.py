"""A client that writes during an event, and how long it had to wait.

The wait is counted in ticks, not by a clock. For each tick, the client's host sleeps, starts etcdctl and flushes a file, which is
what a write needs from the machine. So a busy processor or disk delays the ticks as much as the writes, and an outage does not.
"""

import shlex
import zlib
from collections import Counter
from dataclasses import dataclass

from hosts import APP, Site
from lab import soon
from world import Ending

TICK_SECONDS = 0.5
# The longest wait that is allowed while a cluster has to serve. An election with a split vote takes up to four.
ELECTION_TIMEOUTS = 5
# Each tick begins a write, so that one request that is lost in an election is no wait of its own.
LOOP = """exec >/dev/null 2>&1
write() {{
  key=/app/at/$(date +%s%N)
  answer=$({etcdctl} put $key x -w fields) || return
  echo "$key" "$(grep ClusterID <<<$answer | tr -dc 0-9)" >>{app}/written; echo ok >>{app}/pulse
  found=$({etcdctl} get $key) && [ -z "$found" ] && echo stale >>{app}/pulse
}}
while sleep {seconds}; do
  if [ "$(jobs -r | wc -l)" -lt 8 ]; then write & fi
  {app}/etcdctl version; dd if=/dev/zero of={app}/tick bs=4k count=1 conv=fsync,notrunc
  echo tick-$$ >>{app}/pulse
done"""
# A lease with Patroni's time to live, which is kept alive meanwhile.
LEASE = """{{
  until granted=$({etcdctl} lease grant 30); do sleep 1; done; set -- $granted
  until {etcdctl} lease timetolive $2 | grep -q 'already expired'; do {etcdctl} lease keep-alive $2; sleep 1; done
  echo expired >>{app}/pulse
}} >/dev/null 2>&1 &
"""


@dataclass
class Pulse:
    """What has happened to the writers, in its order: `ok`, `stale`, `expired`, or a tick with the number of its writer."""

    words: list[str]

    @property
    def writes(self) -> int:
        return self.words.count("ok")

    @property
    def ticks(self) -> int:
        return max(Counter(word for word in self.words if word.startswith("tick")).values(), default=0)

    @property
    def longest_wait(self) -> float:
        """In seconds of an idle machine, from the first acknowledged write on."""
        return TICK_SECONDS * max(
            (Pulse(part.split()).ticks for part in " ".join(self.words).split("ok")[1:]), default=0
        )


def loop(site: Site) -> str:
    """Writes new keys, notes those that were acknowledged and by which cluster, and reads them back through any member."""
    etcdctl = f"{site.etcdctl(*site.hosts, *site.spares)} --dial-timeout=5s --command-timeout=5s"
    return (LEASE + LOOP).format(etcdctl=etcdctl, app=APP, seconds=TICK_SECONDS)


def start(site: Site) -> None:
    name = f"writer-{zlib.crc32(loop(site).encode())}"  # while URLs change, one runs for the old and one for the new
    script = f"printf %s {shlex.quote(loop(site))} >/run/{name}; systemd-run -u {name} bash /run/{name}"
    site.run([site.client], f"touch {APP}/written {APP}/pulse; systemctl is-active {name} || {{ {script}; }}")


def pulse(site: Site) -> Pulse:
    return Pulse(site.run([site.client], f"cat {APP}/pulse").split())


def gets_through(site: Site) -> bool:
    """Whether one more write is acknowledged."""
    before = pulse(site).writes
    return soon(lambda: pulse(site).writes > before, 60)


def stop(site: Site, clusters: set[str] | None) -> Pulse:
    """With `clusters`, only their writes have to be kept: after a fault, a member may have answered as a cluster of its own."""
    lines = site.run([site.client], f"systemctl stop 'writer-*'; cat {APP}/written; rm {APP}/written").splitlines()
    writes = (line.partition(" ") for line in lines)
    site.confirmed |= {key: "x" for key, _, cluster in writes if clusters is None or cluster in clusters}
    seen = pulse(site)
    site.run([site.client], f"rm {APP}/pulse")
    site.transcript.append(
        f"(the writer: {seen.writes} writes in {seen.ticks} ticks, longest wait {seen.longest_wait} s)"
    )
    return seen


def check_service(site: Site, seen: Pulse) -> None:
    """For a cluster that had to serve all the time."""
    limit = ELECTION_TIMEOUTS * site.election_ms / 1000
    if seen.longest_wait > limit:
        raise Ending("harm", f"the writer has waited for {seen.longest_wait} s, and {limit} s are allowed")
    if 4 * seen.writes < seen.ticks - seen.longest_wait / TICK_SECONDS:
        raise Ending("harm", f"only {seen.writes} writes were acknowledged in {seen.ticks} ticks")
