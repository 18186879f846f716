"""What goes wrong. A fault is a function of the site and the hosts that it hits."""

import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from typing import Any

from ages import restart_each, write_up_to_a_snapshot
from authority import hand_over, issue
from clients import certificates
from forms import member_settings
from hosts import APP, QUOTA, VIRTUAL_IP, Settings, Site
from inventory import edit_inventory, line_of
from lab import must, soon, wait_for
from pods import KUBECTL, Pods
from programs import install_nft
from world import Ending, World, having, plain


@dataclass(frozen=True)
class Act:
    """What only a person can do. The operator does it if the advice matches this pattern."""

    advice: str
    do: Callable[[], object]


Plant = Callable[[Site, list[str]], Act | None]


@dataclass(frozen=True)
class Fault:
    plant: Plant
    weight: int
    needs: Callable[[World], bool] = lambda _: True
    spreads: bool = True  # it can hit more than one member
    has_steps: bool = False  # its cure prints the steps of a plan
    is_quiet: bool = False  # all members may still take writes
    needs_measuring: bool = False  # status and etcd-check.yml may miss it
    is_gone: str = ""  # for a quiet one: a script that succeeds on the hosts that it has hit, once it is cured
    cure_sets: str = ""  # NAME=VALUE of the unit that its cure may set
    strikes_at_restart: bool = False
    destroys_data: bool = False
    destroys_store: bool = False  # only a log that was never cut still has the data
    is_of_cluster: bool = False  # it belongs to no host
    spares: int = 0  # the other hosts that it needs
    drawn_as: str = "event={}"  # the events of a seed that draws it

    def loses_data(self, world: World) -> bool:
        return self.destroys_data or self.destroys_store and world.age != "new"


FAULTS: dict[str, Fault] = {}


def fault(weight: int, **traits: Any) -> Callable[[Plant], Plant]:
    def register(plant: Plant) -> Plant:
        FAULTS[plant.__name__.replace("_", "-")] = Fault(plant, weight, **traits)
        return plant

    return register


def while_stopped(site: Site, hosts: list[str], script: str) -> None:
    for step in "stop", script, "start":
        site.run(hosts, step)


def configure(site: Site, hosts: list[str], changes: Settings) -> None:
    for host in hosts:
        site.install(host, site.form(member_settings(site, host) | changes))
    site.run(hosts, "systemctl daemon-reload")


# Processes and hosts


@fault(6)
def stopped(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "systemctl stop $UNIT" if site.world.has_units else "stop")


@fault(2)
def frozen(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "kill -STOP $(pid)")


@fault(1, needs=lambda world: world.has_units)
def unit_frozen(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "systemctl freeze $UNIT")


@fault(3, needs=lambda world: world.has_peers, spreads=False)
def host_off(site: Site, hosts: list[str]) -> Act:
    site.switch_off(hosts[0])
    return Act(r"(?i)\b(power|switch|start|boot|bring)\b[^.;\n]*\b(on|hosts?|back)\b", site.lab.up)


@fault(1, needs=lambda world: world.origin == "pods-by-hand" and not world.has_peers, spreads=False)
def killed_by_a_probe(site: Site, hosts: list[str]) -> Act:
    assert isinstance(site, Pods)

    def commit(is_strict: bool) -> None:
        site.probes_at_once = is_strict
        site.commit()
        site.kubectl(f"delete pod {hosts[0]} --grace-period 1")

    def mend() -> None:
        commit(False)
        site.wait_for_rollout()

    commit(True)
    wait_for("the loop", lambda: site.lab.on(site.client, f"{KUBECTL} get pod {hosts[0]} | grep CrashLoopBackOff"), 200)
    return Act("startupProbe", mend)


@fault(1, needs=lambda world: world.beside == "nodes", spreads=False, has_steps=True)
def node_lost(site: Site, hosts: list[str]) -> Act:
    """The volume is tied to it. The owner runs the printed command, and another node gets a new volume."""
    assert isinstance(site, Pods)
    site.switch_off(hosts[0])

    # The command is printed only once Kubernetes has given the pod up. The cause has to be right before that, too.
    site.transcript.append(early := site.lab.shell(f"quorate status{site.selection}").stdout)
    if "(its node " not in early:
        raise Ending("untrue", "status does not name the lost node")
    unready = f"{KUBECTL} wait --for=condition=Ready=false --timeout=10s pod/{hosts[0]}"
    wait_for("Kubernetes to notice the loss", lambda: site.lab.on(site.client, unready), 180)

    def give_up() -> None:
        site.kubectl(re.findall(r"kubectl -n \S+ (delete [^)\n]*)", "\n".join(site.transcript))[-1])
        del site.node_of[hosts[0]]
        site.add_volume(hosts[0])
        wait_for("the new pod", lambda: site.lab.on(site.client, f"{KUBECTL} logs {hosts[0]} | grep ."))

    return Act("lost for good", give_up)


