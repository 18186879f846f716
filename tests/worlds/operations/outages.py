"""Faults that the PostgreSQL of pgsql.yml has to survive without an operator. Each ends by itself, and its clients are the judges.

Their names begin with `pg-`, which gives a world the default timeouts of Patroni.
"""

import json
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from functools import partial

import confirmations
import postgres
from confirmations import ASYNCHRONOUS, NO_WATCHDOG, Expected, Seen
from hosts import APP, VIRTUAL_IP, Site
from lab import must, soon, wait_for
from person import Operator
from world import Ending, plain

from .common import OPERATIONS, WITH_PATRONI, Operation, expect, operation, value_of

Outage = Callable[[Site, str], AbstractContextManager[None]]
# Longer than Patroni's ttl and one of its loops, so that each lease has run out, and each instance has noticed that.
FAULT_SECONDS = 45
# gRPC waits for up to two minutes before it connects again.
SETTLING_SECONDS = 180
OLD_VIP_MANAGER = "old-vip-manager"
WITH_ANY_ETCD = plain(origin="quorate", clients="pgsql")


@contextmanager
def killed(site: Site, host: str) -> Iterator[None]:
    site.switch_off(host)
    yield
    site.lab.up()


@contextmanager
def cut_off(site: Site, host: str) -> Iterator[None]:
    site.lab.hang_up(host)
    must(site.lab.do("cut", host))
    yield
    must(site.lab.do("heal", host))


@contextmanager
def frozen(site: Site, host: str) -> Iterator[None]:
    site.lab.hang_up(host)
    must(site.lab.do("freeze", host))
    yield
    must(site.lab.do("thaw", host))


@contextmanager
def patroni_frozen(site: Site, host: str) -> Iterator[None]:
    site.run([host], f"kill -STOP {(process := postgres.process(site, host))}")
    yield
    site.run([host], f"kill -CONT {process}")


@contextmanager
def patroni_killed(site: Site, host: str) -> Iterator[None]:
    """Under the unit of PGDG's package, which does not start it again."""
    site.run([host], "sed -i 's/^Restart=.*/Restart=no/' /lib/systemd/system/patroni.service; systemctl daemon-reload")
    site.run([host], f"kill -KILL {postgres.process(site, host)}")
    yield
    site.run([host], "systemctl start patroni")


@contextmanager
def members_stopped(site: Site, members: list[str]) -> Iterator[None]:
    site.run(members, "systemctl stop --no-block $UNIT")
    yield
    site.run(members, "systemctl start --no-block $UNIT")
    wait_for("the members", site.try_writes)


def member_in_use(site: Site, host: str) -> str:
    """The one to which the Patroni of this host is connected."""
    sockets = site.run([host], f"ss -Htnp state established | grep 'pid={postgres.process(site, host)},'")
    counts = {member: sockets.count(f"{member}:{site.layout.port}") for member in site.hosts}
    if not any(counts.values()):
        raise Ending("skipped", f"Patroni on {host} is connected to no member")
    # Beside its requests and its watch, it may have a connection left to the member that it has asked first.
    return max(counts, key=counts.__getitem__)


def member_stopped(site: Site, host: str) -> AbstractContextManager[None]:
    site.make_leader(member := member_in_use(site, host))
    return members_stopped(site, [member])


def wait_for_a_renewal(site: Site) -> None:
    lease = int(re.findall(r'"Lease" : (\d+)', must(site.ask("get /pg/pg-test/leader -w fields")))[0])
    seconds = [0]

    def has_risen() -> bool:
        seconds.append(json.loads(must(site.ask(f"lease timetolive {lease:x} -w json")))["ttl"])
        return 0 < seconds[-2] < seconds[-1]

    if not soon(has_risen):
        raise Ending("stuck", "Patroni does not renew its leader key")


@contextmanager
def disk_stalled(site: Site, host: str) -> Iterator[None]:
    """That of etcd's leader: its next fsync does not return, while its process keeps answering."""
    site.make_leader(member := member_in_use(site, host))
    pid = next(pid for _, name, pid in site.lab.processes(member) if name == "etcd")
    # A request in the first seconds would only time out. The next renewal meets a member that knows it no longer leads.
    wait_for_a_renewal(site)
    delay = ["-etrace=fdatasync", "-einject=fdatasync:delay_enter=600s"]
    with subprocess.Popen(["strace", "-qf", "-o/dev/null", f"-p{pid}", *delay]) as strace:
        try:
            if not soon(lambda: site.ask("--command-timeout=1s put /try x", member).returncode, 30):
                raise Ending("not built", f"the disk of {member} does not stall")
            yield
        finally:
            strace.terminate()
    wait_for("the members", site.try_writes)


