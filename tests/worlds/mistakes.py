"""What is wrong in the project or around it, while the cluster is healthy. It is undone after `tries` and `does`."""

from collections.abc import Callable
from dataclasses import dataclass

from authority import KEY
from faults import has_our_ca
from hosts import Site
from inventory import edit_inventory, line_of, set_variables
from lab import must
from operations import is_ours
from world import Ending, World

Undo = Callable[[], object]
HOUR = 3_600_000


@dataclass(frozen=True)
class Mistake:
    make: Callable[[Site], Undo]
    needs: Callable[[World], bool]
    spares: int
    weight: int = 0  # without a command that meets it, it shows nothing
    has_steps: bool = False


MISTAKES: dict[str, Mistake] = {}


def mistake(needs: Callable[[World], bool], spares: int = 0) -> Callable[[Callable[[Site], Undo]], object]:
    return lambda make: MISTAKES.setdefault(make.__name__.replace("_", "-"), Mistake(make, needs, spares))


def move_away(site: Site, path: str) -> Undo:
    """It comes back unless a command has made a new one."""
    must(site.lab.shell(f"mv {path} ../away"))
    return lambda: must(site.lab.shell(f"if [ -e {path} ]; then rm -r ../away; else mv ../away {path}; fi"))


def change_keys(site: Site, script: str) -> Undo:
    must(site.lab.shell(f"cp -a files/pki ../right && cd files/pki && {script}"))
    return lambda: must(site.lab.shell("rm -r files/pki; mv ../right files/pki"))


@mistake(has_our_ca)
def ca_key_is_offline(site: Site) -> Undo:
    return move_away(site, "files/pki/ca.key")


@mistake(has_our_ca)
def keys_are_missing(site: Site) -> Undo:
    return move_away(site, "files/pki")


@mistake(has_our_ca)
def ca_of_another_project(site: Site) -> Undo:
    return change_keys(site, f"openssl req -x509 {KEY} -subj /CN=other -keyout ca.key -out ca.crt")


def shift_clocks(site: Site, hosts: list[str], hours: int) -> Undo:
    for host in hosts:
        must(site.lab.do("clock", host, "--", str(hours * HOUR)))
    return lambda: must(site.lab.do("heal"))


@mistake(lambda world: world.has_units)
def clocks_an_hour_behind(site: Site) -> Undo:
    return shift_clocks(site, site.hosts, -1)


@mistake(lambda world: world.has_units)
def clocks_two_days_behind(site: Site) -> Undo:
    return shift_clocks(site, site.hosts, -48)


@mistake(is_ours)
def log_file_of_root(site: Site) -> Undo:
    setting = "etcd_log_outputs: [/var/log/etcd.log], "
    edit_inventory(site, "vars: {", "vars: {" + setting)
    return lambda: edit_inventory(site, r"etcd_log_outputs: .*?, ", "")


@mistake(is_ours)
def other_data_directory(site: Site) -> Undo:
    set_variables(site, site.client, etcd_data="/data/other")
    return lambda: set_variables(site, site.client, etcd_data=None)


@mistake(is_ours, spares=1)
def namesake_project(site: Site) -> Undo:
    """Another project calls its cluster `etcd`, too, and has one host in common."""
    hosts = f'"{site.hosts[-1]}": {{ etcd_seq: {len(site.hosts)} }}, "{site.spares[-1]}": {{ etcd_seq: 30 }}'
    must(site.lab.shell(f"mkdir other; echo 'etcd: {{ hosts: {{ {hosts} }}, vars: {{ etcd_cluster: etcd }} }}' >other/inventory.yml"))
    return lambda: must(site.lab.shell("rm -r other"))


# What keeps a new host from getting a member


def with_new_host(make: Callable[[Site, str], Undo]) -> None:
    """The inventory lists the host for `add`, and new.yml for the creation of another cluster."""
    def listed(site: Site) -> Undo:
        inventory, host = site.lab.project / site.inventory, site.spares[-1]
        before = inventory.read_text()
        edit_inventory(site, line_of(site.hosts[-1]), rf'\g<0>\1"{host}": {{ etcd_seq: 30 }}\n')
        (site.lab.project / "new.yml").write_text(alone(host, "new"))
        undo = make(site, host)

        def unlist() -> None:
            undo()
            inventory.write_text(before)
            if site.lab.on(host, "test -e /etc/etcd/etcd.conf || systemctl is-active etcd").returncode == 0:
                raise Ending("untrue", f"all was refused, and {host} has got a member")
        return unlist
    MISTAKES[make.__name__.replace("_", "-")] = Mistake(listed, has_our_ca, spares=1)


