"""What only a cluster with the Patroni of pgsql.yml shows: pauses, reboots, and clients that cannot follow."""

import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import postgres
from hosts import APP, VIRTUAL_IP, Site
from inventory import edit_inventory, edited, line_of
from lab import must, soon
from person import Operator
from world import Ending, plain

from .common import (
    WITH_PATRONI,
    changes_everywhere,
    expect,
    forget_writes,
    holds,
    list_spare,
    newest_snapshot,
    operation,
    restoring,
    twice,
    value_of,
)
from .playbooks import playbook


def module(site: Site, arguments: str) -> str:
    return f"run {site.client} -b -m etcd_patroni -a 'hosts={','.join(site.databases)} {arguments}'"


def status_comes(operator: Operator, is_right: Callable[[str], object]) -> None:
    expect(
        soon(lambda: operator.type(operator.addressed("status")).returncode == 0 and is_right(operator.printed)),
        "status does not follow",
    )


def overrides(site: Site, host: str, unit: str, line: str | None) -> None:
    """Gives a unit one more line, or takes it away."""
    file = f"/run/systemd/system/{unit}.service.d/owner.conf"
    change = f"mkdir -p $(dirname {file}); printf '[Service]\\n{line}\\n' >{file}" if line else f"rm {file}"
    site.run([host], f"{change}; systemctl daemon-reload")


@operation(1, needs=plain(origin="quorate", access="root", clients="none"), becomes={"clients": "pgsql"})
def pgsql(site: Site, _: Operator) -> None:
    postgres.set_up(site)


@operation(1, needs=plain(origin="quorate", size="1", clients="pgsql"), spares=1)
def create_on_another_host(site: Site, operator: Operator) -> None:
    """The inventory has another only host, and the project no snapshot. Patroni follows into the cluster that is asked for."""
    new = list_spare(site)
    edit_inventory(site, line_of(site.hosts[0]), "")
    operator.refuses("etcd-sync.yml", f"quorate move {site.hosts[0]} {new}")
    operator.request("etcd-sync.yml -e etcd_sync_create=true")
    site.run(site.hosts, "systemctl disable --now etcd")
    site.hosts = [new]
    forget_writes(site)


@operation(1, needs=WITH_PATRONI)
def restart_in_a_pause(site: Site, operator: Operator) -> None:
    """Whether a stop hits a renewal of the lease is chance, so the primary's log has to show a pause, at least for etcd's leader."""
    slow = "-e etcd_election_timeout=15000 -e etcd_heartbeat_interval=1000"
    operator.refuses(f"etcd-restart.yml {slow}", r"steps down after \d+ s without etcd \(ttl \d+")
    operator.refuses(f"etcd.yml -t etcd_conf -l {site.hosts[-1]} {slow}", r"steps down after \d+ s without etcd")
    since = int(time.time())
    changes_everywhere(site, operator, "etcd-restart.yml", "pid")
    holds(site, [postgres.primary(site)], f"journalctl -u patroni -S @{since} | grep 'PAUSE.*the leader with the lock'")


@operation(1, needs=WITH_PATRONI)
def remove_while_a_client_cannot_follow(site: Site, operator: Operator) -> None:
    """The member stays: a unit would stop PostgreSQL, ssh to a Patroni fails, or the inventory lacks it."""
    (first, second), before, removal = site.databases, must(site.ask("member list")), f"etcd-rm.yml -l {site.hosts[-1]}"
    overrides(site, second, "patroni", "KillMode=control-group")
    operator.fails(removal, f"Patroni on {second} has to restart, but its unit would stop PostgreSQL")
    overrides(site, second, "patroni", None)
    operator.request("etcd-clients.yml")
    with edited(site, "pg_seq: 1,", r"\g<0> ansible_port: 9,"):
        operator.fails(removal, f"Patroni on {first} runs, but cannot be updated")
    with edited(
        site,
        r"^( *).*pg_role: replica.*\n",
        rf"\g<0>\1third: {{ pg_seq: 3, pg_role: replica, ansible_host: {second}, ansible_port: 9 }}\n",
    ):
        operator.shows("etcd-clients.yml", "third is unreachable, so its Patroni was not updated")
    with edited(site, r"(?s)^pgsql:.*", ""):
        operator.shows("status", f"Patroni at {first} .* was not checked")
        operator.refuses(removal, rf"Patroni at {first} \(/pg/pg-test/members/pg-test-1\) cannot be updated")
        operator.refuses("etcd-cert.yml -e etcd_cert=ca", f"Patroni on {first}, {second} would not get the new CA")
    expect(site.ask("member list").stdout == before, "the members have changed")


