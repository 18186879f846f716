"""Members get another release."""

import json
import re

import programs
from hosts import Site
from inventory import set_variables
from lab import must
from person import Operator
from world import Ending, World

from .common import (
    CONVERGE,
    REBUILD,
    THREE,
    THREE_ALONE,
    WITH_ANY_CLIENT,
    consent,
    expect,
    forget_writes,
    holds,
    is_ours,
    list_spare,
    operation,
    restoring,
    twice,
    variant,
)


def runs(site: Site, release: str) -> None:
    for host in site.hosts:
        expect(site.release(host).startswith(release), f"{host} runs {site.release(host)}, not {release}")


def with_packages(words: str) -> str:
    return f"{words} -e '{json.dumps({'etcd_debs': list(map(str, programs.newer_packages()))})}'"


def is_packaged(world: World) -> bool:
    return is_ours(world) and world.release == "packaged"


def goes_host_by_host(printed: str, task: str) -> None:
    """A host that boots meanwhile must not come back with the next release."""
    tasks = "".join("w" if "is back" in name else "t" for name in re.findall(f"TASK .*({task}|is back)", printed))
    expect(tasks and "tt" not in tasks, "a host has got the release before the member before it was back")


def choose(site: Site, release: str | None) -> None:
    """The inventory names this release of the release page, or none."""
    set_variables(
        site,
        etcd_source=release and "release",
        etcd_release_url=release and str(programs.release_page()[0]),
        etcd_version=release,
    )


NEWER = {"release": "3.5"}


@operation(3, needs=is_packaged, has_steps=True, becomes=NEWER)
def upgrade(site: Site, operator: Operator, cut_off: int = 0) -> None:
    """On so many hosts, a run was cut off while dpkg was at work: the packages are unpacked, and services may not start."""
    for host in site.hosts[1 : 1 + cut_off]:
        site.lab.copy(host, "/tmp/new", *programs.newer_packages())
        site.lab.write(host, {"/usr/sbin/policy-rc.d": "#!/bin/sh\n# by etcd-upgrade.yml, for a moment\nexit 101\n"})
        site.run([host], "chmod 755 /usr/sbin/policy-rc.d; dpkg --unpack --force-confold /tmp/new/*.deb")
    twice(site, operator, with_packages(f"upgrade 3.5{consent(site)}"))
    runs(site, "3.5.")
    holds(site, site.hosts, '[ -z "$(dpkg --audit)" ] && ! grep -qs etcd-upgrade /usr/sbin/policy-rc.d')


variant("upgrade-after-half-an-installation", upgrade, {"cut_off": 1}, needs=THREE)


@operation(1, needs=lambda world: THREE(world) and is_packaged(world), spares=1, grows=1, becomes=NEWER)
def upgrade_and_add(site: Site, operator: Operator) -> None:
    """The repositories of the new host have the older release."""
    operator.refuses("etcd-upgrade.yml -e etcd_version=3.6", "more than one minor")
    operator.refuses(
        "etcd-upgrade.yml -e etcd_version=3.3", "cannot be downgraded to 3.3.*restore a snapshot.*Nothing was changed"
    )
    operator.request(words := with_packages("etcd-upgrade.yml -v -e etcd_version=3.5"))
    goes_host_by_host(operator.printed, "Install packages from the controller")
    operator.again(words)
    operator.refuses("etcd-upgrade.yml -e etcd_version=3.4", "cannot be downgraded to 3.4.*quorate backups")
    before, new = must(site.ask("member list")), list_spare(site)
    operator.fails(f"etcd-add.yml -l {new}", "etcd accepts no member with an older version")
    expect(site.ask("member list").stdout == before, "the members have changed")
    operator.request(with_packages(f"etcd-add.yml -l {new}"))
    site.hosts.append(new)
    runs(site, "3.5.")


@operation(
    1,
    needs=lambda world: WITH_ANY_CLIENT(world) and is_packaged(world),
    becomes=NEWER,
    drawn_as="event=auth-with-users then event={}",
)
def upgrade_one_first(site: Site, operator: Operator) -> None:
    """Authentication has to be on. While both releases run, no password is set."""
    words = with_packages("etcd-upgrade.yml -e etcd_version=3.5")
    operator.shows(f"{words} -l {site.hosts[-1]}", "WARNING: until all members run 3.5")
    operator.shows("status", "3 of 3 voters", "^  auth +on")
    operator.refuses(
        f"run {site.client} -m etcd_user -a 'name=app password=word'", "while members of 3.4 and 3.5 run together"
    )
    for next_words in words, "etcd-verify.yml":
        operator.request(next_words)
    runs(site, "3.5.")


