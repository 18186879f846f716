"""Random playbooks whose tasks fail on the controller, run by ansible-core, and by Quorate over a slow link.

    target/oracle/bin/python tests/differential/random_failures.py PROGRAMS FIRST_SEED COUNT [--no-shrink]

PROGRAMS is a folder with Quorate as `ansible-playbook`. Compared are the files of the hosts, and whether the run has failed. So a task
that was sent ahead, and should not have run, shows even if no output names it. Tasks also write to the other host, to the
controller and to a shared folder, read the clock, and cut their own link, so a task that was too early shows, too. A difference is shrunk; the exit status is 1 if there is one.
Each host is a temporary folder. ansible-core calls its modules in its own processes, which is many times as fast.
"""

import argparse
import contextlib
import difflib
import fcntl
import importlib
import io
import json
import os
import random
import sys
import tempfile
from pathlib import Path
from typing import Any

from random_projects import Engine, Entry, Project, ansible_core, files, import_ansible_core, places, program, smaller

HOSTS = ["h1", "h2"]
HOME = "{{ playbook_dir }}/hosts/{{ inventory_hostname }}"
OTHER_HOME = "{{ playbook_dir }}/hosts/{{ 'h2' if inventory_hostname == 'h1' else 'h1' }}"
SHARED = "{{ playbook_dir }}/hosts/shared"
# `bad` is true on the hosts on which a task fails. `nope` is undefined.
ERROR = "bad and nope"
TEMPLATE_ERROR = "{{ nope if bad else 1 }}"
LOOP = {"loop": [1, 2, 3]}
# Keywords that fail a task, or end its loop.
FAILING_KEYWORDS: list[Entry] = [
    {"changed_when": ERROR},
    {"changed_when": [True, "'text' if bad else true"]},
    {"changed_when": "bad and own.nope.size > 0", "register": "own"},
    {"changed_when": ERROR, "failed_when": False},
    {"failed_when": True},
    {"failed_when": "bad"},
    {"failed_when": [True, ERROR]},
    {"when": "not bad or nope"},
    {"until": "not bad", "retries": 1, "delay": 0},
    {"until": "not bad or nope", "retries": 1, "delay": 0},
    {"check_mode": "{{ 'maybe' if bad else false }}"},
    {"diff": "{{ nope if bad else false }}"},
    {"timeout": "{{ 'never' if bad else 100 }}"},
    {"environment": {"A": TEMPLATE_ERROR}},
    {"loop": "{{ 5 if bad else [1, 2] }}"},
    LOOP | {"changed_when": f"item == 2 and {ERROR}"},
    LOOP | {"failed_when": "item == 1 and bad"},
    LOOP | {"when": "item != 2 or not bad or nope"},
    LOOP | {"when": "own is undefined or item == 3", "register": "own"},
    LOOP | {"environment": {"A": "{{ nope if bad and item == 1 else 1 }}"}},
    LOOP | {"environment": {"A": "{{ nope if bad and item == 3 else 1 }}"}},
    LOOP | {"loop_control": {"label": TEMPLATE_ERROR}},
    LOOP | {"loop_control": {"label": TEMPLATE_ERROR}, "when": False},
    LOOP | {"loop_control": {"index_var": "{{ nope if bad else 'index' }}"}},
    LOOP | {"loop_control": {"break_when": "bad"}},
    LOOP | {"loop_control": {"break_when": ERROR}},
]
# Keywords that end the whole run.
MISSING_HANDLERS: list[Entry] = [
    {"notify": "missing"},
    {"notify": ["known", "missing"]},
    {"notify": "{{ 'missing' if bad else 'known' }}"},
]
HARMLESS_KEYWORDS: list[Entry] = [
    {"changed_when": False},
    {"changed_when": True},
    {"failed_when": False},
    {"notify": "known"},
    {"notify": "topic"},
    {"register": "last"},
    {"changed_when": "1 == 2"},
    {"when": "bad"},
    {"when": "not bad"},
    {"when": False},
    {"when": "last is undefined or last is changed"},
    {"ignore_errors": True},
    {"no_log": True},
    LOOP,
    LOOP | {"when": "item != 1"},
    {"loop": [1]},
    {"loop": []},
    {"loop": "{{ [1, 2] if last is defined else [3] }}"},
]