@contextmanager
def member_cut_from_peers(site: Site, host: str) -> Iterator[None]:
    """A follower, which its clients still reach."""
    member = member_in_use(site, host)
    site.make_leader(next(other for other in site.hosts if other != member))
    rules = "for end in sport dport; do ip rule {} ipproto tcp $end $PEER_PORT blackhole; done"
    site.run([member], rules.format("add"))
    yield
    site.run([member], rules.format("delete"))
    wait_for("the members", site.try_writes)


def etcd_stopped(site: Site, _: str) -> AbstractContextManager[None]:
    return members_stopped(site, site.hosts)


def is_synchronous(site: Site) -> bool:
    return bool(json.loads(value_of(site, "/pg/pg-test/config")).get("synchronous_mode"))


def has_settled(site: Site) -> bool:
    """With synchronous replication, a failover needs a replica that etcd knows to be synchronous."""
    has_standby = not is_synchronous(site) or '"sync_standby":"pg-test' in value_of(site, "/pg/pg-test/sync")
    return postgres.leads(site, postgres.primary(site)) and postgres.streams(site) and has_standby


def compact(site: Site) -> None:
    """As etcd does by itself within two days: a watch that begins again at the last failover is cancelled."""
    for _ in range(2):
        revision = re.findall(r'"Revision" : (\d+)', must(site.ask("put /try x -w fields")))[0]
    must(site.ask(f"compact {revision}"))


def confirms(site: Site, address: str, seconds: int) -> bool:
    """Whether a row that is sent there from now on is confirmed."""
    now = time.time_ns()
    return soon(lambda: any(row.sent > now for row in confirmations.read(site, site.client, address)), seconds)


@contextmanager
def keeping_the_address(site: Site, host: str) -> Iterator[None]:
    site.run([host], f"systemd-run -u addresses -p StandardOutput=truncate:{APP}/addresses ip -o monitor address")
    yield
    changes = site.run([host], f"systemctl stop addresses; cat {APP}/addresses")
    if removals := re.findall(f"(?m)^Deleted.* {VIRTUAL_IP}/", changes):
        raise Ending(
            "harm", f"the primary has lost the virtual IP {len(removals)} times, although the fault has not hit it"
        )


def live_through(
    site: Site, operator: Operator, outage: Outage, hits: str, overlap_needs: tuple[str, ...] = ()
) -> None:
    """`hits` is `primary` or `replica`, or a program whose fault must cost no instance its role: `patroni` or `etcd`."""
    if not soon(lambda: has_settled(site)):
        raise Ending("stuck", "PostgreSQL is not well before the fault")
    primary, replica = postgres.primary(site), postgres.replica(site)
    release = postgres.release(site, primary)
    expected = Expected(primary, hits == "primary", is_synchronous(site), overlap_needs)
    advice = set(advised(operator))

    compact(site)
    confirmations.start(site)
    if not confirms(site, VIRTUAL_IP, 60) or not soon(lambda: confirmations.read(site, primary, primary)):
        raise Ending("not built", "the clients of PostgreSQL get no row confirmed before the fault")

    watch = nullcontext() if expected.fails_over else keeping_the_address(site, primary)
    with watch, outage(site, replica if hits == "replica" else primary):
        time.sleep(FAULT_SECONDS)
        serves_meanwhile = confirms(site, replica if expected.fails_over else primary, 90) and confirms(
            site, VIRTUAL_IP, 90
        )

    ended = time.monotonic()
    soon(lambda: postgres.leads(site, postgres.primary(site)), SETTLING_SECONDS)
    settling = time.monotonic() - ended
    replicates = soon(lambda: postgres.streams(site), SETTLING_SECONDS)
    serves = confirms(site, VIRTUAL_IP, 90)

    rows, primaries = confirmations.stop(site), postgres.primaries(site)
    kept = {int(row) for host in primaries for row in postgres.sql(site, host, "table orders").split()}
    seen = Seen(rows, advice, serves_meanwhile, primaries, postgres.holders(site), replicates, serves, kept)
    site.transcript.append(
        f"(the clients: {seen.longest_wait:.1f} s without writes, {len(seen.overlap)} rows by a second primary, {len(seen.lost)} of "
        f"{len(rows)} rows lost; the {'old' if primaries == [primary] else 'new'} primary alone has the address "
        f"{settling:.0f} s after the fault; Patroni {'.'.join(map(str, release))}, load {os.getloadavg()[0]:.1f})"
    )
    confirmations.judge(seen, expected)

    if not soon(lambda: has_settled(site)):
        raise Ending("harm", "the fault is over, and no replica could take over")

    if expected.fails_over and not expected.is_synchronous:
        site.lab.write(site.client, {f"{APP}/rows": ""})  # the application may have lost rows, too


