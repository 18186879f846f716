"""What the owner of a world knows: its hosts, where their members keep what, and how etcdctl reaches them."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass

from lab import Files, Lab, Result, must, wait_for
from world import World

PASSWORD = "password-of-root"
QUOTA = 16 << 20
APP = "/home/app"
VIRTUAL_IP = "10.79.0.100"
NEIGHBOUR = f"{APP}/etcdctl --endpoints=127.0.0.1:2479"
Settings = dict[str, str]


@dataclass(frozen=True)
class Layout:
    """A member on its host. `stop`, `start` and `pid` are commands; `stop` is as sudden as a power cut."""

    data: str = "/var/lib/etcd"
    unit: str = "etcd"
    log: str = "member/wal"  # below the data
    user: str = "etcd"
    port: int = 2379
    tls: str = "/etc/ssl/etcd"
    peer_certificate: str = "server"
    stop: str = "systemctl kill -s KILL $UNIT; systemctl stop $UNIT"
    start: str = "systemctl daemon-reload; systemctl reset-failed; systemctl restart --no-block $UNIT"
    pid: str = "systemctl show -P MainPID $UNIT"


def with_port(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


class Site:
    def __init__(self, world: World, lab: Lab, layout: Layout) -> None:
        self.world, self.lab, self.layout = world, lab, layout
        self.hosts = [self.add_machine(11 + at) for at in range(int(world.size))]
        self.learners = [self.add_machine(20)] if world.beside == "learner" else []
        self.admins = [self.add_machine(40)] if world.beside == "admin-host" else []
        self.client = self.hosts[0]
        # where the kinds of `patroni` run
        self.patronis = [*map(self.add_machine, (21, 22))] if world.clients == "patroni-apart" else self.hosts[:2]
        self.interface = "ens18" if "ens18" in world.traits else "eth0"
        self.scheme = "https" if world.has_tls or world.login == "auto" else "http"
        self.peer_scheme = "https" if world.signs_itself else "http" if world.login == "plain-peers" else self.scheme
        self.inventory = "inventories/prod/hosts.yml" if world.project == "folder" else "inventory.yml"
        self.election_ms = 1000  # etcd's election timeout
        self.credentials = ""  # options of etcdctl
        self.login = ""  # options of Quorate
        self.selection = ""  # those that name the cluster, if no host does
        self.spares: list[str] = []  # hosts for new members
        self.addresses: dict[str, str] = {}  # of the members that have got another one than their host's
        self.databases: list[str] = []  # the hosts that pgsql.yml has set up
        self.patroni_file = "/etc/patroni/config.yml"
        self.added: list[str] = []  # the hosts that were spare
        self.form: Callable[[Settings], Files] = lambda _: {}
        self.files: set[str] = set()  # those of others
        self.confirmed: dict[str, str] = {}  # the writes that etcd has acknowledged
        self.probes: dict[str, str] = {}  # for each client, a command that writes through it
        self.transcript: list[str] = []

    def add_machine(self, number: int) -> str:
        # the first two members and both databases may have the virtual IP
        subnet = number % 3 if "subnets" in self.world.traits and number not in (11, 12, 21, 22) else 0
        address = f"fd00:79::{number}" if self.world.network == "ipv6" else f"10.79.{subnet}.{number}"
        host = f"db{number}.example" if self.world.network == "names" else address
        self.lab.machines[host] = address
        return host

    def machine(self, host: str) -> str:
        """On which a member runs."""
        return host

    def name(self, host: str) -> str:
        return f"n{self.lab.machines[host][-2:]}"

    def peer(self, host: str) -> str:
        return host.replace("10.79.", "10.80.") if self.world.network == "second" else self.addresses.get(host, host)

    def peer_variable(self, host: str) -> str:
        return f", etcd_peer_address: {self.peer(host)}" * (self.world.network == "second")

    def url(self, host: str) -> str:
        return f"{self.scheme}://{with_port(self.addresses.get(host, host), self.layout.port)}"

    def peer_url(self, host: str) -> str:
        return f"{self.peer_scheme}://{with_port(self.peer(host), self.layout.port + 1)}"

    def install(self, host: str, files: Files) -> None:
        self.lab.write(host, files)
        self.files |= set(files)

    def try_on(self, host: str, script: str, known: str = "") -> Result:
        """Runs a script of the owner, which has the layout as variables and functions."""
        layout = self.layout
        known += f"\nUNIT={layout.unit} DATA={layout.data} LOG={layout.data}/{layout.log} TLS={layout.tls} PEER_PORT={layout.port + 1}\n"
        known += f"stop() {{ {layout.stop}; }}; start() {{ {layout.start}; }}; pid() {{ {layout.pid}; }}\n"
        return self.lab.on(self.machine(host), known + script)

    def run(self, hosts: list[str], script: str) -> str:
        return "".join(must(self.try_on(host, script)) for host in hosts)

    def switch_off(self, host: str) -> None:
        self.lab.hang_up(machine := self.machine(host))
        must(self.lab.do("kill", machine))
        self.lab.off.add(machine)

    def cut_the_power(self) -> None:
        """All hosts boot again, also those that a fault has switched off."""
        for machine in set(self.lab.machines) - self.lab.off:
            self.switch_off(machine)
        self.lab.up()

    def etcdctl(self, *hosts: str) -> str:
        return f"{APP}/etcdctl --endpoints={','.join(map(self.url, hosts))} {self.credentials}"

    def ask(self, words: str, host: str = "") -> Result:
        return self.lab.on(self.client, f"{self.etcdctl(host or self.hosts[0])} {words}")

    def rest_of_store(self) -> dict[str, str] | None:
        """All but its keys. None if a question is not answered."""
        script = f"""ask() {{ {self.etcdctl(self.hosts[0])} --command-timeout=2s "$@"; }}
            for kind in member alarm; do ask $kind list; echo ==; done
            for kind in user role; do names=$(ask $kind list); for name in $names; do ask $kind get $name; done; echo ==; done
            ask endpoint hashkv -w json"""
        if (result := self.lab.on(self.client, script)).returncode != 0:
            return None

        *lists, hashed = result.stdout.split("==\n")
        names = ["its members", "its alarms", "its users", "its roles"]
        things = {name: str(sorted(text.splitlines())) for name, text in zip(names, lists, strict=True)}
        return things | {"its oldest revision": str(max(json.loads(hashed)[0]["HashKV"].get("compact_revision", 0), 0))}

    def history(self, first: int, last: int) -> set[str]:
        """The keys that these revisions have written."""
        watch = f"exec timeout 5 {self.etcdctl(self.hosts[0])} watch '' --prefix --rev {first} -w fields"
        script = f"""sed -n '/^"Key"/p; /^"ModRevision" : {last}$/q' < <({watch} 2>&1); kill $!"""
        return set(re.findall('"Key" : "(.*)"', self.lab.on(self.client, script).stdout))

    def put_what_clients_have(self) -> None:
        """A key with a lease, and one with a past."""
        etcdctl = self.etcdctl(self.hosts[0])
        script = f"set -- $({etcdctl} lease grant 86400); {etcdctl} put --lease=$2 /other/leased x"
        self.run([self.client], f"{script}; for value in 1 2; do {etcdctl} put /other/changed $value; done")

    def member_id(self, host: str) -> str:
        return next(line for line in must(self.ask("member list")).splitlines() if self.peer_url(host) in line).split(
            ","
        )[0]

    def make_leader(self, host: str) -> None:
        self.run([self.client], f"{self.etcdctl(*self.hosts)} move-leader {self.member_id(host)}")

    def fetch(self, host: str, path: str) -> str:
        files = " ".join(word.replace("=", " ") for word in self.credentials.split() if not word.startswith("--user"))
        files = "-k" if self.world.signs_itself else files
        return self.lab.on(self.client, f"curl -gsf {files} {self.url(host)}{path}").stdout

    def release(self, host: str) -> str:
        return self.fetch(host, "/version").partition('"etcdserver":"')[2].partition('"')[0]

    def try_writes(self) -> Result:
        writes = [f"{self.etcdctl(host)} --command-timeout=3s put /try x" for host in reversed(self.hosts)]
        return self.lab.on(self.client, "; ".join(writes))

    def all_write(self) -> bool:
        return self.try_writes().returncode == 0

    def put_values(self, host: str = "") -> None:
        """Six more writes. Each is longer than a sector, and begins with a word that faults can find in files."""
        first = len(self.confirmed)
        values = {f"/app/{number}": f"value-{number}-" + "v" * 600 for number in range(first, first + 6)}
        script = "; ".join(f"{self.etcdctl(host or self.hosts[0])} put {key} {value}" for key, value in values.items())
        wait_for("writes", lambda: self.lab.on(self.client, script), 30)
        self.confirmed |= values

    def recent_value(self, back: int) -> str:
        return list(self.confirmed.values())[-back].rstrip("v")
