"""What `import` writes, and what may be done with it."""

import re

from authority import hand_over
from hosts import Site
from inventory import set_variables
from lab import must
from person import Operator
from world import Ending, plain

from .common import REBUILD, THREE, expect, holds, operation

# What the inventory of an origin has to say, beside its layout.
SETTINGS = {
    "script": [
        "etcd_cluster: shop",
        "etcd_heartbeat_interval: 150",
        "etcd_election_timeout: 1500",
        "name of its member is n11",
    ],
    "windows-yaml": ["etcd_compaction_mode: revision"],
}


@operation(1, needs=lambda world: world.project == "file" and world.has_units_by_hand and world.beside == "nothing")
def imported(site: Site, operator: Operator) -> None:
    """The inventory describes the cluster, so `sync` has nothing to do, and the playbook that would rebuild it is refused."""
    text, layout = (site.lab.project / site.inventory).read_text(), site.layout
    wanted = ["etcd_keep: true", *SETTINGS.get(site.world.origin, [])] + ["etcd_tls: false"] * (site.scheme == "http")
    wanted += [f"etcd_data: {layout.data}\n"] * (layout.data != "/data/etcd") + [f"etcd_unit: {layout.unit}"] * (
        layout.unit != "etcd"
    )
    wanted += [f"etcd_port: {layout.port}", f"etcd_peer_port: {layout.port + 1}"] * (layout.port != 2379)
    expect(all(words in text for words in wanted), f"the inventory lacks one of {wanted}:\n{text}")
    expect(
        site.peer_scheme == "https" or site.world.has_tls or not (site.lab.project / "files/pki").exists(),
        "the project has keys",
    )
    expect(operator.type("quorate check").returncode == 0, "the inventory has a mistake")
    operator.again("etcd-sync.yml")
    operator.refuses(REBUILD, "etcd_keep is on")


@operation(1, needs=THREE, spares=1)
def import_our_own(site: Site, operator: Operator) -> None:
    """Into the project, into a folder without its keys, and from a host without etcd."""
    operator.shows(f"import {site.hosts[1]} -o found.yml")
    text = (site.lab.project / "found.yml").read_text()
    expect("etcd_keep" not in text and text.count("etcd_seq") == 3, f"the inventory is:\n{text}")
    operator.shows("check found.yml")
    operator.again("etcd-sync.yml -i found.yml")
    operator.fails(f"import {site.hosts[1]} -o found.yml", "already exists")
    operator.fails(f"import {site.spares[-1]} -o none.yml", "no member of etcd was found")
    expect(not (site.lab.project / "none.yml").exists(), "it has written an inventory without members")
    far = f"""set -e; mkdir ../far; cp ansible.cfg ../far; cd ../far; quorate import {site.client} -o inventory.yml
        grep 'etcd_keep: true' inventory.yml; [ "$(stat -c %a files/pki files/pki/etcd/root.key | xargs)" = '700 600' ]
        quorate play playbooks/etcd-sync.yml"""
    if operator.type(far).returncode != 0 or re.search("changed=[1-9]", operator.printed):
        raise Ending("untrue", "the import without keys fails, or its sync changes something")


@operation(
    1,
    needs=plain(origin="script", size="3", login="certificates", clients="none|writer"),
    changes="kv.service",
    takes_over="/opt/kv|/etcd",
)
def replace_without_its_unit(site: Site, operator: Operator) -> None:
    """Quorate sets up a member of its own only after the owner has allowed that, and only if it can start."""
    host, before = site.hosts[-1], must(site.ask("member list"))
    site.run(
        [host],
        "systemctl disable --now $UNIT; rm -r $DATA /etc/systemd/system/$UNIT.service; systemctl daemon-reload; chmod 700 /opt/kv",
    )
    operator.refuses(f"replace {host}", "etcd_keep is on for .*, so Quorate would not")
    hand_over(site)
    set_variables(site, host, etcd_keep=False)
    operator.fails(f"replace {host}", f"user etcd cannot reach {site.layout.data}")
    expect(site.ask("member list").stdout == before, "the members have changed")
    site.run([host], "chmod o+x /opt/kv")
    operator.request(f"replace {host}")
    holds(site, [host], "systemctl is-active etcd")
