"""An operator who only runs what Quorate prints, and the verdict from the client's side.

harm: a confirmed write is lost, or a neighbour or a file of others has changed.
untrue: status 0 while a member takes no write, an outage reported on a healthy cluster, or a printed command that fails.
stuck: not all members serve after three commands, although the data would allow it.
"""

import json
import re

import faults
from hosts import PASSWORD, Site, on, soon
from origins import adopt
from world import OPERATIONS

VALUES = [f"value-{key}" for key in range(10, 50)]


class Wrong(Exception):
    """The kind of the verdict, and what shows it."""


def ask(site: Site) -> tuple[bool, bool, str | None]:
    """Whether Quorate is content, whether it reports an outage, and its first cure. In a project, status comes first."""
    has_project = site.world.project != "none"
    if has_project:
        result = site.shell(f"quorate status{site.options} --json")
        steps = [step for it in json.loads(result.stdout or "{}").get("clusters", []) for step in it["next"] if not step["advice"]]
        site.transcript += [step["why"] for step in steps]
        cure = next((step["run"] for step in steps if step["run"] and "doctor" not in step["run"]), None)
        if result.returncode == 0 or cure:
            return result.returncode == 0, result.returncode in (2, 4), cure
    result = site.shell(f"quorate doctor --seconds 1{site.options if has_project else f' {site.hosts[0]}{site.user}'} --json")
    if result.returncode not in (0, 10):
        raise Wrong("stuck", "doctor cannot examine the cluster")
    # the load of the machine that runs the lab is no part of the world
    findings = [one for it in json.loads(result.stdout)["clusters"] for one in it["findings"] if one["kind"] in ("down", "full")]
    site.transcript += [one["cause"] for one in findings]
    return result.returncode == 0, bool(findings), next((one["command"] for one in findings if one["cures"]), None)


def obey(site: Site, command: str) -> None:
    """Runs a command, and confirms it if it asks for that."""
    if site.world.has_password and site.world.project == "none" and "quorate " in command:
        (site.work / ".login.yml").write_text(f"etcd_root_password: {PASSWORD}")
        command += f" -e @{site.work}/.login.yml"
    result = site.shell(command)
    if result.returncode == 10:
        result = site.shell("".join(re.findall(r"cd \S+ && ", command)) + result.stderr.splitlines()[-1])
    if result.returncode != 0:
        raise Wrong("untrue", f"`{command}` ends with {result.returncode}")


def operate(site: Site) -> None:
    event, consent = site.world.event, " -e etcd_allow_outage=true" * (len(site.hosts) < 3)
    if event == "restore":
        obey(site, f"quorate backup{site.options}")
        on(site.hosts[0], f"{site.etcdctl(site.hosts[0])} del /app/ --prefix")
        event += f" {max([*site.work.rglob('*.db'), *site.work.rglob('*.db.gz')])}"
    words = {"backup": "backup --test", "defrag": f"defrag --all{consent}", "restart": f"restart{consent}"}
    obey(site, f"quorate {words.get(event, event)}{site.options}")
    if not soon(site.all_write, 5):
        raise Wrong("untrue", "the operation has ended with 0, and a member takes no write")


def follow_advice(site: Site) -> None:
    has_data = site.world.event != "lost" or site.world.affected < len(site.hosts)
    for commands in range(4):
        is_healthy = soon(site.all_write, 15 if commands else 0)
        is_content, reports_outage, cure = ask(site)
        if is_healthy and reports_outage:
            raise Wrong("untrue", "an outage is reported, and all members take writes")
        if is_content and not soon(site.all_write, 3):
            raise Wrong("untrue", "status 0, and a member takes no write")
        if is_healthy or is_content or not has_data:
            return
        if not cure or commands == 3:
            raise Wrong("stuck", f"a member takes no write after {commands} commands")
        obey(site, cure)


def of_others(site: Site) -> list[str]:
    files = f"sha256sum {' '.join(sorted(site.files))} </dev/null || true"
    neighbour = f"systemctl show -p MainPID etcd-events; etcdctl --endpoints={site.hosts[0]}:2479 get / --prefix"
    return [on(host, files + f"; {neighbour}" * (site.world.beside == "cluster")).stdout for host in site.hosts]


def judge(site: Site) -> None:
    before = of_others(site)
    try:
        if not adopt(site):
            raise Wrong("stuck", "the cluster cannot be imported")
        if site.world.event in OPERATIONS:
            operate(site)
        elif site.world.event != "none":
            faults.inject(site)
        follow_advice(site)
    finally:
        if of_others(site) != before:
            raise Wrong("harm", "a neighbour or a file of others has changed")
    # no fault here destroys the last copy of a write, unless it destroys all data
    for host in filter(site.writes, site.hosts):
        if site.values(host) != VALUES:
            raise Wrong("harm", f"{host} lacks confirmed writes")
