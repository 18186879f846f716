"""Recognises the differences in the order of tasks that `docs/reference/differences.md` lists.

In: a project, and what both engines printed for it. Out: the name of the listed difference, if it is one.
A rule holds only if its cause has happened in the run, and the first thing that differs is its documented effect.
`intended.yml` has a project for each rule.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import dropwhile, takewhile
from typing import Any

from release import has

Entry = dict[str, Any]
# what encloses a task, from the play to the task itself: each entry with the key that leads on
Chain = list[tuple[Entry, str]]
SECTIONS = ("pre_tasks", "roles", "tasks", "post_tasks", "handlers", "block", "rescue", "always")


@dataclass
class Step:
    """A heading of the output, and the lines below it by host."""

    title: str
    results: dict[str, list[str]] = field(default_factory=dict)

    @property
    def name(self) -> str:
        return re.split(r"\[| : ", self.title)[-1].rstrip("]")

    @property
    def is_handler(self) -> bool:
        return self.title.startswith("RUNNING HANDLER")

    def hosts(self, *states: str) -> set[str]:
        return {host for host, lines in self.results.items() if any(line.startswith(states) for line in lines)}

    @property
    def failed(self) -> set[str]:
        return self.hosts("fatal", "failed") - self.hosts("...ignoring")


@dataclass
class Outcome:
    steps: list[Step]
    recap: list[str]
    status: int

    @classmethod
    def parse(cls, printed: str, status: int) -> "Outcome":
        outcome, host = cls([], [], status), ""
        for line in printed.splitlines():
            if line.startswith(("TASK", "RUNNING HANDLER", "PLAY")):
                outcome.steps.append(Step(line.rstrip(" *")))
                host = ""
            elif re.match(r"h\d +: ok=", line):
                outcome.recap.append(line.strip())
            elif re.match(r'(ok|changed|skipping|fatal|failed|included): |    "msg"|\.\.\.ignoring', line):
                found = re.match(r"\w+: \[(h\d)", line)
                host = "" if line.startswith("included") else found[1] if found else host
                outcome.steps[-1].results.setdefault(host, []).append(line.split(" => {")[0].strip())
        return outcome

    def lines(self) -> list[str]:
        """The results of a task are sorted by host: in ansible-core, the items of one host may overtake the result of another."""
        results = [f"{step.title} {line}" for step in self.steps for host in sorted(step.results) for line in step.results[host]]
        return [*results, *self.recap, f"status {self.status}"]

    def counts(self, what: str) -> bool:
        return any(f"{what}=0" not in line for line in self.recap)


def chains(project: Entry, entries: list[Entry], outer: Chain) -> Iterator[Chain]:
    """The chains of these entries, and of all that they contain or include."""
    for entry in entries:
        yield [*outer, (entry, "")]
        for key, value in entry.items():
            inner = []
            if key in SECTIONS:
                inner = value
            elif key in ("include_tasks", "import_tasks"):
                inner = project.get(value["file"], [])
            elif key in ("role", "include_role", "import_role"):
                role = (value if key == "role" else value["name"]).split(".")[-1]
                for path, content in project.items():
                    if re.search(f"roles/{role}/(tasks|handlers|meta)/main.yml", path):
                        inner += content.get("dependencies", []) if isinstance(content, dict) else content
            yield from chains(project, inner, [*outer, (entry, key)])


class Comparison:
    """Two runs of a project, divided at the first step whose results differ."""

    def __init__(self, project: Entry, theirs: Outcome, ours: Outcome) -> None:
        self.theirs, self.ours, self.options = theirs, ours, project.get(">", [])
        self.chains = list(chains(project, project["play.yml"], []))
        left, right = ([step for step in outcome.steps if step.results] for outcome in (theirs, ours))
        self.shared = [step for step, _ in takewhile(lambda pair: pair[0] == pair[1], zip(left, right, strict=False))]
        self.only_theirs, self.only_ours = left[len(self.shared) :], right[len(self.shared) :]

    def places(self, step: Step) -> list[Chain]:
        return [chain for chain in self.chains if chain[-1][0].get("name") == step.name]

    def has(self, step: Step, *keywords: str) -> bool:
        """Whether the task has one of these keywords, or inherits it."""
        return any(entry.get(keyword) for chain in self.places(step) for entry, _ in chain for keyword in keywords)

    def is_inside(self, step: Step, pattern: str) -> bool:
        return any(re.search(pattern, " ".join(key for _, key in chain)) for chain in self.places(step))

    def endings(self, *actions: str) -> list[Step]:
        """The `meta` tasks with these actions that ansible-core has run after a failure. Only a skipped one has a result."""
        later = self.theirs.steps[len(list(takewhile(lambda step: not step.failed, self.theirs.steps))) :]
        return [step for step in later if not step.results and any(chain[-1][0].get("meta") in actions for chain in self.places(step))]

    def differs_only_in_status(self, theirs: int, ours: int) -> bool:
        return self.theirs.lines()[:-1] == self.ours.lines()[:-1] and (self.theirs.status, self.ours.status) == (theirs, ours)

    def end_forgets_a_failure(self) -> bool:
        return self.differs_only_in_status(0, 2) and self.ours.counts("failed") and bool(self.endings("end_play", "end_batch"))

    def end_in_a_block_of_a_rescue(self) -> bool:
        endings = self.endings("end_play", "end_batch", "end_host")
        return self.differs_only_in_status(2, 0) and any(self.is_inside(step, r"rescue \w") for step in endings)

    def rest_of_role(self, at: int) -> Iterator[Entry]:
        """The entries that follow a task in its innermost role."""
        role = list(dropwhile(lambda link: link[1] not in ("role", "include_role", "import_role"), self.chains[at][::-1]))[::-1]
        return (chain[-1][0] for chain in takewhile(lambda chain: chain[: len(role)] == role, self.chains[at + 1 :]))

    def end_of_a_role_stops_at_an_imported_one(self) -> bool:
        if not self.only_theirs:
            return False
        first = self.only_theirs[0]
        before = {step.name for step in takewhile(lambda step: step is not first, self.theirs.steps)}
        tasks = (chain[-1][0] for chain in self.chains)
        endings = [at for at, task in enumerate(tasks) if task.get("meta") == "end_role" and task["name"] in before]
        after_imports = (dropwhile(lambda entry: "import_role" not in entry, self.rest_of_role(at)) for at in endings)
        return any(entry.get("name") == first.name for entries in after_imports for entry in entries)

    def is_unreadable_include(self, step: Step) -> bool:
        return bool(step.failed) and any(chain[-1][0].keys() & {"include_tasks", "include_role"} for chain in self.places(step))

    def rescue_of_an_unreadable_include_ends(self) -> bool:
        is_rescued = any(map(self.is_unreadable_include, self.shared)) and self.theirs.status == 0
        return is_rescued and bool(self.only_ours) and not self.only_theirs

    def unreadable_include_with_a_loop(self) -> bool:
        return any(self.is_unreadable_include(step) and self.has(step, "loop") for step in self.only_ours[:1])

    def skipped_always_skips_flushes_and_ends_of_roles(self) -> bool:
        if not has(19) or "--skip-tags=always" not in self.options:
            return False
        runs_again = any(" : " in step.title and step.title in (earlier.title for earlier in self.shared) for step in self.only_theirs[:1])
        return runs_again or any(step.is_handler for step in self.only_ours[:1])

    def one_task_after_max_fail_percentage(self) -> bool:
        if not self.shared or self.only_ours or len(self.only_theirs) != 1:
            return False
        last = self.shared[-1]
        is_exceeded = bool(last.failed) and self.has(last, "max_fail_percentage") and self.has(last, "run_once", "any_errors_fatal")
        return is_exceeded and self.is_inside(self.only_theirs[0], "rescue|always")

    def left_behind(self) -> set[str]:
        """The hosts that run the first differing step only with Quorate. There are none if a result of another host differs."""
        if not self.only_ours:
            return set()
        ours = self.only_ours[0]
        theirs = next((step.results for step in self.only_theirs[:1] if step.title == ours.title), {})
        return set(ours.results.keys() - theirs.keys()) if theirs.items() <= ours.results.items() else set()

    def flush_resumes_after_a_failed_handler(self) -> bool:
        failed = {host for step in self.shared if step.is_handler for host in step.failed}
        return bool(failed & self.left_behind()) and self.only_ours[0].is_handler and self.theirs.counts("rescued")

    def handler_notifies_an_earlier_one(self) -> bool:
        for at, step in enumerate(self.shared):
            notified = {chain[-1][0].get("notify") for chain in self.places(step)} - {None}
            # a later handler would run in the same flush
            rest_of_flush = takewhile(lambda later: later.is_handler, self.shared[at + 1 :] + self.only_ours)
            if step.is_handler and step.hosts("changed") and notified - {later.name for later in rest_of_flush}:
                if self.left_behind() - step.hosts("changed"):
                    return True
        return False


RULES = [
    Comparison.end_forgets_a_failure,
    Comparison.end_in_a_block_of_a_rescue,
    Comparison.end_of_a_role_stops_at_an_imported_one,
    Comparison.rescue_of_an_unreadable_include_ends,
    Comparison.unreadable_include_with_a_loop,
    Comparison.skipped_always_skips_flushes_and_ends_of_roles,
    Comparison.one_task_after_max_fail_percentage,
    Comparison.flush_resumes_after_a_failed_handler,
    Comparison.handler_notifies_an_earlier_one,
]


def listed(project: Entry, theirs: Outcome, ours: Outcome) -> str | None:
    comparison = Comparison(project, theirs, ours)
    return next((rule.__name__ for rule in RULES if rule(comparison)), None)