def register(name: str, outage: Outage, hits: str, overlap_needs: tuple[str, ...] = ()) -> None:
    OPERATIONS[name] = Operation(
        partial(live_through, outage=outage, hits=hits, overlap_needs=overlap_needs),
        weight=1,
        needs=WITH_PATRONI if name.startswith("pg-member-") else WITH_ANY_ETCD,
        moves_primary=hits in ("primary", "replica"),
        interrupts=outage is etcd_stopped,
    )


register("pg-primary-killed", killed, "primary")
register("pg-primary-cut-off", cut_off, "primary")
register("pg-primary-frozen", frozen, "primary", (ASYNCHRONOUS,))
register("pg-patroni-frozen", patroni_frozen, "primary", (ASYNCHRONOUS, NO_WATCHDOG))
register("pg-patroni-killed", patroni_killed, "patroni")
register("pg-replica-killed", killed, "replica")
register("pg-replica-cut-off", cut_off, "replica")
register("pg-replica-frozen", frozen, "replica")
register("pg-member-stopped", member_stopped, "etcd")
register("pg-member-stalled", disk_stalled, "etcd")
register("pg-member-cut-from-peers", member_cut_from_peers, "etcd")
register("pg-etcd-stopped", etcd_stopped, "etcd")


def advised(operator: Operator) -> dict[str, str]:
    """The command for each code of doctor's advice."""
    return {one["code"]: one["command"] for one in operator.listed(operator.examination(), "advice")}


def follow(operator: Operator, code: str) -> None:
    if not (command := advised(operator).get(code)):
        raise Ending("untrue", f"doctor has no advice {code}")
    operator.obey(command, may_be_killed=False)
    expect(code not in advised(operator), f"doctor still has the advice {code}")


@operation(1, needs=WITH_ANY_ETCD, drawn_as="event={} then event=pg-primary-frozen")
def pg_synchronous_by_advice(site: Site, operator: Operator) -> None:
    """The settings are as an earlier release has left them. Afterwards, no fault may make two primaries, or lose a row."""
    expect(ASYNCHRONOUS not in advised(operator), "doctor doubts the replication of a new cluster")
    must(postgres.patronictl(site, "edit-config --force -s synchronous_mode=null"))
    expect(soon(lambda: not value_of(site, "/pg/pg-test/sync")), "the replica stays synchronous")
    follow(operator, ASYNCHRONOUS)
    expect(is_synchronous(site) and soon(lambda: has_settled(site)), "the replica is not synchronous")


@operation(1, needs=WITH_ANY_ETCD, drawn_as="event={} then event=pg-primary-cut-off")
def pg_recheck_by_advice(site: Site, operator: Operator) -> None:
    """The hosts are as an earlier release has left them, and stay so until the owner follows the advice."""
    expect(OLD_VIP_MANAGER not in advised(operator), "doctor doubts the vip-manager of a new cluster")
    operator.request("pgsql.yml -t pg_vip_install -e pg_vip_recheck=false", may_be_killed=False)
    operator.again("pgsql.yml")

    before = site.run(site.databases, identity := "systemctl show -P InvocationID vip-manager")
    follow(operator, OLD_VIP_MANAGER)
    operator.again("pgsql.yml")
    expect(site.run(site.databases, identity) == before, "vip-manager has restarted")


@operation(1, needs=WITH_ANY_ETCD)
def pg_watchdog_by_hand(site: Site, operator: Operator) -> None:
    """Patroni's driver for tests writes to a plain file in the host's own /dev, so nothing resets the machine."""
    primary, file, device = postgres.primary(site), site.patroni_file, "/dev/watchdog-stand-in"
    if NO_WATCHDOG not in advised(operator) and not is_synchronous(site):
        raise Ending("untrue", f"doctor has no advice {NO_WATCHDOG}")

    site.run([primary], f"install -o postgres /dev/null {device}; cp -p {file} plain")
    site.run([primary], f"echo 'watchdog: {{ driver: testing, device: {device} }}' >>{file}; systemctl reload patroni")
    wait_for("the watchdog", lambda: site.lab.on(primary, f"test -s {device}"))
    if NO_WATCHDOG in advised(operator):
        raise Ending("untrue", "doctor misses a watchdog, and Patroni has one")
    site.run([primary], f"cp -p plain {file}; systemctl reload patroni")
