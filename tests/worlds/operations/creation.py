"""A cluster is created on hosts with empty disks, or is built again."""

from collections.abc import Callable
from dataclasses import replace

from hosts import Site
from inventory import set_variables
from person import Operator
from world import World, having

from .common import (
    CONVERGE,
    REBUILD,
    REINSTALLED,
    THREE_ALONE,
    WITH_ANY_CLIENT,
    expect,
    forget_writes,
    holds,
    is_ours,
    operation,
    reinstall,
    restoring,
    variant,
)


def can_be_rebuilt(world: World) -> bool:
    return is_ours(world) and world.clients in ("none", "pgsql") and world.beside in ("nothing", "mount-point")


can_be_reinstalled = having(
    origin="quorate",
    project="file",
    clients="none",
    beside="nothing",
    access="root",
    release="packaged",
    network="addresses",
)


@operation(2, needs=can_be_reinstalled)
def create(site: Site, operator: Operator) -> None:
    reinstall(site)
    operator.request(REBUILD)
    forget_writes(site)


@operation(1, needs=REINSTALLED)
def create_after_a_kill(site: Site, operator: Operator) -> None:
    """One member has lost what it had begun, and the safeguard is on."""
    reinstall(site)
    operator.interrupt("etcd.yml", "Start.etcd")
    site.run(site.hosts[1:2], "systemctl stop etcd; rm -rf $DATA/member")
    operator.request("etcd.yml")
    forget_writes(site)


@operation(1, needs=REINSTALLED)
def create_and_serve_unseen(site: Site, operator: Operator) -> None:
    """The run fails, and the members then find each other. Without their disks, they must not count as a new cluster."""
    reinstall(site)
    site.run(site.hosts, "ip rule add ipproto tcp dport $PEER_PORT blackhole")
    operator.fails("etcd.yml -e etcd_launch_timeout=0 -e etcd_firewall=ignore")
    site.run(site.hosts, "ip rule del ipproto tcp dport $PEER_PORT blackhole")
    forget_writes(site)
    site.put_values()
    holds(site, site.hosts, "grep 'state: new' /etc/etcd/etcd.conf; systemctl stop etcd; mv $DATA /unmounted")
    operator.refuses("etcd.yml", "was a member of an existing one, whose data is on no host of this run")
    site.run(site.hosts, "rm -rf $DATA; mv /unmounted $DATA")
    operator.request("etcd.yml")
    operator.again("etcd.yml -t etcd_conf")


@operation(1, needs=can_be_rebuilt)
def rebuild(site: Site, operator: Operator, before: Callable[[Site], object] | None = None, times: int = 1) -> None:
    """The copies of later, empty clusters must not push out the only one with data."""
    old = site.layout.data
    if before:
        before(site)
    has_data = site.layout.data == old and site.try_on(site.client, "test -d $DATA").returncode == 0
    for _ in range(times):
        operator.request(REBUILD)
    if "Run quorate auth" in operator.printed:
        operator.request("auth", may_be_killed=False)
    holds(site, site.hosts, "test -d $DATA/member")
    copies = "$DATA{,/.aside/etcd}.purged-*/member/snap/db"
    holds(site, [site.client] * has_data, f"grep -las {site.recent_value(1)} {copies} | grep .")
    forget_writes(site)
    if site.layout.data != old:
        operator.shows("doctor --seconds 1", f"otherwise rename it to {old}.old", status=10)
        site.run(site.hosts, f"mv {old} {old}.old")
    if site.databases:
        operator.request("etcd-verify.yml", may_be_killed=False)


def stop_all(site: Site) -> None:
    site.run(site.hosts, "systemctl stop etcd")


def choose_another_directory(site: Site) -> None:
    set_variables(site, etcd_data="/data/other")
    site.layout = replace(site.layout, data="/data/other")


def leave_half_a_copy(site: Site) -> None:
    """Keys are copied before their certificates and the CA."""
    site.run(site.hosts[1:2], "rm $TLS/ca.crt $TLS/server.crt")
    site.run(site.hosts[2:], "cp $TLS/client.key $TLS/server.key")
    site.run(site.hosts, "systemctl stop etcd; rm -r $DATA")


variant("rebuild-while-stopped", rebuild, {"before": stop_all, "times": 5}, needs=THREE_ALONE)
variant("rebuild-elsewhere", rebuild, {"before": choose_another_directory}, needs=THREE_ALONE)
variant("create-after-half-a-copy", rebuild, {"before": leave_half_a_copy}, needs=THREE_ALONE)


@operation(1, needs=THREE_ALONE)
def purge_and_return(site: Site, operator: Operator) -> None:
    """The snapshot from before several rebuilds outlasts a purge, which the safeguard does not stop."""
    for _ in range(4):
        operator.request(REBUILD)
    operator.request("etcd.yml -t etcd_purge")
    holds(site, site.hosts, "! test -e /etc/etcd && ! systemctl is-active etcd")
    for playbook, cause in {
        "restart.yml": "no host .*has .*data",
        "upgrade.yml -e etcd_version=3.5": "no host .*has .*data",
        "alarm.yml": "no quorum",
        "check.yml": "no quorum.*connection refused",
        "defrag.yml": "no member .*answers",
        "cert.yml": "has no etcd",
        "backup.yml": "no member answers",
    }.items():
        operator.refuses(f"etcd-{playbook}", cause)
    operator.request(
        restoring(site, f"$(grep -la {site.recent_value(1)} files/backup/etcd/etcd-purged-*.db | head -n 1)")
    )


@operation(1, needs=WITH_ANY_CLIENT)
def each_tag(site: Site, operator: Operator) -> None:
    operator.shows("etcd.yml --list-tags", "etcd_cert_issue")
    for tag in [
        "assert",
        "install",
        "check",
        "dir",
        "config",
        "conf",
        "cert",
        "cert_issue",
        "cert_copy",
        "env",
        "launch",
        "register",
    ]:
        operator.request(f"{CONVERGE} -t etcd_{tag}")
    if site.databases:
        for tag in [
            "assert",
            "install",
            "config",
            "cert",
            "cert_issue",
            "cert_copy",
            "conf",
            "launch",
            "vip",
            "vip_install",
            "vip_config",
            "vip_launch",
        ]:
            operator.again(f"pgsql.yml -t pg_{tag}")
            expect("ok=" in operator.printed, "no task has that tag")
