"""The table of operations, and what several of them need."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, TypeVar

from aftermath import snapshots
from authority import hand_over, sign_requests
from hosts import APP, Site
from inventory import edit_inventory, line_of
from lab import must, soon
from person import Operator
from programs import ENGINE
from world import Ending, World, plain

Perform = Callable[[Site, Operator], None]
Script = TypeVar("Script", bound=Perform)
FILES_OF_CLIENTS = "patroni|vip-manager|kube-apiserver"
CONVERGE = "etcd.yml -e etcd_init=existing"
REBUILD = "etcd.yml -e etcd_safeguard=false -e etcd_clean=true"
# The most common cluster of Quorate's own.
OURS = {"origin": "quorate", "size": "3", "login": "certificates"}
THREE = plain(**OURS, clients="none|writer")
THREE_ALONE = plain(**OURS, clients="none")
WITH_PATRONI = plain(**OURS, clients="pgsql")
WITH_ANY_CLIENT = plain(**OURS, clients="none|writer|pgsql")
# The hosts get empty disks, so they lose what the world has installed.
REINSTALLED = plain(**OURS, clients="none", access="root", release="packaged")


@dataclass(frozen=True)
class Operation:
    perform: Perform
    weight: int
    needs: Callable[[World], bool] = lambda _: True
    has_steps: bool = False  # it prints the steps of a plan
    spares: int = 0  # the hosts that it needs for new members
    grows: int = 0  # the voters that it adds
    changes: str = (
        "^$"  # a pattern for what it is meant to change beside the areas of its commands, and for files of others
    )
    takes_over: str = "^$"  # a pattern for those that it may give another owner or mode
    becomes: dict[str, str] = field(default_factory=dict)  # the parts of the world that it changes
    moves_primary: bool = False
    interrupts: bool = False  # clients may fail meanwhile, even if the cluster has three members
    drawn_as: str = "event={}"  # the events of a seed that draws it, if it needs others before


OPERATIONS: dict[str, Operation] = {}


def operation(weight: int, **traits: Any) -> Callable[[Script], Script]:
    def register(perform: Script) -> Script:
        OPERATIONS[name_of(perform)] = Operation(perform, weight, **traits)
        return perform

    return register


def name_of(perform: Callable[..., None]) -> str:
    return perform.__name__.strip("_").replace("_", "-")


def variant(name: str, of: Callable[..., None], arguments: dict[str, Any], **traits: Any) -> None:
    """The same operation with other arguments. It has its traits, and what it `needs` as well."""
    first, needs = OPERATIONS[name_of(of)], traits.pop("needs", lambda _: True)
    traits.setdefault("weight", 1)
    OPERATIONS[name] = replace(
        first,
        perform=partial(of, **arguments),
        needs=lambda world: first.needs(world) and needs(world),
        **traits,
    )


def expect(holds: object, otherwise: str) -> None:
    if not holds:
        raise Ending("untrue", f"the command has ended with 0, but {otherwise}")


def holds(site: Site, hosts: list[str], script: str) -> None:
    for host in hosts:
        result = site.try_on(host, script)
        expect(result.returncode == 0, f"`{script}` fails on {host}: {result.stdout[-600:]}{result.stderr[-600:]}")


def value_of(site: Site, key: str) -> str:
    return site.ask(f"get {key} --print-value-only").stdout.strip()


def consent(site: Site) -> str:
    return " -e etcd_allow_outage=true" * (len(site.hosts) < 3)


def changes_everywhere(site: Site, operator: Operator, command: str, script: str) -> None:
    before = {host: site.run([host], script) for host in site.hosts}
    operator.request(command + consent(site))
    for host in site.hosts:
        site.lab.hang_up(site.machine(host))
        expect(site.run([host], script) != before[host], f"`{script}` prints the same on {host}")


def one_after_another(site: Site, since: str = "ActiveExitTimestamp $UNIT") -> None:
    """No member has stopped before the one before it was ready again. `since` is a property of systemd."""
    times = f"systemctl show --timestamp=us -P {since}; systemctl show --timestamp=us -P ActiveEnterTimestamp $UNIT"
    moments = sum(sorted(re.findall(r"(?m)\d.*", site.run([host], times)) for host in site.hosts), [])
    expect(
        moments == sorted(moments) and len(moments) == 2 * len(site.hosts),
        f"two members were down at a time: {moments}",
    )


def twice(site: Site, operator: Operator, command: str) -> None:
    """Runs a command whose goal the inventory describes, so that a second run has nothing to do."""
    operator.request(command)
    if site.world.has_project:
        operator.again(command)


def leave(site: Site, operator: Operator, command: str) -> None:
    """Runs a command that removes the last member."""
    old, files = site.hosts[-1:], "find /etc/etcd /etc/systemd/system/etcd.service -type f 2>/dev/null || true"
    before = set(site.run(old, files).split())
    twice(site, operator, command)
    if site.world.has_units:
        expect(
            site.run(old, "systemctl is-enabled $UNIT 2>&1 || true").strip() != "enabled",
            "the old unit is still enabled",
        )
    if site.world.origin in ("rke", "quorate-containers"):
        holds(site, old, f'[ -z "$({ENGINE} ps -aq)" ]')
    left = set(site.run(old, files).split())
    if is_ours(site.world):
        expect(not left, f"the old host still has {left}")
    elif not site.world.is_by_quorate and old[0] not in site.added:
        expect(before <= left, "it has deleted files of others")


def list_spare(site: Site) -> str:
    hand_over(site)
    site.added.append(new := site.spares.pop())
    own = ", etcd_keep: false, etcd_source: package" * (not site.world.is_by_quorate)
    variables = f"etcd_seq: {30 + len(site.added)}{own}{site.peer_variable(new)}"
    edit_inventory(site, line_of(site.hosts[-1]), rf'\g<0>\1"{new}": {{ {variables} }}\n')
    sign_requests(site)
    return new


def make_way(site: Site, operator: Operator) -> None:
    """No member can join one that listens for peers only at localhost, so doctor has to begin with the cure for that."""
    if site.world.origin == "clients-only" and site.hosts == [site.client]:
        operator.obey(cure.command if (cure := operator.doctor().cure) else "", may_be_killed=False)


def newest_snapshot(site: Site) -> str:
    files = snapshots(site)
    expect(files, "there is no snapshot")
    return str(max(files, key=lambda file: file.stat().st_mtime))


def can_grow(world: World) -> bool:
    return (
        world.has_whole_project
        and (world.has_units or world.origin in ("rke", "quorate-containers"))
        and world.beside != "learner"
        and world.has_usual_tls
    )


def is_ours(world: World) -> bool:
    return world.is_by_quorate and world.has_whole_project


def restoring(site: Site, file: str) -> str:
    return f"etcd-restore.yml -e etcd_snapshot={file} -e etcd_restore={cluster_of(site)}"


def cluster_of(site: Site) -> str:
    return re.findall(r'etcd_cluster"?: "?([\w-]+)', (site.lab.project / site.inventory).read_text())[0]


def follow_certificate(site: Site) -> None:
    """From now on, the client uses the files that Quorate keeps for etcdctl on its host."""
    site.run([site.client], f"ln -sf -t {APP} $TLS/ca.crt $TLS/client.crt $TLS/client.key")


def forget_writes(site: Site) -> None:
    """The owner has asked for an empty cluster."""
    expect(soon(site.all_write, 15) and not value_of(site, "/app/ --prefix"), "the cluster is not new")
    site.confirmed.clear()


def reinstall(site: Site) -> None:
    """The members' hosts get empty disks, and the project loses its keys and backups."""
    for host in site.hosts:
        site.lab.hang_up(host)
    must(site.lab.do("reset", *site.hosts))
    must(site.lab.shell("rm -rf files"))
    site.run([site.client], f"install -D -t {APP} /usr/bin/etcdctl")
    follow_certificate(site)
