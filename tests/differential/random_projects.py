"""Random projects, run by ansible-core and by Quorate. A difference is shrunk to a small project.

    target/oracle/bin/python tests/differential/random_projects.py PROGRAMS FIRST_SEED COUNT [--no-shrink]

PROGRAMS is a folder with Quorate as `ansible-playbook`. Compared are which task ran on which host with which values, the
recap and the exit status. A difference is printed as a case for `tests/differential/playbooks/generated.txt`; the exit
status is 1 if there is one that `docs/reference/differences.md` does not list. Tasks only print, fail and set variables. ansible-core is imported once, and forked for each run.
"""

import argparse
import copy
import difflib
import gc
import importlib
import os
import random
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import yaml

# the inventory of the recorded playbooks
INVENTORY = "[web]\nh1\nh2\n[db]\nh2\nh3\n[all:vars]\nansible_connection=local\nansible_python_interpreter=/usr/bin/python3\n"
HOSTS = ["h1", "h2", "h3"]
ROLES = ["ra", "rb", "rc"]
SETTINGS = {"ANSIBLE_NOCOLOR": "1", "ANSIBLE_FORKS": "1", "ANSIBLE_DEPRECATION_WARNINGS": "false", "LC_ALL": "C.UTF-8"}
ARGS = ">"

Entry = dict[str, Any]
# the content of each file by its path, and the options of the command line under ARGS
Project = dict[str, Any]


