"""The checks that tests/wrapper/run starts. Each run is a process of its own, with one release of Patroni."""

import base64
import contextlib
import functools
import importlib
import inspect
import json
import logging
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any, NoReturn

import psycopg2
import urllib3
import yaml
from members import LOGIN, Member, cluster, encoded, until
from plan import LAST, TABLE, WRAPPER, Run, load_wrapper, numbers, plan
from proxy import RECORDED, Proxy, Recorded

CACHE, ETCD, POSTGRES = Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])
# So long that no busy machine reaches them. Patroni's pauses move its clock instead.
TIMES = {"ttl": 900, "loop_wait": 10, "retry_timeout": 300}
NAMES = "synchronous_standby_names"
RENEWED, LOST, NO_ETCD = "the lock is renewed", "the lock is lost", "etcd is not accessible"


class Fault(Exception):
    """Patroni has shown the fault that the check is about. Any other exception fails a run in each mode."""


class World:
    """Three members, which are proxies of one etcd, and the keys of one cluster."""

    def __init__(self, run: Run, etcd: Member, folder: Path) -> None:
        self.release, self.etcd, self.folder, self.scope = numbers(run.release), etcd, folder, folder.name
        self.members: list[Proxy] = []
        self.members += [Proxy(etcd, self.members) for _ in range(3)]
        self.unused = socket.socket()  # keeps a port at which nothing listens
        self.unused.bind(("127.0.0.1", 0))
        self.unused_port = self.unused.getsockname()[1]
        self.skipped = 0
        wall, monotonic = time.time, time.monotonic
        time.time, time.monotonic = lambda: wall() + self.skipped, lambda: monotonic() + self.skipped

    def skip_time(self, seconds: float = 0) -> None:
        self.skipped += TIMES["retry_timeout"]

    def key(self, name: str) -> str:
        return encoded(f"/service/{self.scope}/{name}")

    def put(self, name: str, value: Any) -> None:
        self.etcd.call("kv/put", {"key": self.key(name), "value": encoded(value if isinstance(value, str) else json.dumps(value))})

    def get(self, name: str) -> dict[str, str]:
        found = self.etcd.call("kv/range", {"key": self.key(name)})["kvs"][0]
        return {**found, "value": base64.b64decode(found["value"]).decode()}

    def settings(self, name: str, **etcd3: Any) -> dict[str, Any]:
        login = {"username": LOGIN["name"], "password": LOGIN["password"]}
        return {"name": name, "scope": self.scope, "etcd3": {"hosts": [member.address for member in self.members], **login, **etcd3}}

    def client(self, name: str, **etcd3: Any) -> Any:
        """It reads the keys without a watch, whose thread would make the order of requests vary."""
        from patroni.dcs import etcd3 as module
        from patroni.dcs import get_dcs

        module.PatroniEtcd3Client.start_watcher = lambda self: None
        dcs = get_dcs({**self.settings(name, **etcd3), **TIMES})
        dcs._retry.sleep_func = self.skip_time
        return dcs

    def primary(self, name: str) -> "Primary":
        return Primary(self, self.client(name))

    def used_by(self, dcs: Any) -> Proxy:
        return next(member for member in self.members if dcs._client._base_uri == f"http://{member.address}")

    @contextlib.contextmanager
    def giving(self, members: list[Proxy], *answers: Recorded) -> Iterator[None]:
        for member in members:
            member.replayed.clear()
            member.give(*answers)
        yield
        assert any(member.replayed for member in members), f"no request has got {answers}"
        for member in members:
            member.give()


class Primary:
    """Patroni's client of etcd. It takes the lock, and does not read the keys again, as if it were frozen in a cycle."""

    def __init__(self, world: World, dcs: Any) -> None:
        self.world, self.dcs = world, dcs
        assert dcs.attempt_to_acquire_leader()
        self.seen = dcs.get_cluster()

    def end_lease(self) -> None:
        self.world.etcd.call("kv/lease/revoke", {"ID": self.dcs._lease})
        if self.world.release < (2, 1, 6):  # it gets a new one only at the end of a cycle
            self.world.skip_time()
            self.dcs.refresh_lease()

    def renew(self) -> str:
        from patroni.exceptions import DCSError

        known = {"leader": self.seen.leader, "cluster": self.seen, "last_lsn": None}
        arguments = {name: known[name] for name in inspect.signature(self.dcs.update_leader).parameters if name in known}
        try:
            if not self.dcs.update_leader(**arguments):
                return LOST
        except DCSError:
            return NO_ETCD
        assert self.world.get("leader")["lease"] == self.dcs._lease
        return RENEWED


