"""Plans that are saved, or that a person carries out."""

import re
import shlex

from hosts import Site
from inventory import set_variables
from lab import wait_for
from person import Operator
from world import plain

from .common import CONVERGE, OURS, REBUILD, THREE, changes_everywhere, expect, holds, is_ours, operation

THINGS = r"""
- hosts: etcd
  gather_facts: false
  become: true
  tasks:
    - user: { name: keeper, system: true, shell: /usr/sbin/nologin }
    - file: { path: "/srv/a b", state: directory, owner: keeper, mode: "0750" }
    - copy: { dest: "/srv/a b/it's", content: "one\n$HOME `date`\nEND\n", mode: "0640", owner: keeper }
    - copy: { dest: /etc/hostname.old, content: "{{ inventory_hostname }}" }
    - lineinfile: { path: /etc/motd, line: "keep quorum", create: true }
    - file: { src: "/srv/a b", dest: /srv/link, state: link }
    - file: { path: /etc/issue.net, state: absent }
    - command: { argv: [cp, "/srv/a b/it's", /srv/copied], creates: /srv/copied }
    - copy: { dest: /etc/systemd/system/beside.service, content: "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n" }
    - systemd: { name: beside, state: started, enabled: true, daemon_reload: true }
"""


def runs_with_timeout(site: Site, milliseconds: int) -> None:
    site.election_ms = milliseconds
    holds(
        site,
        site.hosts,
        f"[ /proc/$(pid) -nt /etc/etcd/etcd.conf ] && grep 'election-timeout: {milliseconds}' /etc/etcd/etcd.conf",
    )


@operation(1, needs=is_ours, has_steps=True)
def change_a_setting(site: Site, operator: Operator) -> None:
    set_variables(site, etcd_election_timeout=2000)
    changes_everywhere(site, operator, "etcd-sync.yml", "pid")
    runs_with_timeout(site, 2000)
    operator.shows("status")


@operation(1, needs=plain(**OURS | {"origin": "quorate|quorate-containers"}, clients="none|writer"))
def plan_a_start(site: Site, operator: Operator) -> None:
    """The plan for a stopped member has its start, and no restart after it."""
    holds(site, site.hosts[-1:], "stop")
    starts = re.findall("~ etcd : (Start|Restart) etcd", operator.shows("plan sync --out ../start.json"))
    expect(starts == ["Start"], f"the plan has {starts}")
    operator.shows("play --plan ../start.json")
    operator.shows("status")


@operation(1, needs=THREE, changes="/srv/|keeper|beside|motd|issue.net|hostname.old")
def plans_by_hand(site: Site, operator: Operator) -> None:
    """A person runs the script of a plan on each host. That leaves nothing to do for the playbook."""
    (site.lab.project / "things.yml").write_text(THINGS)
    expect(
        operator.shows(f"plan playbooks/{REBUILD} --as-shell").count("systemctl start etcd") == 3,
        "the script of a rebuild lacks a start",
    )
    set_variables(site, etcd_election_timeout=3000)
    for playbook in "things.yml", f"playbooks/{CONVERGE}":
        scripts = re.split(
            r"(?m)^##### (\S+)\n", operator.type(operator.addressed(f"plan {playbook} --as-shell")).stdout
        )
        for host, script in zip(scripts[1::2], scripts[2::2], strict=True):
            if host in site.hosts:
                holds(site, [host], f"sh -c {shlex.quote(script)}")
                wait_for("the members", site.try_writes)
        operator.shows(f"plan {playbook} --exit-code")
    runs_with_timeout(site, 3000)
    operator.shows("status")
