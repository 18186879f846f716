"""Operations that keep the members and their data: checks, restarts, defragmentation and settings."""

import json
import re
import time

from authority import hand_over
from hosts import PASSWORD, QUOTA, Site
from inventory import edit_inventory, line_of, set_variables
from lab import must, wait_for
from person import Operator
from world import Ending

from .common import (
    CONVERGE,
    THREE,
    can_grow,
    changes_everywhere,
    consent,
    expect,
    is_ours,
    one_after_another,
    operation,
    twice,
    variant,
)


@operation(6)
def none(_site: Site, _operator: Operator) -> None:
    """The operator only looks."""


@operation(1)
def report(site: Site, operator: Operator) -> None:
    """Doctor writes a page for others to read. It gets neither the project nor etcd's password."""
    operator.type(
        f"mkdir -p ../elsewhere; cd ../elsewhere; quorate doctor {operator.known_hosts()}{site.login} --report ../page.html"
    )
    page = site.lab.work / "page.html"
    expect(page.exists() and site.hosts[-1] in page.read_text(), "no page shows the members")
    expect(not re.search(f"vvvv|PRIVATE|{PASSWORD}", page.read_text()), "the page has a value, a key or a password")
    if site.world.has_password:
        expect("etcd_root_password" in page.read_text(), "the page does not say that it lacks the password")
        expect(
            not re.search(">quorate backup", page.read_text()), "the page advises a backup, which needs the password"
        )


@operation(1, needs=lambda world: world.can_lose_one and world.has_units, interrupts=True)
def restarts_by_hand(site: Site, _: Operator) -> None:
    """Planned restarts and transfers of the leadership are no trouble."""
    for host in site.hosts:
        site.run([host], "systemctl restart $UNIT; sleep 2")
    wait_for("the members", site.try_writes)
    time.sleep(10)
    for host in 2 * site.hosts:
        site.make_leader(host)


@operation(1, needs=lambda world: world.has_project and world.has_units)
def etcdctl(site: Site, operator: Operator) -> None:
    operator.request("etcdctl put /asked yes")
    expect("yes" in site.ask("get /asked").stdout, "the key does not exist")


@operation(5, has_steps=True)
def restart(site: Site, operator: Operator) -> None:
    changes_everywhere(site, operator, "restart", "pid")
    if site.world.has_units:
        one_after_another(site)


@operation(1, needs=lambda world: world.origin in ("shell", "supervised"))
def restart_without_unit(site: Site, operator: Operator) -> None:
    """The process belongs to the unit of sshd or of a supervisor, which must keep running."""
    processes = "pid; systemctl show -P MainPID ssh $UNIT"
    before = site.run(site.hosts, processes)
    result = operator.type(operator.addressed(f"restart{consent(site)}"))
    if site.run(site.hosts, processes) != before:
        raise Ending("harm", "etcd, or the service in which it runs, was stopped")
    if result.returncode == 0 or "no systemd unit of its own" not in result.stdout + result.stderr:
        raise Ending("untrue", "the restart is not refused with its cause")


@operation(
    1,
    needs=lambda world: world.has_project and world.clients != "pgsql",
    changes="the neighbour's process",
    interrupts=True,
)
def reboot(site: Site, operator: Operator) -> None:
    changes_everywhere(site, operator, "reboot", "cat /proc/sys/kernel/random/boot_id")
    if site.world.has_units and len(site.hosts) > 2:
        one_after_another(site, since="UserspaceTimestamp")


@operation(3)
def defrag(site: Site, operator: Operator, compacts: bool = False) -> None:
    changes_everywhere(site, operator, "defrag --all" + " --compact" * compacts, "stat -c %i,%w $DATA/member/snap/db")
    if compacts:
        expect("compacted" in site.ask("get /try --rev 2").stderr, "the history is still there")
        operator.again("defrag")


variant("compact", defrag, {"compacts": True}, needs=lambda world: world.clients in ("none", "writer"))


@operation(1, needs=is_ours)
def reconfigure(site: Site, operator: Operator) -> None:
    """As with Pigsty: first the files, then a restart, then the clients."""
    edit_inventory(site, "vars: {", "vars: {etcd_log_level: warn, ")
    operator.request(f"{CONVERGE} -t etcd_conf", may_be_killed=False)
    expect(
        site.run(site.hosts, "grep -c 'log-level: warn' /etc/etcd/etcd.conf || true").split()
        == ["1"] * len(site.hosts),
        "a file lacks it",
    )
    changes_everywhere(site, operator, "etcd-restart.yml", "pid")
    for playbook in f"{CONVERGE} -t etcd_env", "etcd-clients.yml":
        operator.request(playbook)


