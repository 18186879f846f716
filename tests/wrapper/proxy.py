"""Stands in for a member of etcd: it passes requests on to the real one, or gives the answers that tests/wrapper/record has noted."""

import contextlib
import http.client
import http.server
import json
import threading
from collections.abc import Callable
from typing import NamedTuple

from members import Member
from plan import HERE


class Recorded(NamedTuple):
    etcd: str
    trouble: str
    path: str
    status: int
    body: str

    def __repr__(self) -> str:
        return f"{self.path} of etcd {self.etcd} ({self.trouble}, status {self.status})"


RECORDED = [Recorded(**answer) for answer in json.loads((HERE / "answers.json").read_text())]


class Proxy(http.server.ThreadingHTTPServer):
    def __init__(self, member: Member, peers: list["Proxy"]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.member, self.peers, self.address = member, peers, f"127.0.0.1:{self.server_port}"
        self.replay: Callable[[str, str], Recorded | None] = lambda path, token: None
        self.replayed: list[Recorded] = []
        self.default_token = ""
        threading.Thread(target=self.serve_forever, args=(60,), daemon=True).start()

    def give(self, *answers: Recorded) -> None:
        self.replay = lambda path, token: next((answer for answer in answers if answer.path == path), None)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def log_message(self, *args: object) -> None:
        pass

    def handle(self) -> None:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.member.port)) as self.member:
            with contextlib.suppress(OSError):
                super().handle()

    def answer(self, status: int, body: bytes) -> None:
        self.wfile.write(b"HTTP/1.1 %d \r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))

    def do_POST(self) -> None:
        proxy, request = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        path, token = self.path.removeprefix("/v3/"), self.headers.get("Authorization", "")
        if recorded := proxy.replay(path, token):
            proxy.replayed.append(recorded)
            return self.answer(recorded.status, recorded.body.encode())

        token = token or proxy.default_token
        self.member.request(self.command, self.path, request, {"Authorization": token} if token else {})
        response = self.member.getresponse()
        if path == "watch":
            self.close_connection = True
            self.wfile.write(b"HTTP/1.1 %d \r\nTransfer-Encoding: chunked\r\n\r\n" % response.status)
            while piece := response.read1():
                self.wfile.write(b"%x\r\n%s\r\n" % (len(piece), piece))
        elif path == "cluster/member/list" and response.status == 200:
            members = [{"clientURLs": [f"http://{peer.address}"]} for peer in proxy.peers]
            self.answer(200, json.dumps({**json.load(response), "members": members}).encode())
        else:
            self.answer(response.status, response.read())

    do_GET = do_POST
