"""The situations of etcd. Each function begins without members and without data."""

import base64
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import socketserver
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from stage import NOBODY, Process, Situations, Stage, http, until, version_of

SERVES = r"serving (insecure )?client"
# All lines but the informing ones and the functions of a stack trace.
TROUBLE = (
    r'^\{"level":"(?!info)|^\S+ \S+ [CEW] \||^(?!\{|\[WARNING|raft20|\d{4}-|goroutine |created by |Usage:|\S+\(.*\)$)'
)


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def peer_url(number: int, scheme: str = "http") -> str:
    return f"{scheme}://127.0.0.1:{2380 + 10 * number}"


class Member:
    """One of `size` members. `flags` come last, so they win."""

    process: Process

    def __init__(self, stage: Stage, number: int = 0, size: int = 1, flags: str = "", scheme: str = "http") -> None:
        self.stage, self.data, self.url = stage, stage.folder / f"m{number}", f"http://127.0.0.1:{2379 + 10 * number}"
        self.program, self.peer_url = stage.program, peer_url(number, scheme)
        cluster = ",".join(f"m{it}={peer_url(it, scheme)}" for it in range(size))
        self.flags = (
            f"--name m{number} --data-dir {self.data} --initial-cluster {cluster} "
            f"--listen-client-urls {self.url} --advertise-client-urls {self.url} "
            f"--listen-peer-urls {self.peer_url} --initial-advertise-peer-urls {self.peer_url} "
            f"{'' if stage.variant else '--logger zap'} {flags}"
        )

    def start(self, flags: str = "", variables: dict[str, str] | None = None, user: int | None = None) -> Process:
        self.process = self.stage.start([self.program, *f"{self.flags} {flags}".split()], variables, user)
        return self.process

    def ask(self, path: str, headers: dict[str, str] | None = None, /, **fields: object) -> str:
        return http(f"{self.url}/v3/{path}", fields, headers)

    def must(self, path: str, headers: dict[str, str] | None = None, /, **fields: object) -> Any:
        """Repeats a request until it succeeds."""
        answers: list[str] = []

        def succeeds() -> bool:
            answers.append(self.ask(path, headers, **fields))
            return '"header"' in answers[-1]

        until(f"{path} on {self.url}", succeeds)
        return json.loads(answers[-1])

    def put(self, value: str = "v", key: str = "k") -> str:
        return self.ask("kv/put", key=encoded(key), value=encoded(value))

    def id(self) -> str:
        return str(self.must("maintenance/status")["header"]["member_id"])

    def leads(self) -> bool:
        return "\netcd_server_is_leader 1" in http(f"{self.url}/metrics")


def cluster(stage: Stage, size: int = 3, flags: str = "") -> list[Member]:
    """Running members, the leader first."""
    members = [Member(stage, number, size, flags) for number in range(size)]
    for member in members:
        member.start()
    for member in members:
        member.process.wait_for(SERVES)
        member.must("kv/put", key=encoded("k"))
    return sorted(members, key=lambda member: not member.leads())


def logs(members: list[Member]) -> list[Process]:
    return [member.process for member in members]


def skip(members: list[Member]) -> None:
    for member in members:
        member.process.skip()


def minor(stage: Stage) -> int:
    return int(version_of(stage.program).split(".")[1])


def stable(stage: Stage, flag: str) -> str:
    """A flag that is experimental before 3.6."""
    return f"--{flag}" if minor(stage) >= 6 else f"--experimental-{flag}"


def last_words(stage: Stage, situation: str, process: Process, sign: str = SERVES) -> None:
    """Keeps how a start ends. If it does not end, the section says so."""
    process.wait_for(sign)
    time.sleep(0 if process.has_ended() else 0.5)
    has_ended = process.has_ended()
    process.end()
    lines = [re.sub(r',"stacktrace":".*"', "", it) for it in process.lines() if re.search(TROUBLE, it)]
    first = next((at for at, it in enumerate(lines) if re.search(r'^\w+[ :][a-z ]|"(fatal|panic)"| C \|', it)), None)
    end = len(lines) if first is None else first + 1
    # The warning before the end may have the cause.
    cause = [it for it in lines[max(end - 2, 0) : end - 1] if re.search(r'"error":| E \|', it)]
    cause = [it for it in cause if it.rpartition('"error":')[2] not in lines[end - 1]]
    stage.keep(situation, cause + lines[end - 1 : end] if has_ended else ["# it goes on"])


def delay(member: Member, call: str, duration: str, *options: object) -> Process:
    """Delays each such system call of a member, until the process that it returns ends."""
    command = f"strace -f -e trace={call} -e inject={call}:delay_enter={duration} -p {member.process.child.pid}"
    tracer = member.stage.start([*command.split(), *options])
    tracer.wait_for("attached")
    return tracer


