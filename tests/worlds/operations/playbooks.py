"""The owner's own playbooks and commands, which use the modules and meet the guard."""

from pathlib import Path

from hosts import Site
from inventory import edited, line_of
from lab import must
from person import Operator
from world import Ending

from .common import (
    THREE,
    THREE_ALONE,
    changes_everywhere,
    expect,
    forget_writes,
    holds,
    is_ours,
    one_after_another,
    operation,
)


def playbook(site: Site, hosts: str, *tasks: str, name: str = "own") -> str:
    """Writes a playbook with tasks in YAML, and returns the words that play it."""
    (site.lab.project / f"{name}.yml").write_text(
        f"- hosts: {hosts}\n  gather_facts: false\n  tasks:\n" + "".join(f"    - {task}\n" for task in tasks)
    )
    return f"play {name}.yml"


@operation(1, needs=THREE_ALONE)
def modules(_: Site, operator: Operator) -> None:
    operator.request(f"play {Path(__file__).with_name('modules.yml')}")


@operation(1, needs=lambda world: world.has_pods and world.has_tls and world.has_project)
def ask_after_the_planner(site: Site, operator: Operator) -> None:
    """The project has no keys, so a task that reuses the planner's observation would lack those from the Secrets."""
    tasks = (
        "etcd_plan: { request: sync, hosts: [], allow_destroy: 1, show: false, pause: false }",
        "{ etcd_info: { recent: true }, register: now }",
        "assert: { that: now.why | length == now.members | length, fail_msg: '{{ now.why }}' }",
    )
    expect(not list(site.lab.project.glob("files/pki/**/*.key")), "the project has keys")
    operator.request(playbook(site, "etcd", *tasks))


@operation(1, needs=lambda world: is_ours(world) and world.can_lose_one)
def restart_ad_hoc(site: Site, operator: Operator) -> None:
    for forks in " -f 1", "":
        changes_everywhere(site, operator, f"run etcd{forks} -b -a 'systemctl restart etcd'", "pid")
        one_after_another(site)


@operation(1, needs=THREE_ALONE)  # a writer would lack a login, too
def restart_without_a_login(site: Site, operator: Operator) -> None:
    """Authentication is on, and the project lacks the operator's certificate."""
    site.ask("user add root:secret")  # it may exist
    for words in "user grant-role root root", "auth enable":
        must(site.ask(words))
    must(site.lab.shell("mkdir ../aside; mv files/pki/etcd/root.* ../aside"))
    operator.shows("run etcd -b -m systemd -a 'name=etcd state=restarted' -v", "is not locked against other runs")
    must(site.lab.shell("mv ../aside/* files/pki/etcd; rmdir ../aside"))
    operator.request(f"run {site.client} -m etcd_auth -a state=disabled")


@operation(1, needs=THREE)
def stop_of_two(site: Site, operator: Operator) -> None:
    """Both stay, although the first one alone could stop."""
    before = site.run(site.hosts, "pid")
    operator.refuses(
        playbook(
            site, "etcd", f"""{{ shell: systemctl stop etcd, when: "inventory_hostname != '{site.hosts[-1]}'" }}"""
        ),
        r"refused\[G0102\]",
    )
    expect(site.run(site.hosts, "pid") == before, "a member was stopped")


@operation(1, needs=THREE)
def other_package_beside_a_stopped_member(site: Site, operator: Operator) -> None:
    site.run(site.hosts[-1:], "systemctl stop etcd")
    operator.request(f"run {site.client} -b -a 'apt-get upgrade -y curl'")
    site.run(site.hosts[-1:], "systemctl start etcd")


@operation(1, needs=THREE_ALONE)
def rebuild_by_own_playbook(site: Site, operator: Operator) -> None:
    """As with Pigsty's role: the purge is in a file of tasks, and one host was purged before."""
    purge = "systemctl stop etcd; rm -rf /data/etcd/*"
    site.run(site.hosts[-1:], purge)
    (site.lab.project / "purge.yml").write_text(f"- {{ shell: '{purge}; exit 0', ignore_errors: true }}\n")
    playbook(
        site,
        "etcd",
        "import_tasks: purge.yml",
        "lineinfile: { path: /etc/etcd/etcd.conf, regexp: '^initial-cluster-state:', line: 'initial-cluster-state: new' }",
        "systemd: { name: etcd, state: restarted, enabled: true, daemon_reload: true }",
    )
    command = "../ansible-playbook own.yml -e etcd_safeguard=false"
    result = operator.type(f"ln -sf $(command -v quorate) ../ansible-playbook && {command}")
    if result.returncode != 0 or 'stops all members of cluster "etcd"' not in operator.printed:
        raise Ending("untrue", "the playbook fails, or the guard does not announce what it does")
    forget_writes(site)
    # nothing tells this from an accident, so the snapshots are kept until the owner has confirmed it
    operator.request("backup --accept-data")


@operation(1, needs=THREE)
def start_without_data_by_own_playbook(site: Site, operator: Operator) -> None:
    """A unit of others would start without its data, and the member would vote as if it were new."""
    host = site.hosts[-1]
    site.run(
        [host],
        r"""cd /etc/systemd/system; rm -r etcd.service*
        printf '[Service]\nUser=etcd\nExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf\n' >etcd.service; systemctl daemon-reload""",
    )
    tasks = (
        "service: { name: etcd, state: stopped }",
        "file: { path: /data/etcd/member, state: absent }",
        "service: { name: etcd, state: started }",
    )
    operator.fails(playbook(site, host, *tasks), r"refused\[G0122\]")
    holds(site, [host], "! systemctl is-active etcd")
    operator.request(f"etcd-replace.yml -l {host}")


@operation(1, needs=THREE)
def two_runs_at_a_time(site: Site, operator: Operator) -> None:
    """The second one is refused, but does not wait for the lease of a run that is dead."""

    def meets_the_lock() -> bool:
        return (site.lab.project / "held").exists() and bool(
            operator.fails(second, "another run is working on cluster", "held by .*process")
        )

    second = playbook(site, site.hosts[1], "etcd_lock: { timeout: 1 }", name="second")
    note = "{ file: { path: '{{ playbook_dir }}/held', state: touch }, delegate_to: localhost }"
    operator.interrupt(playbook(site, site.client, "etcd_lock:", note, "pause: { minutes: 2 }"), meets_the_lock)
    operator.request(second)


@operation(1, needs=THREE, spares=1, interrupts=True)
def wait_for_a_learner_without_voters(site: Site, operator: Operator) -> None:
    new, stopped = site.spares[-1], site.hosts[1:]
    with edited(site, line_of(site.hosts[-1]), rf'\g<0>\1"{new}": {{ etcd_seq: 30 }}\n'):
        site.run(stopped, "systemctl stop etcd")
        either = f"({'|'.join(stopped)})"
        operator.fails(
            f"run {new} -m etcd_health -a 'expect=learner timeout=86400'",
            f"not running on {either}, {either}",
            "quorate sync",
        )
    operator.request("sync")
