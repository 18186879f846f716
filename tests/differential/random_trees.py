"""Random tasks of the file modules on random trees, run by ansible-core and by Quorate. A difference is shrunk.

    target/oracle/bin/python tests/differential/random_trees.py PROGRAMS FIRST_SEED COUNT [--no-shrink] [--print-cases] [--module NAME]…

PROGRAMS is a folder with Quorate as `ansible-playbook`. Compared are the results of the tasks and the trees after them. A
difference is printed as a case for `tests/differential/playbooks/generated.txt`; the exit status is 1 if there is one.
What `docs/reference/differences.md` lists is not generated: see `is_listed`.
Each case has a temporary folder, and no path or link leads out of it. Many cases share one start of an engine.
Quorate follows the release of the ansible-core that runs this. `--print-cases` runs nothing, and prints the cases for `random_older.txt` or
`random_newer.txt`; these have no owners, so that any user can replay them.
"""

import argparse
import json
import os
import random
import re
import stat
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml
from release import RELEASE, case_arguments, has

ORACLE = Path(sys.executable).parent
BATCH = 25
# the place of `ini_file`, which is no part of ansible-core
LIBRARY = ORACLE.parent / "library"
MODULES = "copy copy template file file lineinfile blockinfile unarchive assemble".split() + ["ini_file"] * LIBRARY.is_dir()
TEXTS = ["", "a=1\\n", "a=1\\nb=2", "# a=0\\na=1\\nb=2\\na=3\\n", "a=1\\r\\nb=2\\r\\n", "x\\n\\n", "[s]\\na = 1\\n;b = 0\\n\\n[t]\\na = 2\\n",
         "top = 1\\n[s]\\na = 1\\na = 2\\nb", "a=1\\n# BEGIN ANSIBLE MANAGED BLOCK\\nold\\n# END ANSIBLE MANAGED BLOCK\\nb=2\\n"]  # fmt: skip
MODES = ["0600", "0644", "0755", "u=rw,g=r,o=", "g+w", "a+X", "o-rwx", "2750"]
# What the modules read. Times are fixed, since `unarchive` compares them.
SOURCES = [
    "mkdir -p s/dir/sub s/dir/empty s/parts; echo one >s/file; echo '{{ 1 + 1 }}' >s/t.j2; chmod 640 s/file s/t.j2",
    "echo two >s/dir/f; echo three >s/dir/sub/g; chmod 750 s/dir/sub/g; echo p1 >s/parts/1; printf p2 >s/parts/2.x; echo p0 >s/parts/.h",
    "find s -exec touch -d 2020-01-01 {} +; tar -czf s/a.tgz -C s/dir f sub empty",
]
# The keys of results that do not depend on the time or on temporary names.
COMPARED = ["changed", "failed", "skipped", "state", "mode", "owner", "group", "checksum", "found"]

Task = dict[str, Any]


@dataclass(frozen=True)
class Case:
    """Shell lines that make the tree in `t`, and the tasks that change it. `@` stands for the folder of the case."""

    tree: list[str]
    tasks: list[Task]