def recorded(trouble: str, etcd: str = "", path: str = "") -> list[Recorded]:
    answers = [it for it in RECORDED if it.trouble == trouble and it.etcd.startswith(etcd) and it.path.startswith(path)]
    assert answers, f"answers.json lacks {trouble} {etcd} {path}"
    return answers


def frozen_primary(world: World) -> None:
    old = world.primary("old")
    old.end_lease()
    assert old.renew() == RENEWED, "it does not take a key that is free"
    old.dcs.set_ttl(TIMES["ttl"] + 1)
    assert old.renew() == RENEWED, "it does not move its own key to a new lease"

    old.end_lease()
    new = world.primary("new")
    outcome = old.renew()
    if world.get("leader")["value"] != "new":
        raise Fault("it has overwritten the key of the next primary")
    assert outcome == LOST and world.get("leader")["lease"] == new.dcs._lease


def forgotten_token(world: World) -> None:
    def reject(tokens: set[str], answers: list[Recorded]) -> None:
        for member in world.members:
            member.replayed.clear()
            member.replay = lambda path, token: next((it for it in answers if it.path == path and token in tokens), None)

    def expect(what: str, works: Callable[[], Any]) -> None:
        if not works():
            raise Fault(what)
        assert any(member.replayed for member in world.members), f"no token was rejected: {what}"

    def finds_members() -> Any:
        with contextlib.suppress(sys.modules["etcd"].EtcdException):
            return primary.dcs._client.machines

    def start_without_login(name: str, etcd: str) -> Any:
        for member in world.members:
            member.give(*recorded("no login needed", etcd))
            member.default_token = world.etcd.token
        return world.client(name)

    primary = Primary(world, start_without_login("primary", "3.5"))
    reject({""}, recorded("no token", "3.7", "lease/keepalive"))
    expect("it does not log in when etcd begins to demand that", lambda: primary.renew() == RENEWED)

    for etcd in "3.5", "3.6", "3.7":
        for what, works in [
            ("renew its lock", lambda: primary.renew() == RENEWED),
            ("find the members", finds_members),
            ("write", lambda: any(primary.dcs.set_history_value("[]") for _ in range(2))),  # 3.2 logs in before its next try
        ]:
            reject({primary.dcs._client._token}, recorded("forgotten token", etcd))
            expect(f"it cannot {what} after etcd {etcd} has forgotten its token", works)
    assert start_without_login("other", "3.7").touch_member({})


def first_endpoint_down(world: World) -> None:
    class Waits(BaseException):
        pass

    def wait(seconds: float) -> NoReturn:
        raise Waits

    down = f"127.0.0.1:{world.unused_port}"
    try:
        dcs = world.client("primary", hosts=[down, world.members[0].address], use_proxies=True)
    except urllib3.exceptions.MaxRetryError as error:
        raise Fault("it does not start") from error
    assert Primary(world, dcs).renew() == RENEWED

    assert dcs.touch_member({"state": "running"})
    mark = json.loads(world.get("members/primary")["value"])
    assert mark == {"state": "running", "wrapper": corrections_for(world.release)}, mark

    time.sleep = wait  # type: ignore[assignment]
    with contextlib.suppress(Waits):
        world.client("other", hosts=[down], use_proxies=True)
        raise AssertionError("it has started without a member")


def stalled_disk(world: World) -> None:
    primary = world.primary("primary")
    for answer in recorded("stalled disk", path="lease/keepalive"):
        with world.giving([world.used_by(primary.dcs)], answer):
            outcome = primary.renew()
        if outcome == LOST:
            raise Fault(f"{LOST} after {answer}")
        assert outcome == RENEWED, answer