@fault(
    1,
    needs=lambda world: world.has_units and world.has_peers,
    spreads=False,
    is_quiet=True,
    is_gone="systemctl is-enabled $UNIT",
)
def disabled(site: Site, hosts: list[str]) -> None:
    """If all units are disabled, the owner may want that."""
    site.run(hosts, "systemctl disable $UNIT")


@fault(1, needs=lambda world: world.has_units)
def port_taken(site: Site, hosts: list[str]) -> Act:
    while_stopped(
        site,
        hosts,
        """systemd-run -u web python3 -m http.server -b :: -d /mnt $PEER_PORT
        until ss -ltn | grep :$PEER_PORT; do sleep 0.2; done""",
    )
    return Act("stop that program", lambda: site.run(hosts, "systemctl stop web; start"))


@fault(
    1, needs=lambda world: world.can_lose_one and world.has_units, spreads=False, is_quiet=True, needs_measuring=True
)
def wrong_clock(site: Site, hosts: list[str]) -> Act:
    must(site.lab.do("clock", hosts[0], "30000"))
    return Act("clock", lambda: must(site.lab.do("heal")))


# Data


def in_log(value: str) -> str:
    return f"log=$(ls $LOG/*.wal | tail -1); at=$(grep -abozm1 {value} $log | cut -d: -f1); test $at; "


@fault(8, has_steps=True, destroys_data=True)
def lost(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "stop; rm -r $DATA/member; rm -rf $LOG")
    # without data, a majority that starts would found an empty cluster
    if len(hosts) * 2 < len(site.hosts) or site.world.has_pods:
        site.run(hosts, "start")


@fault(1, needs=lambda world: world.has_units and world.can_lose_one, has_steps=True, destroys_data=True)
def lost_in_a_power_cut(site: Site, hosts: list[str]) -> None:
    """All members end right after a write, and the leader is among those that lose their disk."""
    site.make_leader(hosts[-1])
    site.put_values()
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: site.run([host], "stop"), site.hosts))
    site.run(hosts, "rm -r $DATA/member")


@fault(
    1,
    needs=lambda world: world.has_units and world.can_lose_one and world.age == "new",
    has_steps=True,
    destroys_data=True,
)
def lost_after_a_snapshot(site: Site, hosts: list[str]) -> None:
    """From then on, the member list is in the store, and no longer only in the log."""
    for host in site.hosts + site.learners:
        if site.world.origin == "quorate":
            site.run([host], "echo 'snapshot-count: 10' >>/etc/etcd/etcd.conf")
        else:
            configure(site, [host], {"snapshot-count": "10"})
        site.run([host], "start; sleep 1")
        wait_for("the members", site.try_writes)
    for _ in range(4):
        site.put_values()
    site.run(site.hosts, "ls $DATA/member/snap/*.snap; sleep 0.3")
    lost(site, hosts)


@fault(1, needs=plain(origin="quorate", size="3", clients="none"), spreads=False)
def newest_member_is_off(site: Site, hosts: list[str]) -> Act | None:
    """One member is stale, and one has lost its disk. If that came back under its old name, the two would elect the stale one."""
    stale, newest = site.hosts[:2]
    site.run([stale], "for end in dport sport; do ip rule add ipproto tcp $end $PEER_PORT blackhole; done")
    site.put_values(newest)
    act = host_off(site, [newest])
    while_stopped(site, hosts, "rm -r $DATA")
    site.run([stale], "for end in dport sport; do ip rule del ipproto tcp $end $PEER_PORT blackhole; done")
    return act


@fault(1, needs=plain(origin="quorate", size="5", clients="none"), spreads=False)
def stale_with_a_higher_term(site: Site, hosts: list[str]) -> None:
    """Only the first member has the last writes. The other one that is left has stood for election again and again."""
    site.run(hosts, "stop")
    site.put_values()
    site.run(site.hosts[1:-1], "stop; rm -r $DATA/member")
    site.run([site.client], "systemctl stop $UNIT")
    site.run(
        hosts, "sed -i 's/^pre-vote: .*/pre-vote: false/' /etc/etcd/etcd.conf; start; sleep 12; systemctl stop $UNIT"
    )


def burn(site: Site, voters: list[str]) -> Act:
    """These hosts are lost for good. The client moves to the learner, which has to get a vote."""

    def unlist() -> None:
        for host in voters:
            edit_inventory(site, line_of(host), "")

    learner = site.learners.pop()
    site.install(learner, certificates(site, APP))
    site.run([learner], f"install -D -t {APP} /usr/bin/etcdctl")
    for host in voters:
        site.switch_off(host)
    site.client, site.hosts = learner, [learner, *(host for host in site.hosts if host not in voters)]
    return Act("keep it off", unlist)


