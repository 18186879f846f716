#!/usr/bin/env python3
"""Runs the commands of a page of the manual on lab hosts, and compares what they print with the page.

    page.py SECTION NUMBER [STATUS]    runs that command of a section (the first is 1) in this folder, for the suites in shell

A section is written as in a link, such as `containers#kubeadm`, and includes its subsections. Without `#`, it is the whole page.
A page shows a command as `$ COMMAND` in a `console` block, with its output below. Times, sizes, IDs, waits and the order of hosts
are not compared. An output that ends with `…` is cut at its first empty line. QUORATE_RECORD=self writes the output into the page.

QUORATE is the program, and QUORATE_LAB the name of the lab.
"""
import difflib
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
QUORATE = Path(os.environ.get("QUORATE", Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / "debug/quorate"))
PAGES = {path.stem: path for path in [*ROOT.glob("docs/how-to/*.md"), ROOT / "docs/tutorial.md", ROOT / "README.md"]}
# Whether PostgreSQL is paused for a member depends on the one that its Patroni has chosen.
WAIT = re.compile(r"^  waiting |; waiting up to |waits for the lock|^ +PostgreSQL \S+: pause, while ")
# What has happened before depends on the order of the pages. tests/lab/night checks it.
TIMELINE = re.compile(r"\n\n(What happened|Nothing was logged) since .*(\n  .*)*")


class Wrong(Exception):
    """A command has not done what its page says."""


def run(command: str, status: int | None = 0, folder: Path | None = None, in_lab: bool = True) -> str:
    """Runs a command in the lab's network, and returns both of its streams."""
    words = [*(["quorate", "lab", "exec", "--"] if in_lab else []), "bash", "-c", command]
    done = subprocess.run(words, cwd=folder, env={**os.environ, "PATH": f"{QUORATE.parent}:{os.environ['PATH']}"},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if status not in (None, done.returncode):
        raise Wrong(f"`{command}` has the status {done.returncode}, not {status}:\n{done.stdout}")
    return done.stdout


def masked(line: str) -> str:
    """A line without what differs from run to run."""
    for pattern, text in [(r"(revisions?|entry|index|term|to|until)[ =]\d+\b", r"\1 N"), (r"\b(leader|voter|follower)\b", "member"),
                          ("No route to host", "Connection timed out"), ("no route to host", "no answer within 2s"), (r"from etcd-\d", "from N"),
                          (r"\d[\d.]* [KMG]iB", "N"), (r"\d{8}T\d{6}Z|\d{4}-\d\d-\d\d[ T][\d:]+Z?|\b[0-9a-f]{12,}\b|\b[0-9a-f]{4}\b(?! ms)", "N"),
                          (r"\d[\d.]* ?(ms|s|min|B|bytes|%|files?|added|deleted)(?!\w)", "N"), (r"\d[\d.]*\d", "N"), (r"\s+", " ")]:
        line = re.sub(pattern, text, line)
    return line.strip()


def compared(lines: list[str]) -> list[str]:
    """The masked lines, without the errors in the evidence of `doctor`: they depend on the moment at which etcd has ended."""
    evidence = next((at for at, line in enumerate(lines) if line.startswith("Seen of ")), len(lines))
    return [masked(line) for at, line in enumerate(lines) if at < evidence or "- its log: " not in line]


def bounds(lines: list[str], anchor: str) -> tuple[int, int]:
    """The line of the heading with this anchor, and the line after its section."""
    start, depth, in_block = None, 0, False
    for at, line in enumerate(lines):
        in_block ^= line.startswith("```")
        if in_block or not (heading := re.match(r"(#+) (.*)", line)):
            continue
        if start is not None and len(heading[1]) <= depth:
            return start, at
        if re.sub(r"[^\w -]", "", heading[2].lower()).replace(" ", "-") == anchor:
            start, depth = at, len(heading[1])
    if start is None:
        raise Wrong(f"the page has no section `{anchor}`")
    return start, len(lines)


class Page:
    """A page or a section of it, whose commands are run from top to bottom."""

    def __init__(self, section: str) -> None:
        name, _, anchor = section.partition("#")
        self.path = PAGES[name]
        self.lines = self.path.read_text().splitlines()
        self.at, end = bounds(self.lines, anchor) if anchor else (0, len(self.lines))
        self.lines_below = len(self.lines) - end  # recording changes the length of the section, and not this number
        self.advised: list[str] = []
        self.differences: list[str] = []

    def commands(self) -> list[int]:
        """The lines of the commands that have not run."""
        return [at for at in range(self.at, len(self.lines) - self.lines_below) if self.lines[at].startswith("$ ")]

    def shows(self, begins: str, status: int = 0, most: int | None = None, folder: Path | None = None, in_lab: bool = True) -> str:
        """Runs the next command, which begins with these words, and prints at most so many lines."""
        at = next(iter(self.commands()), None)
        if at is None or not self.lines[at].startswith(f"$ {begins}"):
            raise Wrong(f"the next command of the page is not `{begins}`")
        command = self.lines[at][2:]
        # names of snapshots and revisions are taken from an earlier output, as a reader does
        command = next((it for it in self.advised[::-1] if masked(it) == masked(command)), command)
        output = run(command, status, folder, in_lab)
        for _ in range(3):
            if "slower than the others" in output:  # this machine is busy
                output = run(command, status, folder, in_lab)
        if most is not None and len([line for line in output.splitlines() if not WAIT.search(line)]) > most:
            raise Wrong(f"`{command}` prints more than {most} lines:\n{output}")
        self.advised += re.findall(r"quorate (?:restore|undo) .*", output)
        end = next(end for end in range(at + 1, len(self.lines)) if self.lines[end].startswith(("$ ", "```")))
        shown = self.lines[at + 1:end]
        text = output.replace(f"{Path.cwd()}/", "").replace(f"{folder}/", "")
        text = re.sub(r" \(in the lab `.*?`\)", "", text)
        text = TIMELINE.sub("", text)
        text = text.split("\n\n")[0].rstrip() + "\n…" if shown[-1:] == ["…"] else text
        now = [line.rstrip() for line in text.splitlines() if not WAIT.search(line)]
        if difference := list(difflib.unified_diff(compared(shown), compared(now), "page", command, lineterm="")):
            self.differences += difference
        self.lines[at:end] = [f"$ {command}", *now]
        self.at = at + 1 + len(now)
        return output

    def close(self) -> None:
        """Fails if an output differs from the page, unless it is to be recorded."""
        if os.environ.get("QUORATE_RECORD"):
            self.path.write_text("\n".join(self.lines) + "\n")
        elif self.differences:
            raise Wrong("the output differs; QUORATE_RECORD=self records it\n" + "\n".join(self.differences))


def main(section: str, number: str, status: str = "0") -> str | None:
    page = Page(section)
    page.at = page.commands()[int(number) - 1]
    try:
        print(page.shows("", int(status)), end="")
        page.close()
    except Wrong as wrong:
        return str(wrong)
    return None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
