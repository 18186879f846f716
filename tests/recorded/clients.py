"""The situations of Patroni and vip-manager, with the etcd in PATH. Patroni and PostgreSQL run as the user nobody."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from members import SERVES, Member, encoded, forget
from stage import NOBODY, Process, Situations, Stage, http, releases, until

LEADS = "i am .*the leader with the lock"
FOLLOWS = "no action.*secondary"
TROUBLE = r"\S+ \S+ (WARNING|ERROR|CRITICAL|INFO: (waiting|failed))|[\w.]+(Error|Exception|Failed\w*)\b"
SECURED = (
    "--listen-client-urls https://127.0.0.1:2379 --advertise-client-urls https://127.0.0.1:2379 "
    "--cert-file good.crt --key-file good.key --trusted-ca-file ca.crt --client-cert-auth"
)


def tls(name: str | None, ca: str = "ca") -> dict[str, Any]:
    own = {"cert": f"{name}.crt", "key": f"{name}.key"} if name else {}
    return {"protocol": "https", "cacert": f"{ca}.crt", **own}


def etcd(stage: Stage) -> Member:
    forget(stage)
    member = Member(stage)
    member.program = "etcd"
    member.start().wait_for(SERVES)
    return member


class Patroni:
    process: Process

    def __init__(self, stage: Stage, number: int) -> None:
        self.stage, self.name, self.url = stage, f"p{number}", f"http://127.0.0.1:{8008 + number}"
        self.home = stage.folder / self.name
        self.home.mkdir(exist_ok=True)
        os.chown(self.home, NOBODY, NOBODY)
        self.variables: dict[str, str] = {}
        api, port = self.url.removeprefix("http://"), f"127.0.0.1:{5432 + number}"
        self.settings: dict[str, Any] = {
            "scope": "pg",
            "name": self.name,
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"hosts": "127.0.0.1:2379"},
            "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 1, "retry_timeout": 3}, "initdb": ["no-sync"]},
            "postgresql": {
                "listen": port,
                "connect_address": port,
                "data_dir": f"{self.home}/data",
                "bin_dir": str(max(Path("/usr/lib/postgresql").glob("*/bin"))),
                "pgpass": f"{self.home}/pgpass",
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}},
                "parameters": {"unix_socket_directories": str(self.home), "shared_buffers": "8MB"},
                "basebackup": {"checkpoint": "fast"},
            },
        }

    def start(self, **changes: dict[str, Any] | None) -> Process:
        """Each change extends a section of the settings, or removes it."""
        settings = dict(self.settings)
        for section, more in changes.items():
            settings[section] = {**settings.get(section, {}), **(more or {})}
            if more is None:
                del settings[section]
        (self.home / "patroni.yml").write_text(json.dumps(settings))
        self.process = self.stage.start([self.stage.program, self.home / "patroni.yml"], self.variables, NOBODY)
        return self.process

    def hide_pyopenssl(self) -> None:
        (self.home / "OpenSSL.py").write_text("raise ImportError")
        self.variables = {"PYTHONPATH": str(self.home)}

    def stop_postgres(self) -> None:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            pid = self.home / "data/postmaster.pid"
            os.kill(int(pid.read_text().split()[0]), signal.SIGQUIT)
            until("the end of PostgreSQL", lambda: not pid.exists())

    def crash(self) -> None:
        self.process.end()
        self.stop_postgres()

    def fails(self, situation: str, sign: str, /, **changes: dict[str, Any] | None) -> None:
        """Keeps the complaints of a start, up to a line with `sign` or to its end."""
        process = self.start(**changes)
        # Not each version complains, and the tests decide whether that matters.
        with contextlib.suppress(TimeoutError):
            process.wait_for(sign)
        time.sleep(0 if process.has_ended() else 0.3)
        self.crash()
        self.stage.note(situation, f"^(?!.*Retrying)({TROUBLE})|{sign}", process)


def settle(leader: Patroni, replica: Patroni) -> None:
    until("both databases", lambda: all('"state": "running"' in http(f"{it.url}/patroni") for it in (leader, replica)))
    for patroni, sign in (leader, LEADS), (replica, FOLLOWS):
        patroni.process.skip()
        patroni.process.wait_for(sign)
    # The leader has to see the replica's last state.
    time.sleep(2)
    leader.process.skip()
    replica.process.skip()


def delete(member: Member, key: str) -> None:
    member.must("kv/deleterange", key=encoded(f"/service/pg/{key}"))


def changes_of_roles(stage: Stage) -> None:
    member, first, second = etcd(stage), Patroni(stage, 0), Patroni(stage, 1)
    first.start().wait_for(LEADS)
    second.start().wait_for(FOLLOWS)
    stage.note("start", "bootstrap|lock owner|no action", first.process, second.process)
    stage.note_metrics(http(f"{first.url}/metrics"))

    for order, old, new in ("switchover", first, second), ("failover", second, first):
        settle(old, new)
        http(f"{old.url}/{order}", {"candidate": new.name} | ({"leader": old.name} if order == "switchover" else {}))
        new.process.wait_for(LEADS)
        stage.note(order, "demot|request|failover", old.process, new.process)
        stage.note(f"promotion by a {order}", "promoted", new.process)

    settle(first, second)
    for is_paused in True, False:
        http(f"{first.url}/config", {"pause": is_paused}, method="PATCH")
        if is_paused:
            first.process.wait_for("pause.*leader")
            stage.note("pause", "pause", first.process)

    settle(first, second)
    first.stop_postgres()
    first.process.wait_for("starting")
    stage.note("PostgreSQL is down", "postgresql is|not running", first.process)

    settle(first, second)
    first.crash()
    # That is the end of its lease, without the wait.
    delete(member, "leader")
    second.process.wait_for(LEADS)
    stage.note("promotion after a crash", "promoted", second.process)

    second.process.skip()
    member.process.end()
    second.process.wait_for("database system is shut down")
    stage.note("etcd is down", "DCS|request to|list of", second.process)
    stage.note("demotion", "demot", second.process)
    second.crash()

    # From here on, each start finds a cluster without a leader.
    member.start()
    member.must("kv/range", key=encoded("k"))

    def fails(patroni: Patroni, situation: str, sign: str, /, **changes: dict[str, Any]) -> None:
        member.must("kv/deleterange", key=encoded("/service/pg/members/"), range_end=encoded("/service/pg/members0"))
        delete(member, "leader")
        patroni.fails(situation, sign, **changes)

    waits = "following a different leader"
    fails(Patroni(stage, 2), "no data and no leader", "waiting for leader")
    fails(second, "tag nofailover", waits, tags={"nofailover": True})
    fails(
        second,
        "no watchdog",
        "watchdog.*(usable|requires)|" + waits,
        watchdog={"mode": "required", "device": "/missing"},
    )
    fails(second, "pre_promote fails", "script failed", postgresql={"pre_promote": "false"})
    member.put(json.dumps({"optime": 1 << 40}), "/service/pg/status")
    fails(second, "replica is behind", f"replication lag|{waits}")
    delete(member, "status")
    fails(second, "data but no programs", "no such file", postgresql={"bin_dir": "/missing"})
    member.put("7" * 19, "/service/pg/initialize")
    fails(second, "data of another cluster", "mismatch")


def failing_starts(stage: Stage) -> None:
    member, patroni = etcd(stage), Patroni(stage, 3)
    ends = "^$"
    patroni.fails("no store", ends, etcd3=None)
    patroni.fails("no etcd", "waiting on", etcd3={"hosts": "127.0.0.1:1"})
    patroni.fails("no v2 API", "waiting on", etcd3=None, etcd={"hosts": "127.0.0.1:2379"})
    patroni.fails("unknown name of etcd", "waiting on", etcd3={"hosts": "member.invalid:2379"})
    patroni.fails("initdb fails", ends, bootstrap={"initdb": ["no-such-option"]})
    patroni.fails("no programs", ends, postgresql={"bin_dir": "/missing"})
    shutil.rmtree(patroni.home / "data", ignore_errors=True)
    patroni.fails("no programs in PATH", ends, postgresql={"bin_dir": ""})
    (patroni.home / "other").mkdir()
    (patroni.home / "other/file").touch()
    patroni.fails("other files in data_dir", "system id", postgresql={"data_dir": f"{patroni.home}/other"})
    shutil.rmtree(patroni.home / "data", ignore_errors=True)

    member = etcd(stage)
    patroni.start(watchdog={"mode": "automatic", "device": "/missing"}).wait_for(LEADS)
    stage.note("optional watchdog", "watchdog", patroni.process)
    control = [Path(stage.program).with_name("patronictl"), "-c", patroni.home / "patroni.yml"]
    asked = stage.start([*control, "switchover", "--force"])
    until("the end of patronictl", asked.has_ended)
    stage.keep("switchover without a replica", asked.lines()[-1:])
    twin = Patroni(stage, 4)
    twin.settings["name"] = patroni.name
    twin.fails("name in use", "already|bootstrap")
    patroni.crash()

    member.must("auth/user/add", name="root", password="secret")
    member.must("auth/user/grant", user="root", role="root")
    member.must("auth/enable")
    patroni.fails("no login", "password|not get cluster")
    patroni.fails("wrong password", "authentication|not get cluster", etcd3={"username": "root", "password": "wrong"})

    stage.certificate("ca")
    stage.certificate("other-ca")
    stage.certificate("good", "ca")
    stage.certificate("foreign", "other-ca")
    (stage.folder / "unreadable.key").touch(mode=0o600)

    member.process.end(signal.SIGTERM)
    member.start(SECURED).wait_for(SERVES)
    refusals = {
        "etcd of another CA": tls("good", "other-ca"),
        "certificate of another CA": tls("foreign"),
        "no certificate": tls(None),
    }
    # python-etcd uses pyOpenSSL wherever that is installed, and its errors have other words.
    for situation, settings in refusals.items():
        patroni.fails(f"{situation}, with pyOpenSSL", "waiting on", etcd3=settings)
    patroni.hide_pyopenssl()

    for situation, settings in {
        **refusals,
        "missing certificate": tls("missing"),
        "unreadable key": tls("good") | {"key": "unreadable.key"},
        "certificate with a CN": tls("good"),
    }.items():
        # Python often sees only the end of the connection, and the alert at a later attempt.
        is_rejected = situation in ("certificate of another CA", "no certificate")
        patroni.fails(situation, "alert" if is_rejected else "waiting on|not get cluster", etcd3=settings)


def newest_etcd(stage: Stage) -> None:
    """A newer Go has an alert for each reason to reject a certificate."""
    stage.certificate("ca")
    stage.certificate("other-ca")
    stage.certificate("good", "ca")
    stage.certificate("foreign", "other-ca")
    member, patroni = Member(stage), Patroni(stage, 5)
    member.program = releases(stage.folder / "releases")[-1]
    member.start(SECURED).wait_for(SERVES)
    for library in ", with pyOpenSSL", "":
        patroni.fails(f"newest etcd, certificate of another CA{library}", "alert", etcd3=tls("foreign"))
        patroni.fails(f"newest etcd, no certificate{library}", "alert", etcd3=tls(None))
        patroni.hide_pyopenssl()


def ways_to_etcd(stage: Stage) -> None:
    member, patroni = etcd(stage), Patroni(stage, 6)
    subprocess.run(["ip", "route", "add", "unreachable", "192.0.2.2"], check=True)
    patroni.fails("no route to etcd", "waiting on", etcd3={"hosts": "192.0.2.2:2379"})
    with stage.setting("nsswitch.conf", "passwd: files\nhosts: dns\n"):
        patroni.fails("no resolver", "waiting on", etcd3={"hosts": "member.invalid:2379"})

    for name in "root", "app":
        member.must("auth/user/add", name=name, password="secret")
    member.must("auth/user/grant", user="root", role="root")
    member.must("auth/enable")
    patroni.fails("user without rights", "not get cluster", etcd3={"username": "app", "password": "secret"})


def unfit_hosts(stage: Stage) -> None:
    patroni, ends = Patroni(stage, 7), "^$"
    programs, data = Path(patroni.settings["postgresql"]["bin_dir"]), patroni.home / "data"

    def fails(situation: str, sign: str, /, **changes: dict[str, Any]) -> None:
        etcd(stage)
        patroni.fails(situation, sign, **changes)

    # Like this, Python does not see the packages, as after an upgrade to its next version.
    process = stage.start([Path(stage.program).with_name("python"), "-S", stage.program], user=NOBODY)
    until("the end of Python", process.has_ended)
    stage.note("no packages", TROUBLE, process)

    fails("data_dir in a folder of root", "denied", postgresql={"data_dir": f"{stage.folder}/data"})
    data.mkdir(mode=0o700)
    fails("closed data_dir", "denied")
    data.chmod(0o777)
    fails("data_dir of root", "not permitted")
    data.mkdir(exist_ok=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"uid={NOBODY},mode=700", "none", data], check=True)
    (data / "lost+found").mkdir()
    fails("data_dir at a mount point", ends)
    subprocess.run(["umount", data], check=True)
    data.rmdir()
    fails("no watchdog at the first start", ends, watchdog={"mode": "required", "device": "/missing"})

    member = etcd(stage)
    patroni.settings["bootstrap"]["dcs"]["check_timeline"] = True
    patroni.start().wait_for(LEADS)
    patroni.crash()
    for key in "leader", f"members/{patroni.name}":
        delete(member, key)
    member.put(json.dumps([[timeline, timeline << 24, "promoted"] for timeline in (1, 2)]), "/service/pg/history")
    patroni.fails("older timeline", "timeline . is|" + LEADS)

    some = patroni.home / "bin"
    some.mkdir()
    for program in set(programs.iterdir()) - {programs / "postgres"}:
        (some / program.name).symlink_to(program)
    fails("no postgres", "no such file", postgresql={"bin_dir": str(some)})
    patroni.variables = {"PATH": f"{some}:/usr/bin:/bin"}
    fails("no postgres in PATH", "no such file", postgresql={"bin_dir": ""})
    # Bytes 18 and 19 of a program name its architecture, and 0 is none.
    head = (programs / "postgres").read_bytes()[:4096]
    (some / "postgres").write_bytes(head[:18] + bytes(2) + head[20:])
    (some / "postgres").chmod(0o755)
    fails("postgres of another architecture", "format error", postgresql={"bin_dir": str(some)})


def addresses(stage: Stage) -> None:
    stage.keep("version", subprocess.check_output([stage.program, "--version"], text=True).splitlines()[:1])
    # Both ends are in the network namespace of the recording.
    for command in "link add vip0 type veth peer name vip1", "link set vip0 up", "link set vip1 up":
        subprocess.run(["ip", *command.split()], check=True)
    member = etcd(stage)
    member.put("p0", "/service/pg/leader")
    flags = (
        f"--ip 192.0.2.10 --netmask 24 --dcs-type etcd --dcs-endpoints {member.url} --interval 100 "
        "--trigger-key /service/pg/leader --trigger-value p0 --interface"
    ).split()

    def has_address() -> bool:
        return "192.0.2.10" in subprocess.check_output(["ip", "address"], text=True)

    process = stage.start([stage.program, *flags, "vip0"])
    until("the address", has_address)
    stage.note("address taken", "address .*192", process)
    process.skip()
    member.put("p1", "/service/pg/leader")
    until("the end of the address", lambda: not has_address())
    stage.note("address left", "address .*192", process)
    process.end()

    process = stage.start([stage.program, *flags, "missing"])
    process.wait_for("no such")
    stage.note("no interface", "no such|fatal|error", process)


OF_PATRONI: list[Situations] = [changes_of_roles, failing_starts, newest_etcd, ways_to_etcd, unfit_hosts]
OF_VIP_MANAGER: list[Situations] = [addresses]
