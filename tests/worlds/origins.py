"""Who has set a cluster up, and how. An origin starts the members, and gives the client its certificate."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import ages
import machines
import pods
import programs
import shapes
from authority import issue
from faults import FAULTS
from forms import as_flags, as_variables, as_yaml, member_settings, unit
from hosts import APP, QUOTA, Layout, Settings, Site
from lab import Files, must, wait_for
from programs import COMPOSE, ENGINE, IMAGE
from world import Ending, World, having

Build = Callable[[Site], None]


@dataclass(frozen=True)
class Origin:
    build: Build
    weight: int
    layout: Layout
    needs: Callable[[World], bool]
    events: list[str]  # if seeds draw only some for it


ORIGINS: dict[str, Origin] = {}


def origin(
    weight: int, layout: Layout, needs: Callable[[World], bool] = lambda _: True, events: str = ""
) -> Callable[[Build], Build]:
    def register(build: Build) -> Build:
        ORIGINS[build.__name__.replace("_", "-")] = Origin(build, weight, layout, needs, events.split())
        return build

    return register


def by_hand(
    site: Site, form: Callable[[Settings], Files], launch: str = "systemctl enable --no-reload $UNIT; start"
) -> None:
    site.form, layout = form, site.layout
    keys: Files = {}
    if site.world.has_tls:
        site.install(site.client, issue(site, f"{APP}/client"))
        for name in {"server", layout.peer_certificate}:
            keys |= issue(site, f"{layout.tls}/{name}")
    for host in site.hosts + site.learners:
        if host in site.learners:
            wait_for(
                "a learner", lambda: site.ask(f"member add n20 --learner --peer-urls={site.peer_url(site.learners[0])}")
            )
        site.install(host, keys | form(member_settings(site, host)))
        site.run(
            [host],
            f"""id {layout.user} || useradd -r {layout.user}; install -d -m 700 $DATA $TLS
            chown -R {layout.user}: $DATA $TLS; chmod -R go= $TLS; {launch}""",
        )


def share_certificate(site: Site, name: str = "client") -> None:
    site.run([site.client], f"cd $TLS; cp ca.crt {APP}; cp {name}.crt {APP}/client.crt; cp {name}.key {APP}/client.key")


@origin(10, Layout("/var/lib/etcd/default"))
def package(site: Site) -> None:
    by_hand(site, lambda settings: {"/etc/default/etcd": as_variables(settings)})


@origin(3, Layout("/var/lib/etcd/default"), lambda world: not world.has_peers and not world.has_tls)
def started_first(site: Site) -> None:
    site.run(site.hosts, "systemctl start etcd")
    package(site)


@origin(
    2,
    Layout("/var/lib/etcd/default"),
    lambda world: not world.has_peers and world.beside != "learner" and world.login in ("none", "password"),
)
def clients_only(site: Site) -> None:
    """The package with URLs for clients. For peers, it has etcd's defaults, which are at localhost."""

    def form(settings: Settings) -> Files:
        return {
            "/etc/default/etcd": as_variables(
                {name: value for name, value in settings.items() if not re.search("peer|^initial", name)}
            )
        }

    by_hand(site, form)


@origin(4, Layout("/srv/store", unit="store", user="keeper", port=2579))
def flags(site: Site) -> None:
    by_hand(site, lambda settings: unit("store", f"ExecStart=/usr/bin/etcd {as_flags(settings)}", user="keeper"))


@origin(2, Layout("/srv/etcd/data", unit="store"))
def mixed(site: Site) -> None:
    """Flags and variables, in a unit whose start waits for the quorum without a limit."""

    def form(settings: Settings) -> Files:
        in_file = {
            name: settings.pop(name)
            for name in list(settings)
            if name.startswith(("auto", "force", "initial-cluster-"))
        }
        lines = ["Type=notify", "TimeoutStartSec=infinity", "EnvironmentFile=/etc/default/store"]
        start = f"ExecStart=/usr/bin/etcd --logger=zap {as_flags(settings)}"
        return unit("store", *lines, start) | {"/etc/default/store": as_variables(in_file)}

    by_hand(site, form)


@origin(5, Layout(tls="/etc/etcd/tls"))
def variables(site: Site) -> None:
    """The shape of autobase."""
    service = unit(
        "etcd", "Type=notify", "EnvironmentFile=/etc/etcd/etcd.conf", 'ExecStart=/bin/sh -c "exec /usr/bin/etcd"'
    )
    by_hand(site, lambda settings: service | {"/etc/etcd/etcd.conf": as_variables(settings)})


