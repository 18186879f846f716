"""What is wrong in the project or around it, while the cluster is healthy. It is undone after `tries` and `does`."""

from collections.abc import Callable
from dataclasses import dataclass

from authority import KEY
from faults import has_our_ca
from hosts import Site
from inventory import edit_inventory, line_of, set_variables
from lab import must
from world import Ending, World, having

Undo = Callable[[], object]
Make = Callable[[Site], Undo]
HOUR = 3_600_000
has_our_units = having(origin="quorate")


@dataclass(frozen=True)
class Mistake:
    make: Make
    needs: Callable[[World], bool]
    met_by: str  # without a command that meets it, it shows nothing: these parts are its default for `tries`, `says` and `does`
    spares: int = 0
    weight: int = 1
    has_steps: bool = False
    drawn_as: str = "event={}"


MISTAKES: dict[str, Mistake] = {}


def mistake(needs: Callable[[World], bool], met_by: str, spares: int = 0) -> Callable[[Make], object]:
    def register(make: Make) -> None:
        MISTAKES[make.__name__.replace("_", "-")] = Mistake(
            make, lambda world: world.is_plain and needs(world), met_by, spares
        )

    return register


def move_away(site: Site, path: str) -> Undo:
    """It comes back unless a command has made a new one."""
    must(site.lab.shell(f"mv {path} ../away"))
    return lambda: must(site.lab.shell(f"if [ -e {path} ]; then rm -r ../away; else mv ../away {path}; fi"))


def change_keys(site: Site, script: str) -> Undo:
    must(site.lab.shell(f"cp -a files/pki ../right && cd files/pki && {script}"))
    return lambda: must(site.lab.shell("rm -r files/pki; mv ../right files/pki"))


@mistake(has_our_ca, "tries=renew says=ca.key.does.not.exist,.and.is.needed does=converge")
def ca_key_is_offline(site: Site) -> Undo:
    return move_away(site, "files/pki/ca.key")


@mistake(has_our_ca, "tries=copy-certificates,certificates says=trusts.the.CA.in.*ca.crt.is.missing does=new-ca")
def keys_are_missing(site: Site) -> Undo:
    return move_away(site, "files/pki")


@mistake(has_our_ca, "tries=certificates says=trusts.the.CA.in")
def ca_of_another_project(site: Site) -> Undo:
    return change_keys(site, f"openssl req -x509 {KEY} -subj /CN=other -keyout ca.key -out ca.crt")


def shift_clocks(site: Site, hosts: list[str], hours: int) -> Undo:
    for host in hosts:
        must(site.lab.do("clock", host, "--", str(hours * HOUR)))
    return lambda: must(site.lab.do("heal"))


@mistake(has_our_ca, "does=renew")
def clocks_an_hour_behind(site: Site) -> Undo:
    return shift_clocks(site, site.hosts, -1)


@mistake(has_our_ca, "tries=renew says=clock.*behind")
def clocks_two_days_behind(site: Site) -> Undo:
    return shift_clocks(site, site.hosts, -48)


@mistake(has_our_units, "tries=sync says=/var/log/etcd.log:.permission.denied.*no.member.has.restarted")
def log_file_of_root(site: Site) -> Undo:
    setting = "etcd_log_outputs: [/var/log/etcd.log], "
    edit_inventory(site, "vars: {", "vars: {" + setting)
    return lambda: edit_inventory(site, r"etcd_log_outputs: .*?, ", "")


@mistake(has_our_units, "tries=converge,write-files,sync says=has.its.data.in./data/etcd,.but.etcd_data.is./data/other")
def other_data_directory(site: Site) -> Undo:
    set_variables(site, site.client, etcd_data="/data/other")
    return lambda: set_variables(site, site.client, etcd_data=None)


@mistake(
    has_our_units,
    "tries=create-namesake,clean-namesake says=is.a.member.of.another.cluster,.whose.members.are",
    spares=1,
)
def namesake_project(site: Site) -> Undo:
    """Another project calls its cluster `etcd`, too, and has one host in common."""
    hosts = f'"{site.hosts[-1]}": {{ etcd_seq: {len(site.hosts)} }}, "{site.spares[-1]}": {{ etcd_seq: 30 }}'
    must(
        site.lab.shell(
            f"mkdir other; echo 'etcd: {{ hosts: {{ {hosts} }}, vars: {{ etcd_cluster: etcd }} }}' >other/inventory.yml"
        )
    )
    return lambda: must(site.lab.shell("rm -r other"))


# What keeps a new host from getting a member


def new_host(name: str, says: str, make: Callable[[Site, str], Undo], tries: str = "add-new,create-new") -> None:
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

    MISTAKES[name] = Mistake(
        listed, lambda world: world.is_plain and has_our_ca(world), f"tries={tries} says={says}", spares=1
    )


