"""For each claim about PostgreSQL in a fault, a cluster that is wrong in just that way. The real event runs on it, with stand-ins for its
hosts, its clients and the clock."""

import unittest
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Any, cast
from unittest import mock

import confirmations
import postgres
from confirmations import ASYNCHRONOUS, NO_WATCHDOG, Row
from hosts import VIRTUAL_IP
from operations import OPERATIONS, outages
from world import Ending

OLD, NEW = "old", "new"
SECOND = 10**9


@dataclass
class Cluster:
    """One that is right, unless a test gives it other values. The fault lasts from the second 10 to its end."""

    fails_over: bool = True
    is_synchronous: bool = False
    advice: tuple[str, ...] = (ASYNCHRONOUS, NO_WATCHDOG)
    release: tuple[int, ...] = (3, 0, 3)
    wakes_as_primary: bool = False
    answers_late: bool = False  # the old primary's last answer reaches its client only after the fault
    lost_rows: int = 0
    drops_address: bool = False  # for a moment
    serves_meanwhile: bool = True
    serves_afterwards: bool = True
    replicates_afterwards: bool = True
    primaries_afterwards: list[str] | None = None
    holders_afterwards: list[str] | None = None
    now: int = 0
    phase: str = "before"
    rows: list[Row] = field(default_factory=list)

    @property
    def leader(self) -> str:
        return NEW if self.fails_over and self.now >= 10 else OLD

    def confirm(self, address: str, timeline: int) -> None:
        sent = self.now * SECOND + len(self.rows)
        self.rows.append(Row(address, sent, sent + 1, timeline))

    def sleep(self, seconds: float) -> None:
        for _ in range(max(int(seconds), 1)):
            self.now += 1
            if self.leader == NEW and self.now < 40:
                continue
            self.confirm(self.leader, timeline := 1 + (self.leader == NEW))
            if {"during": self.serves_meanwhile, "after": self.serves_afterwards}.get(self.phase, True):
                self.confirm(VIRTUAL_IP, timeline)

    @contextmanager
    def outage(self, *_):
        self.sleep(9 - self.now)
        self.phase = "during"
        yield
        self.phase = "after"
        if self.wakes_as_primary:
            self.confirm(OLD, 1)
        if self.answers_late:
            self.rows.append(Row(OLD, 10 * SECOND, self.now * SECOND, 1))

    def afterwards(self, hosts: list[str] | None) -> list[str]:
        return hosts if self.phase == "after" and hosts is not None else [self.leader]


def live_through(event: str, cluster: Cluster) -> tuple[Ending, str]:
    site = mock.Mock(databases=[OLD, NEW], transcript=[])
    site.ask.return_value.returncode = 0
    site.run.return_value = (
        f"Deleted 2: eth0    inet {VIRTUAL_IP}/24 scope global secondary eth0" * cluster.drops_address
    )
    stand_ins = {
        (outages, "advised"): lambda _: cluster.advice,
        (outages, "compact"): lambda _: None,
        (outages, "is_synchronous"): lambda _: cluster.is_synchronous,
        (outages, "value_of"): lambda *_: '"sync_standby":"pg-test-2"',
        (outages.time, "sleep"): cluster.sleep,
        (outages.time, "monotonic"): lambda: cluster.now,
        (outages.time, "time_ns"): lambda: (cluster.now + 1) * SECOND - 1,
        (confirmations, "start"): lambda _: None,
        (confirmations, "read"): lambda _, __, address: [row for row in cluster.rows if row.address == address],
        (confirmations, "stop"): lambda _: cluster.rows,
        (postgres, "primaries"): lambda _: cluster.afterwards(cluster.primaries_afterwards),
        (postgres, "holders"): lambda _: cluster.afterwards(cluster.holders_afterwards),
        (postgres, "release"): lambda *_: list(cluster.release),
        (postgres, "streams"): lambda _: cluster.phase != "after" or cluster.replicates_afterwards,
        (postgres, "sql"): lambda *_: " ".join(str(row.sent) for row in cluster.rows[cluster.lost_rows :]),
    }
    with ExitStack() as stack:
        for (module, name), stand_in in stand_ins.items():
            stack.enter_context(mock.patch.object(module, name, stand_in))
        try:
            cast(Any, OPERATIONS[event].perform)(site, None, outage=cluster.outage)
        except Ending as ending:
            return ending, ""
    return Ending("right", ""), site.transcript[-1]