class Generator:
    def __init__(self, seed: int, has_owners: bool) -> None:
        self.dice = random.Random(seed)
        self.has_owners = has_owners

    def some(self, chance: float, **choices: list[Any]) -> Task:
        """Each option with this chance, and with one of its values."""
        return {name: self.dice.choice(values) for name, values in choices.items() if self.dice.random() < chance}

    def one(self, **choices: list[Any]) -> Task:
        name = self.dice.choice(list(choices))
        return {name: self.dice.choice(choices[name])}

    def tree(self) -> list[str]:
        def file(path: str) -> str:
            return f"printf '{self.dice.choice(TEXTS)}' >t/{path}; chmod {self.dice.choice(['644', '600', '755'])} t/{path}"

        lines = [file("f"), "mkdir t/d", f"mkdir -p t/d; {file('d/f')}", "mkdir -p t/d/sub; chmod 700 t/d/sub"]
        lines += [f"ln -s {self.dice.choice(['f', 'f', 'd', 'gone'])} t/l", "[ ! -e t/f ] || ln t/f t/h"]
        return [line for line in lines if self.dice.random() < 0.75] + self.existing()

    def existing(self) -> list[str]:
        """Some of the folders and files that a copy, an archive or a deep path would create, with other modes and owners."""
        lines = []
        for folder in ("d", "d/dir", "d/dir/sub", "d/dir/empty", "d/sub", "d/empty", "d/sub/deep"):
            if self.dice.random() < 0.2:
                lines.append(f"mkdir -p t/{folder}; chmod {self.dice.choice(['700', '750', '777', '2775'])} t/{folder}")
                if self.has_owners and self.dice.random() < 0.3:
                    lines.append(f"mkdir -p t/{folder}; chown bin:bin t/{folder}")
                if self.dice.random() < 0.4:
                    lines.append(f"mkdir -p t/{folder}; echo {self.dice.choice(['three', 'other'])} >t/{folder}/g")
        return lines

    def path(self, usual: str) -> str:
        deep = ["d/sub", "d/sub/deep/", "d/sub/deep/er"]
        return "@/t/" + self.dice.choice([usual] * 6 + ["f", "d", "l", "l", "h", "new", "new", "d/f", "no/new", "d/", "new/"] + deep)

    def copy(self) -> Task:
        source = self.one(src=["@/s/file", "@/s/file", "@/s/dir", "@/s/dir/"], content=["", "a=1\n", "text"])
        options = self.some(0.25, force=[False], backup=[True], follow=[True], directory_mode=["0700"])
        if "src" in source:
            options |= self.some(0.3, remote_src=[True]) | self.some(0.15, mode=["preserve"])
        return {"dest": self.path("d" if "dir" in source.get("src", "") else "f")} | source | options

    def template(self) -> Task:
        options = self.some(0.25, force=[False], backup=[True], follow=[True], mode=["preserve"], newline_sequence=["\r\n"])
        return {"src": "@/s/t.j2", "dest": self.path("f")} | options

    def file(self) -> Task:
        state = self.dice.choice(["absent", "directory", "directory", "file", "hard", "link", "link", "touch", None])
        task = {"path": self.path("new" if state in ("hard", "link") else "d")} | ({"state": state} if state else {})
        if state in ("hard", "link"):
            task |= {"src": self.dice.choice(["@/t/f", "@/t/f", "@/t/d", "@/t/gone"] + ["f"] * (state == "link"))}
        task |= self.some(0.5 * (state == "directory"), recurse=[True])
        task |= self.some(0.5 * (state == "touch"), modification_time=["preserve"], access_time=["preserve"])
        return task | self.some(0.3, force=[True], follow=[False])

    def position(self) -> Task:
        where = self.one(insertafter=["EOF", "^a", "^b", "nowhere"], insertbefore=["BOF", "^a", "^b", "nowhere"])
        return (where if self.dice.random() < 0.6 else {}) | self.some(0.25, create=[True], backup=[True], state=["absent"])

    def lineinfile(self) -> Task:
        task = {"path": self.path("f"), "line": self.dice.choice(["a=1", "a=9", "b=2", "c=3", ""])}
        task |= self.one(regexp=["^a=", "^(b)=", "^#? ?(a)", "^c", "2$"], search_string=["a=", "c"], firstmatch=[False])
        if "(" in task.get("regexp", "") and self.dice.random() < 0.5:
            task |= {"backrefs": True, "line": "\\1=8"}
        return task | self.position() | self.some(0.3, firstmatch=[True])

    def blockinfile(self) -> Task:
        task = {"path": self.path("f"), "block": self.dice.choice(["old", "old\n", "x\ny\n", "x\n\n", ""])}
        return task | self.position() | self.some(0.25, append_newline=[True], prepend_newline=[True], marker=["; {mark}"])

    def unarchive(self) -> Task:
        task = {"src": "@/s/a.tgz", "dest": self.path("d")} | self.some(0.25, remote_src=[True], creates=["@/t/d/f"], keep_newer=[True])
        return task | (self.one(exclude=[["sub"], ["f"]], include=[["f"], ["sub/g"]]) if self.dice.random() < 0.3 else {})

    def assemble(self) -> Task:
        options = self.some(0.3, delimiter=["--", "--\n"], ignore_hidden=[True], regexp=["x$", "^1"], remote_src=[False], backup=[True])
        return {"src": "@/s/parts", "dest": self.path("f")} | options

    def ini_file(self) -> Task:
        task = {"path": self.path("f")} | self.some(0.85, section=["s", "s", "t", "u"], option=["a", "a", "b", "c"])
        if self.dice.random() < 0.85:
            task |= self.one(value=["1", "2", "9", ""], values=[["1", "2"], ["9", "1"]])
        return task | self.some(0.2, state=["absent"], exclusive=[False], no_extra_spaces=[True], allow_no_value=[True], create=[False],
                                ignore_spaces=[True], modify_inactive_option=[False], follow=[True], backup=[True])  # fmt: skip

    def task(self, module: str) -> Task:
        owners = self.some(0.1, owner=["daemon"], group=["daemon"]) if self.has_owners else {}
        args = self.some(0.3, mode=MODES) | owners | getattr(self, module)()
        return {module: args} | self.some(0.12, check_mode=[True])

    def case(self, modules: list[str]) -> Case:
        module = self.dice.choice(modules)
        while True:
            # a second run of the same task shows whether it reports changes that it does not make
            case = Case(self.tree(), [self.task(module)] * self.dice.choice([1, 1, 2]))
            if not is_listed(case):
                return case


