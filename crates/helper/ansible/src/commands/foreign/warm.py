# Keeps Ansible's libraries imported on a host, and forks for each task of a packed module.
# In: requests on the socket that is its standard input, as `process/fork_server.rs` describes them. A request is the hash of a
# packed module, the working directory, and the module's text if it is new; zero bytes separate them. The task's arguments are the
# standard input of the forked process, which runs the packed module as Python runs a script from a pipe.
# Invariant: this process runs no task and reads no arguments, so a task finds nothing of an earlier one.
from __future__ import annotations

import array
import binascii
import gc
import importlib
import io
import os
import re
import site
import socket
import struct
import sys
import time
import zipfile
from collections.abc import Iterator
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType

# The name in a packed module that has its arguments.
ARGUMENTS = "_quorate_arguments"
# The files of the archives have paths below this one, which cannot exist.
ROOT = "/dev/null/ansible_payload.zip"
IMPORTED = ["base64", "datetime", "json", "pathlib", "pkgutil", "runpy", "shutil", "tempfile", "ansible.module_utils.basic"]
# Code that reads the archive as files needs the real one, which only a script unpacks.
NEEDS_ARCHIVE = re.compile(rb"importlib[._]resources|from importlib import .*resources|pkg_resources|zipimport")
# A process reads these only once.
SYSTEM_FILES = ["/etc/ld.so.cache", "/etc/localtime", "/etc/nsswitch.conf", "/usr/lib/locale", "/usr/lib/locale/locale-archive"]