class Claims(unittest.TestCase):
    def ends(self, kind, why, event, **traits):
        ending, _ = live_through(f"pg-{event}", Cluster(**traits))
        self.assertEqual(ending.kind, kind, ending.why)
        self.assertRegex(ending.why, why or "^$")

    def test_right_clusters(self):
        self.ends("right", "", "primary-killed", advice=())
        self.ends("right", "", "etcd-stopped", fails_over=False)
        self.ends("right", "", "primary-frozen", is_synchronous=True, answers_late=True)

    def test_misses_that_doctor_has_announced(self):
        self.ends("right", "", "primary-frozen", wakes_as_primary=True, advice=(ASYNCHRONOUS,))
        self.ends("right", "", "patroni-frozen", wakes_as_primary=True)
        self.ends("right", "", "primary-killed", lost_rows=1)

    def test_misses_that_it_has_not(self):
        self.ends("untrue", f"two primaries.*{ASYNCHRONOUS}", "primary-frozen", wakes_as_primary=True, advice=())
        self.ends("untrue", NO_WATCHDOG, "patroni-frozen", wakes_as_primary=True, advice=(ASYNCHRONOUS,))
        self.ends("untrue", f"lacks 1 of.*{ASYNCHRONOUS}", "primary-killed", lost_rows=1, advice=())

    def test_two_primaries_that_no_advice_excuses(self):
        self.ends("harm", "two primaries", "primary-cut-off", wakes_as_primary=True)
        self.ends("harm", "two primaries", "primary-frozen", wakes_as_primary=True, is_synchronous=True)

    def test_lost_rows_that_no_advice_excuses(self):
        self.ends("harm", "lacks 1 of", "primary-killed", lost_rows=1, is_synchronous=True)
        self.ends("harm", "lacks 1 of", "replica-killed", lost_rows=1, fails_over=False)

    def test_the_old_primary_takes_the_leader_key_back(self):
        back = {"primaries_afterwards": [OLD], "holders_afterwards": [OLD], "lost_rows": 1, "wakes_as_primary": True}
        self.ends("harm", "the old primary", "patroni-frozen", **back, release=(3, 0, 2), is_synchronous=True)
        self.ends("harm", "the old primary", "primary-cut-off", **back)

    def test_not_one_primary_afterwards(self):
        for primaries in [], [OLD, NEW]:
            self.ends("harm", "the primaries are", "primary-killed", primaries_afterwards=primaries)

    def test_the_address_is_not_only_on_the_primary(self):
        for holders in [], [OLD], [OLD, NEW]:
            self.ends("harm", "have the virtual IP", "primary-cut-off", holders_afterwards=holders)

    def test_a_failover_without_need(self):
        self.ends("harm", "has stepped down", "etcd-stopped")

    def test_the_address_flaps(self):
        self.ends("harm", "has lost the virtual IP", "member-cut-from-peers", fails_over=False, drops_address=True)

    def test_no_writes(self):
        self.ends("harm", "while the fault lasts", "primary-killed", serves_meanwhile=False)
        self.ends("harm", "is over, and no row", "primary-killed", serves_afterwards=False)

    def test_no_replica_afterwards(self):
        self.ends("harm", "does not replicate", "primary-killed", replicates_afterwards=False)

    def test_the_seconds_without_writes(self):
        self.assertIn(" 31.0 s without writes", live_through("pg-primary-killed", Cluster())[1])


class Advice(unittest.TestCase):
    def test_it_is_missing_or_stays(self):
        for advice, why in ({}, "has no advice"), ({ASYNCHRONOUS: "quorate run"}, "still has"):
            with mock.patch.object(outages, "advised", return_value=advice), self.assertRaisesRegex(Ending, why):
                outages.follow(mock.Mock(), ASYNCHRONOUS)

    def test_it_does_not_follow_the_hosts(self):
        cases = (
            ("pg-watchdog-by-hand", {}, "has no advice"),
            ("pg-watchdog-by-hand", {NO_WATCHDOG: ""}, "Patroni has one"),
            ("pg-recheck-by-advice", {outages.OLD_VIP_MANAGER: ""}, "of a new cluster"),
        )
        for event, advice, why in cases:
            stand_ins = {"advised": lambda _, advice=advice: advice, "is_synchronous": lambda _: False}
            with mock.patch.multiple(outages, **stand_ins, postgres=mock.DEFAULT, wait_for=mock.DEFAULT):
                self.assertRaisesRegex(Ending, why, OPERATIONS[event].perform, mock.Mock(), mock.Mock())