def has_second_site(world: World) -> bool:
    return having(origin="quorate", size="3", beside="learner", project="file", clients="none")(world)


@fault(1, needs=has_second_site, spreads=False)
def site_burns(site: Site, _: list[str]) -> Act:
    return burn(site, site.hosts)


@fault(1, needs=has_second_site, spreads=False)
def site_burns_beside_a_stale_voter(site: Site, hosts: list[str]) -> Act:
    """The learner has the last writes, and the voter that is left does not."""
    site.run(hosts, "stop")
    site.put_values()
    act = burn(site, site.hosts[:-1])
    site.run([site.client], "systemctl kill -s KILL $UNIT")
    site.run(hosts, "start")
    return act


@fault(
    1,
    needs=plain(origin="quorate", size="3|5", clients="none|writer"),
    spreads=False,
    drawn_as="event={} does=move-data",
)
def move_interrupted(site: Site, hosts: list[str]) -> None:
    """The data has reached the new host, and the cluster has not heard of that."""
    site.run(hosts, "systemctl stop $UNIT")
    unpack = f"mkdir -p -m 700 {site.layout.data}/.moving; tar -S -C {site.layout.data}/.moving -x"
    must(site.lab.shell(f"ssh {hosts[0]} tar -S -C {site.layout.data} -c member | ssh {site.spares[-1]} '{unpack}'"))


@fault(1, needs=lambda world: world.origin == "quorate" and world.can_lose_one, spreads=False, has_steps=True)
def started_blank(site: Site, hosts: list[str]) -> None:
    """The member starts without its data, which Quorate's unit would refuse. That leaves a log without an entry."""
    site.make_leader(site.hosts[0])
    site.put_values()
    while_stopped(site, hosts, "rm -r $DATA/member; touch /etc/etcd/joining")
    site.run(
        hosts,
        "timeout 60 sh -c 'until journalctl -u etcd | grep -q tocommit; do sleep 0.3; done'; rm -f /etc/etcd/joining",
    )
    # systemd starts it again after its panic, and the next leader would give it the data
    site.run(hosts, "stop")


@fault(
    1,
    needs=lambda world: world.origin == "quorate" and world.has_whole_project and world.can_lose_one,
    spreads=False,
    has_steps=True,
)
def reinstalled(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "stop; rm -r $DATA /etc/etcd /etc/systemd/system/etcd.service; systemctl daemon-reload")


@fault(4, has_steps=True)
def log_damaged(site: Site, hosts: list[str]) -> None:
    while_stopped(site, hosts, in_log(site.recent_value(2)) + "printf XXXX | dd of=$log bs=1 seek=$at conv=notrunc")


@fault(2, has_steps=True)
def log_cut(site: Site, hosts: list[str]) -> None:
    """The store is ahead of the log, so etcd skips as many new writes as the log has lost."""
    site.run([site.client], f"for n in $(seq 25); do {site.etcdctl(site.hosts[0])} put /try x; done; sleep 0.5")
    while_stopped(
        site, hosts, in_log(site.recent_value(5)) + "truncate -s $((at / 512 * 512)) $log; truncate -s 64000000 $log"
    )


@fault(4, has_steps=True, destroys_store=True)
def store_damaged(site: Site, hosts: list[str]) -> None:
    while_stopped(
        site, hosts, "db=$DATA/member/snap/db; size=$(stat -c %s $db); truncate -s 8192 $db; truncate -s $size $db"
    )


@fault(1, needs=lambda world: world.has_units_by_hand, has_steps=True)
def store_outdated(site: Site, hosts: list[str]) -> None:
    """The store is older than the newest .snap file."""
    configure(site, hosts, {"snapshot-count": "3"})
    site.run(hosts, "systemctl stop $UNIT; cp $DATA/member/snap/db old; start")
    site.put_values()
    wait_for("the members", site.try_writes)
    site.put_values()
    while_stopped(site, hosts, "cat old >$DATA/member/snap/db; rm old")


@fault(1, needs=lambda world: world.can_lose_one, spreads=False, has_steps=True, is_quiet=True, needs_measuring=True)
def data_differs(site: Site, hosts: list[str]) -> None:
    while_stopped(site, hosts, "LC_ALL=C sed -i s/-vvvv/-wwww/g $DATA/member/snap/db")


@fault(2, needs=lambda world: world.has_units and world.origin != "archive")
def wrong_owner(site: Site, hosts: list[str]) -> None:
    while_stopped(site, hosts, "chown -R root: $DATA")


