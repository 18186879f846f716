"""What the clients of PostgreSQL have seen during a fault, and whether that is right.

One client writes through the virtual IP. Each instance has two more: one beside the application, and one on its own host, which still
reaches it when that is cut off. All lab hosts have one clock, and the verdict uses only the order of its times.

Not here: the faults (`operations/outages.py`).
"""

import shlex
from dataclasses import dataclass
from itertools import pairwise

import postgres
from hosts import APP, VIRTUAL_IP, Site
from lab import HERE
from world import Ending

# After so many seconds without an answer, the client of the virtual IP connects again.
PATIENCE = 2
# The codes of doctor's advice that announce a miss.
ASYNCHRONOUS, NO_WATCHDOG = "asynchronous-replication", "no-watchdog"


@dataclass(frozen=True)
class Row:
    """One that was confirmed. The times are in nanoseconds."""

    address: str  # the host of an instance, or the virtual IP
    sent: int  # also its ID
    confirmed: int
    timeline: int


@dataclass(frozen=True)
class Expected:
    """What follows from the fault and from the cluster's settings."""

    primary: str  # before the fault
    fails_over: bool = False
    is_synchronous: bool = False
    # The advice that has to announce two primaries, if the fault keeps Patroni from stopping the old one.
    overlap_needs: tuple[str, ...] = ()


@dataclass(frozen=True)
class Seen:
    rows: list[Row]
    advice: set[str]  # doctor's codes before the fault
    serves_meanwhile: bool  # a row was confirmed through the virtual IP in the last part of the fault
    # Once the fault is over:
    primaries: list[str]
    holders: list[str]  # of the virtual IP
    replicates: bool
    serves: bool
    kept: set[int]  # the rows of the primary

    @property
    def longest_wait(self) -> float:
        """In seconds, for the client of the virtual IP."""
        times = sorted(row.confirmed for row in self.rows if row.address == VIRTUAL_IP)
        return max((later - earlier for earlier, later in pairwise(times)), default=0) / 1e9

    @property
    def lost(self) -> list[Row]:
        return [row for row in self.rows if row.sent not in self.kept]

    @property
    def overlap(self) -> list[Row]:
        """The rows that a primary was sent, and has confirmed, after the next one had confirmed its first."""
        direct = [row for row in self.rows if row.address != VIRTUAL_IP]
        began: dict[tuple[str, int], int] = {}
        for row in sorted(direct, key=lambda row: row.confirmed):
            began.setdefault((row.address, row.timeline), row.confirmed)

        def is_superseded(row: Row) -> bool:
            others = (first for (host, _), first in began.items() if host != row.address)
            return any(began[row.address, row.timeline] < first < row.sent for first in others)

        return list(filter(is_superseded, direct))


def clients(site: Site) -> list[tuple[str, str, str]]:
    """For each: its host, what it writes to, and the address that it dials."""
    remote = [(site.client, address, address) for address in (VIRTUAL_IP, *site.databases)]
    return remote + [(host, host, "127.0.0.1") for host in site.databases]


def start(site: Site) -> None:
    program, password = (HERE / "orders.py").read_text(), shlex.quote(postgres.password(site))
    for host, address, dialled in clients(site):
        site.lab.write(host, {f"{APP}/orders.py": program, f"{APP}/confirmed-{address}": ""})
        words = f"{APP}/orders.py {dialled} {APP}/confirmed-{address} {PATIENCE * (address == VIRTUAL_IP)}"
        site.run([host], f"systemd-run -u orders-{address} -E PGPASSWORD={password} /usr/bin/python3 {words}")


def read(site: Site, host: str, address: str) -> list[Row]:
    lines = [line.split() for line in site.run([host], f"cat {APP}/confirmed-{address}").splitlines()]
    return [Row(address, *map(int, words)) for words in lines if len(words) == 3]


def stop(site: Site) -> list[Row]:
    site.run([site.client, *site.databases], "systemctl stop 'orders-*'")
    return [row for host, address, _ in clients(site) for row in read(site, host, address)]


def judge(seen: Seen, expected: Expected) -> None:
    """A miss that only a watchdog or synchronous replication prevents is right if doctor has said so beforehand."""

    def demand_advice(codes: tuple[str, ...], miss: str) -> None:
        if missing := [code for code in codes if code not in seen.advice]:
            raise Ending("untrue", f"{miss}, and doctor had no advice {missing[0]}")

    if expected.fails_over and seen.primaries == [expected.primary]:
        raise Ending("harm", "the fault is over, and the old primary is the primary")

    if seen.overlap:
        miss = f"two primaries have confirmed rows at once: {len(seen.overlap)} on {seen.overlap[0].address}"
        if expected.is_synchronous or not expected.overlap_needs:
            raise Ending("harm", miss)
        demand_advice(expected.overlap_needs, miss)

    if len(seen.primaries) != 1:
        raise Ending("harm", f"the fault is over, and the primaries are {seen.primaries}")
    if seen.holders != seen.primaries:
        raise Ending(
            "harm", f"the fault is over, the primary is {seen.primaries[0]}, and {seen.holders} have the virtual IP"
        )

    if seen.lost:
        miss = f"the primary lacks {len(seen.lost)} of {len(seen.rows)} confirmed rows"
        if expected.is_synchronous or not expected.fails_over:
            raise Ending("harm", miss)
        demand_advice((ASYNCHRONOUS,), miss)

    if not expected.fails_over and len({row.timeline for row in seen.rows}) > 1:
        raise Ending("harm", "the primary has stepped down, although the fault has not hit it")
    if not seen.serves_meanwhile:
        raise Ending("harm", "no row is confirmed through the virtual IP while the fault lasts")
    if not seen.serves:
        raise Ending("harm", "the fault is over, and no row is confirmed through the virtual IP")
    if not seen.replicates:
        raise Ending("harm", "the fault is over, and the other instance does not replicate")