def life(stage: Stage) -> None:
    member = Member(stage)
    process = member.start(variables={"ETCD_MAX_WALS": "5", "ETCD_NO_SUCH": "1"})
    process.wait_for(SERVES)
    stage.note("start", r'publish|to serve|serving|environment variable|"args"', process)
    if not stage.variant:
        stage.keep("version", subprocess.check_output([stage.program, "--version"], text=True).splitlines()[:1])

    process.skip()
    tracer = delay(member, "fdatasync", "1500ms")
    member.put()
    tracer.end(signal.SIGTERM)
    stage.note("slow disk", "sync", process)

    process.skip()
    subprocess.run(["prlimit", "--nofile=32", f"--pid={process.child.pid}"], check=True)
    connections = [socket.create_connection(("127.0.0.1", port)) for port in (2379, 2380) for _ in range(32)]
    # Only the purge of old files, every 30 s, is sure to open one.
    process.wait_for("open files")
    stage.note("no file descriptors", "open files", process)
    for connection in connections:
        connection.close()

    process.end()
    process = member.start()
    process.wait_for(SERVES)
    # It serves a moment before it handles signals.
    time.sleep(1)
    process.skip()
    process.end(signal.SIGTERM)
    stage.note("stop", "signal|closed etcd", process)


def elections(stage: Stage) -> None:
    members = first, second, third = cluster(stage)
    stage.note("election", "leader|rejections", first.process)
    stage.note("new leader", "leader", second.process)
    skip(members)
    first.ask("maintenance/transfer-leadership", targetID=second.id())
    until("the new leader", second.leads)
    second.put()
    stage.note("handover", "timeoutnow", second.process)
    skip(members)

    first.process.end()
    second.process.wait_for("inactive")
    stage.note("lost peer", "inactive", second.process)
    first.start().wait_for(SERVES)

    # A member that sleeps through an election goes from one leader to the next.
    second.process.skip()
    second.process.child.send_signal(signal.SIGSTOP)
    until("another leader", lambda: first.leads() or third.leads())
    second.process.child.send_signal(signal.SIGCONT)
    second.must("kv/put", key=encoded("k"))
    stage.note("leader replaced", "leader", second.process)

    skip(members)
    for member in first, third:
        member.process.end()
    stage.keep("answer: timeout", [second.put()])
    stage.note("no leader", "lost leader|no leader", second.process)
    stage.keep("answer: NoLeader", [second.ask("kv/range", {"Grpc-Metadata-hasleader": "true"}, key=encoded("k"))])


def full_database(stage: Stage) -> None:
    members = cluster(stage, flags="--quota-backend-bytes 300000")
    skip(members)
    until("a refusal", lambda: "header" not in members[1].put("v" * 50_000))
    stage.keep("answer: NoSpace", [members[0].put()])
    stage.note("alarm NOSPACE", "alarm|quota", *logs(members))
    health(stage, members[0], "NOSPACE")

    def alarms(member: Member) -> list[str]:
        return [line for line in http(f"{member.url}/metrics").splitlines() if re.match(r"\w*alarm", line)]

    for alarm in json.loads(members[0].ask("maintenance/alarm"))["alarms"]:
        members[0].ask("maintenance/alarm", action="DEACTIVATE", **alarm)
    stage.keep("metrics after an alarm", alarms(members[0]))
    members[0].process.end(signal.SIGTERM)
    members[0].start().wait_for(SERVES)
    stage.keep("metrics after an alarm and a restart", alarms(members[0]))


def smaller_quota(stage: Stage) -> None:
    """The member that takes a write has room for it, but another one has none."""
    members = [Member(stage, 0, 2), Member(stage, 1, 2, "--quota-backend-bytes 100000")]
    for member in members:
        member.start()
    members[0].must("kv/put", key=encoded("k"))
    skip(members)
    until("a refusal", lambda: "header" not in members[0].put("v" * 50_000))
    stage.note("alarm NOSPACE of another member", "alarm|quota", *logs(members))


def health(stage: Stage, member: Member, alarm: str) -> None:
    member.process.skip()
    stage.keep(f"health {alarm}", [http(f"{member.url}/health?serializable=true")])
    stage.keep(f"status {alarm}", json.loads(member.ask("maintenance/status"))["errors"][:1])
    stage.note(f"probe during the alarm {alarm}", "alarm", member.process)


