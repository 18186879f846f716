"""The programs that depend on a cluster, set up by hand. Each leaves a probe: a command that writes through it, and reads old data."""

import json
import re
from collections.abc import Callable
from functools import partial
from typing import Any

import postgres
import programs
from forms import as_flags, as_variables, unit
from hosts import APP, PASSWORD, VIRTUAL_IP, Settings, Site, with_port
from lab import Files, wait_for


def block(mapping: dict[str, Any], indent: str = "") -> str:
    """YAML, as people write it."""
    return "".join(
        f"{indent}{name}:"
        + ("\n" + block(value, indent + "  ") if isinstance(value, dict) else f" {json.dumps(value)}\n")
        for name, value in mapping.items()
    )


def login(site: Site, folder: str, names: str) -> Settings:
    """A client's settings for the CA, its certificate, its key, its user and its password, which have these names."""
    world = site.world
    shows_certificate = world.has_tls and world.login != "server-only"
    values = [f"{folder}/ca.crt", f"{folder}/client.crt", f"{folder}/client.key", "root", PASSWORD]
    needed = [world.has_tls, shows_certificate, shows_certificate, world.has_password, world.has_password]
    return {name: value for name, value, is_needed in zip(names.split(), values, needed, strict=False) if is_needed}


def certificates(site: Site, folder: str) -> Files:
    names = ("ca.crt", "client.crt", "client.key") if site.world.has_tls else ()
    return {f"{folder}/{name}": site.run([site.client], f"cat {APP}/{name}") for name in names}


def patroni_files(site: Site, host: str, way: str) -> Files:
    members = {"alias": ["store.example"], "local": ["127.0.0.1"]}.get(way, site.hosts)
    store = {"host" if way == "local" else "hosts": ",".join(with_port(member, site.layout.port) for member in members)}
    store |= {"protocol": site.scheme} | login(site, "/etc/patroni", "cacert cert key username password")
    settings = {
        "scope": "shop",
        "name": site.name(host),
        **({} if way == "variables" else {"etcd3": store}),
        "restapi": {"listen": "0.0.0.0:8008", "connect_address": f"{host}:8008"},
        "bootstrap": {
            "dcs": {"ttl": 30, "loop_wait": 3, "retry_timeout": 10, "postgresql": {"use_pg_rewind": True}},
            "initdb": ["no-sync"],
        },
        "postgresql": {
            "listen": "0.0.0.0:5432",
            "connect_address": f"{host}:5432",
            "data_dir": "/var/lib/postgresql/shop",
            "bin_dir": site.run([host], "echo /usr/lib/postgresql/*/bin").strip(),
            "basebackup": ["no-sync", {"checkpoint": "fast"}],
            "parameters": {"shared_buffers": "16MB", "fsync": "off"},
            "pg_hba": ["local all all trust", "host all all all trust", "host replication all all trust"],
            "authentication": {
                "superuser": {"username": "postgres"},
                "replication": {"username": "copier", "password": "copies"},
            },
        },
    }
    lines = [
        "EnvironmentFile=/etc/patroni/env",
        "ExecStart=/usr/bin/patroni /etc/patroni/patroni.yml",
        "KillMode=process",
    ]
    variables = as_variables(store, "PATRONI_ETCD3") if way == "variables" else ""
    return unit("patroni", *lines, user="postgres") | {
        "/etc/patroni/patroni.yml": block(settings),
        "/etc/patroni/env": variables,
    }


def has_only_completed_its_list(site: Site, host: str, path: str) -> bool:
    """Whether this is the file of a Patroni that knew one member by another name, and now has the other members, too."""
    if site.world.clients != "patroni-alias" or path != "/etc/patroni/patroni.yml":
        return False
    entry = re.compile(r'(?m)^  hosts: "(.*)".*')
    first, present = patroni_files(site, host, "alias")[path], site.run([host], f"cat {path}")
    members = ["store.example" if member == site.client else member for member in site.hosts]
    listed = set(",".join(entry.findall(present)).split(","))
    is_complete = listed == {with_port(member, site.layout.port) for member in members}
    return is_complete and entry.sub("", first) == entry.sub("", present)