class Generator:
    """Writes one playbook, of which most tasks leave a file with their name."""

    def __init__(self, seed: int) -> None:
        self.dice = random.Random(seed)
        self.hosts = HOSTS[: self.dice.choice([1, 2])]
        self.is_free = self.dice.random() < 0.15
        self.count = 0
        self.project: Project = {}
        # as in a second run, or as in a first one
        self.share_of_marks = self.dice.choice([0.3, 0.7])

    def mark(self) -> Entry:
        self.count += 1
        name = f"t{self.count}"
        path = f"{HOME}/{name}-{{{{ item | d('') }}}}" + "-{{ fact | d('') }}" * (self.dice.random() < 0.2)
        actions: list[Entry] = [
            {"file": {"path": path, "state": "touch"}},
            {"file": {"path": path, "state": "directory"}},
            {"lineinfile": {"path": f"{HOME}/log", "line": name + "-{{ item | d('') }}", "create": True}},
            {"copy": {"dest": path, "content": name}},
            {"shell": f"echo {name}-{{{{ item | d('') }}}} >> {HOME}/log"},
        ]
        return {"name": name} | self.dice.choices(actions, [4, 4, 4, 1, 3])[0]

    def without_a_mark(self) -> Entry:
        actions: list[Entry] = [{"stat": {"path": HOME}}, {"debug": {"msg": "-"}}, {"assert": {"that": True}}]
        actions += [{"file": {"path": HOME, "state": "directory"}}, {"file": {"path": f"{HOME}/missing", "state": "absent"}}]
        return self.dice.choice([*actions, {"set_fact": {"fact": f"f{self.count}"}}])

    def failing_action(self) -> Entry:
        actions: list[Entry] = [
            {"assert": {"that": "not bad"}},
            {"fail": {"msg": "no"}, "when": "bad"},
            {"debug": {"msg": TEMPLATE_ERROR}},
            {"set_fact": {"fact": TEMPLATE_ERROR}},
            {"set_fact": {"not a name": 1}},
            {"stat": {"path": TEMPLATE_ERROR}},
            {"file": {"path": f"{HOME}/missing", "state": "file"}},
            {"copy": {"src": "missing", "dest": f"{HOME}/copy"}},
            {"template": {"src": "missing", "dest": f"{HOME}/template"}},
            {"include_vars": "missing.yml"},
            {"shell": "exit {{ 1 if bad else 0 }}"},
            {"shell": "exit {{ 1 if bad and item == 1 else 0 }}"} | LOOP,
            {"stat": {"path": HOME, "checksum_algorithm": "{{ 'none' if bad and item == 2 else 'md5' }}"}} | LOOP,
        ]
        return self.dice.choice(actions)

    def task(self) -> Entry:
        task = self.mark() if self.dice.random() < self.share_of_marks else self.without_a_mark()
        for keywords in self.dice.sample(HARMLESS_KEYWORDS, self.dice.choice([0, 0, 1, 2])):
            task |= keywords
        kind, is_alone = self.dice.random(), len(self.hosts) == 1
        if kind < 0.2:
            task |= self.dice.choice(FAILING_KEYWORDS)
        elif kind < 0.25:
            task = self.failing_action() | self.dice.choice([{}, {}, {"ignore_errors": True}, {"failed_when": False}])
        elif kind < 0.3 and is_alone:
            task |= self.dice.choice(MISSING_HANDLERS)
        elif kind < 0.3 and not self.is_free:
            # In ansible-core, it depends on timing whether the other host still runs this task, so it leaves no file.
            task = self.without_a_mark() | {"changed_when": True, "when": "bad"} | self.dice.choice(MISSING_HANDLERS)
        return task

    def crossing(self) -> list[Entry]:
        """A command that writes a file somewhere else, and tasks whose effects depend on that file."""
        self.count += 1
        name = f"c{self.count}"
        if self.dice.random() < 0.3:
            path = f"{{{{ playbook_dir }}}}/{name}-{{{{ inventory_hostname }}}}"
            readers: list[Entry] = [
                {"copy": {"src": path, "dest": f"{HOME}/{name}"}},
                self.mark() | {"when": f"(playbook_dir ~ '/{name}-' ~ inventory_hostname) is exists"},
                self.mark() | {"when": f"query('fileglob', playbook_dir ~ '/{name}-' ~ inventory_hostname) | length > 0"},
            ]
            return [{"shell": f"echo {name} > {path}"}, self.dice.choice(readers)]

        write = {"shell": f"echo {name} > {OTHER_HOME}/{name}", "when": self.dice.choice(["bad", "not bad"]), "changed_when": False}
        reads: list[list[Entry]] = [
            [{"file": {"path": f"{HOME}/{name}", "state": "absent"}}],
            [{"lineinfile": {"path": f"{HOME}/{name}", "line": name, "state": "absent"}} | LOOP],
            [{"stat": {"path": f"{HOME}/{name}"}, "register": "seen"}, self.mark() | {"when": "seen.stat.exists"}],
        ]
        return [self.without_a_mark(), write, *self.dice.choice(reads)]

    def slow_write(self, path: str, content: str, command: str = "true") -> Entry:
        """A module that writes a file, after it has waited and then run a command."""
        return {"copy": {"dest": path, "content": content, "validate": f"sh -c 'sleep 0.1; {command}' %s"}}

    def shared_folder(self) -> list[Entry]:
        """One host replaces a file in the shared folder. Then all read it, on the host or on the controller."""
        self.count += 1
        name = f"s{self.count}"
        path, writer = f"{SHARED}/{name}", {"when": f"inventory_hostname == '{self.dice.choice(self.hosts)}'"}
        read = {"copy": {"src": path, "dest": f"{HOME}/{name}", "remote_src": self.dice.random() < 0.5}}
        first = {"copy": {"dest": path, "content": "old"}} | writer
        return [first, read, self.without_a_mark(), self.slow_write(path, "new") | writer, read]

    def clock(self) -> list[Entry]:
        """A task notes when it ends, and the next one reads the clock. A file says which of the two times is the later one."""
        self.count += 1
        name = f"k{self.count}"
        stamp = f"{{{{ playbook_dir }}}}/{name}-{{{{ inventory_hostname }}}}"
        wait = self.dice.choice([{"shell": f"sleep 0.1; touch {stamp}"}, self.slow_write(f"{HOME}/{name}", name, f"touch {stamp}")])
        read = {"set_fact": {"moment": "{{ now(utc=true, fmt='%Y-%m-%d %H:%M:%S.%f') }} UTC"}}
        return [wait, read, {"shell": f"find {stamp} -newermt '{{{{ moment }}}}' -printf early > {HOME}/{name}-order"}]

    def cut_link(self) -> list[Entry]:
        """A command that succeeds on the host, after which that is unreachable."""
        return [{"shell": "touch {{ playbook_dir }}/cut-{{ inventory_hostname }}", "when": "bad"}, self.mark()]

    def include(self, depth: int) -> Entry:
        tasks = self.entries(depth + 1)
        name = f"tasks{len(self.project)}.yml"
        self.project[name] = tasks
        return {"include_tasks": name, "when": self.dice.choice([False, "bad", "not bad", True])}

    def entries(self, depth: int) -> list[Entry]:
        def some() -> list[Entry]:
            kind = self.dice.random()
            if depth > 1 or kind > 0.42:
                return [self.task()]
            if kind > 0.3:
                return self.dice.choices([self.clock, self.shared_folder, self.cut_link], [2, 0 if self.is_free else 2, 1])[0]()
            if kind > 0.18:
                return [self.task()] if self.is_free else self.crossing()
            if kind > 0.12:
                return [self.include(depth)]
            parts = ["block", *(part for part in ("rescue", "always") if self.dice.random() < 0.6)]
            return [{part: self.entries(depth + 1) for part in parts}]

        return [entry for _ in range(self.dice.randint(1, 3) if depth else self.dice.randint(3, 6)) for entry in some()]

    def generate(self) -> Project:
        bad = self.dice.choice([self.hosts, [self.dice.choice(self.hosts)]])
        play: Entry = {"hosts": ",".join(self.hosts), "gather_facts": False, "vars": {"bad": f"{{{{ inventory_hostname in {bad} }}}}"}}
        if self.is_free:
            play["strategy"] = "free"
        elif self.dice.random() < 0.2:
            play |= self.dice.choice([{"any_errors_fatal": True}, {"max_fail_percentage": 40}])
        # Nothing is sent ahead before the connection is open.
        play["tasks"] = [self.mark(), *self.entries(0), self.mark()]
        play["handlers"] = [self.mark() | {"name": "known"}, self.mark() | {"listen": "topic"}]
        return {"play.yml": [play], **self.project}


