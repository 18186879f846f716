"""The past of a cluster: what years of use leave in its logs and its store."""

import json
from functools import partial

import programs
from hosts import Site
from lab import Result, must, soon, wait_for
from world import Ending, World

# With these settings from its first start, a member saves snapshots and deletes logs after a few writes.
SNAPSHOT_COUNT = 50
SETTINGS = {"snapshot-count": SNAPSHOT_COUNT, "max-wals": 1}


def can_have_its_age(world: World) -> bool:
    if world.age == "upgraded":
        return world.release != "packaged" and world.has_units_by_hand
    return world.age == "new" or world.origin != "kubeadm"


def first_release(world: World) -> str:
    return "packaged" if world.age == "upgraded" else world.release


def fill_a_log(site: Site) -> None:
    """A file of the log has 64 MB. It also gets the branch of a transaction that is not taken, which spares the quota."""
    etcdctl = f"{site.etcdctl(site.hosts[0])} --dial-timeout=30s --command-timeout=60s"
    transaction = r"printf '\nput /past/%s x\n\nput /past/large %01400000d\n\n' $n 0"
    site.run([site.client], f"for n in $(seq 47); do {transaction} | {etcdctl} txn; done")


def compact(site: Site) -> None:
    revision = json.loads(must(site.ask("del /past/1 --prefix -w json")))["header"]["revision"]
    must(site.ask(f"--command-timeout=60s compact --physical {revision}"))


def write_up_to_a_snapshot(site: Site) -> Result:
    etcdctl = site.etcdctl(site.hosts[0])
    return site.try_on(site.client, f"for n in $(seq {SNAPSHOT_COUNT + 1}); do {etcdctl} put /past/$n x; done")


def reach_a_snapshot(site: Site) -> None:
    wait_for("a snapshot", partial(write_up_to_a_snapshot, site))


def have_a_former_member(site: Site) -> None:
    url = site.peer_url(site.client).rpartition(":")[0] + ":22380"
    wait_for("a new entry", lambda: site.ask(f"member add former --learner --peer-urls={url}"))
    member = next(line for line in site.ask("member list").stdout.splitlines() if url in line).split(",")[0]
    wait_for("the removal", lambda: site.ask(f"member remove {member}"))


def restart_each(site: Site) -> None:
    for host in site.hosts + site.learners:
        is_unit = site.world.has_units or site.world.origin == "supervised"
        site.run([host], "systemctl restart $UNIT" if is_unit else "stop; sleep 1; start")
        wait_for("the members", site.try_writes)


def upgrade_by_hand(site: Site) -> None:
    """From the packaged release, through each later one. On each of them, the members reach a snapshot."""

    def has_cluster_version(release: str) -> bool:
        return f'"etcdcluster":"{release}.' in site.fetch(site.client, "/version")

    for release in programs.RELEASES[: programs.RELEASES.index(site.world.release) + 1]:
        for host in site.hosts + site.learners:
            site.lab.copy(
                host, "/usr/local/bin" if site.world.origin == "archive" else "/usr/bin", *programs.etcd(release)
            )
        restart_each(site)
        if not soon(partial(has_cluster_version, release)):
            raise Ending("not built", f"the cluster does not reach etcd {release}")
        reach_a_snapshot(site)


def grow_old(site: Site) -> None:
    """The restart comes last, so that the logs end with what a member writes at its start."""
    fill_a_log(site)
    if not site.learners:  # etcd allows only one
        have_a_former_member(site)
    reach_a_snapshot(site)
    if site.world.age == "upgraded":
        upgrade_by_hand(site)
    compact(site)
    restart_each(site)
    # etcd deletes a log at its start, or within 30 seconds
    for host in site.hosts:
        wait_for(
            "a log that is cut",
            partial(site.try_on, host, "ls $DATA/member/snap/*.snap; ! ls $DATA/member/wal/0000000000000000-*"),
        )
    site.run(site.hosts, "journalctl -q --rotate --vacuum-size=1")