@operation(1, needs=WITH_PATRONI)
def remove_killed_in_the_pause(site: Site, operator: Operator) -> None:
    operator.interrupt(removal := f"etcd-rm.yml -l {site.hosts[-1]}", lambda: postgres.is_paused(site))
    expect(postgres.is_paused(site), "the kill has missed the pause")
    operator.request(removal)
    expect(
        postgres.is_resumed(site) and site.hosts[-1] not in site.ask("member list").stdout,
        "the pause or the member is still there",
    )
    operator.request(f"etcd-add.yml -l {site.hosts[-1]}")


@operation(1, needs=WITH_PATRONI, moves_primary=True)
def reboot_with_databases(site: Site, operator: Operator) -> None:
    """The primary changes once. The application's host is not rebooted."""

    def timeline() -> int:
        return int(
            postgres.sql(site, postgres.primary(site), "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"), 16
        )

    (_, leader, follower), old, new, first = site.hosts, postgres.primary(site), postgres.replica(site), timeline()
    hosts, script = [leader, follower, old, new], "cat /proc/sys/kernel/random/boot_id"
    boots = site.run(hosts, script).split()
    site.make_leader(leader)
    operator.shows(f"reboot {' '.join(hosts)}", f"order of the reboots: {new}, {follower}, {old}, {leader}")
    for host in hosts:
        site.lab.hang_up(host)
    expect(set(boots).isdisjoint(site.run(hosts, script).split()), "a host has not rebooted")
    expect(
        postgres.leads(site, new) and postgres.streams(site) and timeline() == first + 1,
        "the primary has not changed exactly once",
    )


@operation(1, needs=WITH_PATRONI, moves_primary=True)
def drain(site: Site, operator: Operator) -> None:
    """The hosts of the primary and of etcd's leader are out of service at the same time, and come back."""
    old, new, member = postgres.primary(site), postgres.replica(site), site.hosts[-1]
    if not soon(lambda: postgres.may_take_over(site)):
        raise Ending("stuck", "Patroni chooses no synchronous replica")
    site.make_leader(member)
    for host in old, member:
        operator.request(f"drain {host}")
    holds(site, [old, member], "! pgrep -x 'postgres|patroni|vip-manager|etcd'")
    expect(postgres.leads(site, new) and postgres.takes_orders(site), f"{new} does not serve the application")

    for host in member, old:
        operator.request(f"undrain {host}", may_be_killed=False)
    expect(postgres.leads(site, new) and postgres.streams(site), f"{old} is no replica of {new}")


@operation(1, needs=WITH_PATRONI)
def reboot_without_a_successor(site: Site, operator: Operator) -> None:
    """The replica has a tag, and then lags."""

    def is_tagged() -> bool:
        return '"nofailover":true' in value_of(site, f"/pg/pg-test/members/{postgres.name(site, replica)}")

    replica, file = postgres.replica(site), site.patroni_file
    site.run(
        [replica], f"cp -p {file} untagged; echo 'tags: {{ nofailover: true }}' >>{file}; systemctl reload patroni"
    )
    soon(is_tagged)
    operator.refuses("etcd-reboot.yml", "no replica to take over .*has the tag nofailover")
    site.run([replica], f"cp -p untagged {file}; systemctl reload patroni")
    soon(lambda: not is_tagged())
    receiver = postgres.sql(site, replica, "select pid from pg_stat_wal_receiver")
    site.run([replica], f"kill -STOP {receiver}")
    must(
        postgres.ask(site, postgres.primary(site), "select pg_logical_emit_message(true, 'lag', repeat('x', 5000000))")
    )
    status_comes(operator, lambda printed: "MiB behind" in printed)
    operator.refuses("etcd-reboot.yml", "no replica to take over .*bytes behind|does not replicate")
    site.run([replica], f"kill -CONT {receiver}")
    status_comes(operator, lambda printed: "behind" not in printed)