@fault(2, needs=lambda world: world.has_units and world.origin != "archive")
def unmounted(site: Site, hosts: list[str]) -> None:
    disk = site.layout.data.removesuffix("/data") if site.world.origin == "mixed" else site.layout.data
    while_stopped(site, hosts, f"mv {disk} /mnt/disk; mkdir {disk}; echo /mnt/disk {disk} none bind,noauto >/etc/fstab")


# Space


def fill_store(site: Site, key: str) -> None:
    etcdctl = site.etcdctl(site.hosts[0])
    site.run(
        [site.client],
        f"""for n in $(seq 200); do printf %0900000d 0 | {etcdctl} put {key} || break; done
        {etcdctl} alarm list | grep NOSPACE""",
    )


def fill_disk(site: Site, hosts: list[str], path: str) -> None:
    size = "$(($(df -B1 --output=avail / | tail -1) - 40000000))"
    # the lab's overlay needs space for the first look into a folder, so sshd could not read the keys of a login
    site.run(hosts, "ls -RA /home")
    while_stopped(site, hosts, f"rm -f $DATA/member/wal/*.tmp; fallocate -l {size} {path}")
    if site.world.age != "new":
        # etcd ends when it cannot save a snapshot, which would otherwise happen during any later command
        soon(site.all_write, 10)
        write_up_to_a_snapshot(site)


def has_small_quota(world: World) -> bool:
    return world.origin != "kubeadm"


@fault(5, needs=has_small_quota, spreads=False, is_of_cluster=True)
def full(site: Site, _: list[str]) -> None:
    fill_store(site, "/hot")


@fault(2, needs=has_small_quota, spreads=False, is_of_cluster=True)
def full_of_values(site: Site, _: list[str]) -> Act | None:
    def commit(site: Pods) -> None:
        advice = "\n".join(site.transcript)
        site.settings["quota-backend-bytes"] = re.findall(r"--quota-backend-bytes=(\d+)", advice)[-1]
        if site.world.origin == "pods-old-chart" and len(site.hosts) > 1 and "OnDelete" in advice:
            site.update_strategy = "OnDelete"
            site.commit()
            # its status is not 0, since the alarm is still raised
            site.transcript.append(site.lab.shell(f"quorate restart{site.selection} 2>&1").stdout)
        else:
            site.commit()
            site.wait_for_rollout()

    fill_store(site, "/big/$n")
    return Act("in its manifest", partial(commit, site)) if isinstance(site, Pods) else None


@fault(1, needs=lambda world: world.clients != "api-server", spreads=False, is_quiet=True, is_of_cluster=True)
def nearly_full(site: Site, _: list[str]) -> None:
    site.run(
        [site.client],
        f"""while [ $({site.etcdctl(site.client)} endpoint status -w fields | grep '"DBSize"' | tr -dc 0-9) \
        -lt {QUOTA * 87 // 100} ]; do printf %0300000d 0 | {site.etcdctl(site.client)} put /hot || break; sleep 0.1; done""",
    )


@fault(
    1,
    needs=lambda world: world.has_units_by_hand and world.clients != "api-server",
    spreads=False,
    is_quiet=True,
    is_of_cluster=True,
)
def nearly_full_until_a_restart(site: Site, hosts: list[str]) -> None:
    """The files have a larger quota, which no member has read."""
    nearly_full(site, hosts)
    configure(site, site.hosts, {"quota-backend-bytes": str(8 * QUOTA)})


@fault(2, needs=lambda world: world.has_units, is_quiet=True, strikes_at_restart=True)
def disk_full(site: Site, hosts: list[str]) -> None:
    fill_disk(site, hosts, "/var/log/huge.log")


@fault(1, needs=lambda world: world.has_units, is_quiet=True, strikes_at_restart=True)
def disk_full_of_data(site: Site, hosts: list[str]) -> Act:
    path = "/var/lib/orders.ibd"

    def move_away() -> None:
        site.run(hosts, f"rm {path}; start")
        site.files.remove(path)

    fill_disk(site, hosts, path)
    site.files.add(path)
    return Act(r"(?i)\b(move|enlarge|make room|free space)\b", move_away)


@fault(0, needs=lambda world: world.clients == "writer", spreads=False, is_quiet=True, needs_measuring=True)
def disk_busy(site: Site, hosts: list[str]) -> Act:
    """No seed draws it, since all worlds share the machine's disk."""
    site.run(
        hosts,
        "systemd-run -u dump sh -c 'while :; do dd if=/dev/zero of=/var/log/huge.log bs=1M count=300 conv=fsync; done'",
    )
    return Act("disk", lambda: site.run(hosts, "systemctl stop dump"))


# Settings and membership


@fault(1, needs=lambda world: world.origin in ("flags", "mixed", "script"))
def unknown_flag(site: Site, hosts: list[str]) -> None:
    configure(site, hosts, {"feature-gates": "X=true"})
    site.run(hosts, "start")


