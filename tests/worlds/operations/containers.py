"""What only members in containers show: images, and the commands of their engine."""

import re

import programs
import witness
from authority import hand_over
from hosts import APP, Site
from inventory import edit_inventory, edited, set_variables
from lab import must, wait_for
from person import Operator
from programs import ENGINE, IMAGE
from world import plain

from .common import (
    CONVERGE,
    REBUILD,
    changes_everywhere,
    expect,
    forget_writes,
    holds,
    list_spare,
    newest_snapshot,
    operation,
    restoring,
    twice,
)
from .members import add

OURS = plain(origin="quorate-containers", size="3", login="certificates", clients="none|writer")
RKE = plain(origin="rke", size="3", clients="none|writer")


def identities(site: Site) -> str:
    return site.run(site.hosts, f"{ENGINE} inspect etcd --format '{{{{.Id}}}}'")


@operation(1, needs=OURS)
def import_containers(site: Site, operator: Operator) -> None:
    """Settings that have their defaults are left out."""
    operator.shows(f"import {site.client} --pki files/pki -o found.yml")
    text = (site.lab.project / "found.yml").read_text()
    expect(
        f"etcd_runtime: {ENGINE}" in text and IMAGE in text and not re.search("etcd_(keep|data|container)", text),
        f"the inventory is:\n{text}",
    )
    operator.again("etcd-check.yml -i found.yml")
    operator.refuses(f"{REBUILD} -e etcd_runtime=statefulset", "does not support etcd_runtime statefulset")
    holds(site, site.hosts, "! systemctl is-active etcd && ! command -v etcd")


@operation(1, needs=OURS, changes=r"default\.target\.wants(/podman-restart|$)")
def restart_containers(site: Site, operator: Operator) -> None:
    """They are not created again. The guard knows the engine's commands, and a member is back after a boot, as on Debian 13, too."""
    before, (_, sound, last) = identities(site), site.hosts
    changes_everywhere(site, operator, "etcd-restart.yml", "pid")
    expect(identities(site) == before, "a container is new")
    site.run([last], f"{ENGINE} stop -t 10 etcd")
    for words in f"-a '{ENGINE} stop etcd'", f"-m shell -a 'cd /; {ENGINE} restart -t 5 etcd'":
        operator.refuses(f"run {sound} -b {words}", "without a quorum")
    site.run([last], "start; systemctl disable podman-restart || true")
    wait_for("the members", site.try_writes)
    boot = site.run([last], "cat /proc/sys/kernel/random/boot_id")
    for words in f"run {sound} -b -a '{ENGINE} restart etcd'", "etcd-sync.yml", f"reboot {last}":
        operator.request(words)
    site.lab.hang_up(last)
    holds(site, [last], f"! grep {boot.strip()} /proc/sys/kernel/random/boot_id")


@operation(1, needs=OURS, spares=1, grows=1)
def add_without_the_image(site: Site, operator: Operator) -> None:
    """No registry is asked for an image of the owner's own."""
    site.run([new := list_spare(site)], f"{ENGINE} rmi -f {IMAGE}")
    operator.refuses(f"etcd-add.yml -l {new}", f"does not have the image {IMAGE}.*{ENGINE} save .* {ENGINE} load")
    must(site.lab.shell(f"ssh {site.client} {ENGINE} save {IMAGE} | ssh {new} {ENGINE} load -q"))
    twice(site, operator, f"etcd-add.yml -l {new}")
    site.hosts.append(new)


@operation(1, needs=OURS, interrupts=True)
def recover_without_containers(site: Site, operator: Operator) -> None:
    site.run(site.hosts[1:], f"sleep 0.5; stop; {ENGINE} rm etcd; rm -r $DATA/member")
    operator.request("etcd-recover.yml -e etcd_recover=etcd")
    holds(site, [site.client], f'[ -z "$({ENGINE} ps -aq --filter name=etcd-force)" ]')


@operation(1, needs=lambda world: OURS(world) and world.release == "packaged", becomes={"release": "3.5"})
def other_images(site: Site, operator: Operator) -> None:
    """First one with the same release, then one with the next. The release is the image's."""
    again, newer = IMAGE.replace("first", "again"), IMAGE.replace("first", "newer")
    site.run(site.hosts, f"{ENGINE} tag {IMAGE} {again}")
    set_variables(site, etcd_image=again)
    twice(site, operator, CONVERGE)
    holds(site, site.hosts, f"{ENGINE} ps | grep {again}")
    operator.fails("etcd-upgrade.yml -e etcd_version=3.5", "which the image .* does not have")
    for host in site.hosts:
        site.lab.copy(host, "/usr/bin", *programs.etcd("3.5"))
        programs.make_image(site.lab, host, newer)
    set_variables(site, etcd_image=newer)
    twice(site, operator, "etcd-upgrade.yml -e etcd_version=3.5")
    expect(all(site.release(host).startswith("3.5.") for host in site.hosts), "a member has its old release")
    operator.refuses(f"etcd-upgrade.yml -e etcd_version=3.4 -e etcd_image={IMAGE}", "cannot be downgraded to 3.4")


