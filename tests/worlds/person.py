"""The operator, who knows nothing about the fault: asks `status` and `doctor`, runs what they print, and confirms when asked."""

import json
import re
import shlex
import time
from dataclasses import dataclass, field

import witness
from access import SUDO_PASSWORD
from hosts import PASSWORD, Site
from lab import HERE, Result, must
from world import Ending, Event

PENDING = 10
# The load of the machine that runs the lab is no part of a world.
OF_THE_MACHINE = ("busy-disk", "slow-disk", "disk-hangs", "busy-cpu", "cpu-steal", "overloaded", "paused", "swap", "elections")
# For these, doctor needs its usual time.
MEASURED = ("packet-loss", "busy-disk", "nothing")


@dataclass
class Advice:
    text: str
    command: str
    cures: bool
    code: str = ""
    hosts: list[str] = field(default_factory=list)


@dataclass
class Answer:
    """Of `status` or `doctor`."""

    is_content: bool
    reports_outage: bool
    advice: list[Advice]
    commands: list[str]  # also those that are only recommended

    @property
    def cure(self) -> Advice | None:
        return next((one for one in self.advice if one.cures), None)


class Operator:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.event = Event()
        self.kill = "never"  # the kill that is still to come
        self.agreed: list[str] = []  # commands, and the previews that were confirmed
        self.printed = ""  # by the last command
        self.options = site.login + " -i inventories/prod" * (site.world.project == "folder")
        if site.world.has_password:
            (site.lab.work / "login.yml").write_text(f"etcd_root_password: {PASSWORD}")
            self.options += " -e @../login.yml"

    def type(self, command: str, wrapped: str = "") -> Result:
        began = time.monotonic()
        result = self.site.lab.shell(wrapped or command)
        self.printed = result.stderr if command.endswith("--json") else result.stdout + result.stderr
        self.site.transcript.append(f"$ {command}\n{self.printed[-3000:]}[{result.returncode} after {time.monotonic() - began:.0f} s]")
        return result

    def known_hosts(self) -> str:
        """One host is enough, unless its member list lacks a host, or has addresses that the controller cannot reach."""
        needs_all = self.site.world.network == "second" or self.event.event == "removed"
        return ",".join(self.site.hosts + self.site.learners) if needs_all else self.site.hosts[0]

    def which_cluster(self) -> str:
        url = "http://localhost:2380" if self.site.world.origin == "clients-only" else self.site.peer_url(self.site.hosts[0])
        return f" --peer-url {url}" * (self.site.world.beside == "cluster")

    def adopt(self) -> None:
        site, world = self.site, self.site.world
        if world.has_project and world.origin != "quorate":
            if self.type(f"quorate import {site.client}{site.login}{self.which_cluster()} -o {site.inventory}").returncode != 0:
                raise Ending("stuck", "the cluster cannot be imported")
        if world.project == "folder":
            # its host is off, so a command that takes the wrong environment fails
            staging = "etcd: { hosts: { 10.79.0.77: { etcd_seq: 1 } }, vars: { etcd_cluster: etcd } }"
            must(site.lab.shell(f"mkdir inventories/staging && echo '{staging}' >inventories/staging/hosts.yml"))
        if world.project == "clone":
            must(site.lab.shell("rm -rf files"))

    def status(self) -> Answer:
        result = self.type(f"{self.addressed('status')} --json")
        if not result.stdout:
            raise Ending("stuck", "status cannot examine the cluster")
        steps = [step for cluster in json.loads(result.stdout)["clusters"] for step in cluster["next"]]
        advice = [
            Advice(step["why"], step["run"] or "", bool(step["run"]) and "doctor" not in step["run"]) for step in steps if not step["advice"]
        ]
        self.site.transcript += [f"{one.text} -> {one.command}" for one in advice]
        return Answer(result.returncode == 0, result.returncode in (2, 4), advice, [step["run"] for step in steps if step["run"]])

    def check(self) -> list[str]:
        """The cures that `etcd-check.yml` names."""
        self.type(self.addressed("play playbooks/etcd-check.yml"))
        return re.findall(r'Next[^:\n]*: (quorate (?!doctor|status)[^";\n]*)', self.printed)

    def examination(self) -> str:
        hosts = "" if self.site.world.has_project else f" {self.known_hosts()}"
        haste = " --seconds 1" * (self.event.finds not in MEASURED)
        return f"quorate doctor{hosts}{haste}{self.options} --json"

    def doctor(self) -> Answer:
        ignored = set(OF_THE_MACHINE) - {"elections" if self.event.finds == "nothing" else self.event.finds}
        result = self.type(self.examination())
        if result.returncode not in (0, PENDING):
            raise Ending("stuck", "doctor cannot examine the cluster")
        findings = [finding for cluster in json.loads(result.stdout)["clusters"] for finding in cluster["findings"]]
        if bool(findings) != (result.returncode == PENDING):
            raise Ending("untrue", f"doctor has {len(findings)} findings, and ends with {result.returncode}")
        advice = [
            Advice(f"{found['cause']}; {found['condition'] or ''}", found["command"], found["cures"], found["code"], found["hosts"])
            for found in findings if found["code"] not in ignored
        ]
        self.site.transcript += [f"{one.code} {' '.join(one.hosts)}: {one.text} -> {one.command}" for one in advice]
        return Answer(not advice, any(found["kind"] == "down" for found in findings), advice, [found["command"] for found in findings])

    def addressed(self, words: str) -> str:
        hosts = "" if self.site.world.has_project else f" --host {self.known_hosts()}{self.which_cluster()}"
        return f"quorate {words}{hosts}{self.options}"

    def request(self, words: str, may_be_killed: bool = True) -> None:
        """Runs an operation that the owner wants."""
        self.obey(self.addressed(words), may_be_killed)

    def repeat(self, command: str) -> None:
        """Runs a command that has nothing left to do."""
        before = witness.at_rest(self.site, is_healthy=True)
        self.obey(command, may_be_killed=False)
        before.pop(("the cluster", "its revision"), None)  # the lock of a run is a key
        changed = witness.differences(before, witness.at_rest(self.site, is_healthy=True))
        if changed or re.search("changed=[1-9]", self.printed):
            raise Ending("untrue", f"`{command}` had nothing to do, and has changed {changed or 'something, as it says'}")

    def obey(self, command: str, may_be_killed: bool = True) -> None:
        if not re.match("(quorate|ssh) ", command):
            raise Ending("stuck", f"`{command}` is no command for the hosts")
        for _ in range(3):
            before = witness.at_rest(self.site)
            result = self.run(command, may_be_killed)
            if result.returncode == 0:
                self.agreed.append(command)
                return
            printed = result.stdout + result.stderr
            offered = re.findall(r"^\s*(quorate .*)", printed, re.MULTILINE)
            if result.returncode != PENDING or not offered:
                break
            if "--yes" not in command and (changed := witness.differences(before, witness.at_rest(self.site))):
                raise Ending("untrue", f"the preview of `{command}` has changed {changed}")
            self.agreed.append(printed)
            command = offered[-1]
        raise Ending("untrue", f"`{command}` ends with {result.returncode}")

    def run(self, command: str, may_be_killed: bool) -> Result:
        if command.startswith("ssh") and self.site.world.access == "sudo-password":
            return self.type(command, shlex.join(["python3", str(HERE / "terminal.py"), SUDO_PASSWORD, command]))
        if self.kill == "never" or not may_be_killed or not command.startswith("quorate"):
            return self.type(command)
        at_step = f"""while read -r line; do echo "$line"; [[ $line != 'step {self.kill}:'* ]] || kill -9 $$; done"""
        killing = f"exec {command} > >({at_step})" if self.kill.isdigit() else f"timeout --foreground -s KILL {self.kill} {command}"
        result = self.type(command, killing)
        if result.returncode in (-9, 137):
            result = self.type(command)
            if result.returncode != PENDING:
                self.kill = "never"
        return result