def with_other_data(stage: Stage) -> list[Member]:
    """Stopped members, of which the last has another value for a key."""
    # Before 3.6, a member that starts knows whom to compare with only from a snapshot.
    members = cluster(stage, flags="--snapshot-count 5")
    members[0].put("the right value", "changed")
    for member in members:
        member.must("kv/range", key=encoded("changed"))
    for member in reversed(members):
        member.process.end(signal.SIGTERM)
    database = members[2].data / "member/snap/db"
    database.write_bytes(database.read_bytes().replace(b"the right value", b"the wrong value"))
    return members


def other_data(stage: Stage) -> None:
    members = with_other_data(stage)
    for member in members[:2]:
        member.start(stable(stage, "corrupt-check-time=2s"))
    for member in members[:2]:
        member.process.wait_for(SERVES)
    check = "--feature-gates=InitialCorruptCheck=true" if minor(stage) >= 6 else "--experimental-initial-corrupt-check"
    last_words(stage, "other data at the start", members[2].start(check))

    members[2].start()
    until("the alarm", lambda: "CORRUPT" in members[0].ask("maintenance/alarm"))
    stage.note("alarm CORRUPT", "alarm|hash(es)? m", *logs(members))
    stage.keep("answer: Corrupt", [members[0].put()])
    health(stage, members[0], "CORRUPT")


def other_data_at_compaction(stage: Stage) -> None:
    if minor(stage) < 5:
        return
    members = with_other_data(stage)
    check = (
        "--feature-gates=CompactHashCheck=true" if minor(stage) >= 6 else "--experimental-compact-hash-check-enabled"
    )
    for member in members:
        member.start(f"{check} {stable(stage, 'compact-hash-check-time=1s')}")
    for member in members:
        revision = member.must("kv/put", key=encoded("k"))["header"]["revision"]
    members[0].must("kv/compaction", revision=revision, physical=True)
    until("the alarm", lambda: "CORRUPT" in members[0].ask("maintenance/alarm"))
    stage.note("alarm CORRUPT after a compaction", "alarm|hash(es)? m", *logs(members))


def membership(stage: Stage) -> None:
    leader, second, third = cluster(stage)
    answers = {
        "MemberNotFound": leader.ask("cluster/member/promote", ID="1"),
        "NotALearner": leader.ask("cluster/member/promote", ID=second.id()),
        "BadMemberUrls": leader.ask("cluster/member/add", peerURLs=["nowhere"]),
        "NotLeader": second.ask("maintenance/transfer-leadership", targetID=third.id()),
        "BadLeaderTransferee": leader.ask("maintenance/transfer-leadership", targetID="1"),
    }
    # A member can be added once all have been connected for 5 s.
    learner = leader.must("cluster/member/add", peerURLs=[peer_url(3)], isLearner=True)["member"]["ID"]
    answers["LearnerNotInSync"] = leader.ask("cluster/member/promote", ID=learner)
    answers["TooManyLearners"] = leader.ask("cluster/member/add", peerURLs=[peer_url(4)], isLearner=True)
    answers["PeerUrlExists"] = leader.ask("cluster/member/add", peerURLs=[second.peer_url])

    joins = "--initial-cluster-state existing"
    last_words(stage, "join with too many members", Member(stage, 3, 5, joins).start())
    other = "--initial-cluster " + ",".join(f"m{it}={peer_url(it or 7)}" for it in range(4))
    last_words(stage, "join with another member", Member(stage, 3, 4, f"{joins} {other}").start())
    joined = Member(stage, 3, 4, joins)
    joined.start().wait_for(SERVES)
    answers["NotSupportedForLearner"] = joined.put()
    leader.must("cluster/member/remove", ID=learner)
    until("the end of the learner", joined.process.has_ended)
    process = joined.start()
    until("the end of the learner", process.has_ended)
    stage.note("removed", "removed from|has been.* removed", process)

    # The ID of a new member comes from its URL and the second.
    def added_twice() -> bool:
        added = leader.must("cluster/member/add", peerURLs=[peer_url(5)], isLearner=True)["member"]["ID"]
        answers["MemberExists"] = leader.ask("cluster/member/add", peerURLs=[peer_url(5)], isLearner=True)
        leader.must("cluster/member/remove", ID=added)
        return "URL" not in answers["MemberExists"]

    until("two additions in one second", added_twice)

    leader.process.skip()
    third.process.end()
    leader.process.wait_for("inactive")
    answers["UnhealthyCluster"] = leader.ask("cluster/member/add", peerURLs=[peer_url(4)])
    for name, answer in answers.items():
        stage.keep(f"answer: {name}", [answer])