class Source:
    """A Python file of an archive, and its loader."""

    def __init__(self, name: str, text: bytes) -> None:
        self.name = name
        self.path = f"{ROOT}/{name}"
        self.text = text
        self.code: CodeType | None = None

    def get_code(self, _name: str = "") -> CodeType:
        self.code = self.code or compile(self.text, self.path, "exec", dont_inherit=True)
        return self.code

    def get_source(self, _name: str) -> str:
        return self.text.decode(errors="replace")

    def get_data(self, path: str) -> bytes:
        return Importer.program.files[os.path.relpath(path, ROOT)]

    def create_module(self, _spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        exec(self.get_code(), module.__dict__)


class Program:
    """A packed module: a script that contains a zip archive in Base64."""

    # Most files are the same in all archives.
    known: dict[tuple[str, bytes], Source] = {}

    def __init__(self, text: bytes) -> None:
        self.code = compile(text, "<stdin>", "exec", dont_inherit=True)
        encoded = max(re.findall(rb"UEsDB[A-Za-z0-9+/=]+", text), key=len)
        with zipfile.ZipFile(io.BytesIO(binascii.a2b_base64(encoded))) as archive:
            self.files = {name: archive.read(name) for name in archive.namelist()}

        if any(NEEDS_ARCHIVE.search(content) for content in self.files.values()):
            raise ImportError("the module needs its archive")

        self.sources: dict[str, Source] = {}
        for name, content in self.files.items():
            if name.endswith(".py"):
                source = self.known.setdefault((name, content), Source(name, content))
                self.sources[re.sub(r"(/__init__)?\.py$", "", name).replace("/", ".")] = source
                try:
                    source.get_code()
                except SyntaxError:
                    pass  # it is raised again if the task imports the file

    def fits_imports(self) -> bool:
        """Whether it has the same libraries as those that are imported. A project can replace them."""
        loaders = (getattr(module, "__loader__", None) for module in list(sys.modules.values()))
        return all(self.files.get(it.name, it.text) == it.text for it in loaders if isinstance(it, Source))


class Importer:
    """Finds the files of the present program."""

    program: Program

    @classmethod
    def find_spec(cls, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        source = cls.program.sources.get(name)
        if source is None:
            return None

        spec = ModuleSpec(name, source, origin=source.path)  # type: ignore[arg-type]
        spec.has_location = True
        if source.path.endswith("/__init__.py"):
            spec.submodule_search_locations = [os.path.dirname(source.path)]
        return spec


class Folder:
    """Lists the modules of a package of the present program, for `pkgutil`."""

    def __init__(self, path: str) -> None:
        if not path.startswith(ROOT):
            raise ImportError("not in the archive")
        self.package = os.path.relpath(path, ROOT).replace("/", ".")

    def find_spec(self, name: str, _target: object = None) -> ModuleSpec | None:
        return Importer.find_spec(name)

    def iter_modules(self, prefix: str = "") -> Iterator[tuple[str, bool]]:
        for name, source in sorted(Importer.program.sources.items()):
            package, _, own = name.rpartition(".")
            if package == self.package:
                yield prefix + own, source.path.endswith("/__init__.py")


def new_group() -> int:
    """A process group whose leader has exited, so that a task in it may call `setsid`. It exists until the leader is waited for."""
    leader = os.fork()
    if leader == 0:
        os.setpgid(0, 0)
        os._exit(0)
    os.waitid(os.P_PID, leader, os.WEXITED | os.WNOWAIT)
    return leader


def installation(paths: list[str]) -> list[tuple[int, int] | None]:
    """Changes when Python, one of its packages, a shared library or a locale is installed or removed."""
    states: list[tuple[int, int] | None] = []
    for path in paths:
        try:
            about = os.stat(path)
            states.append((about.st_ino, about.st_ctime_ns))
        except OSError:
            states.append(None)
    return states


def receive(helper: socket.socket) -> tuple[list[bytes], list[int]]:
    """The parts of the next request, and its three files. Raises an error if the helper has exited."""
    files = array.array("i")
    head, [(_, _, data)], _, _ = helper.recvmsg(4, socket.CMSG_SPACE(3 * files.itemsize))
    files.frombytes(data)

    (length,), body = struct.unpack("<I", head), b""
    while len(body) < length:
        part = helper.recv(length - len(body))
        if not part:
            raise EOFError
        body += part
    return body.split(b"\0", 2), list(files)


def serve() -> tuple[bytes, list[int]]:
    """Returns only in a forked process, with its directory and files. Raises an error for a request that needs a new interpreter."""
    helper = socket.socket(fileno=os.dup(0))
    helper.sendall(struct.pack("<i", os.getpid()))

    # The folder of this script is deleted now, and no directory stays in use between tasks.
    folder = os.path.dirname(os.path.realpath(__file__))
    sys.path[:] = [os.path.abspath(path) for path in sys.path if path != folder]
    os.chdir("/")
    watched = [sys.executable, *SYSTEM_FILES, *sys.path, *site.getsitepackages(), site.getusersitepackages()]
    installed = installation(watched)
    programs: dict[bytes, Program] = {}

    while True:
        (name, directory, text), files = receive(helper)
        if installation(watched) != installed:
            raise ImportError("the installation has changed")

        Importer.program = programs[name] = programs.get(name) or Program(text)
        if Importer not in sys.meta_path:
            sys.meta_path.insert(0, Importer)
            sys.path_hooks.insert(0, Folder)  # type: ignore[arg-type]
        if text:
            if not Importer.program.fits_imports():
                raise ImportError("the module has other libraries")
            for library in IMPORTED:
                importlib.import_module(library)
            # A task's collections and its exit need not visit what exists now.
            gc.freeze()

        group = new_group()
        pid = os.fork()
        if pid == 0:
            helper.close()
            return directory, files

        os.setpgid(pid, group)
        for file in files:
            os.close(file)
        helper.sendall(struct.pack("<i", group))
        status = os.waitpid(pid, 0)[1]
        os.waitpid(group, 0)
        helper.sendall(struct.pack("<i", status))


def run_task(directory: bytes, files: list[int]) -> None:
    for number, file in enumerate(files):
        os.dup2(file, number)
        os.close(file)

    # The helper sends the arguments once it knows this process, so that it can cancel it.
    with open(0, "rb", closefd=False) as given:
        arguments = given.read().decode()
    if not arguments:
        os._exit(1)

    os.chdir(directory)
    time.tzset()
    importlib.invalidate_caches()
    sys.argv[:] = [""]
    main = sys.modules["__main__"] = ModuleType("__main__")
    setattr(main, ARGUMENTS, arguments)
    exec(Importer.program.code, main.__dict__)


try:
    task = serve()
except BaseException:
    # What the libraries have registered for the exit belongs to the tasks.
    os._exit(0)
run_task(*task)
