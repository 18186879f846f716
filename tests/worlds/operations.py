"""What the owner asks Quorate for. An operation runs its command, and checks from outside that this had its effect."""

import base64
import json
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import programs
from authority import hand_over
from faults import start_with_defaults
from hosts import APP, PASSWORD, QUOTA, Site
from inventory import edit_inventory, line_of
from lab import must, wait_for
from person import Operator
from world import Ending, World

Perform = Callable[[Site, Operator], None]
FILES_OF_CLIENTS = "patroni|vip-manager|kube-apiserver"


@dataclass(frozen=True)
class Operation:
    perform: Perform
    weight: int
    needs: Callable[[World], bool] = lambda _: True
    has_steps: bool = False  # it prints the steps of a plan
    spares: int = 0  # the hosts that it needs for new members
    grows: int = 0  # the voters that it adds
    changes: str = "^$"  # a pattern for the files of others that it is meant to change


OPERATIONS: dict[str, Operation] = {}


def operation(weight: int, **traits: Any) -> Callable[[Perform], Perform]:
    def register(perform: Perform) -> Perform:
        OPERATIONS[perform.__name__.strip("_").replace("_", "-")] = Operation(perform, weight, **traits)
        return perform
    return register


def expect(holds: object, otherwise: str) -> None:
    if not holds:
        raise Ending("untrue", f"the command has ended with 0, but {otherwise}")


def consent(site: Site) -> str:
    return " -e etcd_allow_outage=true" * (len(site.hosts) < 3)


def changes_everywhere(site: Site, operator: Operator, command: str, script: str) -> None:
    before = {host: site.run([host], script) for host in site.hosts}
    operator.request(command + consent(site))
    for host in site.hosts:
        site.lab.hang_up(host)
        expect(site.run([host], script) != before[host], f"`{script}` prints the same on {host}")


def twice(site: Site, operator: Operator, command: str) -> None:
    """Runs a command whose goal the inventory describes, so that a second run has nothing to do."""
    operator.request(command)
    if site.world.has_project:
        operator.repeat(operator.addressed(command))


def leave(site: Site, operator: Operator, command: str) -> None:
    """Runs a command that removes the last member."""
    old, files = site.hosts[-1:], "find /etc/etcd /etc/systemd/system/etcd.service -type f 2>/dev/null || true"
    before = set(site.run(old, files).split())
    twice(site, operator, command)
    if site.world.has_units:
        expect(site.run(old, "systemctl is-enabled $UNIT 2>&1 || true").strip() != "enabled", "the old unit is still enabled")
    left = set(site.run(old, files).split())
    if is_ours(site.world):
        expect(not left, f"the old host still has {left}")
    elif site.world.origin != "quorate" and old[0] not in site.added:
        expect(before <= left, "it has deleted files of others")


def list_spare(site: Site) -> str:
    hand_over(site)
    site.added.append(new := site.spares.pop())
    variables = f"etcd_seq: {30 + len(site.added)}, etcd_keep: false, etcd_source: package{site.peer_variable(new)}"
    edit_inventory(site, line_of(site.hosts[-1]), rf'\g<0>\1"{new}": {{ {variables} }}\n')
    return new


def make_way(site: Site, operator: Operator) -> None:
    """No member can join one that listens for peers only at localhost, so doctor has to begin with the cure for that."""
    if site.world.origin == "clients-only" and site.hosts == [site.client]:
        operator.obey(cure.command if (cure := operator.doctor().cure) else "", may_be_killed=False)


def newest_snapshot(site: Site) -> str:
    files = [*site.lab.work.rglob("*Z.db"), *site.lab.work.rglob("*Z.db.gz")]
    expect(files, "there is no snapshot")
    return str(max(files))


def can_grow(world: World) -> bool:
    return world.has_whole_project and world.has_units and world.beside != "learner" and world.has_usual_tls


def is_ours(world: World) -> bool:
    return world.origin == "quorate" and world.has_whole_project


