"""Processes, requests and certificates for a recording, and the recording itself."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tarfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
NOBODY = 65534
# How long a program may take to do what a situation waits for, in seconds.
PATIENCE = 60
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def version_of(program: str) -> str:
    printed = subprocess.run([program, "--version"], check=True, capture_output=True, text=True).stdout
    return str(re.findall(r"\d+\.\d+\.\d+", printed)[0])


def releases(into: Path) -> list[str]:
    """Unpacks the newest release of each minor version."""
    archives = Path(os.environ["QUORATE_ETCD_RELEASES"]).glob("v*/etcd-v*-linux-amd64.tar.gz")
    numbered = sorted(([int(it) for it in re.findall(r"\d+", path.parent.name)], path) for path in archives)
    for path in {tuple(number[:2]): path for number, path in numbered}.values():
        with tarfile.open(path) as archive:
            archive.extract(path.name.removesuffix(".tar.gz") + "/etcd", into)
    return [str(path) for path in sorted(into.glob("*/etcd"))]


def until(what: str, is_done: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE
    while not is_done():
        if time.monotonic() > end:
            raise TimeoutError(what)
        time.sleep(0.05)


def http(url: str, body: object = None, headers: dict[str, str] | None = None, method: str | None = None) -> str:
    """The body of the answer, whatever its status. It is empty if there is no answer."""
    data = None if body is None else json.dumps(body).encode()
    try:
        answer = DIRECT.open(urllib.request.Request(url, data, headers or {}, method=method), timeout=PATIENCE)
    except urllib.error.HTTPError as error:
        answer = error
    except OSError:
        return ""
    return str(answer.read().decode(errors="replace").strip())


class Process:
    """A program and its log."""

    def __init__(self, log: Path, command: Sequence[object], variables: dict[str, str], user: int | None) -> None:
        self.log, self.read = log, 0
        with log.open("wb") as file:
            self.child = subprocess.Popen(
                [str(word) for word in command],
                stdout=file,
                stderr=file,
                cwd=log.parent,
                env={"PATH": "/usr/bin:/bin" if user else os.environ["PATH"], "TZ": "UTC", **variables},
                user=user,
                group=user,
                start_new_session=True,
            )

    def lines(self) -> list[str]:
        """The lines since the last `skip`, without the frames of stack traces."""
        text = self.log.read_bytes()[self.read :].decode(errors="replace")
        return [line for line in text.split("\n")[:-1] if line.strip() and not line[0].isspace()]

    def skip(self) -> None:
        self.read = self.log.read_bytes().rfind(b"\n") + 1

    def has(self, pattern: str) -> bool:
        return any(re.search(pattern, line, re.IGNORECASE) for line in self.lines())

    def has_ended(self) -> bool:
        return self.child.poll() is not None

    def wait_for(self, pattern: str) -> None:
        """Returns at such a line, or at the end of the program."""
        try:
            until(pattern, lambda: self.has_ended() or self.has(pattern))
        except TimeoutError:
            print(*self.lines()[-20:], sep="\n", file=sys.stderr)
            raise

    def end(self, how: signal.Signals = signal.SIGKILL) -> None:
        if not self.has_ended():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.child.pid, how)
        self.child.wait()


class Stage:
    """A folder in which one program is recorded."""

    def __init__(self, folder: Path, program: str) -> None:
        self.folder, self.program = folder, program
        self.processes: list[Process] = []
        self.sections: dict[str, list[str]] = {}
        # It follows the name of each section.
        self.variant = ""

    def start(
        self, command: Sequence[object], variables: dict[str, str] | None = None, user: int | None = None
    ) -> Process:
        self.processes.append(Process(self.folder / f"{len(self.processes)}.log", command, variables or {}, user))
        return self.processes[-1]

    @contextlib.contextmanager
    def setting(self, file: str, text: str) -> Iterator[None]:
        """Changes the copy of resolv.conf or nsswitch.conf that the recording sees in /etc."""
        before = (self.folder / file).read_text()
        (self.folder / file).write_text(text)
        try:
            yield
        finally:
            (self.folder / file).write_text(before)

    def end_all(self) -> None:
        # A process that strace holds ends only after strace.
        for process in reversed(self.processes):
            process.end()

    def keep(self, situation: str, lines: Iterable[str]) -> None:
        """Adds lines to a section as they are."""
        self.sections.setdefault(situation + self.variant, []).extend(line for line in lines if line)

    def note(self, situation: str, topic: str, *processes: Process) -> None:
        """Keeps the lines on a topic, but only one of those that differ in nothing but numbers and IDs.

        A topic is wider than what Quorate searches for, so that a new wording shows up here.
        """
        shapes: dict[str, str] = {}
        for line in (line for process in processes for line in process.lines()):
            line = re.sub(r',"stacktrace":".*"', "", line)
            if re.search(topic, re.sub(r'"caller":"[^"]*"', "", line), re.IGNORECASE):
                shapes.setdefault(re.sub(r"[\w.µ]*\d[\w.µ]*", "", line), line)
        self.keep(situation, shapes.values())

    def text(self, title: str) -> str:
        sections = ("\n".join([f"== {name}", *lines]) for name, lines in self.sections.items())
        text = "\n\n".join([f"# {title}, as tests/recorded/record has recorded it. Do not edit.", *sections])
        text = text.replace(str(self.folder), "/srv").replace(self.program, "/usr/bin/" + Path(self.program).name)
        return text + "\n"

    def certificate(
        self,
        name: str,
        ca: str | None = None,
        subject: str | None = None,
        names: str = "IP:127.0.0.1",
        usage: str = "serverAuth,clientAuth",
        key: str = "ec -pkeyopt ec_paramgen_curve:P-256",
    ) -> None:
        """Writes NAME.crt and NAME.key. Without `ca`, they are those of a CA."""
        command = f"openssl req -x509 -newkey {key} -nodes -keyout {name}.key"
        words = [*command.split(), "-out", f"{name}.crt", "-subj", subject or f"/CN={name}"]
        if ca:
            words += ["-CA", f"{ca}.crt", "-CAkey", f"{ca}.key"]
            for extension in ["basicConstraints=CA:FALSE", f"subjectAltName={names}", f"extendedKeyUsage={usage}"]:
                words += ["-addext", extension]
        subprocess.run(words, cwd=self.folder, check=True, capture_output=True)
        (self.folder / f"{name}.key").chmod(0o644)

    def note_metrics(self, printed: str) -> None:
        """Keeps a few series of each metric that Quorate names."""
        files = [*ROOT.glob("crates/etcd/*/src/**/*.rs"), *ROOT.glob("roles/etcd_monitor/files/etcd.*")]
        words = {word for path in files for word in re.findall(r"\w+_\w+", path.read_text())}
        others = r'le="(?!1\.024"|0\.0001"|\+Inf")|grpc_method="(?!Snapshot"|Put")|grpc_code="(?!OK"|InvalidArgument")'
        kept = []
        for line in printed.splitlines():
            family = re.sub(r"_(bucket|sum|count)$", "", re.split("[{ ]", line)[0])
            if words & {family, f"{family}_bucket"} and not re.search(others, line):
                kept.append(line)
        self.keep("metrics", kept)


Situations = Callable[[Stage], None]