def bad_answers(world: World) -> None:
    primary = world.primary("primary")
    paths = "lease/keepalive", "lease/grant", "kv/txn"

    def outcome_of(members: list[Proxy], answer: Recorded) -> str:
        if answer.path != "lease/keepalive":
            primary.dcs.set_ttl(primary.dcs.ttl + 1)  # it needs a new lease, and writes its key again
        with world.giving(members, answer):
            outcome = primary.renew()
        if outcome == LOST:
            raise Fault(f"{LOST} after {answer}")
        return outcome

    answers = [it for trouble in ("far behind", "no peers", "stalled disk", "learner") for it in recorded(trouble) if it.path in paths]
    for answer in {(it.path, it.body): it for it in answers}.values():
        assert outcome_of([world.used_by(primary.dcs)], answer) == RENEWED, answer

    # Made up: a page that is no JSON, and an error in a stream whose status was sent already.
    stream = recorded("no peers", "3.7", "lease/keepalive")[0]
    for answer in stream._replace(status=502, body="<html>"), stream._replace(status=200, body=""), stream._replace(status=200):
        used, lease = world.used_by(primary.dcs), primary.dcs._lease
        assert outcome_of([used], answer) == RENEWED and world.used_by(primary.dcs) != used and primary.dcs._lease == lease, answer
    result = world.etcd.ask("lease/keepalive", {"ID": primary.dcs._lease})[1]
    assert outcome_of(world.members, stream._replace(status=200, body=result + stream.body)) == RENEWED

    # If no member can help, it must neither believe that it has renewed the lock, nor that it has lost it.
    for trouble, path in ("stalled disk", paths[0]), ("far behind", paths[1]), ("full", paths[1]), ("full", paths[2]):
        answer = recorded(trouble, "3.7", path)[0]
        assert outcome_of(world.members, answer) == NO_ETCD, answer
        assert trouble != "full" or sum(len(member.replayed) for member in world.members) == 1, "it has waited for a full etcd"
    with world.giving(world.members, *recorded("far behind", "3.7")), contextlib.suppress(sys.modules["patroni.exceptions"].DCSError):
        primary.dcs.set_ttl(primary.dcs.ttl + 1)
        primary.dcs.refresh_lease()
        raise AssertionError("at its start, it waits only after a DCSError")
    assert primary.renew() == RENEWED

    gone = world.etcd.ask("kv/put", {"key": world.key("other"), "lease": 1})
    assert gone[0] == 404, gone
    primary.dcs.set_ttl(primary.dcs.ttl + 1)
    with world.giving([world.used_by(primary.dcs)], Recorded("", "", "kv/txn", *gone)):
        assert primary.renew() == LOST, "it does not believe that its lease has ended"
    assert primary.renew() == RENEWED

    primary.end_lease()
    world.primary("new")
    with world.giving([world.used_by(primary.dcs)], *recorded("stalled disk", "3.7")):
        assert primary.renew() == LOST, "it keeps a lock that another has"


class Database:
    """A running primary, and pg_receivewal as its replica."""

    def __init__(self, world: World, stack: contextlib.ExitStack, names: str) -> None:
        self.world, data = world, world.folder / "data"
        shutil.copytree(world.folder.parent / "template", data)
        (data / "postgresql.base.conf").write_text("listen_addresses = ''\nfsync = off\nautovacuum = off\n")
        (data / "postgresql.conf").write_text(f"include 'postgresql.base.conf'\n{NAMES} = '{names}'\n")

        # `timeout` also keeps it from being a child of Patroni's process, which Patroni would overlook.
        options: list[str | Path] = ["-D", data, "-k", world.folder, "-p", str(world.unused_port), "-h", "", "-c", "shared_buffers=1MB"]
        server = stack.enter_context(subprocess.Popen(["timeout", "-s", "QUIT", "900", POSTGRES / "postgres", *options]))
        stack.callback(server.send_signal, signal.SIGQUIT)
        self.address = f"host={world.folder} port={world.unused_port} user=postgres"
        self.cursor = until("the start of PostgreSQL", self.connect)

        (world.folder / "wal").mkdir()
        options = ["--synchronous", "-n", "-D", world.folder / "wal", "-d", f"{self.address} application_name=replica"]
        self.replica = stack.enter_context(subprocess.Popen([POSTGRES / "pg_receivewal", *options]))
        stack.callback(self.replica.kill)
        self.await_replica()

    def connect(self) -> Any:
        with contextlib.suppress(psycopg2.OperationalError):
            connection = psycopg2.connect(self.address)
            connection.autocommit = True
            return connection.cursor()

    def ask(self, query: str) -> Any:
        self.cursor.execute(query)
        return (self.cursor.description and self.cursor.fetchone() or [None])[0]

    def await_replica(self) -> None:
        until("the replica", lambda: self.ask("select state = 'streaming' and flush_lsn >= pg_current_wal_lsn() from pg_stat_replication"))

    def replica_is(self, state: str) -> bool:
        return bool(self.ask("select sync_state from pg_stat_replication") == state)


