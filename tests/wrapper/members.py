"""Members of etcd on loopback."""

import base64
import contextlib
import http.client
import json
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")
Answer = tuple[int, str]  # status and body
LOGIN = {"name": "root", "password": "secret"}


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def until(what: str, attempt: Callable[[], T | None]) -> T:
    """The first true result. The limit only ends a test that hangs."""
    for _ in range(3000):
        with contextlib.suppress(OSError):
            if result := attempt():
                return result
        time.sleep(0.1)
    raise TimeoutError(what)


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Member:
    def __init__(self, port: int, peer_port: int) -> None:
        self.port, self.name, self.peer_url = port, f"m{port}", f"http://127.0.0.1:{peer_port}"
        self.token, self.patience = "", 300

    def ask(self, path: str, request: Any, token: str | None = None) -> Answer:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=self.patience)) as connection:
            token = self.token if token is None else token
            connection.request("POST", "/v3/" + path, json.dumps(request), {"Authorization": token} if token else {})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def call(self, path: str, request: Any) -> Any:
        status, body = self.ask(path, request)
        if status != 200:
            raise ConnectionError(f"{path}: {body}")
        return json.loads(body)

    def demand_login(self) -> None:
        self.call("auth/user/add", LOGIN)
        self.call("auth/role/add", {"name": "root"})
        self.call("auth/user/grant", {"user": "root", "role": "root"})
        self.call("auth/enable", {})
        self.token = self.call("auth/authenticate", LOGIN)["token"]

    @contextlib.contextmanager
    def running(self, program: str, folder: Path, peers: list["Member"], *options: str) -> Iterator[None]:
        url, self.data = f"http://127.0.0.1:{self.port}", folder / self.name
        command = [program, f"--name={self.name}", f"--data-dir={self.data}", "--bcrypt-cost=4", *options]
        command += [f"--listen-client-urls={url}", f"--advertise-client-urls={url}"]
        command += [f"--listen-peer-urls={self.peer_url}", f"--initial-advertise-peer-urls={self.peer_url}"]
        command += ["--initial-cluster=" + ",".join(f"{peer.name}={peer.peer_url}" for peer in peers)]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as self.process:
            try:
                yield
            finally:
                self.process.kill()


@contextlib.contextmanager
def cluster(program: str, folder: Path, size: int, *options: str) -> Iterator[list[Member]]:
    ports = free_ports(2 * size)
    members = [Member(*pair) for pair in zip(ports[::2], ports[1::2], strict=True)]
    with contextlib.ExitStack() as stack:
        for member in members:
            stack.enter_context(member.running(program, folder, members, *options))
        for member in members:
            until("the start of etcd", lambda member=member: member.call("lease/grant", {"TTL": 3600}))  # type: ignore[misc]
        yield members
