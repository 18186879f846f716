"""Random projects, run by ansible-core and by Quorate. A difference is shrunk to a small project.

    target/oracle/bin/python tests/differential/random_projects.py PROGRAMS FIRST_SEED COUNT [--no-shrink] [--print-cases] [--feature NAME]…

PROGRAMS is a folder with Quorate as `ansible-playbook`. Compared are which task ran on which host with which values, the
recap and the exit status. A difference is printed as a case for `tests/differential/playbooks/generated.txt`; the exit
status is 1 if there is one that `docs/reference/differences.md` does not list. The rules for that, in `intended.py`, are checked
first with `--check-rules`. Tasks only print, fail and set variables. ansible-core is imported once, and forked for each run
without settings. Quorate follows the release of that ansible-core (`QUORATE_ANSIBLE_RELEASE`), so any release can be compared.
`--print-cases` runs nothing, and prints the projects as cases for `random_older.txt` or `random_newer.txt`.
"""

import argparse
import copy
import difflib
import gc
import importlib
import itertools
import os
import random
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import yaml
from intended import RULES, Outcome, listed
from release import RELEASE, case_arguments, has

# the inventory of the recorded playbooks
INVENTORY = "[web]\nh1\nh2\n[db]\nh2\nh3\n[all:vars]\nansible_connection=local\nansible_python_interpreter=/usr/bin/python3\n"
HOSTS = ["h1", "h2", "h3"]
ROLES = ["ra", "rb", "rc"]
SETTINGS = {"ANSIBLE_NOCOLOR": "1", "ANSIBLE_FORKS": "1", "ANSIBLE_DEPRECATION_WARNINGS": "false", "LC_ALL": "C.UTF-8"}
ARGS = ">"
ENVIRONMENT = "$"
FEATURES = "vars roles includes blocks handlers loops register once delegation serial tags meta failures when fatal".split()
RARE_FEATURES = ["depths", "collection", "settings", "become", "loop_control"]
# section, key, environment variable, values
PLAY_SETTINGS = [
    ("defaults", "any_errors_fatal", "ANSIBLE_ANY_ERRORS_FATAL", ["true", "true", "false"]),
    ("defaults", "force_handlers", "ANSIBLE_FORCE_HANDLERS", ["true", "true", "false"]),
    ("defaults", "private_role_vars", "ANSIBLE_PRIVATE_ROLE_VARS", ["true", "true", "false"]),
    ("defaults", "hash_behaviour", "ANSIBLE_HASH_BEHAVIOUR", ["merge", "merge", "replace"]),
    ("tags", "run", "ANSIBLE_RUN_TAGS", ["a,untagged", "all,never"]),
    ("tags", "skip", "ANSIBLE_SKIP_TAGS", ["a", "b"]),
]
BECOME_OPTIONS = {"user": ["ann", "bob", "cy", "di"], "flags": ["-A", "-B", "-E", "-P"], "exe": ["sudo", "sudo1", "sudo2", "sudo3"]}
# with all parameters of roles, since only ansible-core refuses others
SPECIFICATION = {"options": {"v": {"type": "raw"}, "w": {"type": "raw"}}}
# Runs its command as the same user, and tells it how it was called.
SUDO = """#!/bin/sh
CALLED=${0##*/}
while [ "$1" != -u ]; do CALLED="$CALLED $1"; shift; done
export CALLED="$CALLED $2"; shift 2; exec "$@"
"""

Entry = dict[str, Any]
# the content of each file by its path, the options of the command line under ARGS, and variables under ENVIRONMENT
Project = dict[str, Any]