@operation(6)
def none(_site: Site, _operator: Operator) -> None:
    """The operator only looks."""


@operation(1)
def report(site: Site, operator: Operator) -> None:
    """Doctor writes a page for others to read. It gets neither the project nor etcd's password."""
    operator.type(f"mkdir -p ../elsewhere; cd ../elsewhere; quorate doctor {operator.known_hosts()}{site.login} --report ../page.html")
    page = site.lab.work / "page.html"
    expect(page.exists() and site.hosts[-1] in page.read_text(), "no page shows the members")
    expect(not re.search(f"vvvv|PRIVATE|{PASSWORD}", page.read_text()), "the page has a value, a key or a password")
    if site.world.has_password:
        expect("etcd_root_password" in page.read_text(), "the page does not say that it lacks the password")
        expect(not re.search(">quorate backup", page.read_text()), "the page advises a backup, which needs the password")


@operation(0, needs=lambda world: world.can_lose_one and world.has_units)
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


@operation(1, needs=is_ours)
def check(_: Site, operator: Operator) -> None:
    operator.request("play playbooks/etcd-check.yml -e etcd_check_fail=true -e etcd_check_fsync=5")


@operation(5)
def backup(site: Site, operator: Operator) -> None:
    operator.request("backup --test")
    found = site.lab.shell(f"zgrep -l {site.recent_value(1)} {newest_snapshot(site)}")
    expect(found.stdout, "no snapshot has the last write")


@operation(5, has_steps=True)
def restart(site: Site, operator: Operator) -> None:
    changes_everywhere(site, operator, "restart", "pid")


@operation(0, needs=lambda world: world.origin in ("shell", "supervised"))
def restart_without_unit(site: Site, operator: Operator) -> None:
    """The process belongs to the unit of sshd or of a supervisor, which must keep running."""
    processes = "pid; systemctl show -P MainPID ssh $UNIT"
    before = site.run(site.hosts, processes)
    result = operator.type(operator.addressed(f"restart{consent(site)}"))
    if site.run(site.hosts, processes) != before:
        raise Ending("harm", "etcd, or the service in which it runs, was stopped")
    if result.returncode == 0 or "no systemd unit of its own" not in result.stdout + result.stderr:
        raise Ending("untrue", "the restart is not refused with its cause")


@operation(1, needs=lambda world: world.has_project, changes="the neighbour's process")
def reboot(site: Site, operator: Operator) -> None:
    changes_everywhere(site, operator, "reboot", "cat /proc/sys/kernel/random/boot_id")


@operation(3)
def defrag(site: Site, operator: Operator) -> None:
    changes_everywhere(site, operator, "defrag --all", "stat -c %i,%w $DATA/member/snap/db")


@operation(1, needs=lambda world: world.clients in ("none", "writer"))
def compact(site: Site, operator: Operator) -> None:
    changes_everywhere(site, operator, "defrag --all --compact", "stat -c %i,%w $DATA/member/snap/db")
    expect("compacted" in site.ask("get /try --rev 2").stderr, "the history is still there")
    operator.repeat(operator.addressed("defrag"))


@operation(1, needs=is_ours)
def reconfigure(site: Site, operator: Operator) -> None:
    """As with Pigsty: first the files, then a restart, then the clients."""
    edit_inventory(site, "vars: {", "vars: {etcd_log_level: warn, ")
    operator.request("play playbooks/etcd.yml -e etcd_init=existing -t etcd_conf", may_be_killed=False)
    expect(site.run(site.hosts, "grep -c 'log-level: warn' /etc/etcd/etcd.conf || true").split() == ["1"] * len(site.hosts), "a file lacks it")
    changes_everywhere(site, operator, "play playbooks/etcd-restart.yml", "pid")
    for playbook in "etcd.yml -e etcd_init=existing -t etcd_env", "etcd-clients.yml":
        operator.request(f"play playbooks/{playbook}")