class Daemon:
    """Patroni as its program builds it beside the running primary. The check runs its cycles, and notes its wish to step down."""

    def __init__(self, world: World, dynamic: dict[str, Any], replica: str | None = None) -> None:
        self.world, self.demotions = world, list[str]()
        world.put("config", {**TIMES, **dynamic, "postgresql": {"use_slots": False}})
        world.put("leader", "primary")
        world.put("sync", {"leader": "primary", "sync_standby": replica})
        self.replica_api = Proxy(world.etcd, [])
        urls = {"api_url": f"http://{self.replica_api.address}/patroni", "conn_url": f"postgres://127.0.0.1:{world.unused_port}/postgres"}
        world.put("members/replica", {**urls, "state": "running", "role": "replica"})

        postgresql = {
            "listen": f"127.0.0.1:{world.unused_port}",
            "connect_address": f"127.0.0.1:{world.unused_port}",
            "data_dir": str(world.folder / "data"),
            "bin_dir": str(POSTGRES),
            "pgpass": str(world.folder / "pgpass"),
            "use_unix_socket": True,
            "parameters": {"unix_socket_directories": str(world.folder)},
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "postgres"}},
        }
        api = {"listen": "127.0.0.1:0", "connect_address": f"127.0.0.1:{world.unused_port}"}
        settings = {**world.settings("primary"), "postgresql": postgresql, "restapi": api, "watchdog": {"mode": "off"}}
        (world.folder / "patroni.yml").write_text(json.dumps({**settings, "bootstrap": {"dcs": TIMES}, **TIMES}))

        program: Any = importlib.import_module("patroni.__main__")
        program.Patroni.run = lambda patroni: setattr(self, "patroni", patroni)
        program.Patroni.shutdown = lambda patroni: None
        sys.argv[1:] = [str(world.folder / "patroni.yml")]
        self.patroni: Any
        program.main()

        self.patroni.logger.start()
        self.patroni.dcs._retry.sleep_func = world.skip_time
        self.patroni.ha.demote = self.demotions.append
        self.patroni.ha._async_executor.try_run_async = lambda action, function, args=(): function(*args)
        self.patroni.request = lambda *args, ask=self.patroni.request, **named: ask(*args, **{**named, "timeout": 300})
        time.sleep = lambda seconds, sleep=time.sleep: sleep(min(seconds, 0.1))  # type: ignore[misc]

    def cycle(self) -> str:
        """It is repeated if a query has reached Patroni's limit of two seconds, as on a busy machine."""
        return str(until("a cycle", lambda: "communicating with PostgreSQL" not in (said := self.patroni.ha.run_cycle()) and said))

    def recorded_replica(self) -> Any:
        return json.loads(self.world.get("sync")["value"])["sync_standby"]

    def records_replica(self) -> Any:
        assert "the leader with the lock" in (said := self.cycle()), said
        return self.recorded_replica()


def start_beside_primary(world: World) -> None:
    with contextlib.ExitStack() as stack:
        database = Database(world, stack, names="replica")
        daemon = Daemon(world, {"synchronous_mode": True}, replica="replica")
        written = f"select setting from pg_file_settings where name = '{NAMES}'"
        if database.ask(written) != "replica":
            raise Fault(f"it has removed {NAMES}, although etcd names the replica")
        assert daemon.records_replica() and database.ask(written) == "replica"

        # An earlier start without the correction has left this.
        if world.release < (3, 1, 2):
            config = daemon.patroni.postgresql.config
            config.set_synchronous_standby_names(None) if world.release >= (3,) else config.set_synchronous_standby([])
            until("the reload", lambda: database.replica_is("async"))
            until("an empty key", lambda: not daemon.records_replica())
            until("the choice of a replica", daemon.records_replica)
            assert database.replica_is("sync")


