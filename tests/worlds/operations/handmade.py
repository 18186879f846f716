"""The Patroni and vip-manager of pgsql.yml get files and units as a person would write them."""

import json
import re

import postgres
from hosts import Site
from inventory import edit_inventory, set_variables
from lab import must, soon, wait_for
from person import Operator

from .common import WITH_PATRONI, expect, follow_certificate, operation, twice
from .patroni import module, overrides, status_comes

FILE, VIP_FILE = "/etc/ha.yml", "/etc/default/vip-manager.yml"
AFTER_THE_OLD_API = "event=patroni-from-the-old-api then event={}"


@operation(1, needs=lambda world: WITH_PATRONI(world) and world.release == "packaged")
def patroni_from_the_old_api(site: Site, operator: Operator) -> None:
    """All other operations of this file follow this one, which leaves a Patroni that was set up by hand."""

    def comes_up(host: str, role: str) -> None:
        site.run([host], "systemctl enable --now ha")
        expect(
            soon(lambda: re.search(f"{postgres.name(site, host)} .*{role}", postgres.patronictl(site, "list").stdout)),
            f"{host} is no {role}",
        )

    primary, replica, old = postgres.primary(site), postgres.replica(site), site.patroni_file
    set_variables(site, etcd_extra_config={"enable-v2": True})
    operator.request("etcd-sync.yml")
    must(postgres.patronictl(site, "pause --wait"))
    site.run(
        site.databases,
        f"""systemctl kill -s KILL --kill-who=main patroni vip-manager; systemctl disable --now patroni vip-manager
        sed -i 1d {VIP_FILE}; sed -e 1d -e 's/^etcd3:/etcd:/' {old} >{FILE}; rm {old}
        rm /etc/patroni/quorate.json /etc/default/vip-manager.quorate.json
        sed 's#{old}#{FILE}#; /^Alias/d' /lib/systemd/system/patroni.service >/etc/systemd/system/ha.service; systemctl daemon-reload""",
    )
    site.patroni_file = FILE
    edit_inventory(site, r"(?s)^pgsql:.*", f"etcd_clients: {json.dumps({'hosts': dict.fromkeys(site.databases)})}\n")
    must(site.ask("del --prefix /pg/"))
    comes_up(primary, "Leader")
    comes_up(replica, "Replica")
    # the leader writes the pause into the empty store only in its next loop
    wait_for("the end of the pause", lambda: postgres.patronictl(site, "resume --wait"))
    operator.shows("status", "uses etcd's v2 API", "quorate sync --etcd3")
    # Once the primary has its new key, the replica's file follows sooner than a busy machine can kill the run.
    operator.interrupt("pgsql-etcd3.yml", lambda: site.lab.on(primary, f"grep ^etcd3: {FILE}").returncode == 0)
    operator.shows("status", "only some Patronis", status=10)
    twice(site, operator, "pgsql-etcd3.yml")
    site.run(site.databases, "systemctl enable --now vip-manager")
    soon(lambda: postgres.leads(site, primary))


@operation(1, needs=WITH_PATRONI, drawn_as=AFTER_THE_OLD_API)
def handmade_follows_members(site: Site, operator: Operator) -> None:
    """And certificates."""

    def mentions() -> int:
        return site.run([first], f"sed -n '/^etcd3:/,/^restapi/p' {FILE}; cat {VIP_FILE}").count(f"{member}:")

    def marks() -> set[str]:
        return set(
            site.run(
                [first], "cksum /etc/patroni/tls/patroni.crt; systemctl show -p InvocationID vip-manager"
            ).splitlines()
        )

    (first, second), member = site.databases, site.hosts[-1]
    operator.shows(
        f"import {site.client} --pki files/pki -o imported.yml --cluster etcd", f"Patroni on {first}, {second}"
    )
    expect(
        second in (site.lab.project / "imported.yml").read_text().partition("etcd_clients:")[2],
        "the inventory lacks a client",
    )
    operator.again("etcd-clients.yml")
    before = marks()
    operator.request(f"etcd-rm.yml -l {member}")
    expect(mentions() == 0 and marks() != before, "a client still uses the member")
    operator.refuses("etcd-cert.yml -e etcd_cert=renew", f"{member} is in the inventory, but not a member")
    operator.request(f"etcd-add.yml -l {member}")
    expect(mentions() == 2, "a client lacks the member")
    before = marks()
    operator.request("etcd-cert.yml -e etcd_cert=renew")
    expect(marks().isdisjoint(before), "a client has its old certificate")
    operator.again("etcd-cert.yml")