def vip_manager_files(site: Site, host: str, way: str) -> Files:
    path = "/etc/default/vip-manager.yml" if way == "local" else "/etc/patroni/vip-manager.yml"
    settings = {
        "trigger-key": "/service/shop/leader",
        "trigger-value": site.name(host),
        "ip": VIRTUAL_IP,
        "netmask": 24,
        "interface": site.interface,
        "dcs-type": "etcd",
        "dcs-endpoints": [site.url(member) for member in site.hosts],
        **login(site, "/etc/patroni", "etcd-ca-file etcd-cert-file etcd-key-file etcd-user etcd-password"),
    }
    return unit("vip-manager", f"ExecStart=/usr/bin/vip-manager --config={path}", user="root") | {path: block(settings)}


def patroni(way: str, site: Site) -> None:
    """A primary on the first host, a replica on the second, and a virtual IP."""

    def psql(host: str, query: str) -> str:
        return f"timeout 5 /usr/lib/postgresql/*/bin/psql -h {host} -U postgres -Atc '{query}'"

    for host in site.patronis:
        site.install(
            host,
            certificates(site, "/etc/patroni") | patroni_files(site, host, way) | vip_manager_files(site, host, way),
        )
        site.run(
            [host],
            f"echo {site.lab.machines[site.client]} store.example >>/etc/hosts; systemctl enable --now patroni vip-manager",
        )
        query = "create table if not exists orders as select 1 as id" if host == site.patronis[0] else "table orders"
        wait_for("PostgreSQL", partial(site.lab.on, host, psql(host, query)))
    site.probes["PostgreSQL"] = psql(VIRTUAL_IP, "update orders set id = id + 1") + " | grep 'UPDATE 1'"


def api_server(site: Site) -> None:
    kubectl = "kubectl --request-timeout 5s"
    if site.world.origin != "kubeadm":
        folder, source = "/etc/kubernetes", programs.kubernetes()
        site.lab.copy(site.client, "/usr/local/bin", source / "kube-apiserver", source / "kubectl")
        settings = login(site, folder, "etcd-cafile etcd-certfile etcd-keyfile") | {
            "etcd-servers": ",".join(map(site.url, site.hosts)),
            "token-auth-file": f"{folder}/tokens",
            "advertise-address": "10.79.0.11",
            "service-cluster-ip-range": "10.96.0.0/24",
            "service-account-issuer": "lab",
            "service-account-key-file": f"{folder}/sa.key",
            "service-account-signing-key-file": f"{folder}/sa.key",
        }
        service = unit("kube-apiserver", f"ExecStart=/usr/local/bin/kube-apiserver {as_flags(settings)}", user="root")
        site.install(
            site.client, service | certificates(site, folder) | {f"{folder}/tokens": "word,admin,1,system:masters\n"}
        )
        site.run([site.client], f"openssl genrsa -out {folder}/sa.key; systemctl enable --now kube-apiserver")
        kubectl += " -s https://127.0.0.1:6443 --insecure-skip-tls-verify --token word"
    wait_for(
        "the API server",
        lambda: site.lab.on(site.client, f"{kubectl} create configmap orders || {kubectl} get configmap orders"),
    )
    site.probes["the API server"] = f"{kubectl} label --overwrite configmap orders at=$(date +%s%N)"


CLIENTS: dict[str, tuple[int, Callable[[Site], None]]] = {
    "none": (12, lambda _: None),
    "writer": (10, lambda _: None),  # it starts anew for each event
    "patroni": (3, partial(patroni, "list")),
    "patroni-apart": (2, partial(patroni, "list")),  # on hosts without a member
    "patroni-variables": (1, partial(patroni, "variables")),
    "patroni-alias": (1, partial(patroni, "alias")),
    "patroni-local": (1, partial(patroni, "local")),
    "pgsql": (4, postgres.set_up),
    "api-server": (3, api_server),
}
