"""The settings of a member, and the forms in which people write them down."""

import ages
from hosts import QUOTA, Settings, Site, with_port
from lab import Files


def plain_settings(site: Site, host: str, scheme: str, port: int, data: str) -> Settings:
    def url(machine: str, port: int) -> str:
        return f"{scheme}://{with_port(machine, port)}"

    address, joins = site.lab.machines[host], host in site.learners
    members = site.hosts + [host] * joins
    return {
        "name": site.name(host),
        "data-dir": data,
        "advertise-client-urls": url(host, port),
        "listen-client-urls": f"{url(address, port)},{url('127.0.0.1', port)}",
        "listen-peer-urls": url(site.peer(address), port + 1),
        "initial-advertise-peer-urls": url(site.peer(host), port + 1),
        "initial-cluster": ",".join(f"{site.name(member)}={url(site.peer(member), port + 1)}" for member in members),
        "initial-cluster-state": "existing" if joins else "new",
        "auto-compaction-mode": "periodic",
        "auto-compaction-retention": "1h",
        "quota-backend-bytes": str(QUOTA),
    }


def member_settings(site: Site, host: str) -> Settings:
    layout = site.layout
    settings = plain_settings(site, host, site.scheme, layout.port, layout.data)
    for name in "listen-peer-urls", "initial-advertise-peer-urls", "initial-cluster":
        settings[name] = settings[name].replace(f"{site.scheme}:", f"{site.peer_scheme}:")
    if site.world.age != "new":
        settings |= {name: str(value) for name, value in ages.SETTINGS.items()}
    if site.world.signs_itself:
        settings |= {"peer-auto-tls": "true"} | ({"auto-tls": "true"} if site.world.login == "auto" else {})
    if site.world.clients.startswith("patroni"):
        settings["enable-grpc-gateway"] = "true"
    sides = [("", "server")] + [("peer-", layout.peer_certificate)] * (site.peer_scheme == "https")
    for side, name in sides if site.world.has_tls else []:
        settings |= {f"{side}cert-file": f"{layout.tls}/{name}.crt", f"{side}key-file": f"{layout.tls}/{name}.key"}
        if side or site.world.login != "server-only":
            settings[f"{side}trusted-ca-file"] = f"{layout.tls}/ca.crt"
            if not site.world.has_password:
                settings[f"{side}client-cert-auth"] = "true"
    return settings


def unit(name: str, *lines: str, user: str = "etcd") -> Files:
    service = ["[Service]", f"User={user}", "Restart=on-failure", "RestartSec=3", *lines]
    return {f"/etc/systemd/system/{name}.service": "\n".join([*service, "[Install]", "WantedBy=multi-user.target", ""])}


def as_flags(settings: Settings) -> str:
    return " \\\n  ".join(f"--{name}={value}" for name, value in settings.items())


def as_variables(settings: Settings, prefix: str = "ETCD", quote: str = '"') -> str:
    return "".join(
        f"{prefix}_{name.upper().replace('-', '_')}={quote}{value}{quote}\n" for name, value in settings.items()
    )


def as_yaml(settings: Settings) -> str:
    text, sections = "", {"client": "", "peer": ""}
    for name, value in settings.items():
        if name.endswith(("-file", "cert-auth", "auto-tls")):
            sections["peer" if name.startswith("peer") else "client"] += f"  {name.removeprefix('peer-')}: {value}\n"
        else:
            text += f"{name}: {value}\n" if value.isdigit() or value in ("true", "false") else f'{name}: "{value}"\n'
    return text + "".join(f"{side}-transport-security:\n{lines}" for side, lines in sections.items() if lines)