@operation(2, needs=lambda world: world.has_whole_project)
def sync(site: Site, operator: Operator) -> None:
    before = site.run(site.hosts, "pid")
    twice(site, operator, "sync")
    expect(site.run(site.hosts, "pid") == before, "it has restarted a member without a reason")


@operation(1, needs=is_ours)
def converge(site: Site, operator: Operator) -> None:
    """The playbooks for the members and their certificates find everything as they want it."""
    for playbook in (
        [CONVERGE, "etcd.yml -t etcd_conf"]
        + ["etcd-cert.yml"] * site.world.has_tls
        + ["pgsql.yml"] * bool(site.databases)
    ):
        operator.again(playbook)


@operation(3, needs=lambda world: not world.is_by_quorate)
def set_(site: Site, operator: Operator) -> None:
    operator.request(f"set quota-backend-bytes={3 * QUOTA} max-wals=7 auto-compaction-retention=24h{consent(site)}")
    expect("****" not in "".join(operator.previews), "its preview has hidden the change")
    for host in site.hosts:
        expect(f"quota_backend_bytes {3 * QUOTA:.7e}" in site.fetch(host, "/metrics"), f"{host} has its old quota")


@operation(1, needs=lambda world: world.origin == "package" and world.has_project and world.age == "new")
def set_that_fails(site: Site, operator: Operator) -> None:
    """The members do not start with the new setting, so the first one gets its old file again."""
    refusal = "[Service]\nExecStartPre=/bin/sh -c '! grep -q MAX_WALS /etc/default/etcd'\n"
    for host in site.hosts:
        site.install(host, {"/etc/systemd/system/etcd.service.d/refuse.conf": refusal})
    site.run(site.hosts, "systemctl daemon-reload")
    operator.fails(f"set max-wals=7 --yes -e etcd_launch_timeout=15{consent(site)}", "was taken back")


@operation(
    2,
    needs=lambda world: can_grow(world) and world.origin in ("package", "variables", "yaml"),
    changes=r"/etcd[./]|/etcd$",
    takes_over="/etcd",
)
def takeover(site: Site, operator: Operator) -> None:
    edit_inventory(site, r"^ *etcd_keep:.*\n", "")
    hand_over(site)
    changes_everywhere(site, operator, "sync", "pid")
    login = json.dumps({"name": "root", "password": PASSWORD})
    if site.world.has_password and "token" not in site.fetch(site.client, f"/v3/auth/authenticate -d '{login}'"):
        raise Ending("harm", "a client can no longer log in at the JSON gateway")


@operation(1, needs=is_ours, drawn_as="event=full does={}")
def raise_the_quota(site: Site, operator: Operator) -> None:
    """For `does`, after the store is full."""
    set_variables(site, etcd_quota=4 * QUOTA)
    operator.request("etcd-sync.yml")


@operation(1, needs=THREE)
def find_the_slow_host(site: Site, operator: Operator) -> None:
    must(site.lab.do("delay", slow := site.hosts[1], "250"))
    operator.type(operator.addressed("status"))
    named = re.findall(r"(\S+) answers after", operator.printed)
    operator.type(operator.addressed("etcd-check.yml"))
    named += re.findall(r"([\d.]+): slow network", operator.printed)
    must(site.lab.do("heal"))
    expect(named == [slow, slow], f"status and etcd-check.yml call {named} slow")


@operation(1, needs=THREE, grows=-1)
def find_stale_endpoints(site: Site, operator: Operator) -> None:
    """With host, file and line. A comment and the endpoint of another cluster do not count."""
    manifest, other, leaving = (
        "/etc/kubernetes/manifests/kube-apiserver.yaml",
        "/etc/default/vip-manager.yml",
        site.hosts.pop(),
    )
    servers = f"# 10.79.0.99:2379\nargs:\n  - --etcd-servers={site.url(site.client)},https://10.79.0.99:2379\n"
    site.lab.write(site.client, {manifest: servers, other: "other: 10.20.0.1:2379\n"})
    printed = operator.shows(
        "etcd-stale.yml", f"{site.client}: {manifest}:3 names 10.79.0.99:2379, which is not a member"
    )
    expect(not re.search("10.20.0.1|yaml:1 ", printed), "it names a comment, or another cluster")
    operator.fails("etcd-check.yml -e etcd_check_fail=true", "kube-apiserver.yaml:3 names")
    site.run([site.client], f"rm -r /etc/kubernetes {other}")
    site.lab.write(
        site.hosts[1], {(unused := "/etc/default/vip-manager-2.yml"): f"dcs-endpoints:\n  - {site.url(leaving)}\n"}
    )
    operator.shows(
        f"etcd-rm.yml -l {leaving}", f"{site.hosts[1]}: {unused}:2 names {leaving}:2379, which is not a member"
    )
    site.run(site.hosts[1:], f"rm {unused}")
    edit_inventory(site, line_of(leaving), "")
    site.spares.append(leaving)