class Generator:
    """Writes one project. Each seed uses only some features, so that rare ones meet each other."""

    def __init__(self, seed: int) -> None:
        self.dice = random.Random(seed)
        features = "vars roles includes blocks handlers loops register once delegation serial tags meta failures when fatal"
        self.features = {name for name in features.split() if self.dice.random() < 0.5}
        self.project: Project = {}
        self.count = 0

    def wants(self, feature: str, chance: float) -> bool:
        return feature in self.features and self.dice.random() < chance

    def label(self, kind: str) -> str:
        self.count += 1
        return f"{kind}{self.count}"

    def variables(self, level: str) -> Entry:
        return {self.dice.choice("vvw"): self.label(level)}

    def condition(self) -> str:
        host = self.dice.choice(HOSTS)
        choices = [f"inventory_hostname == '{host}'", f"inventory_hostname != '{host}'", "w is defined", "w is undefined"]
        return self.dice.choice(choices + ["r is undefined or r is skipped"] * ("register" in self.features))

    def keywords(self, entry: Entry, level: str) -> Entry:
        """Adds keywords that tasks, blocks, includes and roles have in common."""
        if self.wants("vars", 0.3):
            entry["vars"] = self.variables(level)
        if self.wants("when", 0.25):
            entry["when"] = self.condition()
        if self.wants("tags", 0.3):
            entry["tags"] = [self.dice.choice(["a", "a", "b", "always", "never"])]
        if self.wants("once", 0.15):
            entry["run_once"] = True
        if self.wants("failures", 0.1):
            entry["ignore_errors"] = True
        return entry

    def task(self) -> Entry:
        shown = "{{ v | d('-') }} {{ w | d('-') }} {{ item | d('-') }}"
        if "register" in self.features:
            shown += " {{ r.changed | d('-') }} {{ r.failed | d('-') }} {{ r.skipped | d('-') }}"
        if self.wants("failures", 0.3) or self.wants("serial", 0.3):
            shown += " {{ ansible_play_hosts | join }} {{ ansible_play_batch | join }}"
        if self.wants("delegation", 0.3):
            shown += f" {{{{ hostvars.{self.dice.choice(HOSTS)}.v | d('-') }}}}"
        task: Entry = {"name": self.label("t")}
        if self.wants("failures", 0.2):
            task |= {"fail": {"msg": "no"}, "when": self.condition()}
            if self.wants("once", 0.2):
                task["run_once"] = True
        elif self.wants("vars", 0.15):
            task["set_fact"] = {self.dice.choice("vvw"): self.label("fact") + "{{ inventory_hostname }}"}
        elif self.wants("vars", 0.07):
            path = self.label("vars") + ".yml"
            self.project[path] = self.variables("included")
            task["include_vars"] = "{{ playbook_dir }}/" + path
        else:
            task["debug"] = {"msg": shown}
        if self.wants("handlers", 0.4):
            task |= {"changed_when": self.dice.choice([True, self.condition()]), "notify": self.dice.choice(["ha", "hb", "topic"])}
        if self.wants("loops", 0.25):
            task["loop"] = self.dice.choice([[], [1], [1, 2]])
        if self.wants("register", 0.4):
            task["register"] = "r"
        if self.wants("delegation", 0.25):
            task["delegate_to"] = self.dice.choice(HOSTS)
            if self.dice.random() < 0.4:
                task["delegate_facts"] = True
        if self.wants("fatal", 0.15):
            task["any_errors_fatal"] = True
        return self.keywords(task, "task")

    def entry(self, depth: int, roles: list[str]) -> Entry:
        if depth < 3 and self.wants("blocks", 0.3):
            block = {"block": self.entries(depth + 1, roles)}
            block |= {part: self.entries(depth + 1, roles) for part in ("rescue", "always") if self.dice.random() < 0.5}
            return self.keywords(block, "block")
        is_file = depth < 3 and self.wants("includes", 0.25)
        if is_file or (roles and self.wants("roles", 0.2)):
            how = self.dice.choice(["include", "import"])
            args: Entry = {"file": self.label("file") + ".yml"} if is_file else {"name": self.dice.choice(roles)}
            if is_file:
                self.project[args["file"]] = self.entries(depth + 1, roles)
            elif self.dice.random() < 0.3:
                args[self.dice.choice(["public", "allow_duplicates"])] = self.dice.random() < 0.5
            include: Entry = {"name": self.label("i"), f"{how}_{'tasks' if is_file else 'role'}": args}
            if how == "include" and self.wants("loops", 0.3):
                include["loop"] = [3, 4]
            if how == "include" and self.dice.random() < 0.2:
                args["apply"] = self.keywords({}, "apply")
            return self.keywords(include, how)
        if self.wants("meta", 0.15):
            action = self.dice.choice(["flush_handlers"] * 4 + ["end_host", "end_host", "end_play", "end_batch", "noop", "clear_host_errors", "clear_host_errors"])
            meta: Entry = {"name": self.label("m"), "meta": action}
            return meta | ({"when": self.condition()} if self.dice.random() < 0.6 else {})
        return self.task()

    def entries(self, depth: int, roles: list[str]) -> list[Entry]:
        return [self.entry(depth, roles) for _ in range(self.dice.randint(1, 4 if depth == 0 else 2))]

    def handler(self, name: str) -> Entry:
        handler: Entry = {"name": name, "debug": {"msg": self.label("handler") + " {{ v | d('-') }}"}}
        if self.wants("failures", 0.15):
            handler["failed_when"] = self.condition()
        if self.wants("once", 0.1):
            handler["run_once"] = True
        if name == "ha" and self.dice.random() < 0.3:
            handler |= {"changed_when": True, "notify": "hb"}
        return handler | ({"listen": "topic"} if name == "hb" or self.dice.random() < 0.3 else {})

    def role_entry(self, roles: list[str]) -> Entry:
        entry = {"role": self.dice.choice(roles)} | (self.variables("param") if self.wants("vars", 0.25) else {})
        return self.keywords(entry, "entry")

    def role(self, name: str, later: list[str]) -> None:
        """A role uses only later ones, so that there is no circle."""
        self.project[f"roles/{name}/tasks/main.yml"] = self.entries(2, later)
        for part in ("defaults", "vars"):
            if self.wants("vars", 0.4):
                self.project[f"roles/{name}/{part}/main.yml"] = self.variables(part + name)
        if self.wants("handlers", 0.3):
            self.project[f"roles/{name}/handlers/main.yml"] = [self.handler(self.dice.choice(["ha", "hb"]))]
        meta: Entry = {"allow_duplicates": True} if self.dice.random() < 0.15 else {}
        if later and self.dice.random() < 0.5:
            meta["dependencies"] = [self.role_entry(later) for _ in range(self.dice.randint(1, 2))]
        if meta:
            self.project[f"roles/{name}/meta/main.yml"] = meta

    def play(self) -> Entry:
        play: Entry = {"hosts": self.dice.choice(["all", "web", "web"]), "gather_facts": False}
        if self.wants("vars", 0.3):
            play["vars"] = self.variables("play")
        if self.wants("vars", 0.2):
            play["vars_files"] = [self.label("vars") + ".yml"]
            self.project[play["vars_files"][0]] = self.variables("file")
        if self.wants("serial", 0.7):
            play["serial"] = self.dice.choice([1, 2, "50%", [1, 2]])
        if self.wants("fatal", 0.4):
            play |= self.dice.choice([{"any_errors_fatal": True}, {"max_fail_percentage": 40}])
        if self.wants("roles", 0.7):
            play["roles"] = [self.role_entry(ROLES) for _ in range(self.dice.randint(1, 2))]
        play |= {part: self.entries(2, ROLES) for part in ("pre_tasks", "post_tasks") if self.dice.random() < 0.2}
        play["tasks"] = self.entries(0, ROLES)
        if "handlers" in self.features:
            play["handlers"] = [self.handler("ha"), self.handler("hb")]
            play |= {"force_handlers": True} if self.wants("failures", 0.3) else {}
        return play

    def generate(self) -> Project:
        self.project["play.yml"] = [self.play() for _ in range(self.dice.choice([1, 1, 2]))]
        for at, name in enumerate(ROLES if "roles" in self.features else []):
            self.role(name, ROLES[at + 1 :])
        for path in ("group_vars/all.yml", "group_vars/web.yml", "host_vars/h2.yml"):
            if self.wants("vars", 0.2):
                self.project[path] = self.variables("inventory")
        self.project[ARGS] = [self.dice.choice(["--tags=a", "--skip-tags=a", "--tags=b,untagged"])] * self.wants("tags", 0.8)
        self.project[ARGS] += ["--extra-vars=w=extra"] * self.wants("vars", 0.1)
        return self.project