def call_modules_in_place() -> None:
    """Makes ansible-core call a module's `main`, instead of packing it and starting a Python for it."""
    from ansible.errors import AnsibleConnectionFailure
    from ansible.module_utils.testing import patch_module_args
    from ansible.plugins.action import ActionBase

    modules = {name: importlib.import_module(f"ansible.modules.{name}") for name in ("command", "copy", "file", "lineinfile", "stat")}

    def execute(action: Any, module_name: str | None = None, module_args: Entry | None = None, **options: Any) -> Entry:
        module = modules[(module_name or action._task.action).split(".")[-1]]
        args = action._task.args if module_args is None else module_args
        args = args | {"_ansible_ignore_unknown_opts": options.get("ignore_unknown_opts", False)}
        with patch_module_args(json.loads(json.dumps(args))), contextlib.redirect_stdout(io.StringIO()) as printed:
            with contextlib.suppress(SystemExit):
                module.main()
        if Path(action._loader.get_basedir(), f"cut-{options['task_vars']['inventory_hostname']}").exists():
            raise AnsibleConnectionFailure("the link is cut")
        result = json.loads(printed.getvalue())
        return {key: value for key, value in result.items() if key not in ("exception", "warnings", "deprecations")}

    ActionBase._execute_module = execute


def outcome(engine: Engine, connection: str, project: Project) -> list[str]:
    """Whether the run has failed, and the files of the hosts with their content."""
    with tempfile.TemporaryDirectory() as folder, open(os.devnull, "w") as output:
        top = Path(folder)
        inventory = "".join(f"{host} ansible_connection={connection}\n" for host in HOSTS)
        for path, text in {**files(project), "inventory": inventory}.items():
            (top / path).write_text(text)
        for path in ("bin", "hosts/shared", *(f"hosts/{host}" for host in HOSTS)):
            (top / path).mkdir(parents=True)
        (top / "bin/docker").symlink_to(Path(__file__).resolve().with_name("slow_link.py"))
        link = {"LINK_LOG": f"{folder}/link", "LINK_DELAY": "0.02", "LINK_CUTS": folder} if connection == "docker" else {}
        status = engine(["ansible-playbook", "-i", "inventory", "play.yml"], folder, output.fileno(), link)
        # a helper may still run a job that the controller has not waited for
        with open(top / "link", "a") as log:
            fcntl.flock(log, fcntl.LOCK_EX)
        found = [f"{path.relative_to(top)} {path.read_text().split() if path.is_file() else ''}" for path in top.glob("hosts/*/*")]
    return ["failed" if status else "succeeded", *sorted(found)]