class Generator:
    """Writes one project. Each seed uses only some features, so that rare ones meet each other."""

    def __init__(self, seed: int, wanted: list[str]) -> None:
        self.dice = random.Random(seed)
        self.features = {name for name in FEATURES if self.dice.random() < 0.5}
        self.features |= {name for name in RARE_FEATURES if self.dice.random() < 0.25} | set(wanted)
        # the keywords of recent releases are always tried together with tags
        if "recent" in wanted or seed % 4 == 3:
            self.features |= {"recent", "tags", "roles"}
        self.roles = "collections/ansible_collections/our/kit/roles" if "collection" in self.features else "roles"
        self.project: Project = {}
        self.count = 0

    def wants(self, feature: str, chance: float) -> bool:
        return feature in self.features and self.dice.random() < chance

    def label(self, kind: str) -> str:
        self.count += 1
        return f"{kind}{self.count}"

    def variables(self, level: str) -> Entry:
        # `hash_behaviour` shows only in mappings
        return {self.dice.choice("vvw"): {self.label(level): 1} if "settings" in self.features else self.label(level)}

    def setting(self, section: str, key: str, variable: str, values: list[str]) -> None:
        if self.dice.random() < 0.35:
            self.project.setdefault("ansible.cfg", {}).setdefault(section, {})[key] = self.dice.choice(values)
        if self.dice.random() < 0.2:
            self.project.setdefault(ENVIRONMENT, {})[variable] = self.dice.choice(values)

    def become_options(self, *prefixes: str) -> Entry:
        options = [(f"{prefix}_{name}", values) for prefix in prefixes for name, values in BECOME_OPTIONS.items()]
        return {name: self.dice.choice(values) for name, values in options if self.dice.random() < 0.2}

    def become(self) -> Entry:
        """Tasks that print which of the settings, keywords and variables have counted."""
        task = {"name": self.label("t"), "raw": "echo $CALLED", "become": True, "register": "called"}
        task |= self.become_options("become") | {"vars": self.become_options("ansible_become", "ansible_sudo")}
        return {"block": [task, {"name": self.label("t"), "debug": {"msg": "{{ called.stdout | d('-') | trim }}"}}]}

    def search(self, files: list[str]) -> list[Entry]:
        """Tasks that print which of the files with one name they find."""
        folder = self.dice.choice(["", "", "sub/"])
        if files:
            how = self.dice.choice(["include_tasks", "import_tasks"])
            return [{"name": self.label("i"), how: {"file": folder + self.dice.choice(files)}}]
        shown = " ".join(f"{{{{ lookup('{name}', '{folder}same.yml') }}}}" for name in ("file", "template", "first_found"))
        load = {"name": self.label("t"), "include_vars": f"{folder}same.yml"}
        return [load, {"name": self.label("t"), "debug": {"msg": shown + " {{ place | d('-') }}"}}]

    def namesakes(self) -> None:
        """Files of the same names at several depths. The usual places always have them. Roles have other names for task files
        than the playbook: it is a listed difference which of those wins."""
        tops = ["", *(f"{self.roles}/{name}/" for name in ROLES if "roles" in self.features)]
        parts = ["", "tasks/", "files/", "templates/", "vars/"]
        for top, part, below in itertools.product(tops, parts, ["", "sub/", "sub/sub/"]):
            folder = top + part + below
            contents: Entry = {"same.yml": {"place": folder}}
            if part in ("", "tasks/"):
                own = "role_" * bool(top)
                contents |= {f"{own}outer.yml": self.search([f"{own}inner.yml"]), f"{own}inner.yml": self.search([])}
            is_usual = part == ("tasks/" if top else "") and below != "sub/sub/"
            self.project |= {folder + name: data for name, data in contents.items() if is_usual or self.dice.random() < 0.35}

    def role_name(self, roles: list[str]) -> str:
        return "our.kit." * self.wants("collection", 0.6) + self.dice.choice(roles)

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

    def loop_control(self) -> Entry:
        choices: Entry = {"index_var": ["w"], "extended": [True, "{{ w is defined }}"], "label": ["{{ item }}", "{{ v }}"], "pause": [0, "{{ no }}"]}
        if has(18):
            choices["break_when"] = ["item == 1", "no", self.condition()]
        return {key: self.dice.choice(values) for key, values in choices.items() if self.dice.random() < 0.35}

    def task(self) -> Entry:
        """No host reads what the same task sets on another one: in ansible-core, that depends on forks and timing.

        Conditions read `w`, and `hostvars` is asked for `v`.
        """
        shown = "{{ v | d('-') }} {{ w | d('-') }} {{ item | d('-') }}"
        if "register" in self.features:
            shown += " {{ r.changed | d('-') }} {{ r.failed | d('-') }} {{ r.skipped | d('-') }}"
        if self.wants("failures", 0.3) or self.wants("serial", 0.3):
            shown += " {{ ansible_play_hosts | join }} {{ ansible_play_batch | join }}"
        if self.wants("roles", 0.3):
            shown += " {{ ansible_parent_role_names | d('-') }}"
        if self.wants("delegation", 0.3):
            shown += f" {{{{ hostvars.{self.dice.choice(HOSTS)}.v | d('-') }}}}"
        task: Entry = {"name": self.label("t")}
        facts: Entry = {}
        if self.wants("failures", 0.2):
            task |= {"fail": {"msg": "no"}, "when": self.condition()}
            if self.wants("once", 0.2):
                task["run_once"] = True
        elif self.wants("vars", 0.15):
            task["set_fact"] = facts = {self.dice.choice("vvw"): self.label("fact") + "{{ inventory_hostname }}"}
        elif self.wants("vars", 0.07):
            path = self.label("vars") + ".yml"
            self.project[path] = facts = self.variables("included")
            task["include_vars"] = "{{ playbook_dir }}/" + path
        else:
            task["debug"] = {"msg": shown}
        if self.wants("handlers", 0.4):
            task |= {"changed_when": self.dice.choice([True, self.condition()]), "notify": self.dice.choice(["ha", "hb", "topic"])}
        if self.wants("loops", 0.25):
            task["loop"] = self.dice.choice([[], [1], [1, 2]])
            if self.wants("loop_control", 0.8):
                task["loop_control"] = self.loop_control()
        if self.wants("register", 0.4):
            task["register"] = "r"
        if has(21) and self.wants("recent", 0.3):
            name = self.dice.choice("vw")
            task["register"] = {"r": "_task.result", "w" if "hostvars" in shown else name: "_task.result is skipped"}
        if has(21) and self.wants("recent", 0.15):
            task["changed_when"] = "_task.result.msg is defined"
        if self.wants("delegation", 0.25):
            task["delegate_to"] = self.dice.choice(HOSTS)
            if self.dice.random() < 0.4:
                task["delegate_facts"] = True
                if "w" in facts:
                    facts["v"] = facts.pop("w")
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
            args: Entry = {"file": self.label("file") + ".yml"} if is_file else {"name": self.role_name(roles)}
            if is_file:
                self.project[args["file"]] = self.entries(depth + 1, roles)
            elif self.dice.random() < 0.3:
                args[self.dice.choice(["public", "allow_duplicates"])] = self.dice.random() < 0.5
                if how == "import" and not has(17):
                    args.pop("public", None)
            if not is_file and self.wants("recent", 0.2):
                args["rolespec_validate"] = False
            if not is_file and how == "include" and has(21) and self.wants("recent", 0.15):
                args |= {"tasks_from": "missing", "rescuable": True}
            include: Entry = {"name": self.label("i"), f"{how}_{'tasks' if is_file else 'role'}": args}
            if how == "include" and self.wants("loops", 0.3):
                include["loop"] = [3, 4]
            if how == "include" and self.dice.random() < 0.2:
                args["apply"] = self.keywords({}, "apply")
            return self.keywords(include, how)
        if self.wants("depths", 0.4):
            own = "role_" * (roles != ROLES and self.dice.random() < 0.7)
            return {"block": self.search(self.dice.choice([[], [f"{own}inner.yml"], [f"{own}outer.yml"], [f"{own}outer.yml"]]))}
        if self.wants("become", 0.3):
            return self.become()
        if self.wants("recent", 0.15):
            actions = ["flush_handlers", "noop"] + ["end_role"] * 3 * (has(18) and roles != ROLES)
            ending = {"name": self.label("m"), "meta": self.dice.choice(actions)}
            return ending | {key: value for key, value in self.keywords({}, "meta").items() if key in ("tags", "when")}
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
        if self.wants("recent", 0.3):
            handler["tags"] = [self.dice.choice(["a", "b", "never"])]
        if name == "ha" and self.dice.random() < 0.3:
            handler |= {"changed_when": True, "notify": "hb"}
        return handler | ({"listen": "topic"} if name == "hb" or self.dice.random() < 0.3 else {})

    def role_entry(self, roles: list[str]) -> Entry:
        entry = {"role": self.role_name(roles)} | (self.variables("param") if self.wants("vars", 0.25) else {})
        return self.keywords(entry, "entry")

    def role(self, name: str, later: list[str]) -> None:
        """A role uses only later ones, so that there is no circle."""
        self.project[f"{self.roles}/{name}/tasks/main.yml"] = self.entries(2, later)
        for part in ("defaults", "vars"):
            if self.wants("vars", 0.4):
                self.project[f"{self.roles}/{name}/{part}/main.yml"] = self.variables(part + name)
        if self.wants("handlers", 0.3):
            self.project[f"{self.roles}/{name}/handlers/main.yml"] = [self.handler(self.dice.choice(["ha", "hb"]))]
        meta: Entry = {"allow_duplicates": True} if self.dice.random() < 0.15 else {}
        if later and self.dice.random() < 0.5:
            meta["dependencies"] = [self.role_entry(later) for _ in range(self.dice.randint(1, 2))]
        if self.wants("recent", 0.4):
            meta["argument_specs"] = {"main": SPECIFICATION}
        if meta:
            self.project[f"{self.roles}/{name}/meta/main.yml"] = meta

    def play(self) -> Entry:
        play: Entry = {"hosts": self.dice.choice(["all", "web", "web"]), "gather_facts": False}
        if "collection" in self.features:
            play["collections"] = ["our.kit"]
        if self.wants("vars", 0.3):
            play["vars"] = self.variables("play")
        if self.wants("vars", 0.2):
            play["vars_files"] = [self.label("vars") + ".yml"]
            self.project[play["vars_files"][0]] = self.variables("file")
        if self.wants("recent", 0.3):
            play["tags"] = [self.dice.choice(["a", "b", "never"])]
        if has(20) and self.wants("recent", 0.5):
            play["validate_argspec"] = "main"
            self.project["play.meta.yml"] = {"argument_specs": {"main": SPECIFICATION}}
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
        if self.wants("recent", 0.3):
            self.project[ARGS] += [self.dice.choice(["--skip-tags=always", "--tags=never", "--tags=tagged", "--skip-tags=untagged"])]
        self.project[ARGS] += ["--extra-vars=w=extra"] * self.wants("vars", 0.1)
        if "depths" in self.features:
            self.namesakes()
        for setting in PLAY_SETTINGS if "settings" in self.features else []:
            self.setting(*setting)
        for name, values in BECOME_OPTIONS.items() if "become" in self.features else []:
            self.setting("privilege_escalation", f"become_{name}", f"ANSIBLE_BECOME_{name.upper()}", values)
            self.setting("sudo_become_plugin", name.replace("exe", "executable"), f"ANSIBLE_SUDO_{name.upper()}", values)
        return self.project


