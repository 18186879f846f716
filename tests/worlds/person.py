"""The operator, who knows nothing about the fault: asks `status` and `doctor`, runs what they print, and confirms when asked.

Each command that the operator runs is taken from the text for people. JSON only helps to leave out what a person would: mere
recommendations, and findings about the machine that runs the lab.
"""

import json
import os
import re
import shlex
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import reports
import witness
from access import SUDO_PASSWORD
from audit import Audit
from hosts import PASSWORD, Site
from kills import INTERRUPTED, KILLED, killing
from lab import HERE, Result, must
from reports import PENDING, Answer
from world import Ending, Event

# The load of the machine that runs the lab is no part of a world.
OF_THE_MACHINE = (
    "busy-disk",
    "slow-disk",
    "disk-hangs",
    "busy-cpu",
    "cpu-steal",
    "overloaded",
    "paused",
    "swap",
    "elections",
)
# For these faults, and for `finds=nothing`, doctor needs its usual time.
MEASURED = ("packets-lost", "disk-busy")
# The limits of etcd-check.yml that a busy machine would exceed are wide.
STRICT_CHECK = "etcd-check.yml -e etcd_check_fail=true -e etcd_check_fsync=60 -e etcd_check_skew=20"


def has_crashed(result: Result) -> bool:
    """A panic, a signal, the time limit of the controller, or a program that does not start. 255 is a failure of ssh."""
    is_status_of_crash = result.returncode < 0 or result.returncode == 101 or 124 <= result.returncode < 255
    return is_status_of_crash or bool(re.search("thread '.*'.* panicked at", result.stdout + result.stderr))