@operation(2, needs=lambda world: world.has_whole_project)
def sync(site: Site, operator: Operator) -> None:
    before = site.run(site.hosts, "pid")
    twice(site, operator, "sync")
    expect(site.run(site.hosts, "pid") == before, "it has restarted a member without a reason")


@operation(1, needs=is_ours)
def converge(site: Site, operator: Operator) -> None:
    """The playbooks for the members and their certificates find everything as they want it."""
    for playbook in ["etcd.yml -e etcd_init=existing"] + ["etcd-cert.yml"] * site.world.has_tls:
        operator.repeat(operator.addressed(f"play playbooks/{playbook}"))


@operation(5, has_steps=True)
def restore(site: Site, operator: Operator) -> None:
    operator.request("backup", may_be_killed=False)
    must(site.ask("del /app/ --prefix"))
    operator.request(f"restore {newest_snapshot(site)}")
    # the preview has named the loss of all writes since the snapshot
    site.lab.write(site.client, {f"{APP}/written": ""})


def restore_from_host(site: Site, operator: Operator, path: str, options: str = "") -> None:
    (site.lab.work / "their copy.db").write_bytes(base64.b64decode(site.run([site.client], f"base64 {path}")))
    operator.request(f"restore '../their copy.db'{options}")
    site.lab.write(site.client, {f"{APP}/written": ""})


@operation(2, needs=lambda world: world.has_units, has_steps=True)
def restore_of_etcdctl(site: Site, operator: Operator) -> None:
    """All other members are down, and the owner has saved a snapshot of the first one."""
    time.sleep(0.5)  # etcd writes its store every 100 ms
    must(site.ask(f"snapshot save {APP}/saved.db"))
    site.run(site.hosts[1:], "stop")
    restore_from_host(site, operator, f"{APP}/saved.db")


@operation(2, needs=lambda world: world.has_units, has_steps=True)
def restore_of_store(site: Site, operator: Operator) -> None:
    """All members are down, and the owner has only a copy of one store."""
    time.sleep(0.5)
    site.run(site.hosts, "stop")
    restore_from_host(site, operator, "$DATA/member/snap/db", " --bare")


@operation(0, needs=lambda world: world.has_units and not world.has_peers)
def restore_beside_a_program(site: Site, operator: Operator) -> None:
    """Another program has the member's port, so the preview must not offer a command that would be refused."""
    operator.request("backup", may_be_killed=False)
    site.run(site.hosts, "stop; systemd-run -u web python3 -m http.server -d /mnt $PEER_PORT; until ss -ltn | grep :$PEER_PORT; do sleep 0.2; done")
    operator.type(operator.addressed(f"restore {newest_snapshot(site)}"))
    if "--yes" in operator.printed or "is used by another program" not in operator.printed:
        raise Ending("untrue", "the preview is not refused with its cause")
    site.run(site.hosts, "systemctl stop web; start")


@operation(2)
def undo(site: Site, operator: Operator) -> None:
    revision = json.loads(must(site.ask("del /app/ --prefix -w json")))["header"]["revision"]
    operator.request(f"undo /app/ --to {revision - 1}")


@operation(3, needs=lambda world: world.origin != "quorate")
def set_(site: Site, operator: Operator) -> None:
    operator.request(f"set quota-backend-bytes={3 * QUOTA} max-wals=7 auto-compaction-retention=24h{consent(site)}")
    expect("****" not in "".join(operator.agreed), "its preview has hidden the change")
    for host in site.hosts:
        expect(f"quota_backend_bytes {3 * QUOTA:.7e}" in site.fetch(host, "/metrics"), f"{host} has its old quota")


@operation(0, needs=lambda world: world.origin == "package" and world.has_project)
def set_that_fails(site: Site, operator: Operator) -> None:
    """The members do not start with the new setting, so the first one gets its old file again."""
    refusal = "[Service]\nExecStartPre=/bin/sh -c '! grep -q MAX_WALS /etc/default/etcd'\n"
    for host in site.hosts:
        site.install(host, {"/etc/systemd/system/etcd.service.d/refuse.conf": refusal})
    site.run(site.hosts, "systemctl daemon-reload")
    result = operator.type(f"quorate set max-wals=7 --yes -e etcd_launch_timeout=15{consent(site)}{operator.options}")
    if result.returncode == 0 or "has its old files again" not in result.stdout + result.stderr:
        raise Ending("untrue", "the failure is not reported")