def alone(host: str, cluster: str) -> str:
    return f'etcd: {{ hosts: {{ "{host}": {{ etcd_seq: 1, etcd_cluster: {cluster} }} }}, vars: {{ etcd_source: package }} }}\n'


def on_host(site: Site, host: str, script: str, repair: str) -> Undo:
    site.run([host], f"mkdir -p /data; {script}")
    return lambda: site.run([host], repair)


@with_new_host
def new_host(_site: Site, _host: str) -> Undo:
    """The mistake is in the command."""
    return lambda: None


@with_new_host
def new_host_has_the_port(site: Site, host: str) -> Undo:
    listen = "systemd-run -u web python3 -m http.server -d /mnt $PEER_PORT; until ss -ltn | grep :$PEER_PORT; do sleep 0.2; done"
    return on_host(site, host, listen, "systemctl stop web")


@with_new_host
def new_host_has_files(site: Site, host: str) -> Undo:
    return on_host(site, host, "mkdir $DATA; touch $DATA/photos", "rm -r $DATA")


@with_new_host
def new_host_has_read_only_data(site: Site, host: str) -> Undo:
    return on_host(site, host, "mount -t tmpfs -o ro tmpfs /data", "umount /data")


@with_new_host
def new_host_has_read_only_etc(site: Site, host: str) -> Undo:
    return on_host(site, host, "mount --bind /etc /etc; mount -o remount,ro,bind /etc", "umount /etc")


@with_new_host
def new_host_is_full(site: Site, host: str) -> Undo:
    return on_host(site, host, "mount -t tmpfs -o size=8m tmpfs /data", "umount /data")


@with_new_host
def new_host_is_full_and_has_files(site: Site, host: str) -> Undo:
    return on_host(site, host, "mount -t tmpfs -o size=8m tmpfs /data; mkdir $DATA; touch $DATA/photos", "umount /data")


@with_new_host
def new_host_is_a_day_ahead(site: Site, host: str) -> Undo:
    return shift_clocks(site, [host], 24)


@with_new_host
def new_host_is_a_day_behind(site: Site, host: str) -> Undo:
    return shift_clocks(site, [host], -24)


@with_new_host
def new_host_and_wrong_ca_key(site: Site, _: str) -> Undo:
    return change_keys(site, "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ca.key")


@with_new_host
def new_host_and_expired_ca(site: Site, _: str) -> Undo:
    return change_keys(site, "openssl x509 -new -key ca.key -subj /CN=quorate-ca -days -1 -out old.crt; cat ca.crt >>old.crt; mv old.crt ca.crt")


def edit_both(site: Site, script: str) -> Undo:
    """Nothing is left to undo, since the inventory is written back."""
    must(site.lab.shell(f"sed -i -E '{script}' {site.inventory} new.yml"))
    return lambda: None


@with_new_host
def new_host_with_a_wrong_setting(site: Site, _: str) -> Undo:
    return edit_both(site, "s/vars: \\{/&etcd_log_level: loud, /")


@with_new_host
def new_host_with_a_used_number(site: Site, _: str) -> Undo:
    return edit_both(site, "s/etcd_seq: 30/etcd_seq: 1/")


@with_new_host
def new_host_in_two_groups(site: Site, host: str) -> Undo:
    other = f'other: {{ hosts: {{ "{host}": }}, vars: {{ etcd_cluster: other }} }}'
    member = '"10.79.0.99": { etcd_seq: 9, etcd_cluster: other }'
    return edit_both(site, rf"s/etcd_seq: 30 \}}/etcd_seq: 30, etcd_cluster: etcd }}\n    {member}/; s/new \}}/&, {member}/; $a {other}")


@with_new_host
def new_host_has_another_cluster(site: Site, host: str) -> Undo:
    (site.lab.project / "foreign.yml").write_text(alone(host, "foreign"))
    must(site.lab.shell("quorate play playbooks/etcd.yml -i foreign.yml"))
    return lambda: must(site.lab.shell(f"ssh {host} systemctl is-active etcd && quorate play playbooks/etcd.yml -i foreign.yml -t etcd_purge"))