def metrics(stage: Stage) -> None:
    """Those of a leader that has sent a snapshot to a client, and one to a member."""
    # The log keeps so many entries for members that are behind.
    kept, flag = (10, "--snapshot-catchup-entries 10") if minor(stage) >= 6 else (5000, "")
    leader, _, behind = cluster(stage, flags=f"--snapshot-count 100 {flag}")
    behind.process.end()
    for _ in range(kept + 300):
        leader.put()
    behind.start().wait_for(SERVES)
    leader.ask("maintenance/snapshot")
    until("a round trip", lambda: "round_trip_time_seconds_count" in http(f"{leader.url}/metrics"))
    stage.note_metrics(http(f"{leader.url}/metrics"))


def lost_data(stage: Stage) -> None:
    leader, _, member = cluster(stage)
    member.process.end(signal.SIGTERM)
    shutil.copytree(member.data, stage.folder / "m-old")
    member.start().wait_for(SERVES)
    for _ in range(10):
        member.put()
    member.process.end()
    shutil.rmtree(member.data)
    (stage.folder / "m-old").rename(member.data)
    last_words(stage, "old data", member.start())
    for state in "new", "existing":
        shutil.rmtree(member.data)
        last_words(stage, f"no data, state {state}", member.start(f"--initial-cluster-state {state}"))

    shutil.rmtree(member.data)
    leader.process.end()
    stranger = member.start("--initial-cluster-token other")
    stranger.wait_for("mismatch")
    stage.note("wrong cluster ID", "mismatch", stranger)


def requests(stage: Stage) -> None:
    (member,) = cluster(stage, 1, "--bcrypt-cost 4" + " --enable-v2" * (minor(stage) < 6))
    key = encoded("k")

    def refused(answer: str, path: str, token: str | None = None, /, **fields: object) -> None:
        stage.keep(f"answer: {answer}", [member.ask(path, {"Authorization": token} if token else None, **fields)])

    member.put()
    member.must("kv/compaction", revision=3)
    member.must("lease/grant", ID=1, TTL=600)
    refused("Compacted", "kv/range", key=key, revision=1)
    refused("FutureRevision", "kv/range", key=key, revision=99)
    refused("LeaseNotFound", "lease/revoke", ID=2)
    refused("LeaseExists", "lease/grant", ID=1, TTL=600)
    refused("TooLarge", "kv/put", key=key, value=encoded("v" * 1_600_000))
    refused("beyond gRPC's limit", "kv/put", key=key, value=encoded("v" * 3_000_000))
    refused("too many operations", "kv/txn", success=[{"request_range": {"key": key}}] * 129)
    stage.keep("v2 API", [http(f"{member.url}/v2/keys/missing")])

    refused("AuthNotEnabled", "auth/authenticate", name="root", password="secret")
    refused("RootUserMissing", "auth/enable")
    for name in "root", "app":
        member.must("auth/user/add", name=name, password="secret")
        member.must("auth/role/add", name=name)
    refused("RootRoleMissing", "auth/enable")
    refused("UserNotFound", "auth/user/get", name="other")
    refused("UserExists", "auth/user/add", name="app", password="secret")
    refused("RoleExists", "auth/role/add", name="app")
    refused("RoleNotFound", "auth/role/get", role="other")
    refused("RoleNotGranted", "auth/user/revoke", name="app", role="app")
    refused("PermissionNotGranted", "auth/role/revoke", role="app", key=key)
    member.must("auth/user/grant", user="root", role="root")
    member.must("auth/enable")

    member.process.skip()
    refused("UserNameEmpty", "kv/range", key=key)
    refused("AuthFailed", "auth/authenticate", name="app", password="wrong")
    refused("InvalidToken", "kv/range", "unknown.1", key=key)
    token = member.must("auth/authenticate", name="app", password="secret")["token"]
    refused("PermissionDenied", "kv/range", token, key=key)
    stage.note("denied login", "password|auth token", member.process)
    stage.keep("snapshot without a login", [member.ask("maintenance/snapshot")])
    stage.keep("snapshot without the role root", [member.ask("maintenance/snapshot", {"Authorization": token})])

    # Only a JWT has the revision of the settings in it.
    member.process.end(signal.SIGTERM)
    (stage.folder / "jwt").write_text("secret")
    member.start("--auth-token jwt,priv-key=jwt,sign-method=HS256")
    token = member.must("auth/authenticate", name="root", password="secret")["token"]
    member.must("auth/role/add", {"Authorization": token}, name="new")
    refused("OldAuthRevision", "kv/range", token, key=key)


def unstarted_member(stage: Stage) -> None:
    leader, second = cluster(stage, 2)
    leader.must("cluster/member/add", peerURLs=[peer_url(2)])
    stage.keep("answer: NotEnoughStarted", [leader.ask("cluster/member/remove", ID=second.id())])