def is_listed(case: Case) -> bool:
    """Whether the case has an intended difference."""
    (module, args), *check_mode = case.tasks[0].items()
    is_link = args.get("path") == "@/t/l" and any(line.startswith("ln -s") for line in case.tree)
    match module:
        case "blockinfile":
            return is_link and bool(check_mode) and "mode" in args
        case "file":
            targets = {"ln -s f t/l": ">t/f;", "ln -s d t/l": "mkdir"}
            is_broken = not any(link in case.tree and made in line for link, made in targets.items() for line in case.tree)
            return is_link and is_broken and args.get("state") == "touch" and args.get("follow") is False
        case "unarchive":
            return bool(check_mode) or "keep_newer" in args and (len(case.tasks) > 1 or "include" in args)
        case "lineinfile":
            return args.get("insertafter") == "^b" and any(re.search("b(=2)?' >", line) for line in case.tree)
        case "assemble":
            return bool(check_mode) and "remote_src" in args
        case "ini_file" if "state" in args and not args.keys() & {"section", "option"}:
            return any("printf '[" in line for line in case.tree)
        case "ini_file":
            return "allow_no_value" in args and ("value" in args or "values" in args)
        case "copy" if "remote_src" in args and "dir" in args["src"]:
            is_link_to_folder = "ln -s d t/l" in case.tree and any("mkdir" in line for line in case.tree)
            return args["dest"] in ("@/t/f", "@/t/h", "@/t/d/f") or args["dest"] == "@/t/l" and not is_link_to_folder
        case "copy" if has(22) and "owner" in args and "dir" in args.get("src", ""):
            return any("t/d/sub" in line for line in case.tree)
        case "copy":
            return "content" in args and args["dest"] == "@/t/l" and "ln -s d t/l" in case.tree
    return False


def placed(task: Task, folder: str) -> Task:
    return json.loads(json.dumps(task).replace("@", folder))


def listing(top: Path) -> list[str]:
    """A line for each entry of a tree. Names of backups lose their process ID and time."""
    lines = []
    for path in top.rglob("*"):
        about = path.lstat()
        content = os.readlink(path) if path.is_symlink() else "" if path.is_dir() else f"{about.st_nlink} {path.read_bytes()!r}"
        name = re.sub(r"\.\d+\.[\d@:-]+~$", "~", str(path.relative_to(top)))
        lines.append(f"{name} {stat.filemode(about.st_mode)} {about.st_uid}:{about.st_gid} {content}".replace(str(top.parent), "@"))
    return sorted(lines)


def outcomes(programs: Path, cases: list[Case]) -> list[list[str]]:
    """For each case, the results of its tasks and its tree."""
    with tempfile.TemporaryDirectory() as top:
        tasks, names = [], []
        for number, case in enumerate(cases):
            Path(top, str(number), "t").mkdir(parents=True)
            subprocess.run(["sh", "-ec", "\n".join(SOURCES + case.tree)], cwd=Path(top, str(number)), check=True, umask=0o022)
            names.append([f"r{number}_{at}" for at in range(len(case.tasks))])
            tasks += [placed(task, f"{top}/{number}") | {"register": name} for task, name in zip(case.tasks, names[-1], strict=True)]
        results = "{{ " + str(names).replace("'", "") + " | to_json }}"
        tasks.append({"copy": {"dest": f"{top}/results", "content": results}})
        Path(top, "play.yml").write_text(yaml.safe_dump([{"hosts": "all", "gather_facts": False, "ignore_errors": True, "tasks": tasks}]))
        settings = {"ANSIBLE_PIPELINING": "1", "ANSIBLE_PYTHON_INTERPRETER": sys.executable, "LC_ALL": "C.UTF-8", "HOME": top}
        settings |= {"ANSIBLE_LIBRARY": str(LIBRARY)} if programs == ORACLE else {"QUORATE_ANSIBLE_RELEASE": RELEASE}
        command = [str(programs / "ansible-playbook"), "-i", "h1,", "-c", "local", "play.yml"]
        ran = subprocess.run(command, cwd=top, env=os.environ | settings, input="", capture_output=True, text=True, umask=0o022, check=False)
        if ran.returncode != 0:
            sys.exit(f"{command[0]} has failed:\n{ran.stdout}{ran.stderr}")
        found = json.loads(Path(top, "results").read_text())
        return [[*map(summary, of_case), *listing(Path(top, str(number), "t"))] for number, of_case in enumerate(found)]