@origin(3, Layout("/var/lib/etcd/default.etcd"))
def pgdg(site: Site) -> None:
    """A shell computes a variable, and then becomes etcd."""
    start = 'ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) /usr/bin/etcd"'
    service = unit(
        "etcd", "Type=notify", "WorkingDirectory=/var/lib/etcd/", "EnvironmentFile=-/etc/etcd/etcd.conf", start
    )
    by_hand(site, lambda settings: service | {"/etc/etcd/etcd.conf": as_variables(settings)})


@origin(7, Layout("/data/etcd", peer_certificate="peer"))
def yaml(site: Site) -> None:
    """The shape of Pigsty, but with another certificate for peers."""
    service = unit("etcd", "Type=notify", "ExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf")
    by_hand(site, lambda settings: service | {"/etc/etcd/etcd.conf": as_yaml(settings)})


@origin(2, Layout("/var/lib/etcd/store"))
def short_yaml(site: Site) -> None:
    """The package's unit, with a file that says nothing about compaction."""

    def form(settings: Settings) -> Files:
        kept = {name: value for name, value in settings.items() if not name.startswith("auto-compaction")}
        return {"/etc/default/etcd": "DAEMON_ARGS=--config-file=/etc/store.yml\n", "/etc/store.yml": as_yaml(kept)}

    by_hand(site, form)


@origin(
    1, Layout("/srv/kv/data", unit="kv", user="kv", tls="/opt/kv"), having(login="certificates", network="addresses")
)
def windows_yaml(site: Site) -> None:
    """A byte-order mark, CR LF, no end of the last line, an anchor, relative paths, keys of RSA, and no URL at localhost."""

    def form(settings: Settings) -> Files:
        tls = ", ".join(
            f"{name}: {settings[name]}" for name in ("cert-file", "key-file", "trusted-ca-file", "client-cert-auth")
        )
        plain = {
            name: value for name, value in settings.items() if not name.endswith(("-file", "cert-auth", "data-dir"))
        }
        plain |= {
            "listen-client-urls": plain["advertise-client-urls"],
            "auto-compaction-mode": "revision",
            "auto-compaction-retention": "x",
        }
        text = (
            as_yaml(plain).replace('"x"', '"5000"')
            + f"client-transport-security: &tls {{ {tls} }}\npeer-transport-security: *tls\n"
        )
        text += f"data-dir: {settings['data-dir'].removeprefix('/srv/kv/')}"
        service = unit(
            "kv", "WorkingDirectory=/srv/kv", "ExecStart=/usr/bin/etcd --config-file ../../opt/kv/kv.yml", user="kv"
        )
        return service | {"/opt/kv/kv.yml": "\ufeff" + text.replace("\n", "\r\n")}

    site.run(site.hosts + site.learners, "useradd -r -u 52034 -g users kv")
    by_hand(site, form, "chgrp adm $DATA; chmod 750 $DATA; systemctl enable --no-reload $UNIT; start")


@origin(4, Layout(user="root", tls="/etc/ssl/etcd/ssl"))
def archive(site: Site) -> None:
    """The shape of kubespray: programs without a package, run by root, and one file of variables for etcd and etcdctl."""
    site.run(site.hosts + site.learners, "cp /usr/bin/etcd* /usr/local/bin; dpkg -P etcd-server etcd-client")
    service = unit(
        "etcd",
        "Type=notify",
        "EnvironmentFile=/etc/etcd.env",
        "ExecStart=/usr/local/bin/etcd",
        "Restart=always",
        user="root",
    )
    for_etcdctl = f"ETCDCTL_ENDPOINTS={site.url('127.0.0.1')}\n"
    by_hand(site, lambda settings: service | {"/etc/etcd.env": as_variables(settings, quote="") + for_etcdctl})


@origin(2, Layout("/opt/kv/data", unit="kv"))
def script(site: Site) -> None:
    site.election_ms = 1500
    service = unit("kv", "ExecStart=/bin/sh /opt/kv/start")
    start = "#!/bin/sh\nOPS=$((2 * 128))\nexec /usr/bin/etcd --max-txn-ops $OPS --heartbeat-interval 150 --election-timeout 1500 --initial-cluster-token=shop"
    by_hand(site, lambda settings: service | {"/opt/kv/start": f"{start} {as_flags(settings)}\n"})