def files(project: Project) -> dict[str, str]:
    def text(path: str, data: Any) -> str:
        if path == "ansible.cfg":
            return "".join(f"[{name}]\n" + "".join(f"{key} = {value}\n" for key, value in keys.items()) for name, keys in data.items())
        return yaml.safe_dump(data, sort_keys=False, default_flow_style=None, width=200)

    return {path: text(path, data) for path, data in project.items() if path not in (ARGS, ENVIRONMENT)}


def import_ansible_core() -> None:
    """Imports what each run and each of its workers would import again."""
    os.environ.update(SETTINGS, QUORATE_ANSIBLE_RELEASE=RELEASE)
    plugins = "action.debug action.fail action.set_fact action.include_vars connection.local shell.sh strategy.linear"
    plugins += " callback.default filter.core filter.mathstuff filter.encryption filter.urls test.core test.files test.mathstuff"
    for name in ["cli.playbook", *(f"plugins.{plugin}" for plugin in plugins.split())]:
        importlib.import_module(f"ansible.{name}")
    gc.freeze()


Engine = Callable[[list[str], str, int, dict[str, str]], int]


def program(programs: Path, *options: str) -> Engine:
    def run(command: list[str], folder: str, output: int, variables: dict[str, str]) -> int:
        words = [str(programs / command[0]), *command[1:], *options]
        environment = os.environ | variables | {"PATH": f"{folder}/bin:{os.environ['PATH']}"}
        return subprocess.call(words, cwd=folder, env=environment, stdout=output, stderr=subprocess.DEVNULL, timeout=300)

    return run