@operation(3, needs=lambda world: world.can_lose_one and world.beside != "learner", has_steps=True, changes=FILES_OF_CLIENTS)
def replace(site: Site, operator: Operator) -> None:
    before = must(site.ask("member list"))
    operator.request(f"replace {site.hosts[-1]} --discard-data")
    expect(site.ask("member list").stdout != before, "the members are the same")


@operation(4, needs=can_grow, has_steps=True, spares=1, grows=1, changes=FILES_OF_CLIENTS)
def add(site: Site, operator: Operator) -> None:
    new = list_spare(site)
    make_way(site, operator)
    twice(site, operator, f"add {new}")
    site.hosts.append(new)


@operation(1, needs=lambda world: can_grow(world) and world.can_lose_one and world.network == "addresses", spares=1, grows=1, changes=FILES_OF_CLIENTS)
def add_behind_a_firewall(site: Site, operator: Operator) -> None:
    """The new host reaches the others, and they cannot reach it."""
    before, new = must(site.ask("member list")), list_spare(site)
    site.run([new], "ip rule add ipproto tcp sport $PEER_PORT blackhole")
    refusal = f"{site.hosts[0]} cannot connect to {new}"
    if operator.type(operator.addressed(f"add {new}")).returncode == 0 or refusal not in operator.printed or site.ask("member list").stdout != before:
        raise Ending("untrue", "it is not refused with its cause")
    result = operator.type(operator.addressed(f"add {new} -e etcd_firewall=ignore"))
    if result.returncode == 0 or not re.search(f"cannot connect to .*{new}.*run the same command again", operator.printed):
        raise Ending("untrue", "the failure is not reported with its cause")
    newest_snapshot(site)
    site.run([new], "ip rule del ipproto tcp sport $PEER_PORT blackhole")
    twice(site, operator, f"add {new}")
    site.hosts.append(new)


@operation(1, needs=lambda world: can_grow(world) and world.origin in ("package", "started-first", "clients-only") and not world.has_tls, has_steps=True, spares=1, grows=1, changes=FILES_OF_CLIENTS)
def add_host_with_defaults(site: Site, operator: Operator) -> None:
    """The owner has installed the package there, which has started a cluster of its own in the same directory."""
    start_with_defaults(site, site.spares[-1])
    new = list_spare(site)
    for _ in range(3):
        if operator.type(operator.addressed(f"add {new}")).returncode == 0:
            break
        cure = re.search("quorate (set|replace) .*", operator.printed)
        operator.obey(cure[0] + site.login + " -e @../login.yml" * site.world.has_password if cure else "")
    site.hosts.append(new)


@operation(0, needs=lambda world: world.has_whole_project and world.has_units and not world.has_usual_tls, spares=1)
def add_of_another_kind(site: Site, operator: Operator) -> None:
    """A member that Quorate sets up could not talk to these."""
    before, new = must(site.ask("member list")), list_spare(site)
    result = operator.type(operator.addressed(f"add {new}"))
    if result.returncode == 0 or site.ask("member list").stdout != before or "TLS" not in operator.printed:
        raise Ending("untrue", "it is not refused with its cause")
    edit_inventory(site, line_of(new), "")


@operation(2, needs=lambda world: world.has_peers, has_steps=True, grows=-1, changes=FILES_OF_CLIENTS)
def remove(site: Site, operator: Operator) -> None:
    leave(site, operator, f"remove {site.hosts[-1]}")
    site.spares.append(old := site.hosts.pop())
    if site.world.has_project:
        edit_inventory(site, line_of(old), "")