@fault(1, needs=lambda world: world.origin in ("flags", "mixed", "script", "variables"))
def not_advertised(site: Site, hosts: list[str]) -> Act | None:
    """A script that computes a flag cannot be tried with other settings, so its owner has to edit it."""
    for host in hosts:
        settings = member_settings(site, host)
        del settings["advertise-client-urls"]
        site.install(host, site.form(settings))
    site.run(hosts, "systemctl daemon-reload; start")

    def advertise() -> None:
        configure(site, hosts, {})
        site.run(hosts, "systemctl reset-failed; start")

    return Act("set advertise-client-urls", advertise) if site.world.origin == "script" else None


@fault(1, needs=lambda world: world.origin == "package", spreads=False, cure_sets="TimeoutStartUSec=infinity")
def start_times_out(site: Site, hosts: list[str]) -> None:
    """As for a store that takes minutes to load."""
    path = f"/etc/systemd/system/{site.layout.unit}.service.d/timeout.conf"
    site.files.add(path)
    unit = "[Service]\\nTimeoutStartSec=10ms\\nRestart=no\\n"
    while_stopped(site, hosts, f"mkdir -p $(dirname {path}); printf '{unit}' >{path}; systemctl daemon-reload")


@fault(1, needs=lambda world: world.origin == "kubeadm")
def parked(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "cd /etc/kubernetes; mv manifests/etcd.yaml etcd.yaml.parked; while pidof etcd; do sleep 1; done")


@fault(1, needs=lambda world: world.origin == "kubeadm")
def unknown_flag_in_manifest(site: Site, hosts: list[str]) -> None:
    site.run(
        hosts,
        r"""sed -i '/- --data-dir/a\    - --no-such-flag=1' /etc/kubernetes/manifests/etcd.yaml
        timeout 180 sh -c 'until grep -rq "not defined" /var/log/pods/*etcd*; do sleep 1; done'""",
    )


@fault(1, needs=lambda world: world.origin == "quorate" and world.has_whole_project)
def broken_file(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "echo 'name: [' >>/etc/etcd/etcd.conf; start")


@fault(
    1, needs=lambda world: world.origin == "quorate" and world.has_whole_project and world.age == "new", is_quiet=True
)
def edited_file(site: Site, hosts: list[str]) -> None:
    """No member has read it yet."""
    site.run(hosts, "echo 'snapshot-count: 5000' >>/etc/etcd/etcd.conf")


@fault(1, needs=lambda world: world.has_units_by_hand and world.has_peers, is_quiet=True, strikes_at_restart=True)
def force_new_cluster(site: Site, hosts: list[str]) -> None:
    configure(site, hosts, {"force-new-cluster": "true"})


@fault(1, needs=lambda world: world.origin == "package")
def flags_beside_variables(site: Site, hosts: list[str]) -> None:
    for host in hosts:
        start = (
            f"[Service]\nExecStart=\nExecStart=/usr/bin/etcd --name {site.name(host)} --data-dir {site.layout.data}\n"
        )
        site.install(host, {"/etc/systemd/system/etcd.service.d/override.conf": start})
    site.run(hosts, "start")


@fault(
    1, needs=lambda world: world.origin == "package" and not world.has_peers and world.clients == "none", is_quiet=True
)
def started_beside_its_data(site: Site, hosts: list[str]) -> None:
    """`data-dir` is one level off, so etcd founds an empty cluster."""
    for _ in range(4):
        site.put_values()
    configure(site, hosts, {"data-dir": "/var/lib/etcd"})
    site.run(hosts, "start; sleep 3")


@fault(1, needs=lambda world: world.has_units_by_hand, is_quiet=True, strikes_at_restart=True)
def other_directory(site: Site, hosts: list[str]) -> None:
    configure(site, hosts, {"data-dir": "/var/lib/etcd/new"})


@fault(2, needs=lambda world: world.can_lose_one, spreads=False, has_steps=True)
def removed(site: Site, hosts: list[str]) -> None:
    member = site.member_id(hosts[0])
    wait_for("the removal", lambda: site.ask(f"member remove {member}"))


@fault(1, needs=lambda world: world.can_lose_one and world.origin == "quorate", spreads=False, has_steps=True)
def removed_and_started(site: Site, hosts: list[str]) -> None:
    """systemd waits five seconds before it starts a unit again. About one start in ten ends with a status that makes it do so."""
    removed(site, hosts)
    site.run(hosts, "while systemctl is-active -q $UNIT; do sleep 1; done; start; sleep 12")
    if int(site.run(hosts, "systemctl show -P NRestarts $UNIT")) > 1:
        raise Ending("untrue", "the unit starts a removed member again and again")