def failsafe(world: World) -> None:
    with contextlib.ExitStack() as stack:
        Database(world, stack, names="")
        daemon = Daemon(world, {"failsafe_mode": True})
        dcs = daemon.patroni.dcs
        until("the key failsafe", lambda: daemon.cycle() and "replica" in (dcs.get_cluster().failsafe or {}))

        def cycle(members: list[Proxy], trouble: str = "far behind") -> str:
            if trouble == "far behind":  # such a member still renews a lease, but gives no new one
                dcs.set_ttl(dcs.ttl + 1)
            with world.giving(members, *recorded(trouble, "3.7", "lease")):
                return daemon.cycle()

        for trouble in "stalled disk", "far behind":
            said = cycle([world.used_by(dcs)], trouble)
            if daemon.demotions:
                raise Fault(f"{trouble}: {said}")
            assert "the leader with the lock" in said, said

        daemon.replica_api.give(Recorded("", "", "/failsafe", 200, "Accepted"))
        assert "failsafe mode" in (said := cycle(world.members)) and not daemon.demotions, said
        daemon.replica_api.give(Recorded("", "", "/failsafe", 500, ""))
        said = cycle(world.members)
        assert daemon.demotions == ["offline"], f"without etcd and its replica, it says: {said}"


def busy_checkpointer(world: World) -> None:
    with contextlib.ExitStack() as stack:
        database = Database(world, stack, names="")
        daemon = Daemon(world, {"synchronous_mode": True})
        checkpointer = database.ask("select pid from pg_stat_activity where backend_type = 'checkpointer'")
        stack.callback(os.kill, checkpointer, signal.SIGCONT)
        os.kill(checkpointer, signal.SIGSTOP)

        daemon.cycle()
        until("the reload", lambda: database.replica_is("sync"))
        for _ in range(2):
            daemon.cycle()
            database.await_replica()
        is_recorded = daemon.records_replica()

        database.replica.send_signal(signal.SIGSTOP)
        database.ask("create table confirmed ()")  # this would hang if commits waited
        if is_recorded:
            raise Fault("etcd names a replica that lacks a confirmed commit")

        os.kill(checkpointer, signal.SIGCONT)
        for _ in range(3):
            database.ask("checkpoint")
            assert not daemon.records_replica(), "it has recorded a replica that lacks a commit from before the checkpoints"
        database.replica.send_signal(signal.SIGCONT)
        until("the choice of a replica", daemon.records_replica)


def corrections_for(release: tuple[int, ...]) -> list[str]:
    return [correction.name for correction in load_wrapper().CORRECTIONS if correction.is_for(release)]


def ranges(folder: Path) -> None:
    """The table of the tests and that of the wrapper agree, and each correction is run on each of its lines."""
    for name, check, faulty, fixed in TABLE:
        assert all(name in corrections_for(numbers(release)) for release in faulty.split()), check
        is_whole_fault = sum(row[0] == name for row in TABLE) == 1
        assert not is_whole_fault or not any(name in corrections_for(numbers(release)) for release in fixed.split()), check

    tested = {(name, numbers(release)[:2]) for name, _, faulty, _ in TABLE for release in faulty.split()}
    lines = [(2, 0), *(numbers(release)[:2] for release in LAST.split()), (5, 1), (6, 0)]
    assert tested == {(name, line) for line in lines for name in corrections_for((*line, 0))}


def program(folder: Path) -> None:
    """The wrapper as the role installs it, before a Patroni that tells how it was started."""
    start = f"#!{sys.executable}\n"
    wrapper, patroni = folder / "wrapper", folder / "patroni-program"
    wrapper.write_text(start + WRAPPER.read_text().split("\n", 1)[1].replace("/usr/bin/patroni", str(patroni)))
    report = "import sys\nprint('patroni.dcs.etcd3' in sys.modules, *sys.argv[1:])\n"

    def output(packages: Path, argument: str, text: str = start + report) -> list[str]:
        patroni.write_text(text)
        patroni.chmod(0o755)
        environment = {"PYTHONPATH": f"{packages}:{os.environ['PYTHONPATH']}"}
        return subprocess.check_output([sys.executable, "-B", wrapper, argument], env=environment, text=True).splitlines()

    debian = CACHE / "patroni==4.0.7"
    assert output(debian, "--corrections") == ["loses-login", "needs-first-endpoint", "takes-error-for-lost-lock", "records-replica-early"]
    assert output(debian, "file") == ["True file"]
    for other in f"#!{sys.executable} -B\n{report}", f"{start}{report}sys.path\n":
        assert output(debian, "--corrections", other) == [] and output(debian, "file", other) == ["False file"]

    (folder / "patroni").mkdir()
    for release in "2.0.2", "5.1.0", "6.0.0rc1":
        (folder / "patroni/version.py").write_text(f"__version__ = '{release}'")
        assert output(folder, "--corrections") == [] and output(folder, "file") == ["False file"]