@origin(1, Layout("/opt/kv/data", unit="kv", pid="pidof etcd"), lambda world: world.beside != "cluster")
def pipeline(site: Site) -> None:
    """A script that stays, and passes etcd's log on."""
    service = unit("kv", "ExecStart=/bin/sh /opt/kv/start")
    by_hand(
        site,
        lambda settings: (
            service | {"/opt/kv/start": f"#!/bin/sh\n/usr/bin/etcd {as_flags(settings)} 2>&1 | tee /dev/null\n"}
        ),
    )


DETACHED = "setsid -f etcd --config-file /srv/etcd.yml </dev/null >/var/log/etcd.log 2>&1"


@origin(
    1,
    Layout("/srv/etcd", user="root", stop="kill -KILL $(pid)", start=DETACHED, pid="pidof etcd"),
    events="none report restart-without-unit",
)
def shell(site: Site) -> None:
    """Processes without units, which Quorate only examines."""
    by_hand(site, lambda settings: {"/srv/etcd.yml": as_yaml(settings)}, "start")


@origin(1, Layout("/srv/etcd", unit="solo", user="root"), having(age="new"), events="none report imported")
def transient(site: Site) -> None:
    """A unit without a file."""
    by_hand(
        site, lambda settings: {"/root/create": f"systemd-run -u solo /usr/bin/etcd {as_flags(settings)}"}, "sh create"
    )


SUPERVISOR = """import subprocess
programs = ["etcd --config-file /srv/store.yml", "python3 -m http.server -b 127.0.0.1 -d /mnt 8080"]
for process in [subprocess.Popen(program.split()) for program in programs]:
    process.wait()
"""


@origin(1, Layout("/srv/etcd", unit="apps", user="root", pid="pidof etcd"), events="none report restart-without-unit")
def supervised(site: Site) -> None:
    """A supervisor of the owner's own, which also runs a web server."""
    service = unit("apps", "ExecStart=/usr/bin/python3 /srv/apps.py", user="root") | {"/srv/apps.py": SUPERVISOR}
    by_hand(site, lambda settings: service | {"/srv/store.yml": as_yaml(settings)})


def in_container(data: str, tls: str = "/etc/ssl/etcd", engine: str = ENGINE) -> Layout:
    return Layout(
        data, user="root", tls=tls, stop=f"{engine} stop -t 0 etcd", start=f"{engine} start etcd", pid="pidof etcd"
    )


IN_CONTAINERS = "none stopped lost restart defrag backup restore remove"
OF_RKE = "take-rke-over add-to-rke replace-and-restore-in-rke new-ca-for-rke"
OF_OUR_CONTAINERS = """converge new-ca move-data import-containers restart-containers add-without-the-image recover-without-containers
    other-images upgrade-images-with-old-data purge-containers edit-for-a-container change-a-setting plan-a-start"""


def prepare_for_containers(site: Site) -> None:
    for host in site.hosts + site.spares:
        programs.install_engine(site.lab, host)
        programs.make_image(site.lab, host, IMAGE)


@origin(3, in_container("/srv/etcd"))
def container(site: Site) -> None:
    """The data has another path inside."""
    for host in site.hosts:
        programs.install_engine(site.lab, host)
        programs.make_image(site.lab, host, "lab/etcd", "ENV PATH=/usr/local/bin")
    mounts = f"-v {site.layout.data}:/etcd-data -v {site.layout.tls}:{site.layout.tls}:ro"
    start = f"{ENGINE} run -d --name etcd --network host --restart always {mounts} lab/etcd /usr/local/bin/etcd"
    by_hand(
        site,
        lambda settings: {"/root/create": f"{start} {as_flags(settings | {'data-dir': '/etcd-data'})}"},
        "sh create",
    )


OF_DATA = "lost log-damaged log-cut store-damaged full full-of-values removed"


