"""The machines of a world: runs commands on its lab hosts and on its controller."""

import os
import re
import shlex
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from world import Ending

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
QUORATE = Path(os.environ.get("QUORATE", ROOT / "target/debug/quorate")).absolute()
Result = subprocess.CompletedProcess[str]
Files = dict[str, str]


def execute(*words: str | Path, text: str = "") -> Result:
    return subprocess.run(words, input=text, text=True, errors="replace", capture_output=True)


def must(result: Result) -> str:
    if result.returncode != 0:
        raise Ending("not built", f"{str(result.args[-1])[-200:]}: {result.stdout[-900:]}{result.stderr[-900:]}")
    return result.stdout


def soon(holds: Callable[[], object], seconds: int = 90) -> bool:
    end, pause = time.monotonic() + seconds, 0.2
    while not holds():
        if time.monotonic() > end:
            return False
        time.sleep(pause := min(pause * 1.5, 2))
    return True


def wait_for(what: str, attempt: Callable[[], Result], seconds: int = 120) -> None:
    if not soon(lambda: attempt().returncode == 0, seconds):
        raise Ending("not built", f"waited in vain for {what}: {attempt().stderr[-600:]}")


class Lab:
    def __init__(self, work: Path, debian: str = "") -> None:
        self.work, self.project = work, work / "project"
        self.debian = debian  # the code name, if it is not this machine's
        self.name = f"{os.environ.get('LAB', '')}w{os.urandom(3).hex()}"
        self.machines: dict[str, str] = {}
        self.paths: dict[str, str] = {}
        self.off: set[str] = set()  # the machines that the world has switched off
        self.image = ""
        self.project.mkdir()

    def do(self, verb: str, *words: str) -> Result:
        return execute(QUORATE, "lab", verb, "-n", self.name, *words)

    def up(self, *options: str) -> None:
        """Boots the machines that are off."""
        options += (f"--release={self.debian}",) if self.debian else ()
        must(
            result := self.do("up", *options, *(f"--host={name}={address}" for name, address in self.machines.items()))
        )
        self.off.clear()
        self.image = self.image or (result.stdout + result.stderr).rpartition("base image: ")[2].split("\n")[0]
        self.paths = dict(line.removeprefix("QUORATE_LAB_").split("=", 1) for line in must(self.do("env")).splitlines())

    def down(self) -> None:
        for host in self.machines if self.paths else []:
            self.hang_up(host)
        self.do("down")

    def ssh(self, host: str, *options: str) -> list[str]:
        """One connection serves all commands for a host. It is older than the world's limits on logins."""
        shared = [
            "-oControlMaster=auto",
            "-oControlPersist=600",
            f"-oControlPath={self.work}/%h",
            "-oServerAliveInterval=10",
        ]
        ssh = ["ssh", "-F", self.paths["SSH_CONFIG"], "-caes128-gcm@openssh.com", *shared, *options, f"root@{host}"]
        return ["nsenter", f"--net=/run/netns/{self.paths['NETNS']}", *ssh]

    def hang_up(self, host: str) -> None:
        execute(*self.ssh(host, "-Oexit"))

    def on(self, host: str, script: str) -> Result:
        return execute(*self.ssh(host), f"set -e; {script}")

    def write(self, host: str, files: Files) -> None:
        lines = [f"mkdir -p {Path(path).parent}; printf %s {shlex.quote(text)} >{path}" for path, text in files.items()]
        must(self.on(host, "\n".join(lines)))

    def copy(self, host: str, folder: str, *files: Path) -> None:
        pack = ["tar", "-c", *(word for file in files for word in ("-C", str(file.parent), file.name))]
        unpack = [*self.ssh(host), f"mkdir -p {folder}; tar --keep-directory-symlink -xC {folder}"]
        must(execute("bash", "-o", "pipefail", "-c", f"{shlex.join(pack)} | {shlex.join(unpack)}"))

    def shell(self, command: str) -> Result:
        """Runs a command in the project's folder on the controller, as if it was pasted."""
        return self.do("exec", "--", "sh", str(HERE / "controller.sh"), str(self.work), str(QUORATE.parent), command)

    @cached_property
    def group(self) -> Path:
        """The cgroup of all its processes."""
        return Path(execute("findmnt", "-fnt", "cgroup2", "-o", "TARGET").stdout.strip(), "quorate-lab", self.name)

    def folders_of_group(self, host: str, part: str) -> list[Path]:
        tops = [top for top in self.group.glob("*-*") if top.name.partition("-")[2] == re.sub(r"[^\w.-]", "_", host)]
        return [Path(folder) for top in tops for folder, _, _ in os.walk(top / "machine" / part)]

    def processes(self, host: str, part: str = "payload") -> Iterator[tuple[str, str, str]]:
        """Each with its unit, its name and its ID on this machine."""
        for folder in self.folders_of_group(host, part):
            with suppress(OSError):
                for pid in (folder / "cgroup.procs").read_text().split():
                    with suppress(OSError):
                        yield folder.name, Path(f"/proc/{pid}/comm").read_text().strip(), pid

    def file_systems(self, host: str) -> Iterator[tuple[str, str]]:
        """For all that can differ from the image: a folder that stands for the host's root, and where to begin in it."""
        supervisors = [pid for _, _, pid in self.processes(host, "supervisor")]
        inits = [pid for _, name, pid in self.processes(host, "payload/init.scope") if name == "systemd"]
        if not supervisors or not inits:
            if host not in self.off and self.on(host, "true").returncode == 0:
                raise Ending("not built", f"the files of {host} cannot be read from outside")
            return

        yield f"/proc/{supervisors[0]}/cwd/disk/upper", ""
        with suppress(OSError):
            for _, top, kind, *_ in map(str.split, Path(f"/proc/{inits[0]}/mounts").read_text().splitlines()):
                if kind == "tmpfs" and top != "/dev" and not top.startswith(("/proc", "/sys")):
                    yield f"/proc/{inits[0]}/root", top

    def processor_seconds(self) -> tuple[float, float]:
        """What the hosts and the controller have used so far."""
        files = (self.group / "cpu.stat", self.group / "exec/cpu.stat")
        whole, controller = (int(file.read_text().split()[1]) / 1e6 if file.exists() else 0 for file in files)
        return whole - controller, controller