class Operator:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.audit = Audit(site)
        self.event = Event()
        self.kill = "never"  # the kill that is still to come
        self.lacks_keys = False
        # in this event
        self.typed: list[str] = []  # all commands
        self.obeyed: list[str] = []  # those that were to change something, and have succeeded
        self.previews: list[str] = []  # those that were confirmed
        self.printed = ""  # by the last command
        self.options = site.login + " -i inventories/prod" * (site.world.project == "folder")
        if site.world.has_password and not site.world.has_pods:
            (site.lab.work / "login.yml").write_text(f"etcd_root_password: {PASSWORD}")
            self.options += " -e @../login.yml"

    def begin(self, event: Event) -> None:
        self.event, self.kill = event, event.killed
        self.typed, self.obeyed, self.previews = [], [], []

    def type(self, command: str, wrapped: str = "", is_killed: bool = False) -> Result:
        self.typed.append(command)
        began = time.monotonic()
        # a saved plan has the rights of the command that was planned
        with self.audit.watching(self.obeyed[-1] if " --plan " in command and self.obeyed else command):
            result = self.site.lab.shell(wrapped or command)
        self.printed = result.stderr if command.endswith("--json") else result.stdout + result.stderr
        self.site.transcript.append(
            f"$ {command}\n{self.printed[-3000:]}[{result.returncode} after {time.monotonic() - began:.0f} s]"
        )
        if has_crashed(result) and not (is_killed and result.returncode in (*KILLED, INTERRUPTED)):
            raise Ending("untrue", f"`{command}` has crashed, with the status {result.returncode}")
        return result

    def known_hosts(self) -> str:
        """One host is enough, unless its member list lacks a host, or has addresses that the controller cannot reach."""
        needs_all = self.site.world.network == "second" or self.event.event == "removed"
        return ",".join(self.site.hosts + self.site.learners) if needs_all else self.site.hosts[0]

    def which_cluster(self) -> str:
        url = (
            "http://localhost:2380"
            if self.site.world.origin == "clients-only"
            else self.site.peer_url(self.site.hosts[0])
        )
        return f" --peer-url {url}" * (self.site.world.beside == "cluster")

    def adopt(self) -> None:
        site, world = self.site, self.site.world
        if world.has_project and not world.is_by_quorate:
            if (
                self.type(
                    f"quorate import{site.selection or f' {site.client}'}{site.login}{self.which_cluster()} -o {site.inventory}"
                ).returncode
                != 0
            ):
                raise Ending("stuck", "the cluster cannot be imported")
        if world.project == "folder":
            # its host is off, so a command that takes the wrong environment fails
            staging = "etcd: { hosts: { 10.79.0.77: { etcd_seq: 1 } }, vars: { etcd_cluster: etcd } }"
            must(site.lab.shell(f"mkdir inventories/staging && echo '{staging}' >inventories/staging/hosts.yml"))
        if world.project == "clone":
            must(site.lab.shell("mkdir -p files; mv files ../keys"))
            self.lacks_keys = True

    def fetch_keys(self) -> None:
        """A clone gets them from a colleague, until the next event."""
        must(self.site.lab.shell("cp -a ../keys/. files"))
        self.lacks_keys = False

    def return_keys(self) -> None:
        if self.site.world.project == "clone" and not self.lacks_keys:
            must(self.site.lab.shell("rm -rf files/pki"))
            self.lacks_keys = True

    def listed(self, command: str, name: str) -> list[dict[str, Any]]:
        """A list of all clusters in the JSON of a command."""
        result = self.type(f"{command} --json")
        try:
            return [entry for cluster in json.loads(result.stdout)["clusters"] for entry in cluster[name]]
        except (ValueError, KeyError) as error:
            raise Ending("untrue", f"`{command} --json` prints no `{name}`: {error}") from error

    def status(self) -> Answer:
        answer = reports.of_status(self.type(command := self.addressed("status")))
        if answer.cure and len(answer.advice) > 1 and not answer.reports_outage:
            steps = self.listed(command, "next")
            optional = {step["run"] for step in steps if step["advice"]} - {
                step["run"] for step in steps if not step["advice"]
            }
            answer.advice = [one for one in answer.advice if one.command not in optional]
        return answer

    def check(self) -> Answer:
        return reports.of_check(self.type(self.addressed(STRICT_CHECK)))

    def examination(self) -> str:
        hosts = "" if self.site.world.has_project else self.site.selection or f" {self.known_hosts()}"
        haste = " --seconds 1" * (self.event.event not in MEASURED and self.event.finds != "nothing")
        return f"quorate doctor{hosts}{haste}{self.options}"

    def findings(self) -> list[dict[str, Any]]:
        """Doctor's, with their codes."""
        ignored = set(OF_THE_MACHINE) - {"elections" if self.event.finds == "nothing" else self.event.finds}
        return [finding for finding in self.listed(self.examination(), "findings") if finding["code"] not in ignored]

    def doctor(self) -> Answer:
        answer = reports.of_doctor(self.type(self.examination()))
        if any(one.kind == "slow" for one in answer.advice):
            real = [reports.lasting(finding["command"]) for finding in self.findings()]
            answer.advice = [one for one in answer.advice if one.kind != "slow" or reports.lasting(one.command) in real]
            answer.is_content = not answer.advice
        return answer

    def addressed(self, words: str) -> str:
        """The whole command. If the first word is the name of a playbook of the project, it is played."""
        words = re.sub(r"^[\w-]+\.yml", r"play playbooks/\g<0>", words)
        hosts = self.site.selection or f" --host {self.known_hosts()}{self.which_cluster()}"
        return f"quorate {words}{hosts * (not self.site.world.has_project)}{self.options}"

    def request(self, words: str, may_be_killed: bool = True) -> None:
        """Runs an operation that the owner wants."""
        command = self.addressed(words)
        self.obey(self.planned(command) if may_be_killed and self.event.via == "plan" else command, may_be_killed)

    def planned(self, command: str) -> str:
        """Saves the plan of a command, and returns the command that does only what it has. No plan has the values of `-e`."""

        def state() -> witness.Picture:
            return witness.at_rest(self.site) | {
                ("the cluster", "its members"): self.site.ask("--command-timeout=1s member list").stdout
            }

        before = state()
        result = self.type(planning := re.sub("^quorate( play)?", "quorate plan --brief --out ../plan.json", command))
        if confirmation := re.search(r"To carry out these steps:( -e \S+)", self.printed):
            return self.planned(command + confirmation[1])
        if result.returncode != 0 or not re.search(self.event.says, self.printed, re.DOTALL):
            raise Ending(
                "untrue",
                f"`{planning}` ends with {result.returncode}, and the line expects that it says {self.event.says}",
            )
        if changed := witness.differences(before, state()):
            raise Ending("untrue", f"`{planning}` has changed {changed}")
        self.obeyed.append(command)
        self.previews.append(self.printed)
        given, password = (
            "".join(re.findall(rf" {option} (?:'[^']*'|\S+)", command)) for option in ("-e", "--become-password-file")
        )
        return (
            re.sub("( -e …)+", lambda _: given, "".join(re.findall("`(quorate play --plan .*)`", self.printed)[-1:]))
            + password
        )

    def again(self, words: str) -> None:
        self.repeat(self.addressed(words))

    def repeat(self, command: str) -> None:
        """Runs a command that has nothing left to do."""
        before = witness.at_rest(self.site, is_healthy=True)
        self.obey(command, may_be_killed=False)
        before.pop(("the cluster", "its revision"), None)  # the lock of a run is a key
        changed = witness.differences(before, witness.at_rest(self.site, is_healthy=True))
        if changed or re.search("changed=[1-9]", self.printed):
            raise Ending(
                "untrue", f"`{command}` had nothing to do, and has changed {changed or 'something, as it says'}"
            )

    def obey(self, command: str, may_be_killed: bool = True) -> None:
        if not re.match(r"(quorate|ssh|\./[\w-]+\.yml)( |$)", command):
            raise Ending("stuck", f"`{command}` is no command for the hosts")
        for _ in range(3):
            before = witness.at_rest(self.site)
            result = self.run(command, may_be_killed)
            if result.returncode == 0:
                # the lock of a killed run stays until its lease ends
                is_checked = re.match("quorate (add|replace) ", command) and self.event.killed == "never"
                if is_checked and self.site.ask("get quorate/lock").stdout:
                    raise Ending("untrue", f"`{command}` has left its lock")
                self.obeyed.append(command)
                return
            printed = result.stdout + result.stderr
            if self.lacks_keys and "into pki_dir. Nothing was changed" in printed:
                self.site.transcript.append("(the operator fetches the keys)")
                self.fetch_keys()
                continue
            offered = re.findall(r"^\s*(quorate .*)", printed, re.MULTILINE)
            if result.returncode != PENDING or not offered:
                break
            if "--yes" not in command and (changed := witness.differences(before, witness.at_rest(self.site))):
                raise Ending("untrue", f"the preview of `{command}` has changed {changed}")
            self.previews.append(printed)
            command = offered[-1]
        raise Ending("untrue", f"`{command}` ends with {result.returncode}")

    def run(self, command: str, may_be_killed: bool) -> Result:
        if command.startswith("ssh") and (self.site.world.access == "sudo-password" or "ssh -t" in command):
            return self.type(command, shlex.join(["python3", str(HERE / "terminal.py"), SUDO_PASSWORD, command]))
        if self.kill == "never" or not may_be_killed or not command.startswith("quorate"):
            return self.type(command)
        moment, _, later = self.kill.partition(",")
        result = self.type(command, killing(command, moment), is_killed=True)
        if result.returncode in KILLED:
            if later:
                self.kill = later
                return self.run(command, may_be_killed)
            result = self.type(command)
            if result.returncode != PENDING:
                self.kill = "never"
        return result

    def interrupt(self, words: str, moment: str | Callable[[], object], how: str = "KILL") -> None:
        """Kills a command at a moment of `killing`, or as soon as something holds, and does not run it again."""
        command = self.addressed(words)
        if isinstance(moment, str):
            result = self.type(command, killing(command, moment, how), is_killed=True)
        else:
            with ThreadPoolExecutor() as pool:
                running = pool.submit(self.type, command, f"echo $$ >../pid; exec {command}", is_killed=True)
                while not running.done() and not moment():
                    time.sleep(0.1)
                if not running.done():
                    os.kill(int((self.site.lab.work / "pid").read_text()), signal.Signals[f"SIG{how}"])
            result = running.result()
        if result.returncode not in (*KILLED, INTERRUPTED):
            raise Ending(
                "untrue" if result.returncode else "skipped",
                f"`{command}` has ended with {result.returncode} before its kill",
            )

    def shows(self, words: str, *patterns: str, status: int | None = 0) -> str:
        """The command prints all patterns, and ends with this status. `None` stands for any failure."""
        ended = self.type(command := self.addressed(words)).returncode
        if ended == 0 if status is None else ended != status:
            raise Ending("untrue", f"`{command}` ends with {ended}")
        if missing := [pattern for pattern in patterns if not re.search(pattern, self.printed, re.MULTILINE)]:
            raise Ending("untrue", f"`{command}` does not say: {missing[0]}")
        return self.printed

    def fails(self, words: str, *patterns: str) -> str:
        return self.shows(words, *patterns, status=None)

    def refuses(self, words: str, *patterns: str, may_write_keys: bool = False) -> str:
        """The command fails with these words, and changes no member's host."""
        before = witness.at_rest(self.site)
        printed = self.fails(words, *patterns)
        changed = witness.differences(before, witness.at_rest(self.site))
        if changed or re.search(r"^changed: \[[0-9.]*\]" if may_write_keys else "changed=[1-9]", printed, re.MULTILINE):
            raise Ending("untrue", f"`{words}` is refused, and has changed {changed or 'something, as it says'}")
        return printed