@operation(1, needs=WITH_PATRONI)
def report_a_pause_and_a_dead_patroni(site: Site, operator: Operator) -> None:
    replica = postgres.replica(site)
    operator.shows(
        "status",
        f"{postgres.primary(site)} +leader +[0-9.]+ +running, has the virtual IP",
        f"{replica} +replica +[0-9.]+ +running$",
    )
    operator.request(module(site, "state=paused"))
    operator.shows("status", "pg-test, PAUSED", "a run has paused it", status=10)
    operator.request(module(site, "state=resumed"))
    overrides(site, replica, "patroni", "Restart=no")
    site.run([replica], f"kill -9 {postgres.process(site, replica)}; sleep 1")
    overrides(site, replica, "patroni", None)
    operator.fails("etcd-verify.yml", f"is healthy, but patroni is not running on {replica}")
    operator.refuses("etcd-reboot.yml", "cannot reboot: patroni is not running")
    operator.shows("status", f"patroni is not running on {replica}", "^ *quorate run ", status=10)
    operator.obey(re.findall("quorate run .*", operator.printed)[0])
    operator.request("etcd-verify.yml")
    operator.shows("status")


@operation(1, needs=WITH_PATRONI)
def repair_clients(site: Site, operator: Operator) -> None:
    """A Patroni that hangs is restarted, and files that a run has left unread are read."""
    replica, files = postgres.replica(site), f"{site.patroni_file} /etc/default/vip-manager.yml"
    before = postgres.process(site, replica)
    site.run(
        [replica],
        f"kill -STOP {before} $(systemctl show -P MainPID vip-manager); ip address add {VIRTUAL_IP}/24 dev {site.interface}",
    )
    twice(site, operator, "etcd-clients.yml")
    expect(postgres.process(site, replica) != before, "Patroni still hangs")
    site.run([replica], f"touch {files}")
    operator.shows("etcd-clients.yml", f"{replica} .*changed=2 ", f"{postgres.primary(site)} .*changed=0 ")
    operator.again("etcd-clients.yml")


@operation(1, needs=WITH_PATRONI, moves_primary=True)
def leave_stopped_clients_alone(site: Site, operator: Operator) -> None:
    replica = postgres.replica(site)
    site.run([replica], f"systemctl stop patroni vip-manager; touch {site.patroni_file} /etc/default/vip-manager.yml")
    operator.again("etcd-clients.yml")
    holds(site, [replica], "! systemctl is-active patroni vip-manager")
    site.run([replica], "systemctl start patroni vip-manager")
    expect(soon(lambda: postgres.streams(site)), "the replica does not come back")


@operation(1, needs=WITH_PATRONI)
def clone_without_keys_of_hosts(site: Site, operator: Operator) -> None:
    """It has the CA."""

    def keys() -> set[str]:
        return {site.run([member], "cksum $TLS/server.key"), site.run([database], "cksum /etc/patroni/tls/patroni.key")}

    member, database = site.hosts[1], site.databases[0]
    before, of_member, of_database = keys(), f"files/pki/etcd/{member}.key", f"files/pki/patroni/{database}.key"
    must(site.lab.shell(f"rm {of_member} {of_database}"))
    operator.refuses("etcd-sync.yml", f"{of_member}, {of_database}.*--allow new-keys")
    operator.refuses("etcd.yml -t etcd_cert", of_member)
    operator.refuses("pgsql.yml -t pg_cert", of_database)
    expect(keys() == before and not (site.lab.project / of_member).exists(), "a refusal has made a key")
    for words in "etcd-cert.yml -e pki_new_keys=true", "etcd-secrets.yml":
        operator.request(words)
    expect(keys().isdisjoint(before), "a host has its old key")


@operation(1, needs=WITH_PATRONI)
def pause_and_wait(site: Site, operator: Operator) -> None:
    """A pause ends by itself, unless it is an operator's."""
    operator.shows(module(site, "state=paused resume_after=8"), "pg-test stays paused")
    expect(
        postgres.is_paused(site) and soon(lambda: postgres.is_resumed(site)), "the pause has not begun, or does not end"
    )
    before = postgres.process(site, site.databases[0])
    must(postgres.patronictl(site, "pause --wait"))
    for words in module(site, "state=working restart=true"), "etcd-restart.yml":
        operator.request(words)
        expect(postgres.is_paused(site), "it has ended the operator's pause")
    expect(postgres.process(site, site.databases[0]) != before, "Patroni has not restarted")
    must(postgres.patronictl(site, "resume --wait"))