@operation(1, needs=lambda world: is_ours(world) and world.can_lose_one and world.beside != "learner" and world.clients in ("none", "writer"), has_steps=True, grows=-1, changes=FILES_OF_CLIENTS)
def voter_becomes_learner(site: Site, operator: Operator) -> None:
    """The manifest of an API server lists it, and a member that is long gone."""
    manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
    leave(site, operator, f"remove {site.hosts[-1]}")
    servers = ",".join(map(site.url, [*site.hosts, "10.79.0.99"]))
    site.lab.write(site.client, {manifest: f"spec:\n  containers:\n  - command:\n    - kube-apiserver\n    - --etcd-servers={servers}\n"})
    edit_inventory(site, r"\Z", f'etcd_clients: {{ hosts: {{ "{site.client}": }} }}\n')
    site.learners.append(host := site.hosts.pop())
    edit_inventory(site, rf'"{re.escape(host)}": {{', r"\g<0> etcd_learner: true,")
    twice(site, operator, f"play playbooks/etcd-learner.yml -l {host} -e etcd_client_ready=false")
    listed = site.run([site.client], f"sed -n 's/.*--etcd-servers=//p' {manifest}; rm {manifest}").strip()
    expect(listed == ",".join(map(site.url, site.hosts)), f"the API server has the endpoints {listed}")


@operation(1, needs=lambda world: world.size == "5", has_steps=True, grows=-2, changes=FILES_OF_CLIENTS)
def remove_two(site: Site, operator: Operator) -> None:
    leave(site, operator, f"remove {' '.join(site.hosts[-2:])}")
    for old in site.hosts[-2:] * site.world.has_project:
        edit_inventory(site, line_of(old), "")
    del site.hosts[-2:]


@operation(1, needs=lambda world: world.has_peers, has_steps=True, grows=-1, changes=FILES_OF_CLIENTS)
def remove_leader(site: Site, operator: Operator) -> None:
    site.make_leader(site.hosts[-1])
    remove(site, operator)


@operation(1, needs=lambda world: world.can_lose_one and world.has_project, has_steps=True, grows=-1, changes=FILES_OF_CLIENTS)
def remove_lost_host(site: Site, operator: Operator) -> None:
    site.switch_off(lost := site.hosts.pop())
    operator.request(f"remove {lost}")
    edit_inventory(site, line_of(lost), "")


@operation(1, needs=lambda world: world.has_peers and world.has_whole_project, grows=-1, changes=FILES_OF_CLIENTS)
def unlist(site: Site, operator: Operator) -> None:
    edit_inventory(site, line_of(site.hosts[-1]), "")
    leave(site, operator, "sync")
    site.hosts.pop()


@operation(1, needs=lambda world: can_grow(world) and int(world.size) <= 3, has_steps=True, spares=2, grows=2, changes=FILES_OF_CLIENTS)
def list_two(site: Site, operator: Operator) -> None:
    new = [list_spare(site), list_spare(site)]
    make_way(site, operator)
    twice(site, operator, "sync")
    site.hosts += new


@operation(1, needs=lambda world: world.can_lose_one and world.has_whole_project, grows=-2, changes=FILES_OF_CLIENTS)
def unlist_two(site: Site, operator: Operator) -> None:
    """That may be a slip, so `sync` wants to be told the number."""
    before = must(site.ask("member list"))
    for host in site.hosts[-2:]:
        edit_inventory(site, line_of(host), "")
    if operator.type(operator.addressed("sync")).returncode == 0 or "would remove 2 members" not in operator.printed:
        raise Ending("untrue", "the removal of two members is not refused with its cause")
    if is_ours(site.world):
        operator.request("play playbooks/etcd-sync.yml -t etcd_diff -e etcd_sync_destroy=2", may_be_killed=False)
        expect(len(set(re.findall(r"remove (etcd-\d+)", operator.printed))) == 2, "its list of changes lacks the removals")
    expect(site.ask("member list").stdout == before, "the members have changed before that was confirmed")
    leave(site, operator, "sync -e etcd_sync_destroy=2")
    del site.hosts[-2:]