def alone(host: str, cluster: str) -> str:
    return f'etcd: {{ hosts: {{ "{host}": {{ etcd_seq: 1, etcd_cluster: {cluster} }} }}, vars: {{ etcd_source: package }} }}\n'


def on_host(script: str, repair: str) -> Callable[[Site, str], Undo]:
    def make(site: Site, host: str) -> Undo:
        site.run([host], f"mkdir -p /data; {script}")
        return lambda: site.run([host], repair)

    return make


def edit_both(site: Site, script: str) -> Undo:
    """Nothing is left to undo, since the inventory is written back."""
    must(site.lab.shell(f"sed -i -E '{script}' {site.inventory} new.yml"))
    return lambda: None


def in_two_groups(site: Site, host: str) -> Undo:
    other = f'other: {{ hosts: {{ "{host}": }}, vars: {{ etcd_cluster: other }} }}'
    member = '"10.79.0.99": { etcd_seq: 9, etcd_cluster: other }'
    return edit_both(
        site,
        rf"s/etcd_seq: 30 \}}/etcd_seq: 30, etcd_cluster: etcd }}\n    {member}/; s/new \}}/&, {member}/; $a {other}",
    )


def with_another_cluster(site: Site, host: str) -> Undo:
    (site.lab.project / "foreign.yml").write_text(alone(host, "foreign"))
    must(site.lab.shell("quorate play playbooks/etcd.yml -i foreign.yml"))
    return lambda: must(
        site.lab.shell(
            f"ssh {host} systemctl is-active etcd && quorate play playbooks/etcd.yml -i foreign.yml -t etcd_purge"
        )
    )


LISTEN = (
    "systemd-run -u web python3 -m http.server -d /mnt $PEER_PORT; until ss -ltn | grep :$PEER_PORT; do sleep 0.2; done"
)
FILES, SMALL_DISK = "mkdir $DATA; touch $DATA/photos", "mount -t tmpfs -o size=8m tmpfs /data"
READ_ONLY_DATA, READ_ONLY_ETC = (
    "mount -t tmpfs -o ro tmpfs /data",
    "mount --bind /etc /etc; mount -o remount,ro,bind /etc",
)
OTHER_KEY = "openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out ca.key"
EXPIRED_CA = (
    "openssl x509 -new -key ca.key -subj /CN=quorate-ca -days -1 -out old.crt; cat ca.crt >>old.crt; mv old.crt ca.crt"
)

# The mistake is in the command.
new_host("new-host", "etcd_init.new.*:.leave.it.out", lambda _site, _host: lambda: None, "add-as-new-cluster")
new_host("new-host-has-the-port", "port.2380.is.used", on_host(LISTEN, "systemctl stop web"))
new_host("new-host-has-files", "/data/etcd.contains.*photos", on_host(FILES, "rm -r $DATA"))
new_host(
    "new-host-has-read-only-data",
    "cannot.write.to./data:.the.file.system.is.read-only",
    on_host(READ_ONLY_DATA, "umount /data"),
)
new_host(
    "new-host-has-read-only-etc",
    "cannot.write.to./etc:.the.file.system.is.read-only",
    on_host(READ_ONLY_ETC, "umount /etc"),
)
new_host("new-host-is-full", "MiB.are.free", on_host(SMALL_DISK, "umount /data"))
new_host(
    "new-host-is-full-and-has-files",
    "MiB.are.free.*;.and./data/etcd.contains.*photos",
    on_host(f"{SMALL_DISK}; {FILES}", "umount /data"),
)
new_host("new-host-is-a-day-ahead", r"clock.is.8\d+.s.ahead", lambda site, host: shift_clocks(site, [host], 24))
new_host("new-host-is-a-day-behind", r"clock.is.8\d+.s.behind", lambda site, host: shift_clocks(site, [host], -24))
new_host("new-host-and-wrong-ca-key", "does.not.match.the.certificate", lambda site, _: change_keys(site, OTHER_KEY))
new_host("new-host-and-expired-ca", "expired", lambda site, _: change_keys(site, EXPIRED_CA))
new_host(
    "new-host-with-a-wrong-setting",
    "must.be.one.of",
    lambda site, _: edit_both(site, r"s/vars: \{/&etcd_log_level: loud, /"),
)
new_host(
    "new-host-with-a-used-number",
    "have.the.same.etcd_seq",
    lambda site, _: edit_both(site, "s/etcd_seq: 30/etcd_seq: 1/"),
    "add-new",
)
new_host("new-host-in-two-groups", "the.name.of.another.cluster", in_two_groups)
new_host("new-host-has-another-cluster", "an.etcd.already.runs.on", with_another_cluster, "add-new")