@origin(
    3,
    in_container("/srv/app/etcd", engine="docker"),
    having(network="addresses", beside="nothing|files", age="new", login="none|certificates|password|both"),
    events=f"none stopped frozen restart defrag backup restore undo set {OF_DATA}",
)
def compose(site: Site) -> None:
    """Without TLS, an only member has a network of its own and no published port, as Milvus ships it."""
    for host in site.hosts:
        programs.install_engine(site.lab, host, "docker")
        programs.install_compose(site.lab, host)
        programs.make_image(site.lab, host, "lab/etcd", "ENV PATH=/usr/local/bin", "docker")
    is_hidden = not site.world.has_peers and not site.world.has_tls and site.world.clients in ("none", "writer")
    network, networks = "network_mode: host", ""
    if is_hidden:
        site.addresses[site.client] = "172.30.0.2"
        network = "networks: { default: { ipv4_address: 172.30.0.2 } }"
        networks = "networks: { default: { ipam: { config: [{ subnet: 172.30.0.0/24 }] } } }\n"

    def form(settings: Settings) -> Files:
        if is_hidden:
            settings = {name: value for name, value in settings.items() if not re.search("peer|^initial", name)}
            settings |= {"listen-client-urls": "http://0.0.0.0:2379", "advertise-client-urls": site.url("127.0.0.1")}
        variables = as_variables(settings | {"data-dir": "/etcd"}, quote="").replace("ETCD_", "      - ETCD_")
        lines = ["container_name: etcd", "image: lab/etcd", "command: etcd", "restart: always", network]
        lines += ["env_file: [common.env]"]
        lines += [f"volumes: [./etcd:/etcd, {site.layout.tls}:{site.layout.tls}:ro]", "environment:"]
        service = "".join(f"    {line}\n" for line in lines)
        return {
            "/srv/app/compose.yml": f"{networks}services:\n  etcd:\n{service}{variables}",
            "/srv/app/common.env": "TZ=UTC\n",
        }

    by_hand(site, form, f"{COMPOSE} up -d")


@origin(
    1,
    in_container("/var/lib/etcd", "/etc/kubernetes/ssl"),
    having(login="certificates", network="addresses", beside="nothing"),
    events=f"{IN_CONTAINERS} {OF_RKE}",
)
def rke(site: Site) -> None:
    """Its label, mounts and names of certificates, and a user of the container's own, as in its guide for hardening."""
    site.election_ms = 5000
    prepare_for_containers(site)
    site.install(site.client, issue(site, f"{APP}/client"))
    options = "--user=52034:52035 --label=io.rancher.rke.container.name=etcd --env=ETCDCTL_API=3 --entrypoint=/usr/local/bin/etcd"
    options += " --volume=/var/lib/etcd:/var/lib/rancher/etcd/:z --volume=/etc/kubernetes:/etc/kubernetes:z"
    for host in site.hosts:
        stem = f"kube-etcd-{host.replace('.', '-')}"
        names = {"server.crt": f"{stem}.pem", "server.key": f"{stem}-key.pem", "ca.crt": "kube-ca.pem"}
        settings = member_settings(site, host) | {
            "data-dir": "/var/lib/rancher/etcd/",
            "election-timeout": "5000",
            "heartbeat-interval": "500",
        }
        flags = as_flags(settings)
        for usual, name in names.items():
            flags = flags.replace(usual, name)
        site.lab.write(
            host, {f"{site.layout.tls}/{names[path[1:]]}": text for path, text in issue(site, "/server").items()}
        )
        site.run(
            [host],
            f"""install -d -m 700 $DATA; chown 52034:52035 $DATA $TLS/kube-etcd*
            {ENGINE} run -d --name=etcd --network=host --restart=always {options} {IMAGE} {flags}""",
        )


def suits_kubeadm(world: World) -> bool:
    is_usual = having(size="1|3", login="certificates", network="addresses", clients="api-server")
    return is_usual(world) and world.release in programs.KUBERNETES


STATIC_POD = Layout(
    user="root",
    tls="/etc/kubernetes/pki/etcd",
    peer_certificate="peer",
    stop="systemctl stop kubelet; kill -KILL $(pid)",
    start="systemctl start kubelet",
    pid="pidof etcd",
)


@origin(1, STATIC_POD, suits_kubeadm)
def kubeadm(site: Site) -> None:
    programs.set_up_kubeadm(site.lab, site.hosts, site.world.release)
    site.files |= {
        f"/etc/kubernetes/{name}" for name in ("manifests/kube-apiserver.yaml", "pki/ca.crt", "pki/etcd/ca.crt")
    }
    site.files |= {f"{site.layout.tls}/{name}.{ending}" for name in ("server", "peer") for ending in ("crt", "key")}
    # one controller manager and one scheduler are enough, and leave the processors to etcd
    site.run(site.hosts[1:], "rm -f /etc/kubernetes/manifests/kube-{scheduler,controller-manager}.yaml")
    for host in site.hosts[1:]:
        have_exited = partial(site.lab.on, host, "! pidof kube-scheduler kube-controller-manager")
        wait_for(f"the end of the controllers on {host}", have_exited, 300)

    share_certificate(site, "healthcheck-client")