def difference(ours: Engine, project: Project) -> list[str]:
    wanted, got = outcome(ansible_core, "local", project), outcome(ours, "docker", project)
    return list(difflib.unified_diff(wanted, got, lineterm="", n=0))[2:]


def shrink(ours: Engine, project: Project) -> Project:
    """Removes tasks and blocks for as long as the engines differ."""
    for path in list(places(project)):
        if len(path) > 2 and path[-2] in ("tasks", "block", "rescue", "always"):
            project = next((less for less in smaller(project, path) if difference(ours, less)), project)
    return project


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path)
    parser.add_argument("first", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--no-shrink", action="store_true")
    args = parser.parse_args()
    import_ansible_core()
    call_modules_in_place()
    ours = program(args.programs.resolve(), "--no-journal", "--forks=5")
    different = 0
    with tempfile.TemporaryDirectory() as cache:
        os.environ["XDG_CACHE_HOME"] = cache
        for seed in range(args.first, args.first + args.count):
            project = Generator(seed).generate()
            lines = difference(ours, project)
            if not lines:
                continue
            different += 1
            print(f"== seed {seed}")
            if not args.no_shrink:
                project = shrink(ours, project)
                lines = difference(ours, project)
                print(*(f"-- {path}\n{text}" for path, text in files(project).items()), sep="", end="")
            print(*lines, "", sep="\n", flush=True)
    print(f"{args.count} playbooks: {different} different")
    return int(different > 0)


if __name__ == "__main__":
    sys.exit(main())