def far_behind(stage: Stage) -> None:
    """A member refuses writes while it has 5000 entries to apply."""
    leader, _, member = cluster(stage)
    delay(member, "fdatasync", "600s", "-P", member.data / "member/snap/db")
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda _: leader.put(), range(6000)))
    stage.keep("answer: TooManyRequests", [member.put()])


def open_outcomes(stage: Stage) -> None:
    members = leader, second, third = cluster(stage)
    leader.process.child.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, leader.process.child.pid, os.WSTOPPED)
    stage.keep("answer: leader changed", [second.ask("kv/range", key=encoded("k"))])
    leader.process.child.send_signal(signal.SIGCONT)

    # A removed member answers between the end of its server and that of its process.
    leader.must("kv/put", key=encoded("k"))
    leader, second, third = sorted(members, key=lambda member: not member.leads())
    removed = third.id()
    delay(third, "exit_group", "600s")
    leader.must("cluster/member/remove", ID=removed)
    until("the end of the server", lambda: "header" not in third.ask("kv/range", key=encoded("k")))
    stage.keep("answer: server stopped", [third.ask("kv/range", key=encoded("k"))])

    leader.process.end()
    until("no leader", lambda: "\netcd_server_has_leader 0" in http(f"{second.url}/metrics"))
    stage.keep("answer: deadline", [second.put()])


def deleted_user(stage: Stage) -> None:
    """A JWT outlives its user."""
    (stage.folder / "jwt").write_text("secret")
    (member,) = cluster(stage, 1, "--bcrypt-cost 4 --auth-token jwt,priv-key=jwt,sign-method=HS256")
    for name in "root", "app":
        member.must("auth/user/add", name=name, password="secret")
    member.must("auth/role/add", name="root")
    member.must("auth/user/grant", user="root", role="root")
    member.must("auth/enable")
    root, app = (member.must("auth/authenticate", name=name, password="secret")["token"] for name in ("root", "app"))
    member.must("auth/user/delete", {"Authorization": root}, name="app")
    stage.keep("snapshot of an unknown user", [member.ask("maintenance/snapshot", {"Authorization": app})])


def noise(stage: Stage) -> None:
    """Lines that are not to be shown."""
    leader, member = cluster(stage, 2, stable(stage, "warning-apply-duration=1ns"))
    stage.note("deprecated default", r"^\[WARNING", leader.process)
    skip([leader, member])
    leader.put(key="private")
    leader.must("auth/role/add", name="private")
    stage.note("slow request", "private", leader.process)

    member.process.skip()
    member.process.end(signal.SIGTERM)
    stage.note("stop beside a peer", "cancel|closed network", member.process)

    overwrite(member.data / "member/snap/db", 0, bytes(8192))
    until("the crash", member.start().has_ended)
    stage.keep("stack trace", [it for it in member.process.lines() if re.fullmatch(r"\S+\(.*\)", it)])


def peer_tls(name: str, ca: str = "ca") -> str:
    return f"--peer-cert-file {name}.crt --peer-key-file {name}.key --peer-trusted-ca-file {ca}.crt --peer-client-cert-auth"


def certificates(stage: Stage) -> None:
    stage.certificate("ca")
    stage.certificate("other-ca")
    stage.certificate("twin-ca", subject="/CN=ca")
    for name in "rsa-ca", "rsa-twin-ca":
        stage.certificate(name, subject="/CN=rsa", key="rsa:2048")
    stage.certificate("rsa-twin", "rsa-twin-ca")
    stage.certificate("good", "ca")
    stage.certificate("foreign", "other-ca")
    stage.certificate("twin", "twin-ca")
    stage.certificate("server-only", "ca", usage="serverAuth")
    stage.certificate("elsewhere", "ca", names="IP:127.0.0.9")
    stage.certificate("named", "ca", names="DNS:member.invalid")
    for situation, own, flags, scheme in [
        ("peer of another CA", "", peer_tls("foreign"), "https"),
        ("peer of a CA with the same name", "", peer_tls("twin"), "https"),
        ("peer of a CA with the same name, RSA", peer_tls("good", "rsa-ca"), peer_tls("rsa-twin"), "https"),
        ("peer without clientAuth", "", peer_tls("server-only"), "https"),
        ("peer with another address", "", peer_tls("elsewhere"), "https"),
        ("peer with only a name", "", peer_tls("named"), "https"),
        ("peer with another CN", "--peer-cert-allowed-cn other", peer_tls("good"), "https"),
        ("peer without TLS", "", "", "http"),
    ]:
        forget(stage)
        members = [Member(stage, 0, 2, f"{peer_tls('good')} {own}", "https"), Member(stage, 1, 2, flags, scheme)]
        processes = [member.start() for member in members]
        processes[0].wait_for("rejected connection")
        # The other side complains at its first probe.
        time.sleep(6 if scheme == "http" else 1)
        stage.note(
            situation,
            "(rejected|RAFT_MESSAGE|failed to (get|reach)).*(x509|tls:|http response|certificate)",
            *processes,
        )

    forget(stage)
    process = Member(stage, 0, 2, f"--initial-cluster m0={peer_url(0)},m1=http://member.invalid:2380").start()
    process.wait_for("dial tcp")
    stage.note("peer with an unknown name", "dial tcp", process)

    forget(stage)
    process = Member(stage, flags=peer_tls("good"), scheme="https").start()
    process.wait_for(SERVES)
    socket.create_connection(("127.0.0.1", 2380)).close()
    time.sleep(0.5)
    stage.note("probe of a port", "rejected", process)