@operation(1, needs=WITH_PATRONI, drawn_as=AFTER_THE_OLD_API)
def handmade_has_wrong_endpoints(site: Site, operator: Operator) -> None:
    """A vip-manager has its only member from a script, and then is stopped. Then a Patroni loses all members."""

    def use_port(old: int, new: int) -> None:
        site.run(
            [replica],
            f"sed -i 's/:{old}/:{new}/g' {FILE}; kill -9 $(systemctl show -P MainPID ha); sleep 1; systemctl start ha",
        )

    replica, member = postgres.replica(site), site.hosts[-1]
    script = f"#!/bin/sh\nVIP_DCS_ENDPOINTS={site.url(member)} exec vip-manager --config={VIP_FILE}"
    site.run([replica], f"echo '{script}' | install /dev/stdin /usr/local/bin/start-vip")
    overrides(site, replica, "vip-manager", r"ExecStart=\nExecStart=/usr/local/bin/start-vip")
    site.run([replica], "systemctl restart vip-manager")
    operator.refuses(f"etcd-rm.yml -l {member}", f"vip-manager on {replica} knows only {member}:2379")
    overrides(site, replica, "vip-manager", None)
    site.run([replica], "systemctl stop vip-manager")
    operator.shows("status", f"vip-manager is not running on {replica}", status=10)
    site.run([replica], "systemctl start vip-manager")
    operator.shows("status")
    use_port(2379, 2999)
    must(site.ask(f"del /pg/pg-test/members/{postgres.name(site, replica)}"))
    operator.shows("status", f"Patroni on {replica} runs, but does not use this cluster", status=10)
    operator.fails("etcd-clients.yml", f"Patroni on {replica} was not restarted")
    use_port(2999, 2379)
    status_comes(operator, bool)


@operation(1, needs=WITH_PATRONI, drawn_as=AFTER_THE_OLD_API)
def handmade_gets_a_new_ca(site: Site, operator: Operator) -> None:
    """In stages. One vip-manager has its endpoints from a variable."""
    second, stage = site.databases[1], "etcd-cert.yml -e etcd_cert={}".format
    follow_certificate(site)
    overrides(site, second, "vip-manager", f"Environment=VIP_DCS_ENDPOINTS={site.url(site.hosts[0])}")
    site.run([second], "systemctl restart vip-manager")
    for name in "ca_trust", "ca_issue", "ca_drop":
        operator.request(stage(name))
    overrides(site, second, "vip-manager", None)
    site.run([second], "systemctl restart vip-manager")


@operation(1, needs=WITH_PATRONI, drawn_as=AFTER_THE_OLD_API, takes_over="/etc/default/vip-manager")
def handmade_keeps_its_login(site: Site, operator: Operator) -> None:
    """Its vip-manager gets the same one."""

    def with_user(**values: str) -> str:
        set_variables(site, etcd_auth=True, etcd_users=[{"name": "db", "roles": ["root"], **values}])
        return "etcd-auth.yml"

    first, second = site.databases
    site.run(site.databases, rf"sed -i '/^etcd3:/a\  username: db\n  password: first-word' {FILE}")
    operator.request(module(site, "state=working restart=true adopt=true"))
    operator.request(with_user(password="first-word"))
    operator.refuses(
        with_user(password="second-word"), f"Patroni on {first} logs in as db, which would get another password"
    )
    operator.refuses(with_user(state="absent"), f"vip-manager on {second} logs in as db, which would be deleted")
    operator.request(with_user(password="first-word"))
