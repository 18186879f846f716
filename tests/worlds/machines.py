"""How real hosts differ from the lab's. Each trait is in effect before the cluster is built, and after each boot."""

from collections.abc import Callable
from dataclasses import dataclass

from access import at_each_boot
from hosts import Site
from inventory import set_variables
from lab import must
from world import World

# Before any service has the interface. Its addresses of IPv6 and its routes would be lost.
RENAME = """[Unit]
DefaultDependencies=no
Before=sysinit.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh /usr/local/lib/rename
[Install]
WantedBy=sysinit.target
"""
RENAMING = """ip link set eth0 name ens18 && exit
addresses=$(ip -6 -o address show eth0 scope global | awk '{ print $4 }'); routes=$(ip route show default; ip -6 route show default)
ip link set eth0 down; ip link set eth0 name ens18; ip link set ens18 up
for address in $addresses; do ip address add $address dev ens18 nodad; done
for gateway in $(echo "$routes" | cut -d' ' -f3); do ip route add default via $gateway; done
"""
# As under Vagrant: each host has the same address there.
SECOND_INTERFACE = """ip link add enp0s3 type veth peer name outside; ip address add 10.0.2.15/24 dev enp0s3
ip link set enp0s3 up; ip link set outside up
"""
# As lxcfs shows it: the age of the guest, while the starts of processes count from the boot of the machine.
UPTIME = "echo 1.00 1.00 >/run/uptime; mount --bind /run/uptime /proc/uptime\n"


@dataclass(frozen=True)
class Trait:
    needs: Callable[[World], bool]
    set_up: Callable[[Site, str], None]


def script_at_each_boot(name: str, script: str) -> Callable[[Site, str], None]:
    def set_up(site: Site, host: str) -> None:
        site.install(host, {f"/usr/local/lib/{name}": script})
        at_each_boot(site, host, name, f"/bin/sh -e /usr/local/lib/{name}")

    return set_up


def rename_the_interface(site: Site, host: str) -> None:
    site.install(host, {"/etc/systemd/system/rename.service": RENAME, "/usr/local/lib/rename": RENAMING})
    site.run([host], "systemctl enable --now rename")


def name_at_loopback(site: Site, host: str) -> None:
    """The line of Debian's installer. It comes before those of the lab."""
    names = f"{host} $(hostname)" if site.world.network == "names" else "$(hostname)"
    site.run([host], f'others=$(cat /etc/hosts); printf "%s\\n" "127.0.1.1 {names}" "$others" >/etc/hosts')


def public_address(host: str) -> str:
    return f"198.18.{host.split('.', 2)[2]}"


def translate(site: Site, host: str) -> None:
    """The controller logs in at an address that the host lacks, and has no way to its other ports."""
    rules = f"""table ip public {{
        chain translate {{ type nat hook output priority -100; ip daddr {public_address(host)} dnat to {host}; }}
        chain private {{ type filter hook output priority 0; ip daddr {host} tcp dport 23-9999 reject with tcp reset; }}
    }}"""
    must(site.lab.shell(f"ip route replace {public_address(host)} via {host} && nft '{rules}'"))
    with (site.lab.work / "ssh_config").open("a") as config:
        config.write(f"Host {public_address(host)}\n  HostKeyAlias {host}\nHost *\n")


def describe(site: Site) -> None:
    """What the owner writes into the project."""
    for host in site.lab.machines if "nat" in site.world.traits else []:
        set_variables(site, host, ansible_host=public_address(host), etcd_address=host, pg_address=host)


def has_units(world: World) -> bool:
    return world.has_units


TRAITS = {
    "ens18": Trait(has_units, rename_the_interface),
    "two-interfaces": Trait(has_units, script_at_each_boot("second-interface", SECOND_INTERFACE)),
    # `Site.add_machine` chooses the addresses
    "subnets": Trait(lambda world: world.has_units and world.network in ("addresses", "names"), lambda *_: None),
    "loopback-name": Trait(has_units, name_at_loopback),
    "nat": Trait(
        lambda world: world.origin == "quorate" and world.network == "addresses" and world.has_whole_project,
        translate,
    ),
    "lxc": Trait(has_units, script_at_each_boot("uptime", UPTIME)),
}


def give_traits(site: Site, hosts: list[str]) -> None:
    for name in site.world.traits:
        for host in hosts:
            TRAITS[name].set_up(site, host)