@contextlib.contextmanager
def serving(server: socketserver.TCPServer) -> Iterator[int]:
    """Yields its port."""
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


class FailingResolver(socketserver.DatagramRequestHandler):
    """Answers each question with SERVFAIL."""

    def handle(self) -> None:
        question = self.rfile.read()
        self.wfile.write(question[:2] + b"\x81\x82" + question[4:])


class AlertingProxy(socketserver.BaseRequestHandler):
    """Answers with the alert `unexpected message` of TLS. etcd itself closes the connection without one."""

    def handle(self) -> None:
        self.request.recv(4096)
        self.request.sendall(bytes([21, 3, 1, 0, 2, 2, 10]))


def ways_to_peers(stage: Stage) -> None:
    stage.certificate("ca")
    stage.certificate("good", "ca")
    stage.certificate("named", "ca", names="DNS:member.invalid")

    def join(situation: str, url: str) -> None:
        cluster = f"--initial-cluster m0={url},m1={peer_url(1)} --initial-cluster-state existing"
        process = Member(stage, 1, 2, f"{peer_tls('good')} {cluster}").start()
        until("the end of the join", process.has_ended)
        stage.note(situation, "cluster response", process)
        forget(stage)

    Member(stage).start().wait_for(SERVES)
    join("join by https at a port without TLS", peer_url(0, "https"))
    Member(stage, flags=peer_tls("named"), scheme="https").start().wait_for(SERVES)
    join("join at an address that the certificate lacks", peer_url(0, "https"))
    with serving(socketserver.TCPServer(("127.0.0.1", 0), AlertingProxy)) as port:
        join("join by http at a proxy with TLS", f"http://127.0.0.1:{port}")
    resolver = socketserver.UDPServer(("127.0.0.1", 53), FailingResolver)
    with stage.setting("nsswitch.conf", "hosts: files dns\n"), serving(resolver):
        join("join with a failing resolver", "http://member.invalid:2380")

    process = Member(stage, flags=peer_tls("good"), scheme="https").start()
    process.wait_for(SERVES)
    with socket.create_connection(("127.0.0.1", 2380)) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    process.wait_for("rejected")
    stage.note("probe of a port with a reset", "rejected", process)


def discovery(stage: Stage) -> None:
    def start(address: str) -> Process:
        member = Member(stage, 1)
        member.flags = re.sub(r"--initial-cluster \S+", "", member.flags)
        if minor(stage) < 6:
            return member.start(f"--discovery http://{address}/v2/keys/token")
        return member.start(f"--discovery-endpoints http://{address} --discovery-token token")

    cluster(stage, 1, "--enable-v2" * (minor(stage) < 6))
    process = start("127.0.0.1:2379")
    until("the end of the discovery", process.has_ended)
    stage.note("unknown token of discovery", r'^(\{"level":"(?!info)|\S+ \S+ [CE] \|).*discovery', process)

    # The old service is gone. The new one, which speaks gRPC, demands a login.
    forget(stage)
    if minor(stage) >= 6:
        (service,) = cluster(stage, 1, "--bcrypt-cost 4")
        service.must("auth/user/add", name="root", password="secret")
        service.must("auth/user/grant", user="root", role="root")
        service.must("auth/enable")
    process = start("127.0.0.1:2379")
    process.wait_for("status check")
    stage.note("discovery does not serve", "status check|from discovery", process)


