"""Looks at a world without Quorate. A picture maps things to their states, so that two pictures show what has changed."""

from hosts import NEIGHBOUR, Site
from programs import ENGINE

Picture = dict[tuple[str, str], str]


def picture(site: Site, script: str) -> Picture:
    """The script prints a line for each thing: its name, a tab, and its state. Hosts that are off print nothing."""
    lines = [(host, line.partition("\t")) for host in site.hosts for line in site.lab.on(host, script).stdout.splitlines()]
    return {(host, name): state for host, (name, _, state) in lines}


def of_others(site: Site) -> Picture:
    """The files that Quorate has not written, the copies that it has kept of them, what defines a container of others, and the neighbour."""
    files = " ".join(f"{file} {file}.before-*" for file in site.files)
    state = "$(stat -c %s $file && head -c 1M $file | cksum)"
    script = rf"""shopt -s nullglob; for file in {files}; do echo $file$'\t'{state}; done"""
    if site.world.has_containers and not site.world.is_by_quorate:
        parts = ".Name .Config.Image .Config.User .Config.Labels .HostConfig.NetworkMode .HostConfig.RestartPolicy.Name .Path"
        shape = "".join(f"{{{{{part}}}}} " for part in parts.split()) + "{{range .Mounts}}{{.Source}}:{{.Destination}} {{end}}"
        script += f"""; echo "its container\t$({ENGINE} inspect etcd --format '{shape}' | xargs -n 1 | sort | xargs)" """
    if site.world.beside == "cluster":
        script += f"""
            echo "the neighbour's process\t$(systemctl show -P MainPID etcd-events)"
            echo "the neighbour's keys\t"$({NEIGHBOUR} get / --prefix --consistency=s)"""
    return picture(site, script)


def at_rest(site: Site, is_healthy: bool = False) -> Picture:
    """What a command that only shows must leave as it is. A member that fails again and again changes its own data."""
    script = r"find /etc /opt /srv /data /usr/local /var/lib/etcd \( -name member -o -name lab-apt \) -prune"
    script += r" -o ! -type d ! -name .touch ! -name '*.lock' -printf '%p\t%C@\n' || true"
    seen = picture(site, script + '; echo "its processes\t$(pidof etcd)"' * is_healthy)
    if is_healthy and site.world.clients == "none":
        fields = site.ask("get /try -w fields").stdout.splitlines()
        seen["the cluster", "its revision"] = "".join(line for line in fields if line.startswith('"Revision"'))
    return seen


def with_keys(site: Site) -> Picture:
    """The same, and the project's keys."""
    return at_rest(site) | {("the controller", "files/pki"): site.lab.shell("find files/pki -type f | sort | xargs -r cksum").stdout}


def differences(before: Picture, after: Picture) -> list[tuple[str, str]]:
    """On the hosts that both pictures show."""
    hosts = {host for host, _ in before} & {host for host, _ in after}
    return [thing for thing in before | after if thing[0] in hosts and before.get(thing) != after.get(thing)]


def serving(site: Site) -> set[str]:
    """The members that take writes."""
    return {host for host in site.hosts if site.ask("--command-timeout=3s put /try x", host).returncode == 0}


def failing_clients(site: Site) -> list[str]:
    return [name for name, probe in site.probes.items() if site.lab.on(site.client, probe).returncode != 0]


def lost_writes(site: Site, host: str) -> list[str] | None:
    """None if the member does not answer."""
    result = site.ask("get /app/ --prefix", host)
    words = result.stdout.split()
    present = dict(zip(words[::2], words[1::2], strict=False))
    return None if result.returncode else [key for key, value in site.confirmed.items() if present.get(key) != value]


def voters(site: Site, host: str) -> int:
    return sum(", started," in line and line.endswith("false") for line in site.ask("member list", host).stdout.splitlines())


def wrong_lists(site: Site) -> list[str]:
    """Which of the files that Quorate writes for members and for etcdctl lack a voter, or send a client to another host."""
    wrong = []
    for host in site.hosts + site.admins:
        for_clients, for_members = (site.lab.on(host, f"cat {path}").stdout for path in ("/etc/profile.d/etcdctl.sh", "/etc/etcd/etcd.conf"))
        if {machine for machine in site.lab.machines if site.url(machine) in for_clients} != set(site.hosts):
            wrong.append(f"etcdctl.sh on {host}")
        # an event may have changed the address for peers
        if host in site.hosts and site.world.network != "second" and not all(site.peer_url(voter) in for_members for voter in site.hosts):
            wrong.append(f"etcd.conf on {host}")
    return wrong
