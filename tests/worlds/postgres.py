"""PostgreSQL with Patroni and vip-manager on two hosts of their own, as pgsql.yml sets them up, and what an application sees of them."""

import re

import machines
import programs
from access import filter_hosts
from authority import sign_requests
from hosts import APP, VIRTUAL_IP, Site
from inventory import set_variables
from lab import Result, must, soon
from world import Ending

State = tuple[str, list[str]]


def set_up(site: Site) -> None:
    list_hosts(site)
    start(site)


def list_hosts(site: Site) -> None:
    site.databases = [site.add_machine(21), site.add_machine(22)]
    site.lab.up()
    machines.give_traits(site, site.databases)
    machines.describe(site)
    if site.world.access == "default-deny":
        filter_hosts(site)
    if site.world.has_defaults:
        programs.install_newest_clients(site.lab, site.databases)
    primary, replica = site.databases
    group = f"""
  children:
    pg-test:
      hosts:
        {primary}: {{ pg_seq: 1, pg_role: primary }}
        {replica}: {{ pg_seq: 2, pg_role: replica }}
      vars: {{ pg_cluster: pg-test }}
"""
    with (site.lab.project / site.inventory).open("a") as inventory:
        inventory.write(f"pgsql:{group}")
    # a short loop saves time, but its own faults have to meet the defaults
    has_outage = any(event.event.startswith("pg-") for event in site.world.events)
    set_variables(site, "pgsql", pg_vip_address=f"{VIRTUAL_IP}/24", **({} if has_outage else {"pg_loop_wait": 2}))
    sign_requests(site)


def start(site: Site) -> None:
    """An application writes a row twice a second."""
    result = site.lab.shell(f"quorate play playbooks/pgsql.yml -i {site.inventory}{site.login}")
    if result.returncode != 0 or not soon(lambda: streams(site)):
        raise Ending("stuck", f"PostgreSQL cannot be set up: {result.stdout[-3000:]}{result.stderr}")
    must(ask(site, site.databases[0], "create table orders (id bigint)"))
    psql = f"PGCONNECT_TIMEOUT=2 PGPASSWORD='{password(site)}' timeout 5 /usr/lib/postgresql/*/bin/psql -h {VIRTUAL_IP} -U postgres -qc"
    order = f'id=$(date +%s%N); {psql} "insert into orders values ($id)" && echo $id >>{APP}/rows'
    site.lab.write(site.client, {f"{APP}/application": f"while sleep 0.5; do {order}; done 2>/dev/null"})
    site.run([site.client], f"systemd-run -u application sh {APP}/application")
    site.probes["PostgreSQL"] = order


def password(site: Site) -> str:
    return must(site.lab.shell("cat $(find . -name pg-test-superuser)")).strip()


def ask(site: Site, host: str, query: str) -> Result:
    return site.lab.on(host, f'cd /; timeout 10 runuser -u postgres -- /usr/lib/postgresql/*/bin/psql -Atqc "{query}"')


def sql(site: Site, host: str, query: str) -> str:
    return ask(site, host, query).stdout.strip()


def patronictl(site: Site, words: str) -> Result:
    return site.lab.on(site.databases[0], f"timeout 60 patronictl -c {site.patroni_file} {words}")


def primaries(site: Site) -> list[str]:
    return [host for host in site.databases if sql(site, host, "select pg_is_in_recovery()") == "f"]


def primary(site: Site) -> str:
    """There has to be exactly one."""
    return " and ".join(primaries(site))


def replica(site: Site) -> str:
    return site.databases[primary(site) == site.databases[0]]


def name(site: Site, host: str) -> str:
    return f"pg-test-{site.databases.index(host) + 1}"


def process(site: Site, host: str) -> str:
    return site.run([host], "systemctl show -P MainPID patroni").strip()


def release(site: Site, host: str) -> list[int]:
    return programs.as_numbers(site.run([host], "patroni --version").split()[-1])


def programs_of(site: Site) -> str:
    """What a world runs, as the hosts name it."""
    script = (
        """. /etc/os-release; echo "Debian $VERSION_ID"; patroni --version; vip-manager --version | grep -m 1 version"""
    )
    debian, patroni, vip_manager = site.run(site.databases[:1], script).splitlines()
    is_release = site.run(site.hosts[:1], "readlink /proc/$(pid)/exe").startswith("/opt/etcd/")
    etcd = f"etcd {site.release(site.hosts[0])} ({programs.origin_of_archives() if is_release else 'a package'})"
    return f"{debian}, {etcd}, Patroni {patroni.split()[-1]}, vip-manager {vip_manager.split()[-1]}"


def state(site: Site) -> State | None:
    return (
        (primary(site), [sql(site, host, "select pg_postmaster_start_time()") for host in site.databases])
        if site.databases
        else None
    )


def streams(site: Site) -> bool:
    return site.ask("get /pg/pg-test/members/ --prefix").stdout.count('"state":"running"') == 2 and any(
        sql(site, host, "select state from pg_stat_replication") == "streaming" for host in site.databases
    )


def is_paused(site: Site) -> bool:
    return bool(re.search('"pause": ?true', site.ask("get /pg/pg-test/config").stdout))


def is_resumed(site: Site) -> bool:
    settings = site.ask("get /pg/pg-test/config").stdout
    return "loop_wait" in settings and "pause" not in settings


def holders(site: Site) -> list[str]:
    return [host for host in site.databases if f" {VIRTUAL_IP}/" in site.lab.on(host, "ip -br address").stdout]


def leads(site: Site, host: str) -> bool:
    return holders(site) == [host] and primary(site) == host


def takes_orders(site: Site) -> bool:
    return site.lab.on(site.client, site.probes["PostgreSQL"]).returncode == 0


def may_take_over(site: Site) -> bool:
    """After a restart of the replica or with a new etcd, Patroni needs a cycle to record it as synchronous."""
    is_synchronous = "synchronous_mode: true" in patronictl(site, "show-config").stdout
    return not is_synchronous or "Sync Standby" in patronictl(site, "list").stdout


def judge(site: Site, before: State | None) -> None:
    """After an operation, PostgreSQL has not restarted and is not paused. It can change its primary, and has all confirmed rows."""
    if before and (now := state(site)) != before:
        raise Ending("harm", f"the primary and the starts of PostgreSQL were {before}, and are {now}")
    if not is_resumed(site) or not leads(site, primary(site)):
        raise Ending("harm", "Patroni is paused, or the virtual IP is not only on the primary")
    successor = replica(site)
    if not soon(lambda: may_take_over(site)):
        raise Ending("harm", "Patroni chooses no synchronous replica")
    switched = patronictl(site, f"switchover pg-test --candidate {name(site, successor)} --force")
    if not soon(lambda: leads(site, successor) and takes_orders(site) and streams(site)):
        raise Ending(
            "harm", f"the application does not follow a switchover to {successor}: {switched.stdout}{switched.stderr}"
        )
    confirmed = set(site.run([site.client], f"cat {APP}/rows").split())
    if lost := confirmed - set(sql(site, successor, "table orders").split()):
        raise Ending("harm", f"PostgreSQL lacks {len(lost)} of {len(confirmed)} confirmed rows")