@contextmanager
def paused_by_a_run(site: Site, operator: Operator, argument: str) -> Iterator[None]:
    waiting = site.lab.work / "waiting"
    pause = f"etcd_patroni: {{ hosts: {site.databases}, state: paused, {argument} }}"
    words = playbook(
        site, site.client, pause, f"{{ wait_for: {{ path: {waiting}, state: absent }}, delegate_to: localhost }}"
    )
    waiting.touch()
    with ThreadPoolExecutor() as pool:
        running = pool.submit(operator.shows, words)
        try:
            expect(soon(lambda: postgres.is_paused(site)), "the pause has not begun")
            yield
        finally:
            waiting.unlink()
    running.result()


@operation(1, needs=WITH_PATRONI)
def pause_until_a_member_stops(site: Site, operator: Operator) -> None:
    site.make_leader(member := site.hosts[-1])
    with paused_by_a_run(site, operator, f"member: {member}"):
        site.run(site.databases, "systemctl stop quorate-resume-patroni.timer")
        site.run([member], "systemctl stop etcd")
        expect(soon(lambda: postgres.is_resumed(site)), "the pause does not end")
        site.run([member], "systemctl start etcd")


@operation(1, needs=WITH_PATRONI, moves_primary=True)
def pause_until_the_primary_dies(site: Site, operator: Operator) -> None:
    old, new = postgres.primary(site), postgres.replica(site)
    site.run([old], "sync")
    with paused_by_a_run(site, operator, "resume_after: 900"):
        # its host shows that it is down; with a host that does not answer, the pause stays
        site.run([old], "systemctl kill -s KILL patroni; systemctl stop patroni")
        if not soon(
            lambda: postgres.sql(site, new, "select pg_is_in_recovery()") == "f" and postgres.takes_orders(site), 120
        ):
            raise Ending("harm", "the replica does not take over")
    site.run([old], "systemctl start patroni")
    expect(soon(lambda: postgres.streams(site), 180), "the old primary does not come back as a replica")
    # without synchronous replication, a failover may lose the last row
    site.lab.write(site.client, {f"{APP}/rows": ""})
    operator.again("pgsql.yml")


@operation(1, needs=plain(origin="quorate", clients="pgsql"), moves_primary=True)
def restore_behind_patroni(site: Site, operator: Operator) -> None:
    """The snapshot has another primary, setting and password, and lacks vip-manager's revision. A database without Patroni gets its keys."""
    lag, password = int(time.time()), site.lab.project / "files/secrets/etcd-patroni"
    for words in "put /gone/db/initialize 7000000000000000001", """put /gone/db/config '{"ttl":2}'""":
        must(site.ask(words))
    operator.request("etcd-backup.yml -e etcd_backup_test=true", may_be_killed=False)
    snapshot = newest_snapshot(site)
    site.run([site.client], f"for n in $(seq 100); do {site.etcdctl(site.hosts[0])} put /later $n; done")
    must(site.ask("del --prefix /gone/"))
    must(postgres.patronictl(site, f"edit-config --force -s maximum_lag_on_failover={lag}"))
    postgres.judge(site, None)
    if password.exists():
        password.write_text(f"since-{lag}\n")
        operator.request("etcd-auth.yml", may_be_killed=False)
    if site.patroni_file == "/etc/ha.yml":
        # as right after an import, the hosts have no record of etcd's history
        site.run(site.databases, "rm -f /var/lib/quorate/ha")
    before = postgres.state(site)
    operator.request(restoring(site, snapshot))
    twice(site, operator, "etcd-clients.yml")
    time.sleep(12)
    if postgres.state(site) != before:
        raise Ending("harm", "PostgreSQL has restarted, or has another primary")
    expect(str(lag) in value_of(site, "/pg/pg-test/config"), "Patroni has lost its later setting")
    expect(
        value_of(site, "/gone/ --prefix").split() == ['{"ttl":2}', "7000000000000000001"],
        "a database without Patroni has other keys",
    )
    expect(not value_of(site, "/later"), "a later write is still there")