def files(project: Project) -> dict[str, str]:
    dump = {"sort_keys": False, "default_flow_style": None, "width": 200}
    return {path: yaml.safe_dump(data, **dump) for path, data in project.items() if path != ARGS}  # type: ignore[call-overload]


def import_ansible_core() -> None:
    """Imports what each run and each of its workers would import again."""
    os.environ.update(SETTINGS)
    plugins = "action.debug action.fail action.set_fact action.include_vars connection.local shell.sh strategy.linear"
    plugins += " callback.default filter.core filter.mathstuff filter.encryption filter.urls test.core test.files test.mathstuff"
    for name in ["cli.playbook", *(f"plugins.{plugin}" for plugin in plugins.split())]:
        importlib.import_module(f"ansible.{name}")
    gc.freeze()


def ansible_core(command: list[str], folder: str, output: int) -> int:
    from ansible.cli.playbook import PlaybookCLI

    child = os.fork()
    if child == 0:
        os.chdir(folder)
        os.dup2(output, 1)
        os.dup2(os.open(os.devnull, os.O_WRONLY), 2)
        try:
            PlaybookCLI.cli_executor(command)
        except SystemExit as end:
            sys.stdout.flush()
            os._exit(end.code if isinstance(end.code, int) else 1)
        finally:
            os._exit(1)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


Engine = Callable[[list[str], str, int], int]


def quorate(programs: Path) -> Engine:
    def run(command: list[str], folder: str, output: int) -> int:
        words = [str(programs / command[0]), *command[1:], "--no-journal"]
        return subprocess.run(words, cwd=folder, stdout=output, stderr=subprocess.DEVNULL, timeout=300, check=False).returncode

    return run


def outcome(engine: Engine, project: Project) -> list[str] | None:
    """The results of tasks, the recap and the status; None if the project is not valid."""
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as output:
        for path, text in {**files(project), "hosts": INVENTORY}.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(text)
        status = engine(["ansible-playbook", "-i", "hosts", "play.yml", *project.get(ARGS, [])], folder, output.fileno())
        output.seek(0)
        printed = output.read().replace(folder, "HERE")
    if "PLAY RECAP" not in printed:
        return None
    lines, title = [], ""
    for line in printed.splitlines():
        if line.startswith(("TASK", "RUNNING HANDLER", "PLAY")):
            title = line.rstrip(" *")
        elif re.match(r'(ok|changed|skipping|fatal|failed|included): |    "msg"|h\d +: ok=', line):
            lines.append(f"{title} {line.split(' => {')[0].strip()}")
    return [*lines, f"status {status}"]


def by_host(lines: list[str]) -> list[str]:
    """Sorts the lines of each task by host: in ansible-core, the items of one host may overtake the result of another."""
    keyed, task, title, host = [], 0, "", ""
    for line in lines:
        before, title = title, line.split("] ")[0]
        task += title != before
        found = re.search(r": \[(h\d)", line)
        host = found[1] if found else host
        keyed.append(((task, host), line))
    return [line for _, line in sorted(keyed, key=lambda pair: pair[0])]