def suits_pods(login: str) -> Callable[[World], bool]:
    is_usual = having(size="1|3|5", beside="nothing|nodes", age="new", access="root", network="addresses")
    has_login = having(login=login, project="none|file", clients="none|writer")
    return lambda world: (
        is_usual(world)
        and has_login(world)
        and world.release in programs.KUBERNETES
        and (world.beside == "nothing" or world.size == "3")
    )


IN_PODS = f"""none frozen restart defrag backup restore undo replace sync scale-up scale-down only-look leave-to-git node-lost
    ask-after-the-planner killed-by-a-probe edit-the-template {OF_DATA}"""


@origin(1, pods.layout(".", log="wal"), suits_pods("none|certificates"), IN_PODS)
def pods_manual(site: Site) -> None:
    pods.deploy(site, shapes.MANUAL)


@origin(1, pods.layout("data"), suits_pods("none"), IN_PODS)
def pods_old_chart(site: Site) -> None:
    pods.deploy(site, shapes.OLD_CHART)


@origin(1, pods.layout("data"), suits_pods("password"), IN_PODS)
def pods_new_chart(site: Site) -> None:
    pods.deploy(site, shapes.NEW_CHART)


@origin(1, pods.layout("."), suits_pods("none"), IN_PODS)
def pods_by_hand(site: Site) -> None:
    pods.deploy(site, shapes.BY_HAND)


@origin(20, Layout("/data/etcd", tls="/etc/etcd"), lambda world: world.login in ("none", "certificates"))
def quorate(site: Site) -> None:
    create(site)


def as_init_has_them(site: Site) -> dict[str, object]:
    """Its release comes from a folder, or else the package takes its place. Only a store that has to fill gets a small quota."""
    listed = json.loads(must(site.lab.shell(f"quorate inventory --host {site.client}")))
    settings = {name.removeprefix("etcd_"): value for name, value in listed.items() if name != "etcd_seq"}
    if settings["version"] in programs.archives():
        settings["release_url"] = str(programs.release_page()[0])
    else:
        settings |= {"source": "package", "version": ""}
    has_fault = any(name in FAULTS for event in site.world.events for name in event.names)
    return settings | ({"quota": QUOTA} if has_fault else {})


def create(site: Site, **more: str) -> None:
    own = {
        host: site.peer_variable(host) + ", etcd_learner: true" * (host in site.learners)
        for host in site.hosts + site.learners
    }
    hosts = "".join(f'    "{host}": {{ etcd_seq: {at + 1}{own[host]} }}\n' for at, host in enumerate(own))
    must(site.lab.shell(f"quorate init --host {site.client} && mkdir -p $(dirname {site.inventory})"))
    settings = {
        "cluster": "etcd",
        "safeguard": True,
        "source": "package",
        "tls": site.world.has_tls,
        "quota": QUOTA,
    } | more
    settings = as_init_has_them(site) if site.world.has_defaults else settings
    (site.lab.project / "inventory.yml").unlink()
    settings |= {} if site.world.age == "new" else {"extra_config": ages.SETTINGS}
    settings |= {"sans": ["DNS:store.example"]} if site.world.clients == "patroni-alias" else {}
    admins = "".join(f'infra: {{ hosts: {{ "{host}": }} }}\n' for host in site.admins)
    variables = json.dumps({f"etcd_{name}": value for name, value in settings.items()})
    (site.lab.project / site.inventory).write_text(f"etcd:\n  hosts:\n{hosts}  vars: {variables}\n{admins}")
    machines.describe(site)
    command = "./etcd.yml" if site.world.has_defaults else "quorate sync"
    result = site.lab.shell(f"{command} -i {site.inventory.removesuffix('/hosts.yml')}{site.login}")
    if result.returncode != 0:
        raise Ending("stuck", f"the cluster cannot be created: {result.stdout}{result.stderr}")
    if site.world.has_tls:
        share_certificate(site)
    if not site.world.has_project:
        must(site.lab.shell("rm -r ./*"))


@origin(
    1,
    in_container("/data/etcd", "/etc/etcd"),
    lambda world: world.login in ("none", "certificates"),
    events=f"{IN_CONTAINERS} {OF_OUR_CONTAINERS}",
)
def quorate_containers(site: Site) -> None:
    prepare_for_containers(site)
    create(site, runtime=ENGINE, image=IMAGE)
