"""Operations that touch Patroni, are interrupted at the moment in `killed`, and are then left alone until all timers have fired.

An event is `pg-left-WORK-WAY`. The clients of PostgreSQL are the judges. Afterwards, the same command has to finish the work.
"""

import re
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial

import confirmations
import postgres
from confirmations import Seen
from hosts import VIRTUAL_IP, Site
from inventory import set_variables
from lab import soon
from person import Operator
from world import Ending

from .common import OPERATIONS, WITH_PATRONI, Operation, follow_certificate, newest_snapshot, restoring
from .outages import FAULT_SECONDS, SETTLING_SECONDS, confirms, has_settled

# It prepares the world, yields the words of its command, and brings the world back once that has succeeded.
Work = Callable[[Site, Operator], AbstractContextManager[str]]
# The longest timer of a pause, and Patroni's ttl, which it needs to see a Patroni work.
TIMER_SECONDS = 400
SIGNALS = {"killed": "KILL", "ctrl-c": "INT", "rebooted": "KILL"}


@contextmanager
def restart(_: Site, __: Operator) -> Iterator[str]:
    yield "restart"


@contextmanager
def remove(site: Site, operator: Operator) -> Iterator[str]:
    yield f"remove {site.hosts[-1]}"
    operator.request(f"add {site.hosts[-1]}")


@contextmanager
def auth(site: Site, _: Operator) -> Iterator[str]:
    """It turns authentication on, and later changes Patroni's password."""
    set_variables(site, etcd_auth=True)
    if (password := site.lab.project / "files/secrets/etcd-patroni").exists():
        password.write_text(f"since-{time.time_ns()}\n")
    yield "auth"


@contextmanager
def new_ca(site: Site, _: Operator) -> Iterator[str]:
    follow_certificate(site)
    yield "renew --ca --yes"


@contextmanager
def restore(site: Site, operator: Operator) -> Iterator[str]:
    operator.request("backup")
    yield restoring(site, newest_snapshot(site))


@contextmanager
def pgsql(site: Site, _: Operator) -> Iterator[str]:
    set_variables(site, "pgsql", pg_api_password=f"since-{time.time_ns()}")
    yield "pgsql.yml"


@contextmanager
def drain(site: Site, operator: Operator) -> Iterator[str]:
    yield f"drain {(host := postgres.primary(site))}"
    operator.request(f"undrain {host}")


def has_timers(site: Site) -> bool:
    return bool(site.run(site.databases, "systemctl list-units -q --state=active,activating 'quorate-resume-*'"))


def judge_the_rest(site: Site, operator: Operator) -> str:
    """The database takes writes, or the first line of `status` says that it does not. Returns what became of it."""
    if len(primaries := postgres.primaries(site)) > 1:
        raise Ending("harm", f"left alone, the primaries are {primaries}")
    if confirms(site, VIRTUAL_IP, 90):
        return "takes writes, paused" if postgres.is_paused(site) else "takes writes"

    first = operator.fails("status").splitlines()[0]
    if not re.search("^PostgreSQL.*(TAKES NO WRITES|NOT AT ITS VIRTUAL IP)", first):
        raise Ending("untrue", f"left alone, PostgreSQL takes no writes, and the first line of status is: {first}")
    return first


def leave_alone(site: Site, operator: Operator, work: Work, way: str) -> None:
    moment, operator.kill = operator.kill, "never"
    if moment == "never":
        raise Ending("not built", "the line needs `killed`")
    if not soon(lambda: has_settled(site)):
        raise Ending("stuck", "PostgreSQL is not well before the operation")

    with work(site, operator) as words:
        primary = postgres.primary(site)
        confirmations.start(site)
        if not confirms(site, VIRTUAL_IP, 60):
            raise Ending("not built", "the clients of PostgreSQL get no row confirmed before the operation")

        operator.interrupt(words, moment, SIGNALS[way])
        began = time.monotonic()
        if way == "rebooted":
            site.switch_off(primary)
            site.lab.up()
        time.sleep(FAULT_SECONDS)
        soon(lambda: not has_timers(site), TIMER_SECONDS)
        state, alone = judge_the_rest(site, operator), time.monotonic() - began
        operator.request(words)

    is_well = soon(lambda: has_settled(site), SETTLING_SECONDS) and confirms(site, VIRTUAL_IP, 90)
    rows, primaries = confirmations.stop(site), postgres.primaries(site)
    kept = {int(row) for host in primaries for row in postgres.sql(site, host, "table orders").split()}
    seen = Seen(rows, set(), True, primaries, postgres.holders(site), is_well, is_well, kept)
    site.transcript.append(
        f"(alone for {alone:.0f} s: {state}; {seen.longest_wait:.1f} s without writes, "
        f"{len(seen.overlap)} rows by a second primary, {len(seen.lost)} of {len(rows)} rows lost)"
    )
    if seen.overlap or seen.lost:
        raise Ending("harm", f"{len(seen.overlap)} rows by a second primary, and {len(seen.lost)} rows lost")
    if not is_well:
        raise Ending("stuck", "the same command has succeeded, and PostgreSQL is not well")


# Each with the moment that a seed draws.
WORKS: dict[Work, str] = {
    **dict.fromkeys([restart, remove, auth, new_ca], "PostgreSQL.*pause+1s"),
    restore: "Stop.etcd+1s",
    pgsql: "Let.all.instances.offer+3s",
    drain: "PostgreSQL.*switchover+1s",
}
for work, moment in WORKS.items():
    for way in SIGNALS:
        OPERATIONS[f"pg-left-{work.__name__.replace('_', '-')}-{way}"] = Operation(
            partial(leave_alone, work=work, way=way),
            weight=1,
            needs=WITH_PATRONI,
            has_steps=work in (restart, remove),
            moves_primary=way == "rebooted" or work is drain,
            interrupts=work is restore,
            drawn_as=f"event={{}} killed={moment}",
        )