def surroundings(stage: Stage) -> None:
    """Starts that fail although the data is intact."""
    (member,) = cluster(stage, 1)
    last_words(stage, "log in use", Member(stage, 1, 2).start(f"--wal-dir {member.data}/member/wal"))
    member.process.end(signal.SIGTERM)

    def below(situation: str, command: str) -> None:
        last_words(stage, situation, stage.start([*command.split(), stage.program, *member.flags.split()]))

    # etcd maps 10 GB for its database.
    below("no address space", f"prlimit --as={6 << 30}")
    # That is what RestrictAddressFamilies of systemd does.
    below("no address family", "strace -f -o /dev/null -e trace=socket -e inject=socket:error=EAFNOSUPPORT")

    subprocess.run(["chown", "-R", str(NOBODY), member.data], check=True)
    shutil.chown(member.data / "member/snap/db", 0)
    member.program = shutil.copy(stage.program, f"{stage.folder}/etcd")
    last_words(stage, "database of another user", member.start(user=NOBODY))

    forget(stage)
    last_words(stage, "variable of a pod in a value", member.start("--listen-client-urls http://$(ADDRESS):2379"))
    member.flags = re.sub(r"--initial-cluster \S+", "", member.flags)
    # The namespace has no route to this address.
    with stage.setting("resolv.conf", "nameserver 192.0.2.1\n"):
        last_words(stage, "no network", member.start("--discovery-srv cluster.invalid"))