def ansible_core(command: list[str], folder: str, output: int, variables: dict[str, str]) -> int:
    from ansible.cli.playbook import PlaybookCLI

    # settings are read at the import
    if variables or Path(folder, "ansible.cfg").exists():
        return program(Path(sys.executable).parent)(command, folder, output, variables)
    child = os.fork()
    if child == 0:
        os.chdir(folder)
        os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"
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


def outcome(engine: Engine, project: Project) -> Outcome | None:
    """The results of tasks, the recap and the status; None if the project is not valid."""
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as output:
        for path, text in {**files(project), "hosts": INVENTORY}.items():
            Path(folder, path).parent.mkdir(parents=True, exist_ok=True)
            Path(folder, path).write_text(text)
        Path(folder, "bin").mkdir()
        for name in BECOME_OPTIONS["exe"]:
            Path(folder, "bin", name).write_text(SUDO)
            Path(folder, "bin", name).chmod(0o755)
        command = ["ansible-playbook", "-i", "hosts", "play.yml", *project.get(ARGS, [])]
        status = engine(command, folder, output.fileno(), project.get(ENVIRONMENT, {}))
        output.seek(0)
        printed = output.read().replace(folder, "HERE")
    return Outcome.parse(printed, status) if "PLAY RECAP" in printed else None