def perform(run: Run, etcd: Member, folder: Path) -> None:
    packages = CACHE / f"patroni=={run.release}"
    sys.path.insert(0, str(packages))
    assert importlib.import_module("patroni.version").__version__ == run.release
    logging.basicConfig(level=logging.INFO)
    if run.mode != "unchanged":
        wrapper = load_wrapper()
        wrapper.CORRECTIONS = [it for it in wrapper.CORRECTIONS if run.mode == "with" or it.name != run.correction]
        wrapper.runpy = SimpleNamespace(run_path=lambda *args, **named: None)
        wrapper.installed_release = lambda: numbers(run.release)
        wrapper.main()

    try:
        globals()[run.check](World(run, etcd, folder))
    except Fault as fault:
        if run.mode != "without":
            raise
        print(f"\n{fault}")
    else:
        assert run.mode != "without", "Patroni does not show the fault"


def fork(folder: Path, job: Callable[[Path], None]) -> int:
    folder.mkdir()
    sys.stdout.flush()
    if pid := os.fork():
        return pid

    def give_up(*args: Any) -> NoReturn:
        raise KeyboardInterrupt("the run hangs")

    try:
        with open(folder / "log", "w") as log:
            for stream in sys.stdout, sys.stderr:
                os.dup2(log.fileno(), stream.fileno())
        signal.signal(signal.SIGALRM, give_up)
        signal.alarm(600)
        job(folder)
        sys.stdout.flush()
        os._exit(0)  # Patroni's threads never end
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)


def main() -> int:
    words = sys.argv[4:]
    for library in "dns.resolver", "etcd", "psutil", "dateutil.parser":  # once for all runs
        importlib.import_module(library)
    yaml.safe_load = functools.partial(yaml.load, Loader=yaml.CSafeLoader)  # each run reads Patroni's long list of PostgreSQL's parameters

    with tempfile.TemporaryDirectory(prefix="wrapper.") as name, cluster(ETCD, Path(name), 1, "--unsafe-no-fsync") as (etcd,):
        etcd.demand_login()
        options = ["-U", "postgres", "-A", "trust", "--no-sync", "--wal-segsize=1", "--locale=C", "template"]
        subprocess.run([POSTGRES / "initdb", *options], check=True, stdout=subprocess.DEVNULL, cwd=name)
        for unused in sorted(Path(name, "template/base").iterdir(), key=lambda database: int(database.name))[:2]:
            shutil.rmtree(unused)  # template1 and template0, which each run would copy

        jobs: dict[str, Callable[[Path], None]] = {} if words else {"ranges": ranges, "program": program}
        jobs |= {str(run): functools.partial(perform, run, etcd) for run in plan(words)}
        running: dict[int, tuple[str, Path]] = {}
        waiting, failed = list(jobs), []
        while waiting or running:
            if waiting and len(running) < 3:
                folder = Path(name, str(len(waiting)))
                running[fork(folder, jobs[waiting[0]])] = waiting[0], folder
                del waiting[0]
                continue

            pid, status = os.wait()
            assert pid in running, "etcd has ended"
            job, folder = running.pop(pid)
            lines = (folder / "log").read_text().splitlines()
            if status:
                failed.append(job)
                print(f"FAIL {job}", *lines[-30:], sep="\n    ")
            else:
                print(f"ok   {job}" + (f": {lines[-1]}" if job.endswith("without") else ""))
            shutil.rmtree(folder)

    print(f"{len(jobs) - len(failed)} passed, {len(failed)} failed", *failed, sep="\n  ")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
