"""Asks `status`, `doctor` and `etcd-check.yml`, and judges their answers: by what the world is known to be, and against each other.

A wrong answer is asked for again, since an election or a busy machine can cause one. A crash and a change count at once.
"""

import re
import time
from collections.abc import Iterator
from dataclasses import dataclass

import witness
from hosts import Site
from lab import soon
from person import Operator
from reports import Advice, Answer, lasting
from world import Ending

LOOKS = 3


@dataclass(frozen=True)
class Truth:
    """What is known about a world without Quorate."""

    serves: bool = False  # all members and clients take writes
    is_sound: bool = False  # nothing is wrong
    is_faulty: bool = False  # a fault has happened, and nothing has been done about it
    culprit: str = ""  # the only host that the fault has hit
    needs_measuring: bool = False  # only doctor has to notice the fault
    finds: list[str] | None = None  # the code and the hosts of doctor's first finding; empty for none


@dataclass
class Answers:
    status: Answer
    doctor: Answer
    check: Answer | None  # it needs a project

    @property
    def all(self) -> list[Answer]:
        return [self.status, self.doctor, *([self.check] if self.check else [])]

    @property
    def are_content(self) -> bool:
        return all(answer.is_content for answer in self.all)

    @property
    def advice(self) -> list[Advice]:
        return self.status.advice + self.doctor.advice


def consult(site: Site, operator: Operator, truth: Truth) -> Answers:
    for look in range(1, LOOKS + 1):
        before = witness.at_rest(site, truth.serves)
        with operator.audit.watching("quorate status; quorate doctor"):
            answers = Answers(
                operator.status(), operator.doctor(), operator.check() if site.world.has_project else None
            )
        if changed := witness.differences(before, witness.at_rest(site, truth.serves)):
            raise Ending("untrue", f"a command that only shows has changed {changed}")
        objections = (
            *against_the_world(site, answers, truth),
            *against_each_other(answers, truth),
            *against_the_line(operator, answers, truth),
        )
        if not objections:
            return answers
        if look < LOOKS:
            site.transcript.append(f"(the operator asks again, since {objections[0]})")
            time.sleep(3)
    raise Ending("untrue", "; ".join(objections))


def against_the_world(site: Site, answers: Answers, truth: Truth) -> Iterator[str]:
    voters = len(site.hosts)
    for answer in answers.all:
        if truth.serves and answer.reports_outage and site.all_write():
            yield f"{answer.name} reports an outage, and all members take writes"
        elif truth.is_sound and not answer.is_content:
            yield f"{answer.name} has a finding, and nothing is wrong"
        elif truth.is_sound and (voters, voters) not in answer.counts:
            yield f"{answer.name} does not report {voters} healthy voters"
    if truth.culprit and answers.status.reports_outage and 2 * len(witness.serving(site)) > voters:
        yield "status reports no quorum, and a majority takes writes"
    if truth.is_faulty and not answers.status.reports_outage and 2 * len(witness.running(site)) <= voters:
        yield "status reports a quorum, and no majority runs"
    if (content := [answer.name for answer in answers.all if answer.is_content]) and not soon(site.all_write, 3):
        yield f"{content[0]} finds nothing, and a member takes no write"
    if answers.status.is_content and answers.doctor.is_content and not witness.clients_work(site):
        yield f"nothing is found, and {witness.failing_clients(site)} takes no write"
    if truth.is_faulty and answers.doctor.is_content:
        yield "doctor does not notice the fault"
    elif truth.culprit and not any(truth.culprit in one.text + one.evidence for one in answers.doctor.advice):
        yield f"doctor does not name {truth.culprit}"


def without_options(command: str) -> str:
    """Without a project, a cluster can be named by any of its hosts."""
    return re.sub(r" --(host|peer-url) \S+", "", command)


def against_each_other(answers: Answers, truth: Truth) -> Iterator[str]:
    status, doctor, check = answers.status, answers.doctor, answers.check
    for answer in answers.all:
        if answer.is_content != doctor.is_content and not (answer.is_content and truth.needs_measuring):
            content, other = (answer, doctor) if answer.is_content else (doctor, answer)
            yield f"{content.name} finds nothing, and {other.name} does"
    # doctor may know a repair that has to come before the cure of status
    of_doctor = [without_options(one.command) for one in doctor.advice if one.cures]
    if of_doctor and status.cure and not any(one.endswith(without_options(status.cure.command)) for one in of_doctor):
        yield f"status advises `{status.cure.command}`, and doctor `{of_doctor[0]}`"
    if check:
        known = status.commands + doctor.commands
        if own := [command for command in check.commands if not any(one.endswith(command) for one in known)]:
            yield f"only etcd-check.yml advises `{own[0]}`"
        if status.cure and status.cure.command not in check.commands:
            yield f"status advises `{status.cure.command}`, and etcd-check.yml {check.commands or 'nothing'}"


def against_the_line(operator: Operator, answers: Answers, truth: Truth) -> Iterator[str]:
    """Only JSON has the codes."""
    if truth.finds is None:
        return
    first = [] if answers.doctor.is_content else operator.findings()[:1]
    found = [word for finding in first for word in (finding["code"], *finding["hosts"])]
    if found != truth.finds:
        yield f"doctor finds {found or 'nothing'}, and the line expects {truth.finds or 'nothing'}"
    elif [lasting(finding["command"]) for finding in first] != [
        lasting(one.command) for one in answers.doctor.advice[:1]
    ]:
        yield "doctor's text and its JSON begin with different commands"