def difference(ours: Engine, project: Project, must_run: bool = False) -> list[str]:
    """How the engines differ on a project that ansible-core accepts."""
    got = outcome(ours, project)
    wanted = None if got is None and must_run else outcome(ansible_core, project)
    if wanted is None:
        return []
    return list(difflib.unified_diff(by_host(wanted), by_host(got or []), "ansible-core", "quorate", lineterm="", n=2))


def listed(project: Project, lines: list[str]) -> str | None:
    """The intended difference that a shrunk project shows: all that is left of the project is needed for it."""
    text = "".join(files(project).values())
    changed = [line for line in lines[2:] if line[0] in "+-"]
    if changed == ["-status 0", "+status 2"] and re.search("end_play|end_batch", text) and re.search("force_handlers|include_|import_|block:", text):
        return "the status after end_play or end_batch"
    if changed == ["-status 2", "+status 0"] and re.search(r"(?s)rescue:.*block:.*meta: end_(play|batch|host)", text):
        return "a play or a host ends in a block inside a rescue"
    recaps = [line for line in changed if "PLAY RECAP" in line]
    if " status 0" in lines and any("failed=1" in line for line in recaps) and re.search(r"(?s)include_.*rescue:.*meta: end_", text):
        return "the rescue of an include ends its host"
    if "max_fail_percentage" in text and re.search("run_once|any_errors_fatal", text) and re.search("rescue|always:", text):
        return "max_fail_percentage is exceeded by a failure for all hosts"
    if "failed_when" in text and "flush_handlers" in text and "rescue" in text:
        return "a handler fails, and the host is rescued"
    of_roles = [it for path, handlers in project.items() if path.endswith("handlers/main.yml") for it in handlers]
    handlers = of_roles + [it for play in project["play.yml"] for it in play.get("handlers", [])]
    # the handlers of a play come after those of its `roles`, and before those of roles that its tasks name
    if any("notify" in it for it in handlers) and any(it["name"] == "hb" or "notify" in it for it in of_roles):
        return "a handler notifies an earlier one"
    return None


def places(value: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """The paths of all parts of a project, later parts first, so that a removal does not move those that follow."""
    keys = list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else []
    for key in reversed(keys):
        # without these, a project would gather facts or run a module without its argument
        if key not in ("gather_facts", "hosts", "name", "role", "file", "debug", "fail", "set_fact"):
            yield (*path, key)
            yield from places(value[key], (*path, key))


def smaller(project: Project, path: tuple[Any, ...]) -> Iterator[Project]:
    """The project without a part, and with the tasks of a block or a file instead of that part."""
    for unwraps in (False, True):
        changed = parent = copy.deepcopy(project)
        try:
            for key in path[:-1]:
                parent = parent[key]
            part = parent.pop(path[-1])
            if unwraps:
                file = (part.get("include_tasks") or part.get("import_tasks") or {}).get("file")
                parent[path[-1] : path[-1]] = changed.pop(file) if file else part["block"]  # type: ignore[index]
        except (LookupError, AttributeError, TypeError):
            return
        yield changed


def shrink(ours: Engine, project: Project) -> Project:
    """Removes parts for as long as the engines differ."""
    must_run = outcome(ours, project) is not None
    is_smallest = False
    while not is_smallest:
        is_smallest, removed = True, None
        # the playbook first: files that it no longer uses are then cheap to try
        for path in sorted(places(project), key=lambda path: path[0] != "play.yml"):
            if removed and path[: len(removed)] == removed:
                continue
            found = next((it for it in smaller(project, path) if difference(ours, it, must_run)), None)
            if found:
                project, removed, is_smallest = found, path, False
    return project


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path)
    parser.add_argument("first", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--no-shrink", action="store_true")
    args = parser.parse_args()
    import_ansible_core()
    ours, differing, intended = quorate(args.programs.resolve()), 0, 0
    for seed in range(args.first, args.first + args.count):
        project = Generator(seed).generate()
        lines = difference(ours, project)
        if not lines:
            continue
        if not args.no_shrink:
            project = shrink(ours, project)
            lines = difference(ours, project)
            if kind := listed(project, lines):
                intended += 1
                print(f"== seed {seed}, intended: {kind}", flush=True)
                continue
        differing += 1
        print(f"== seed {seed}")
        if not args.no_shrink:
            print(*(f"@ {path}\n{text}" for path, text in files(project).items()), sep="", end="")
            print(ARGS, *project.get(ARGS, []))
        print(*lines[2:30], "", sep="\n", flush=True)
    print(f"{args.count} projects, {differing} with a difference, and {intended} with an intended one")
    return int(differing > 0)


if __name__ == "__main__":
    sys.exit(main())