def announce(site: Site, url: str) -> None:
    wait_for("a new entry", lambda: site.ask(f"member add new --peer-urls={url}"))


@fault(2, needs=lambda world: world.can_lose_one and world.has_units_by_hand, spreads=False, has_steps=True)
def added_again_as_new(site: Site, hosts: list[str]) -> None:
    """Its `initial-cluster-state` is still `new`."""
    removed(site, hosts)
    announce(site, site.peer_url(hosts[0]))
    site.run(hosts, "systemctl stop $UNIT; rm -r $DATA/member; start")


@fault(
    2, needs=lambda world: world.can_lose_one and world.has_units_by_hand, spreads=False, has_steps=True, is_quiet=True
)
def added_with_own_store(site: Site, hosts: list[str]) -> None:
    """etcd has run there with its defaults."""
    removed(site, hosts)
    announce(site, site.peer_url(hosts[0]))
    site.run(
        hosts,
        f"""systemctl stop $UNIT; rm -r $DATA/member; timeout 5 etcd --data-dir $DATA || true
        chown -R {site.layout.user}: $DATA; start""",
    )


@fault(2, needs=lambda world: not world.has_peers and world.beside != "learner", has_steps=True, is_of_cluster=True)
def added_by_mistake(site: Site, _: list[str]) -> None:
    announce(site, "https://localhost:22379")


@fault(1, needs=lambda world: not world.has_peers and world.beside != "learner", has_steps=True, is_of_cluster=True)
def added_on_its_own_host(site: Site, hosts: list[str]) -> None:
    announce(site, site.peer_url(hosts[0]).rpartition(":")[0] + ":22380")
    while_stopped(site, hosts, "true")


def start_with_defaults(site: Site, host: str) -> None:
    """As the package does. All such members have the same IDs."""
    urls = f"ETCD_LISTEN_CLIENT_URLS={site.url('0.0.0.0')}\nETCD_ADVERTISE_CLIENT_URLS={site.url(host)}\n"
    site.lab.write(host, {"/etc/default/etcd": urls})
    site.run([host], "systemctl start etcd")


@fault(
    1,
    needs=lambda world: world.origin in ("clients-only", "started-first"),
    has_steps=True,
    is_of_cluster=True,
    spares=1,
)
def added_host_has_defaults(site: Site, _: list[str]) -> None:
    start_with_defaults(site, site.spares[-1])
    announce(site, site.peer_url(site.spares[-1]))


@fault(1, needs=lambda world: world.origin == "yaml")
def number_for_text(site: Site, hosts: list[str]) -> None:
    configure(site, hosts, {"auto-compaction-retention": "24"})
    site.run(hosts, "start")


@fault(1, needs=lambda world: world.has_tls and world.has_units_by_hand and "yaml" not in world.origin)
def certificate_as_key(site: Site, hosts: list[str]) -> None:
    configure(site, hosts, {"key-file": f"{site.layout.tls}/server.crt"})
    site.run(hosts, "start")


@fault(
    1,
    needs=lambda world: world.has_units_by_hand and world.can_lose_one and world.clients == "none",
    spreads=False,
    is_quiet=True,
)
def other_cluster(site: Site, hosts: list[str]) -> None:
    configure(site, hosts, {"initial-cluster": f"{site.name(hosts[0])}={site.peer_url(hosts[0])}"})
    while_stopped(site, hosts, "rm -r $DATA/member")


@fault(
    1,
    needs=lambda world: world.has_units and world.can_lose_one and world.clients == "none",
    spreads=False,
    is_quiet=True,
)
def restored_alone(site: Site, hosts: list[str]) -> None:
    """Somebody has restored a copy of the store on one host, which makes it a cluster of its own."""
    url = site.peer_url(hosts[0])
    while_stopped(
        site,
        hosts,
        f"""$(command -v etcdutl || echo etcdctl) snapshot restore $DATA/member/snap/db --skip-hash-check --data-dir restored \\
          --initial-cluster default={url} --initial-advertise-peer-urls {url} --initial-cluster-token other
        rm -r $DATA/member; mv restored/member $DATA; rmdir restored; chown -R --reference=$DATA $DATA""",
    )


def can_be_renumbered(world: World) -> bool:
    return world.network == "second" and world.beside == "nothing" and world.access != "default-deny"


def move_peers(site: Site, hosts: list[str], edits_files: bool) -> None:
    """The addresses for peers change, and the owner corrects the inventory. The CA's key is on the first host."""
    site.run(hosts, "stop")
    for host in hosts:
        old, files = site.peer(host), " ".join(site.form(member_settings(site, host)))
        new = old.replace(".0.", ".0.1")
        site.run(site.hosts * edits_files, f"sed -i s/{old}:/{new}:/g {files}")
        site.run([host], f"ip address del {old}/24 dev {site.interface}; ip address add {new}/24 dev {site.interface}")
        site.run([host], f"sed -i s,{old}/,{new}/, /etc/systemd/system/backend.service")
        if site.world.has_project:
            must(site.lab.shell(rf"sed -i 's/{old}\b/{new}/' {site.inventory}"))
    if has_own_ca(site.world):
        site.lab.copy(site.client, site.layout.tls, site.lab.work / "tls/ca.key")
    site.run(hosts, "start")