@operation(1, needs=plain(origin="quorate-containers", release="3.5", login="none", clients="none"))
def upgrade_images_with_old_data(site: Site, operator: Operator) -> None:
    """With a key of the v2 API in its log, 3.6 would not start."""
    for host in site.hosts:
        site.lab.copy(host, "/usr/bin", *programs.etcd("3.6"))
        programs.make_image(site.lab, host, newer := IMAGE.replace("first", "newer"))
    operator.request(f"{CONVERGE} -e '{{etcd_extra_config: {{enable-v2: true}}}}'")
    site.run([site.client], f"curl -sf -X PUT {site.url(site.client)}/v2/keys/old -d value=1")
    operator.refuses(f"etcd-upgrade.yml -e etcd_version=3.6 -e etcd_image={newer}", "has (data|requests) of the v2 API")
    operator.request(REBUILD)
    forget_writes(site)
    set_variables(site, etcd_image=newer)
    operator.request("etcd-upgrade.yml -e etcd_version=3.6")
    expect(all(site.release(host).startswith("3.6.") for host in site.hosts), "a member has its old release")


@operation(1, needs=lambda world: OURS(world) and world.clients == "none")
def purge_containers(site: Site, operator: Operator) -> None:
    operator.request("etcd.yml -t etcd_purge")
    holds(site, site.hosts, f'[ -z "$({ENGINE} ps -aq)" ]')
    operator.request("etcd.yml")
    forget_writes(site)


@operation(1, needs=RKE)
def take_rke_over(site: Site, operator: Operator) -> None:
    """Also without etcd_keep, the containers stay as they are. The later events of a line may then change certificates."""
    text, before = (site.lab.project / site.inventory).read_text(), identities(site) + site.run(site.hosts, "pid")
    expect(
        all(words in text for words in (f"etcd_runtime: {ENGINE}", "etcd_data: /var/lib/etcd\n", "etcd_keep: true")),
        f"the inventory is:\n{text}",
    )
    operator.again("etcd-sync.yml")
    edit_inventory(site, r"^ *etcd_keep:.*\n", "")
    hand_over(site)
    twice(site, operator, CONVERGE)
    holds(site, site.hosts, "! test -e /etc/etcd/etcd.conf")
    expect(identities(site) + site.run(site.hosts, "pid") == before, "a container is new, or has restarted")
    with edited(site, r"^ *etcd_data:.*\n", ""):
        operator.refuses("etcd-restart.yml", "has its data in /var/lib/etcd, but etcd_data")
    must(site.lab.shell("cp -a files ../saved; rm files/pki/ca.*"))
    operator.refuses(f"etcd-add.yml -l {site.client}", "the certificates are missing or wrong")
    must(site.lab.shell("rm -r files; mv ../saved files"))
    twice(site, operator, f"etcd-clients.yml -e etcd_client_rke_out={(file := site.lab.work / 'cluster-etcd.yml')}")
    text = file.read_text()
    expect(
        all(words in text for words in ("external_urls:", site.url(site.hosts[-1]), "path: /registry")),
        f"RKE's file is:\n{text[:600]}",
    )
    expect(
        text.count("BEGIN") == 3 and file.stat().st_mode & 0o777 == 0o600,
        "RKE's file lacks a key, or others can read it",
    )


@operation(1, needs=RKE, spares=1, grows=1, changes="/etc/kubernetes$", drawn_as="event=take-rke-over then event={}")
def add_to_rke(site: Site, operator: Operator) -> None:
    add(site, operator)
    new = site.hosts[-1]
    shapes = {
        state.replace("52034:52035 ", "")
        for (_, name), state in witness.of_others(site).items()
        if name == "its container"
    }
    expect(len(shapes) == 1, f"the containers differ in more than their user: {shapes}")
    holds(
        site,
        [new],
        f"{ENGINE} inspect etcd | grep kube-etcd-{new.replace('.', '-')}-key.pem; {ENGINE} inspect etcd | grep -e --election-timeout=5000",
    )


@operation(1, needs=lambda world: RKE(world) and world.clients == "none", drawn_as="event=take-rke-over then event={}")
def replace_and_restore_in_rke(site: Site, operator: Operator) -> None:
    """Owners and certificates stay. The restore needs no key of the CA."""
    host, files = site.hosts[-1:], "stat -c '%n %u:%g %a' $DATA $DATA/member $TLS/*; cksum $TLS/*"
    before = site.run(host, files)
    operator.request("etcd-backup.yml -e etcd_backup_test=true")
    site.run(host, "stop; rm -r $DATA/member")
    operator.request(f"etcd-replace.yml -l {host[0]}")
    expect(site.run(host, files) == before, "the replacement has changed owners or certificates")
    holds(site, host, f"{ENGINE} inspect etcd | grep -e --initial-cluster-state=existing")
    must(site.lab.shell("mv files/pki/ca.key ../offline.key"))
    site.run(host, "stop; rm -r $DATA*")
    operator.request(restoring(site, newest_snapshot(site)))
    must(site.lab.shell("mv ../offline.key files/pki/ca.key"))
    expect(site.run(host, files) == before, "the restore has changed owners or certificates")


@operation(
    1,
    needs=lambda world: RKE(world) and world.clients == "none",
    changes=f"^{APP}",
    drawn_as="event=take-rke-over then event={}",
)
def new_ca_for_rke(site: Site, operator: Operator) -> None:
    operator.request("etcd-cert.yml -e etcd_cert=ca")
    holds(site, site.hosts, "openssl x509 -noout -issuer -in $TLS/kube-etcd-*[0-9].pem | grep quorate-ca")
    files = {"ca.crt": "ca.crt", "client.crt": "etcd/root.crt", "client.key": "etcd/root.key"}
    site.lab.write(
        site.client,
        {f"{APP}/{name}": (site.lab.project / "files/pki" / source).read_text() for name, source in files.items()},
    )