def compare(ours: Engine, project: Project, must_run: bool = False) -> tuple[str, list[str]]:
    """`invalid`, `equal`, the name of a listed difference, or `different` with the lines that differ."""
    got = outcome(ours, project)
    wanted = None if got is None and must_run else outcome(ansible_core, project)
    if wanted is None:
        return "invalid", []
    lines = list(difflib.unified_diff(wanted.lines(), got.lines() if got else [], lineterm="", n=2))[2:]
    if not lines:
        return "equal", []
    kind = listed(project, wanted, got) if got else None
    return (kind, []) if kind else ("different", lines)


def check_rules(ours: Engine, wrong: Engine) -> list[str]:
    """Each rule must recognise its example, and must not excuse another difference in the same project."""
    examples = yaml.safe_load(Path(__file__).with_name("intended.yml").read_text())
    start = {"hosts": "web", "gather_facts": False, "pre_tasks": [{"name": "t0", "debug": {"msg": "{{ v | d('-') }}"}}]}
    problems = []
    for name in (rule.__name__ for rule in RULES):
        options, others = examples[name].pop(ARGS, []), examples[name].pop("@", {})
        for engine, wanted in ((ours, name), (wrong, "different")):
            kind, lines = compare(engine, {"play.yml": [start | examples[name]], ARGS: options, **others})
            if kind != wanted:
                problems += [f"the example of {name} is {kind}, not {wanted}", *lines]
    return problems


def places(value: Any, path: tuple[Any, ...] = ()) -> Iterator[tuple[Any, ...]]:
    """The paths of all parts of a project, later parts first, so that a removal does not move those that follow."""
    keys = list(value) if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else []
    for key in reversed(keys):
        # without these, a project would gather facts or run a module without its argument
        if key not in ("gather_facts", "hosts", "name", "role", "file", "debug", "fail", "set_fact", "raw"):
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
    """Removes parts for as long as the engines differ in a way that is not listed."""
    must_run = outcome(ours, project) is not None
    is_smallest = False
    while not is_smallest:
        is_smallest, removed = True, None
        # the playbook first: files that it no longer uses are then cheap to try
        for path in sorted(places(project), key=lambda path: path[0] != "play.yml"):
            if removed and path[: len(removed)] == removed:
                continue
            found = next((less for less in smaller(project, path) if compare(ours, less, must_run)[1]), None)
            if found:
                project, removed, is_smallest = found, path, False
    return project


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path)
    parser.add_argument("first", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--no-shrink", action="store_true")
    parser.add_argument("--print-cases", action="store_true")
    parser.add_argument("--check-rules", action="store_true")
    parser.add_argument("--feature", action="append", default=[], choices=[*FEATURES, *RARE_FEATURES, "recent"], help="is in every project")
    args = parser.parse_args()
    if args.print_cases:
        for seed in range(args.first, args.first + args.count):
            project = Generator(seed, args.feature).generate()
            # only this program has the stand-ins for sudo
            if "become" not in str(project):
                print(f"== project {seed}\n", *(f"@ {path}\n{text}" for path, text in files(project).items()), sep="", end="")
                print(case_arguments(project[ARGS], project.get(ENVIRONMENT, {})))
        return 0
    import_ansible_core()
    ours = program(args.programs.resolve(), "--no-journal")
    if args.check_rules and (problems := check_rules(ours, program(args.programs.resolve(), "--no-journal", "-e", "v=wrong"))):
        sys.exit("\n".join(problems))
    kinds: Counter[str] = Counter()
    for seed in range(args.first, args.first + args.count):
        project = Generator(seed, args.feature).generate()
        kind, lines = compare(ours, project)
        kinds[kind] += 1
        if not lines:
            continue
        print(f"== seed {seed}")
        if not args.no_shrink:
            project = shrink(ours, project)
            _, lines = compare(ours, project)
            print(*(f"@ {path}\n{text}" for path, text in files(project).items()), sep="", end="")
            print(ARGS, *(f"{name}={value}" for name, value in project.get(ENVIRONMENT, {}).items()), *project.get(ARGS, []))
        print(*lines[:28], "", sep="\n", flush=True)
    print(f"{args.count} projects:", ", ".join(f"{count} {kind}" for kind, count in kinds.most_common()))
    return int(kinds["different"] > 0 or kinds["invalid"] > args.count / 2)


if __name__ == "__main__":
    sys.exit(main())