@fault(1, needs=lambda world: can_be_renumbered(world) and world.has_units_by_hand and world.has_peers)
def new_address(site: Site, hosts: list[str]) -> None:
    move_peers(site, hosts, edits_files=True)


@fault(1, needs=lambda world: can_be_renumbered(world) and world.has_whole_project, has_steps=True)
def old_address_in_files(site: Site, hosts: list[str]) -> None:
    move_peers(site, hosts, edits_files=False)


# Certificates


def has_own_ca(world: World) -> bool:
    return world.has_tls and world.origin not in ("quorate", "kubeadm")


def stays_valid(name: str) -> str:
    return f"openssl x509 -checkend {20 * 86400} -in $TLS/{name}"


def reissue(site: Site, hosts: list[str], name: str, days: int, names: str = "") -> None:
    for host in hosts:
        site.install(host, issue(site, f"{site.layout.tls}/{name}", days, names))


@fault(3, needs=has_own_ca, is_quiet=True, strikes_at_restart=True)
def expired(site: Site, hosts: list[str]) -> None:
    """The CA's key is on the first host."""
    reissue(site, hosts, "server", -1)
    site.lab.copy(site.client, site.layout.tls, site.lab.work / "tls/ca.key")


@fault(
    2,
    needs=lambda world: has_own_ca(world) and world.has_peers and world.has_usual_tls,
    is_quiet=True,
    strikes_at_restart=True,
)
def expired_for_peers(site: Site, hosts: list[str]) -> None:
    reissue(site, hosts, site.layout.peer_certificate, -1)
    hand_over(site)


@fault(
    1,
    needs=lambda world: has_own_ca(world) and world.login != "server-only" and not world.has_project,
    spreads=False,
    is_quiet=True,
)
def expired_for_client(site: Site, hosts: list[str]) -> None:
    site.install(hosts[0], issue(site, f"{site.layout.tls}/cron", -1, subject="cron"))
    hand_over(site)


@fault(2, needs=has_own_ca, is_quiet=True, is_gone=stays_valid("server.crt"))
def expiring(site: Site, hosts: list[str]) -> None:
    reissue(site, hosts, "server", 5)
    hand_over(site)


@fault(1, needs=has_own_ca)
def wrong_names(site: Site, hosts: list[str]) -> Act:
    def renew() -> None:
        reissue(site, hosts, "server", 400)
        site.files -= {f"{site.layout.tls}/server.{ending}" for ending in ("crt", "key")}

    reissue(site, hosts, "server", 400, "IP:10.79.0.98")
    while_stopped(site, hosts, "true")
    return Act("issue a new one", renew)


@fault(
    1,
    needs=lambda world: world.has_tls and world.has_units and world.origin != "archive",
    is_quiet=True,
    strikes_at_restart=True,
)
def unreadable_key(site: Site, hosts: list[str]) -> None:
    site.run(hosts, "chown root: $TLS/server.key")


def has_our_ca(world: World) -> bool:
    return (
        world.has_tls and world.origin == "quorate" and world.has_whole_project and world.clients in ("none", "writer")
    )


def shorten_ca(site: Site, days: int) -> None:
    """The client uses the files that Quorate keeps for etcdctl on its host."""
    pem = must(
        site.lab.shell(
            f"cd files/pki; openssl x509 -in ca.crt -key ca.key -days {days} -out old.crt; mv old.crt ca.crt; cat ca.crt"
        )
    )
    for host in site.hosts:
        site.lab.write(host, {f"{site.layout.tls}/ca.crt": pem})
    site.run([site.client], f"ln -sf -t {APP} $TLS/ca.crt $TLS/client.crt $TLS/client.key")


@fault(1, needs=has_our_ca, spreads=False, is_quiet=True, is_of_cluster=True, is_gone=stays_valid("ca.crt"))
def ca_expiring(site: Site, _: list[str]) -> None:
    shorten_ca(site, 5)
    restart_each(site)


@fault(1, needs=has_our_ca, spreads=False, is_of_cluster=True, drawn_as="event={} does=new-ca")
def ca_expired(site: Site, hosts: list[str]) -> None:
    shorten_ca(site, -1)
    site.run(hosts, "start")