def refused_starts(stage: Stage) -> None:
    folder, own = stage.folder, f"m0={peer_url(0)}"
    stage.certificate("ca")
    for name in "good", "foreign":
        stage.certificate(name, "ca")
    tls = "--listen-client-urls https://127.0.0.1:2379"
    (folder / "empty.pem").write_text("")
    (folder / "wrong.yml").write_text("max-wals: [[1]]\n")
    (folder / "retention.yml").write_text("auto-compaction-retention: 1h\n" + "logger: zap\n" * (not stage.variant))
    for situation, flags in {
        "unknown flag": "--no-such-flag",
        "stray word": "stray",
        "wrong value": "--max-wals many",
        "wrong type in the file": "--config-file wrong.yml",
        "wrong scheme": "--listen-client-urls ftp://127.0.0.1:2379",
        "URL without a port": "--listen-client-urls http://127.0.0.1",
        "URL with a path": "--listen-client-urls http://127.0.0.1:2379/path",
        "name in a listen URL": "--listen-client-urls http://member.invalid:2379",
        "foreign address": "--listen-client-urls http://192.0.2.1:2379",
        "port in use": f"--listen-client-urls {peer_url(0)}",
        "retention without a mode": "--config-file retention.yml",
        "name not in initial-cluster": "--name other",
        "URL twice in initial-cluster": f"--initial-cluster {own},m1={peer_url(0)}",
        "URL missing in initial-cluster": f"--initial-advertise-peer-urls {peer_url(0)},{peer_url(1)}",
        "other URL in initial-cluster": f"--initial-cluster m0={peer_url(1)}",
        "nobody to join": f"--initial-cluster {own},m1={peer_url(1)} --initial-cluster-state existing",
        "variable in a value": "--listen-client-urls http://${ADDRESS}:2379",
        "discovery beside initial-cluster": "--discovery-srv cluster.invalid",
        "https without a certificate": tls,
        "peers' https without a certificate": f"--listen-peer-urls {peer_url(0, 'https')}",
        "missing certificate": f"{tls} --cert-file missing.crt --key-file good.key",
        "empty certificate": f"{tls} --cert-file empty.pem --key-file good.key",
        "key of another certificate": f"{tls} --cert-file good.crt --key-file foreign.key",
    }.items():
        forget(stage)
        last_words(stage, situation, Member(stage).start(flags))

    forget(stage)
    member = Member(stage)
    logger = [] if stage.variant else ["--logger=zap"]
    last_words(stage, "flag and variable", member.start(variables={"ETCD_NAME": "other"}))
    last_words(stage, "no advertised URL", stage.start([stage.program, *logger, "--listen-client-urls", member.url]))
    last_words(stage, "no SRV records", stage.start([stage.program, *logger, "--discovery-srv", "cluster.invalid"]))

    member.data.mkdir(mode=0o700, exist_ok=True)
    member.program = shutil.copy(stage.program, f"{folder}/etcd")
    last_words(stage, "data of another user", member.start(user=NOBODY))
    for name in "member", "proxy":
        (member.data / name).mkdir()
    last_words(stage, "directory of a proxy", member.start())

    for situation, options, flags in [
        ("read-only disk", "ro", f"--data-dir {folder}/disk/data"),
        ("full disk", "size=1m", f"--data-dir {folder}/disk/data"),
        ("log at a mount point", "rw", f"--wal-dir {folder}/disk"),
    ]:
        forget(stage)
        (folder / "disk").mkdir(exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", options, "none", folder / "disk"], check=True)
        last_words(stage, situation, member.start(flags))
        subprocess.run(["umount", folder / "disk"], check=True)

    forget(stage)
    member.start().wait_for(SERVES)
    second = Member(stage, 1, 2).start(f"--data-dir {member.data}")
    second.wait_for("locked|another")
    stage.note("data in use", "locked|another", second)


def overwrite(path: Path, at: int, data: bytes) -> None:
    with path.open("r+b") as file:
        file.seek(at)
        file.write(data)


def overwrite_checksums(database: Path) -> None:
    for page in 0, 4096:
        overwrite(database, page + 72, b"checksum")


def free_the_root(database: Path, is_rewritten: bool) -> None:
    """Both heads name their root page as the list of free pages, which a database has after etcdutl has written it."""
    for page in 0, 4096:
        head = bytearray(database.read_bytes()[page + 16 : page + 72])
        head[32:40] = head[16:24]
        checksum = 0xCBF29CE484222325  # FNV-1a
        for byte in head:
            checksum = (checksum ^ byte) * 0x100000001B3 % (1 << 64)
        overwrite(database, page + 16, bytes(head) + struct.pack("<Q", checksum))
        if is_rewritten:
            overwrite(database, root_page(database, page) + 8, struct.pack("<HH", 0x10, 0))


def root_page(database: Path, head: int) -> int:
    return 4096 * int.from_bytes(database.read_bytes()[head + 32 : head + 40], "little")


def overwrite_types(database: Path) -> None:
    for page in 0, 4096:
        overwrite(database, root_page(database, page) + 8, b"\x40")


def replace(path: Path, old: bytes, new: bytes) -> None:
    overwrite(path, path.read_bytes()[: 1 << 20].rindex(old), new)


def damages(stage: Stage) -> None:
    (member,) = cluster(stage, 1, "--snapshot-count 20")
    for number in range(50):
        member.put("some value " * 20, f"k{number}")
    member.process.end(signal.SIGTERM)
    intact = stage.folder / "intact"
    subprocess.run(["cp", "-a", "--sparse=always", member.data, intact], check=True)
    database, (log,) = member.data / "member/snap/db", member.data.glob("member/wal/*.wal")
    pages = database.stat().st_size - 8192
    harms: dict[str, Callable[[], object]] = {
        "a changed entry in the log": lambda: replace(log, b"k45", b"k54"),
        "a log without its start": lambda: overwrite(log, 0, b"\x01" * 64),
        "an empty log": lambda: log.write_bytes(b""),
        "a log with a changed head": lambda: overwrite(log, 40, b"\x01"),
        # The checksum of a record does not cover its type.
        "a record of an unknown type in the log": lambda: overwrite(log, 25, b"\x09"),
        "no database": database.unlink,
        "a database that is cut off": lambda: os.truncate(database, 4096),
        "a database without its head": lambda: overwrite(database, 0, bytes(8192)),
        "wrong checksums in the database": lambda: overwrite_checksums(database),
        "zeros in the database": lambda: overwrite(database, 8192, bytes(pages)),
        "ones in the database": lambda: overwrite(database, 8192, b"\x01" * pages),
        "a page of an unknown type": lambda: overwrite_types(database),
        "keys in place of the free pages": lambda: free_the_root(database, is_rewritten=False),
        "free pages in place of the keys": lambda: free_the_root(database, is_rewritten=True),
    }
    crashes = []
    for harm, do in harms.items():
        forget(stage)
        subprocess.run(["cp", "-a", "--sparse=always", intact, member.data], check=True)
        do()
        crashes.append(member.start())
        last_words(stage, f"damage: {harm}", member.process)
    stage.note("stack trace of a second panic", r"^panic\(", *crashes)
    shutil.rmtree(intact)


def forget(stage: Stage) -> None:
    stage.end_all()
    for data in [*stage.folder.glob("m[0-9]"), *stage.folder.glob("default.etcd")]:
        shutil.rmtree(data)


OF_LOGS: list[Situations] = [life, elections, full_database, smaller_quota, other_data, other_data_at_compaction]
OF_LOGS += [membership, lost_data, certificates, refused_starts, damages, noise, ways_to_peers, discovery, surroundings]
SITUATIONS: list[Situations] = [*OF_LOGS, requests, unstarted_member, metrics, far_behind, open_outcomes, deleted_user]


def play(stage: Stage, chosen: list[Situations]) -> None:
    for situations in chosen:
        situations(stage)
        forget(stage)


def record(stage: Stage, chosen: list[Situations]) -> None:
    play(stage, chosen)

    # The default logger of 3.4 has other words. Its answers are the same.
    if minor(stage) == 4:
        stage.variant = " (capnslog)"
        play(stage, [it for it in chosen if it in OF_LOGS])
        for name in list(stage.sections):
            if name.endswith(stage.variant) and name.startswith(("answer", "health", "status", "metrics")):
                del stage.sections[name]
