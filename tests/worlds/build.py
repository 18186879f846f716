"""Builds a world from its parts, as its owner would have."""

import json
from functools import partial

import ages
import programs
from access import ACCESS, at_each_boot
from choices import KINDS
from clients import CLIENTS, login
from forms import as_flags, plain_settings, unit
from habits import HABITS
from hosts import APP, NEIGHBOUR, PASSWORD, Site
from lab import must, wait_for
from machines import give_traits
from operations import OPERATIONS
from origins import ORIGINS
from paces import PACES


def boot(site: Site) -> None:
    world, lab = site.world, site.lab
    needed = grown = 0  # an operation that removes a member leaves its host for the next one
    for operation in (OPERATIONS[name] for event in world.events for name in event.names if name in OPERATIONS):
        needed, grown = (
            max(needed, operation.spares and grown + operation.spares, operation.spares),
            grown + operation.grows,
        )
    needed = max([needed, *(KINDS[event.event].spares for event in world.events)])
    site.spares = [site.add_machine(30 + at) for at in range(needed)]
    lab.up()
    (lab.work / "ssh_config").write_text(
        f"IdentityFile {lab.paths['KEY']}\nUserKnownHostsFile {lab.paths['KNOWN_HOSTS']}\n"
    )
    give_traits(site, list(lab.machines))
    site.run([site.client], f"install -D -t {APP} /usr/bin/etcdctl")
    for host in lab.machines:
        release = world.release if host in site.spares else ages.first_release(world)
        if release != "packaged" and not world.has_defaults and world.origin != "kubeadm" and not world.has_pods:
            lab.copy(host, "/usr/bin", *programs.etcd(release))
        if world.beside == "mount-point":
            site.run([host], "mkdir -p $DATA; mount -t tmpfs -o size=1500m none $DATA; mkdir $DATA/lost+found")
        if world.network == "second":
            at_each_boot(site, host, "backend", f"/bin/ip address add {site.peer(host)}/24 dev {site.interface}")


def add_neighbour(site: Site) -> None:
    for host in site.hosts:
        settings = plain_settings(site, host, "http", 2479, "/srv/events")
        site.install(host, unit("etcd-events", f"ExecStart=etcd {as_flags(settings)}", user="root"))
    site.run(site.hosts, "systemctl enable --now etcd-events")
    wait_for("the neighbour", lambda: site.lab.on(site.client, f"{NEIGHBOUR} put /event kept"))


def build(site: Site) -> None:
    world = site.world
    boot(site)
    HABITS[world.habit].set_up(site)
    ACCESS[world.access][1](site)
    site.credentials = " ".join(f"--{name}={path}" for name, path in login(site, APP, "cacert cert key").items())
    site.credentials += "--insecure-skip-tls-verify --insecure-transport=false" * (world.login == "auto")
    ORIGINS[world.origin].build(site)
    wait_for("the cluster", site.try_writes)
    if world.has_password:
        must(site.ask(f"user add root:{PASSWORD}"))
        must(site.ask("auth enable"))
        site.credentials += f" --user=root:{PASSWORD}"
    site.put_what_clients_have()
    if world.age != "new":
        ages.grow_old(site)
    if world.beside == "cluster":
        add_neighbour(site)
    if world.beside == "files":
        site.run(site.hosts, "cp $DATA/member/snap/db $DATA/saved.db; mkdir $DATA/notes; hostname >$DATA/notes/host")
        site.files |= {f"{site.layout.data}/{name}" for name in ("saved.db", "notes/host")}
    CLIENTS[world.clients][1](site)
    if world.origin == "quorate" and world.has_project and world.clients.startswith("patroni"):
        with (site.lab.project / site.inventory).open("a") as inventory:
            inventory.write(f"etcd_clients: {json.dumps({'hosts': dict.fromkeys(site.patronis)})}\n")
    for name, probe in site.probes.items():
        wait_for(name, partial(site.lab.on, site.client, probe))
    if world.pace != "usual":
        PACES[world.pace](site)