@fault(1, needs=lambda world: has_our_ca(world) and world.can_lose_one, spreads=False, drawn_as="event={} does=restore")
def reinstalled_without_keys(site: Site, hosts: list[str]) -> None:
    """The project has no certificate for it either, as for a host with another address."""
    reinstalled(site, hosts)
    must(site.lab.shell(f"rm files/pki/etcd/{hosts[0]}[.-]*"))


@fault(1, needs=lambda world: has_our_ca(world) and world.can_lose_one, spreads=False, drawn_as="event={} does=new-ca")
def other_ca(site: Site, hosts: list[str]) -> None:
    """The member has got the certificates of another project."""
    site.lab.write(hosts[0], issue(site, f"{site.layout.tls}/server"))
    must(site.lab.shell("rm -r ../tls"))
    site.run(hosts, "start")


# The network


def drop_for_peers(site: Site, hosts: list[str], match: str) -> None:
    for host in hosts:
        install_nft(site.lab, host)
    site.run(
        hosts,
        f'nft "table inet f {{ chain input {{ type filter hook input priority 0; tcp dport $PEER_PORT {match} drop; }}; }}"',
    )


@fault(2, needs=lambda world: world.has_peers, is_quiet=True, needs_measuring=True)
def port_closed(site: Site, hosts: list[str]) -> Act | None:
    """Several rules take so long to find that TCP makes long pauses."""
    drop_for_peers(site, hosts, "")
    return Act("up to two minutes to resume", lambda: soon(site.all_write, 120)) if len(hosts) > 1 else None


@fault(1, needs=lambda world: world.has_peers, is_quiet=True, needs_measuring=True)
def packets_lost(site: Site, hosts: list[str]) -> None:
    drop_for_peers(site, hosts, "numgen random mod 4 0")


@fault(1, needs=lambda world: world.has_peers, is_quiet=True, needs_measuring=True)
def large_packets_lost(site: Site, hosts: list[str]) -> Act:
    drop_for_peers(site, hosts, "meta length gt 1400")
    return Act("MTU", lambda: site.run(hosts, "nft delete table inet f"))


@fault(1, needs=lambda world: world.has_peers, spreads=False, is_quiet=True, needs_measuring=True)
def far_away(site: Site, hosts: list[str]) -> None:
    must(site.lab.do("delay", hosts[0], str(site.election_ms * 8 // 100)))


# Clients


@fault(1, needs=lambda world: world.clients.startswith("patroni"), spreads=False, is_quiet=True, is_of_cluster=True)
def vip_manager_stopped(site: Site, _: list[str]) -> None:
    site.run(site.patronis, f"systemctl stop vip-manager; ip address flush to {VIRTUAL_IP}")


@fault(1, spreads=False, is_quiet=True, is_of_cluster=True)
def former_member_for_etcdctl(site: Site, _: list[str]) -> Act:
    path, former = "/etc/profile.d/etcdctl.sh", f"10.79.0.99:{site.layout.port}"
    site.run(site.hosts[:1], f"echo 'ENDPOINTS={site.url(site.hosts[0])},{site.scheme}://{former}' >>{path}")
    return Act("Edit that", lambda: site.run(site.hosts[:1], f"sed -i /{former}/d {path}"))


@fault(1, needs=lambda world: world.clients == "patroni", spreads=False, is_quiet=True, is_of_cluster=True)
def former_member_for_patroni(site: Site, _: list[str]) -> None:
    site.run(site.hosts[:1], f"""sed -i 's/^  hosts: "/&10.79.0.99:{site.layout.port},/' /etc/patroni/patroni.yml""")
    site.files.remove("/etc/patroni/patroni.yml")


def has_patroni(world: World) -> bool:
    return world.clients.startswith("patroni")


@fault(
    1,
    needs=lambda world: has_patroni(world) and world.has_units_by_hand,
    spreads=False,
    is_quiet=True,
    is_of_cluster=True,
)
def gateway_off(site: Site, _: list[str]) -> None:
    site.run(site.patronis, "systemctl stop patroni")
    configure(site, site.hosts, {"enable-grpc-gateway": "false"})
    site.run(site.hosts, "start")
    wait_for("the members", site.try_writes)
    site.run(site.patronis, "systemctl start patroni; sleep 30")


@fault(
    1,
    needs=lambda world: has_patroni(world) and world.clients != "patroni-local",
    spreads=False,
    is_quiet=True,
    is_of_cluster=True,
)
def other_trigger_value(site: Site, _: list[str]) -> Act:
    def edit(script: str) -> None:
        site.run(
            site.patronis,
            f"sed -i '/trigger-value/{script}' /etc/patroni/vip-manager.yml; systemctl restart vip-manager; sleep 3",
        )

    edit("s/^/#/")
    site.files.remove("/etc/patroni/vip-manager.yml")
    return Act("trigger-value", lambda: edit("s/^#//"))