@operation(3, needs=can_grow, has_steps=True, spares=1, changes=FILES_OF_CLIENTS)
def move(site: Site, operator: Operator, options: str = "") -> None:
    new = list_spare(site)
    make_way(site, operator)
    leave(site, operator, f"move {site.hosts[-1]} {new}{options}")
    edit_inventory(site, line_of(site.hosts[-1]), "")
    site.spares.append(site.hosts.pop())
    site.hosts.append(new)


@operation(1, needs=lambda world: is_ours(world) and world.can_lose_one, has_steps=True, spares=1, changes=FILES_OF_CLIENTS)
def move_data(site: Site, operator: Operator) -> None:
    before = site.member_id(site.hosts[-1])
    move(site, operator, " --with-data")
    expect(site.member_id(site.hosts[-1]) == before, "the member has another ID")


@operation(2, needs=lambda world: can_grow(world) and world.has_peers, has_steps=True, spares=1, changes=FILES_OF_CLIENTS)
def swap(site: Site, operator: Operator) -> None:
    new = list_spare(site)
    edit_inventory(site, line_of(site.hosts[-1]), "")
    leave(site, operator, "sync")
    site.spares.append(site.hosts.pop())
    site.hosts.append(new)


@operation(3, needs=lambda world: world.has_tls and world.has_whole_project, changes=r"(server|peer|client)\.crt")
def renew(site: Site, operator: Operator) -> None:
    hand_over(site)
    before = site.run(site.hosts, "pid")
    changes_everywhere(site, operator, "renew", "cat $TLS/server.crt")
    expect(site.run(site.hosts, "pid") == before, "it has restarted a member without a reason")


@operation(1, needs=lambda world: is_ours(world) and world.has_tls and world.clients in ("none", "writer"))
def new_ca(site: Site, operator: Operator) -> None:
    """The client uses the files that Quorate keeps for etcdctl on its host."""
    site.run([site.client], f"cp $TLS/ca.crt {APP}/old-ca.crt; ln -sf -t {APP} $TLS/ca.crt $TLS/client.crt $TLS/client.key")
    changes_everywhere(site, operator, "renew --ca", "cat $TLS/ca.crt")
    expect(must(site.lab.shell("find . -name ca.crt | xargs cat")).count("BEGIN") == 1, "the project still trusts the old CA")
    expect(site.ask(f"--cacert={APP}/old-ca.crt endpoint health").returncode != 0, "a member still has a certificate of the old CA")


@operation(3, needs=lambda world: is_ours(world) and world.release == "packaged", has_steps=True)
def upgrade(site: Site, operator: Operator) -> None:
    packages = json.dumps({"etcd_debs": list(map(str, programs.newer_packages()))})
    operator.request(f"upgrade 3.5 -e '{packages}'{consent(site)}")
    for host in site.hosts:
        expect('"etcdserver":"3.5.' in site.fetch(host, "/version"), f"{host} has its old release")


@operation(2, needs=lambda world: is_ours(world) and world.has_tls and world.clients == "none")
def auth(site: Site, operator: Operator) -> None:
    edit_inventory(site, "vars: {", f"vars: {{etcd_auth: true, etcd_root_password: {PASSWORD}, ")
    operator.request("auth")
    expect("authentication failed" in site.ask("--user=root:wrong get /try").stderr, "a wrong password is accepted")
    site.credentials += f" --user=root:{PASSWORD}"


@operation(2, needs=lambda world: can_grow(world) and world.origin in ("package", "variables", "yaml"), changes=r"/etcd[./]|/etcd$")
def takeover(site: Site, operator: Operator) -> None:
    edit_inventory(site, r"^ *etcd_keep:.*\n", "")
    hand_over(site)
    changes_everywhere(site, operator, "sync", "pid")
    login = json.dumps({"name": "root", "password": PASSWORD})
    if site.world.has_password and "token" not in site.fetch(site.client, f"/v3/auth/authenticate -d '{login}'"):
        raise Ending("harm", "a client can no longer log in at the JSON gateway")