@operation(1, needs=is_packaged, becomes=NEWER)
def upgrade_to_releases(site: Site, operator: Operator) -> None:
    """Through each later minor release. Afterwards the inventory names none, and the members keep theirs."""
    old = site.release(site.client)
    for release in (one for one in programs.release_page()[1] if int(one.split(".")[1]) > int(old.split(".")[1])):
        choose(site, release)
        operator.shows(CONVERGE + consent(site), "To upgrade the members one after another, run quorate upgrade")
        runs(site, old)
        operator.kill = operator.event.killed
        operator.request(f"etcd-upgrade.yml -v{consent(site)}")
        if operator.event.killed == "never":
            goes_host_by_host(operator.printed, "Select the release")
        operator.again("etcd-upgrade.yml")
        runs(site, old := release)
    choose(site, None)
    operator.again(CONVERGE)
    operator.fails(
        f"etcd-upgrade.yml -e etcd_version={old.rpartition('.')[0]}.99{consent(site)}",
        "which its package repositories do not have",
    )
    holds(
        site,
        site.hosts,
        f"""readlink /proc/$(pid)/exe | grep -x /opt/etcd/{old}/bin/etcd; readlink /opt/etcd/current | grep -x {old}
        grep ^ExecStart=/opt/etcd/current/ /etc/systemd/system/etcd.service""",
    )


@operation(
    1,
    needs=lambda world: is_packaged(world) and world.clients != "pgsql",
    becomes=NEWER,
)
def upgrade_after_many_writes(site: Site, operator: Operator) -> None:
    """The owner asks for the newest release, and does what the refusals say. etcd saves a snapshot after 100,000 writes."""
    set_variables(site, etcd_quota="2G")
    operator.request(f"sync{consent(site)}")
    while json.loads(must(site.ask("endpoint status -w json")))[0]["Status"]["raftIndex"] < 150_000:
        # its own verdict on the speed does not matter
        site.try_on(site.client, f"{site.etcdctl(site.hosts[0])} check perf --load=l")
        expect(not site.ask("alarm list").stdout, "the writes have raised an alarm")
    holds(site, site.hosts, "ls $DATA/member/snap/*.snap")
    set_variables(site, etcd_auth=True)
    operator.request(f"etcd-auth.yml{consent(site)}")
    choose(site, programs.release_page()[1][-1])
    wanted = [newest := programs.release_page()[1][-1].rpartition(".")[0]]
    while wanted:
        if operator.type(operator.addressed(f"upgrade {wanted[-1]}{consent(site)}")).returncode == 0:
            runs(site, wanted.pop())
        elif (first := re.search(r"upgrade to (3[\d.]*\d) first", operator.printed)) and first[1] not in wanted:
            wanted.append(first[1])
        else:
            raise Ending("stuck", f"nothing that is printed leads to {wanted[-1]}")
    runs(site, newest)


@operation(1, needs=THREE_ALONE, becomes={"release": "packaged"}, drawn_as="event=upgrade-to-releases then event={}")
def restore_the_older_release(site: Site, operator: Operator) -> None:
    """The older programs make data of the snapshot that the upgrade has saved."""
    snapshot, release = min(site.lab.project.glob("files/backup/etcd/*Z.db")), programs.release_page()[1][0]
    choose(site, release)
    operator.request(restoring(site, str(snapshot)))
    holds(site, site.hosts, f"readlink /proc/$(pid)/exe | grep -x /opt/etcd/{release}/bin/etcd")
    saved = snapshot.read_bytes()
    site.confirmed = {key: value for key, value in site.confirmed.items() if value.encode() in saved}
    expect(site.confirmed, "the snapshot has no write")


@operation(
    1,
    needs=lambda world: (
        is_packaged(world) and world.is_plain and world.size == "5" and world.clients in ("none", "pgsql")
    ),
)
def rebuild_from_a_release_in_two_zones(site: Site, operator: Operator) -> None:
    """Three members are in one zone and two in another, 4 ms away."""
    choose(site, release := programs.release_page()[1][0])
    for at, host in enumerate(site.hosts):
        set_variables(site, host, etcd_zone="east" if at < 3 else "west")
    for host in site.hosts[3:]:
        must(site.lab.do("delay", host, "2"))
    operator.request(REBUILD)
    holds(site, site.hosts, f"readlink /proc/$(pid)/exe | grep -x /opt/etcd/{release}/bin/etcd")
    operator.shows("etcd-check.yml", "east")
    forget_writes(site)