def summary(result: Task) -> str:
    return "failed" if result.get("failed") else json.dumps({key: result[key] for key in COMPARED if key in result})


def differences(ours: Path, cases: list[Case]) -> list[list[str]]:
    """For each case, the lines that only one engine has."""
    found = []
    for wanted, got in zip(outcomes(ORACLE, cases), outcomes(ours, cases), strict=True):
        only = [f"- {line}" for line in wanted if line not in got] + [f"+ {line}" for line in got if line not in wanted]
        found.append([] if wanted == got else only or [f"- {wanted}", f"+ {got}"])
    return found


def smaller(case: Case) -> Iterator[Case]:
    """The case without its second run, without a line of its tree, or without an option."""
    if len(case.tasks) > 1:
        yield replace(case, tasks=case.tasks[:1])
    for at in range(len(case.tree)):
        yield replace(case, tree=case.tree[:at] + case.tree[at + 1 :])
    (module, args), *keywords = case.tasks[0].items()
    if keywords:
        yield replace(case, tasks=[{module: args}] * len(case.tasks))
    for name in sorted(args.keys() - {"path", "dest", "src", "content"}):
        task = {module: {key: value for key, value in args.items() if key != name}, **dict(keywords)}
        yield replace(case, tasks=[task] * len(case.tasks))


def shrink(ours: Path, case: Case) -> Case:
    while True:
        candidates = list(smaller(case))
        differing = [it for it, lines in zip(candidates, differences(ours, candidates), strict=True) if lines]
        if not differing:
            return case
        case = differing[0]


def as_playbook(case: Case) -> str:
    tasks = [{"shell": "\n".join(["umask 022; mkdir t", *SOURCES, *case.tree])}]
    tasks += [placed(task, "{{ playbook_dir }}") | {"ignore_errors": True} for task in case.tasks]
    tasks += [{"shell": "find t -printf '%p %M %l\\n' | sort; grep -r '' t | sort", "register": "tree"}, {"debug": {"var": "tree.stdout_lines"}}]
    return "@ play.yml\n" + yaml.safe_dump([{"hosts": "h1", "gather_facts": False, "tasks": tasks}], sort_keys=False, width=200) + case_arguments([], {})


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path)
    parser.add_argument("first", type=int)
    parser.add_argument("count", type=int)
    parser.add_argument("--no-shrink", action="store_true")
    parser.add_argument("--print-cases", action="store_true")
    parser.add_argument("--module", action="append", choices=MODULES)
    args = parser.parse_args()
    ours, differing = args.programs.resolve(), 0
    has_owners = os.geteuid() == 0 and not args.print_cases
    generated = {seed: Generator(seed, has_owners).case(args.module or MODULES) for seed in range(args.first, args.first + args.count)}
    if args.print_cases:
        print(*(f"== tree {seed}\n{as_playbook(case)}" for seed, case in generated.items()), sep="\n")
        return 0
    seeds = list(generated)
    for batch in (seeds[at : at + BATCH] for at in range(0, len(seeds), BATCH)):
        for seed, lines in zip(batch, differences(ours, [generated[seed] for seed in batch]), strict=True):
            if not lines:
                continue
            differing += 1
            case = generated[seed] if args.no_shrink else shrink(ours, generated[seed])
            shown = [case] + lines if args.no_shrink else [as_playbook(case), *differences(ours, [case])[0]]
            print(f"== seed {seed}", *shown, "", sep="\n", flush=True)
    print(f"{len(seeds)} cases, {differing} with a difference")
    return int(differing > 0)


if __name__ == "__main__":
    sys.exit(main())
