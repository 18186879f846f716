"""Lets an event happen, lets the operator follow the advice, and judges the result from the client's side.

harm: an acknowledged write is lost, a neighbour or a file of others has changed, or an operation has broken a client.
untrue: status 0 while a client cannot write, an outage reported on a healthy cluster, a printed command that fails or changes
nothing, a command that should only show has changed something, or status, doctor and etcd-check.yml advise different cures.
stuck: not all members and clients work after three commands, although the data would allow it.
"""

import re
import time
from dataclasses import replace

import control_plane
import postgres
import witness
from attempts import attempt
from clients import start_writer, stop_writer
from faults import FAULTS, Act
from hosts import Site
from lab import soon
from mistakes import MISTAKES, Undo
from operations import OPERATIONS, Operation, is_ours
from person import Advice, Answer, Operator
from world import Ending, Event

COMMANDS = 3
# Patroni needs its ttl and some loops to have a primary again.
CLIENT_SECONDS = 75
# A kubelet that has restarted needs a while to start its pods.
KUBELET_SECONDS = 90


def without_options(command: str) -> str:
    """Without a project, a cluster can be named by any of its hosts."""
    return re.sub(r" --(host|peer-url) \S+", "", command)


class Trial:
    def __init__(self, site: Site, operator: Operator, event: Event) -> None:
        self.site, self.operator, self.event = site, operator, event
        self.fault = FAULTS.get(event.event)
        count = {"one": 1, "two": 2, "most": len(site.hosts) // 2 + 1, "all": len(site.hosts)}[event.on]
        self.hit = site.hosts[-count:]
        self.is_hopeless = bool(self.fault and self.fault.destroys_data and self.hit == site.hosts and not site.learners)
        self.operation = OPERATIONS.get(event.does or event.event)
        self.act: Act | None = None
        self.undo: Undo = lambda: None
        self.is_cured = False  # by what the owner has tried
        self.gives_up_writes = False  # those of the writer, which cannot tell which of two clusters has taken them
        self.skipped: list[str] = []
        self.databases = postgres.state(site)

    def begin(self) -> None:
        site = self.site
        if site.confirmed:
            # the event before was long ago
            site.run(site.hosts, "journalctl -q --rotate --vacuum-size=1")
        site.put_values()
        if self.fault:
            time.sleep(0.5)  # etcd writes its store every 100 ms
            others = site.hosts[:-len(self.hit)]
            if self.event.rest:
                FAULTS[self.event.rest].plant(site, others)
            self.act = self.fault.plant(site, self.hit)
            if self.event.also:
                FAULTS[self.event.also].plant(site, others[-1:])
            time.sleep(2)
        elif self.event.event in MISTAKES:
            self.undo = MISTAKES[self.event.event].make(site)

    def judge(self) -> None:
        site, has_writer = self.site, self.site.world.clients == "writer"
        self.operator.event, self.operator.kill, self.operator.agreed = self.event, self.event.killed, []
        before = witness.of_others(site)
        if has_writer:
            start_writer(site)
        try:
            for name in self.event.tries.split(",") if self.event.tries != "nothing" else []:
                self.is_cured = attempt(site, self.operator, name, self.hit[-1])
            if self.operation:
                self.operate(self.operation)
            self.undo()
            self.follow_advice()
            if not self.is_hopeless:
                self.check_members()
        finally:
            # harm counts more than any other ending
            if has_writer:
                own = dict(site.confirmed)
                stop_writer(site, is_planned=not self.fault and self.event.event != "undo")
                if self.gives_up_writes:
                    site.confirmed = own
            self.check_others(before)
        if not self.is_hopeless:
            self.check_writes()
            if site.world.origin == "kubeadm":
                control_plane.judge(site)
        if self.operator.kill != "never":
            self.skipped.append(f"no command ran long enough for killed={self.event.killed}")

    def clients_work(self, seconds: int) -> bool:
        return soon(lambda: not witness.failing_clients(self.site), seconds)

    def operate(self, operation: Operation) -> None:
        self.is_cured |= bool(self.fault)
        keeps_serving = self.site.world.origin == "kubeadm" and len(self.site.hosts) > 2 and not operation.interrupts
        if keeps_serving:
            control_plane.start_creating(self.site)
        try:
            operation.perform(self.site, self.operator)
            self.site.world = replace(self.site.world, **operation.becomes)
        finally:
            if not self.clients_work(CLIENT_SECONDS):
                raise Ending("harm", f"{witness.failing_clients(self.site)} worked before the operation, and does not now")
        if not soon(self.site.all_write, 5):
            raise Ending("untrue", "the operation has ended with 0, and a member takes no write")
        if keeps_serving:
            control_plane.stop_creating(self.site)
        if self.site.databases:
            postgres.judge(self.site, None if operation.moves_primary else self.databases)

    def consult(self, is_healthy: bool) -> list[Answer]:
        """The answer of status, if there is a project, and that of doctor, unless status has rightly found nothing."""
        site = self.site
        before = witness.at_rest(site, is_healthy)
        answers = [self.operator.status()] if site.world.has_project else []
        if not (answers and answers[0].is_content) or self.event.finds or self.event.event == "none" or self.is_quiet():
            answers.append(self.operator.doctor())
            self.compare(answers)
        if site.world.has_project and self.fault:
            self.compare_with_check(answers)
        if changed := witness.differences(before, witness.at_rest(site, is_healthy)):
            raise Ending("untrue", f"status or doctor has changed {changed}")
        if is_healthy and any(answer.reports_outage for answer in answers) and site.all_write():
            raise Ending("untrue", "an outage is reported, and all members take writes")
        if any(answer.is_content for answer in answers) and not soon(site.all_write, 3):
            raise Ending("untrue", "nothing is found, and a member takes no write")
        if answers[0].is_content and not self.clients_work(CLIENT_SECONDS):
            raise Ending("untrue", f"nothing is found, and {witness.failing_clients(site)} takes no write")
        return answers

    def is_quiet(self) -> bool:
        return bool(self.fault and self.fault.is_quiet)

    def compare(self, answers: list[Answer]) -> None:
        """Doctor has the first cure of status, too. It may know a repair that has to come before it."""
        of_doctor = [without_options(one.command) for one in answers[-1].advice if one.cures]
        if of_doctor:
            status = answers[0] if self.site.world.has_project else self.operator.status()
            if status.cure and not any(command.endswith(without_options(status.cure.command)) for command in of_doctor):
                raise Ending("untrue", f"status advises `{status.cure.command}`, and doctor `{of_doctor[0]}`")

    def compare_with_check(self, answers: list[Answer]) -> None:
        """The playbook has no cure of its own. It leaves out most faults of clients, which are quiet."""
        of_check, known, cure = self.operator.check(), [one for answer in answers for one in answer.commands], answers[0].cure
        if other := [command for command in of_check if not any(one.endswith(command) for one in known)]:
            raise Ending("untrue", f"only etcd-check.yml advises `{other[0]}`")
        if cure and not self.is_quiet() and cure.command not in of_check:
            raise Ending("untrue", f"status advises `{cure.command}`, and etcd-check.yml {of_check or 'nothing'}")

    def choose(self, answers: list[Answer]) -> Advice | None:
        """The first cure of status, else the first one of doctor."""
        cures = [answer.cure for answer in answers if answer.cure]
        return cures[-1 if self.event.finds else 0] if cures else None

    def follow_advice(self) -> None:
        site, last = self.site, None
        for commands in range(COMMANDS + 1):
            serves = soon(site.all_write, (KUBELET_SECONDS if site.world.origin == "kubeadm" else 15) if commands else 0)
            if serves and not commands and self.fault and not self.fault.is_quiet and not self.is_cured:
                self.skipped.append(f"{self.event.event} has stopped no member")
            is_healthy = serves and (not commands and not self.is_cured or self.clients_work(CLIENT_SECONDS))
            if is_healthy and commands and site.world.origin == "kubeadm":
                is_healthy = soon(lambda: control_plane.is_ready(site), 2 * KUBELET_SECONDS)
            answers = self.consult(is_healthy and not self.is_quiet() and not self.skipped)
            if self.event.finds:
                self.check_finding(answers[-1].advice, commands)
            if self.is_hopeless:
                return
            if all(answer.is_content for answer in answers):
                if last and is_ours(site.world) and re.match("quorate (sync|replace|defrag)(?!.*--discard-data)", last.command):
                    self.operator.repeat(last.command)
                return
            cure = self.choose(answers)
            if cure and cure == last:
                raise Ending("untrue", f"`{cure.command}` has changed nothing: the advice is the same")
            if commands == COMMANDS:
                break
            if self.act and any(re.search(self.act.advice, one.text) for answer in answers for one in answer.advice):
                site.transcript.append("(the operator does that by hand)")
                self.act.do()
                self.act = None
            elif last := cure:
                self.operator.obey(last.command)
                self.gives_up_writes |= "all that clients have written to that cluster is lost" in last.text
            else:
                break
        # a member beyond its quota takes one more write
        if not soon(lambda: site.all_write() and site.all_write(), 5) or not self.clients_work(CLIENT_SECONDS):
            raise Ending("stuck", f"a member or a client takes no write after {commands} commands")

    def check_finding(self, advice: list[Advice], commands: int) -> None:
        expected = []
        if self.fault and not commands:
            is_of_cluster = self.fault.is_of_cluster or self.event.finds == "majority-lost"
            expected = [self.event.finds, *([] if is_of_cluster else self.hit)]
        found = [advice[0].code, *advice[0].hosts] if advice else []
        if found != expected:
            raise Ending("untrue", f"doctor finds {found or 'nothing'}, and the line expects {expected or 'nothing'}")
        if found and not advice[0].cures and not self.act:
            raise Ending("stuck", "the first finding has no cure")

    def check_members(self) -> None:
        site = self.site
        if self.fault and self.fault.strikes_at_restart:
            site.run(self.hit, "stop; start")
            if not soon(site.all_write, 45):
                raise Ending("untrue", "all advice was followed, and a member does not survive its restart")
        for learner in site.learners[:]:
            # one that a removal or a restore has taken out comes back as a learner; one from which a cluster is recovered has a vote
            agreed = "\n".join(self.operator.agreed)
            changes = re.findall(f"^quorate (add {learner}|remove {learner}|restore) ", agreed, re.MULTILINE)
            if changes == [f"add {learner}"] or f"newest data: {learner}" in agreed:
                site.learners.remove(learner)
                site.hosts.append(learner)
        if not soon(lambda: all(witness.voters(site, host) == len(site.hosts) for host in site.hosts), 10):
            raise Ending("untrue", f"all advice was followed, and the voters are not {site.hosts}:\n{site.ask('member list').stdout}")
        if is_ours(site.world) and site.ask("member list").stdout.count(", true") != len(site.learners):
            raise Ending("untrue", f"all advice was followed, and the learners are not {site.learners}")
        # the inventory still calls it a learner, so the files leave it out
        has_promoted = site.world.beside == "learner" and not site.learners
        if is_ours(site.world) and not has_promoted and (files := witness.wrong_lists(site)):
            raise Ending("untrue", f"all advice was followed, and {files} do not list the voters")

    def check_others(self, before: witness.Picture) -> None:
        after, agreed = witness.of_others(self.site), "\n".join(self.operator.agreed)
        asked_for = [OPERATIONS[name].changes for name in [*self.event.names, *re.findall("quorate (renew|replace|add)", agreed)] if name in OPERATIONS]
        for host, name in witness.differences(before, after):
            if not before.get((host, name)) or (host, name) not in after or any(re.search(pattern, name) for pattern in asked_for):
                continue
            if name.endswith(".before-fix") and before[host, name] in after.values():
                continue  # an earlier copy has got a number
            copies = [state for (where, copy), state in after.items() if where == host and copy.startswith(f"{name}.before-")]
            # a cure may edit a file of the member that it names, if it keeps a copy
            is_cure = "quorate set" in agreed or name in agreed and not re.search("^/var|events", name)
            if not (is_cure and before[host, name] in copies):
                raise Ending("harm", f"{name} has changed on {host}")

    def check_writes(self) -> None:
        for host in self.site.hosts:
            if (lost := witness.lost_writes(self.site, host)) is None:
                raise Ending("stuck", f"{host} cannot be read")
            if lost:
                raise Ending("harm", f"{host} lacks {len(lost)} of {len(self.site.confirmed)} acknowledged writes, such as {lost[0]}")
