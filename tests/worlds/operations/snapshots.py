"""Backups, restores and recoveries."""

import base64
import hashlib
import json
import re
import time
from pathlib import Path

from aftermath import keys_in
from clients import certificates
from hosts import APP, Site
from inventory import edited, line_of, set_variables
from lab import must, soon
from person import Operator
from world import Ending, having, plain

from .common import (
    REINSTALLED,
    THREE,
    THREE_ALONE,
    cluster_of,
    expect,
    holds,
    newest_snapshot,
    operation,
    reinstall,
    restoring,
    value_of,
    variant,
)


@operation(5)
def backup(site: Site, operator: Operator) -> None:
    operator.request("backup" if site.world.has_pods else "backup --test")
    left = [host for host in site.hosts if site.try_on(host, "ls -d /var/tmp/etcd-scratch-*").stdout]
    expect(not left, f"the test of the snapshot has left its data on {left}")
    found = site.lab.shell(f"zgrep -l {site.recent_value(1)} {newest_snapshot(site)}")
    expect(found.stdout, "no snapshot has the last write")
    count = keys_in(site, Path(newest_snapshot(site)))
    expect(count is None or count >= len(site.confirmed), f"etcd serves only {count} keys from the snapshot")


@operation(5, has_steps=True, interrupts=True)
def restore(site: Site, operator: Operator) -> None:
    operator.request("backup", may_be_killed=False)
    must(site.ask("del /app/ --prefix"))
    release = site.release(site.hosts[0])
    operator.request(f"restore {newest_snapshot(site)}")
    expect(soon(lambda: site.release(site.hosts[0]) == release, 5), "the members run another release")
    # the preview has named the loss of all writes since the snapshot
    site.lab.write(site.client, {f"{APP}/written": ""})


@operation(2, needs=lambda world: world.has_units, has_steps=True, interrupts=True)
def restore_of_etcdctl(site: Site, operator: Operator, is_bare: bool = False) -> None:
    """The other members are down, and the owner has a snapshot of the first one. Or all are, and it is a copy of a store."""
    time.sleep(0.5)  # etcd writes its store every 100 ms
    path = "$DATA/member/snap/db" if is_bare else f"{APP}/saved.db"
    if not is_bare:
        must(site.ask(f"snapshot save {path}"))
    site.run(site.hosts if is_bare else site.hosts[1:], "stop")
    (site.lab.work / "their copy.db").write_bytes(base64.b64decode(site.run([site.client], f"base64 {path}")))
    operator.request("restore '../their copy.db'" + " --bare" * is_bare)
    site.lab.write(site.client, {f"{APP}/written": ""})


variant("restore-of-store", restore_of_etcdctl, {"is_bare": True}, weight=2)


@operation(1, needs=lambda world: world.has_units and not world.has_peers, interrupts=True)
def restore_beside_a_program(site: Site, operator: Operator) -> None:
    """Another program has the member's port, so the preview must not offer a command that would be refused."""
    operator.request("backup", may_be_killed=False)
    site.run(
        site.hosts,
        "stop; systemd-run -u web python3 -m http.server -d /mnt $PEER_PORT; until ss -ltn | grep :$PEER_PORT; do sleep 0.2; done",
    )
    operator.type(operator.addressed(f"restore {newest_snapshot(site)}"))
    if "--yes" in operator.printed or "is used by another program" not in operator.printed:
        raise Ending("untrue", "the preview is not refused with its cause")
    site.run(site.hosts, "systemctl stop web; start")


@operation(2)
def undo(site: Site, operator: Operator) -> None:
    revision = json.loads(must(site.ask("del /app/ --prefix -w json")))["header"]["revision"]
    operator.request(f"undo /app/ --to {revision - 1}")


@operation(
    1,
    needs=lambda world: world.has_whole_project and world.can_lose_one,
    interrupts=True,
    drawn_as="event=lost on=most does={}",
)
def recover(site: Site, operator: Operator) -> None:
    """For `does`, after a fault."""
    operator.request(f"etcd-recover.yml -e etcd_recover={cluster_of(site)}")
    answers = [site.ask("get /late -w json", host) for host in site.hosts]
    revisions = [int(json.loads(answer.stdout)["header"]["revision"]) for answer in answers if answer.returncode == 0]
    expect(min(revisions) > 10**9, f"the revision of a member was not raised: {revisions}")
    if site.databases:
        operator.again("etcd-clients.yml")


@operation(1, needs=THREE_ALONE)
def restore_only_a_whole_file(site: Site, operator: Operator) -> None:
    operator.request("etcd-backup.yml")
    must(site.ask("put /late yes"))
    odd = "my {{ backup }} 'é'.db"
    must(
        site.lab.shell(f"""gzip -cdf {newest_snapshot(site)} >s.db; cp s.db "{odd}"; head -c -100 s.db >cut.db
        {{ head -c 4096 s.db; printf X; tail -c +4098 s.db; }} >flipped.db""")
    )
    operator.again("etcd-restore.yml -e etcd_snapshot=s.db")
    operator.refuses(restoring(site, "cut.db"), "no hash at its end")
    operator.refuses(restoring(site, "flipped.db"), "is damaged")
    offered = operator.shows(f'restore "{odd}"', "^  quorate restore .* --yes$", status=10).splitlines()[-1].strip()
    expect(value_of(site, "/late"), "a restore that was not confirmed has changed the data")
    operator.obey(offered.removesuffix(" --yes").replace("quorate", "quorate --yes", 1))
    expect(not value_of(site, "/late"), "a later write is still there")
    must(site.ask("put /late yes"))
    operator.request(restoring(site, "s.db"))
    expect(not value_of(site, "/late"), "the second restore has kept a later write")


@operation(1, needs=THREE_ALONE)
def restore_encrypted(site: Site, operator: Operator) -> None:
    """The snapshots rotate before."""
    must(site.lab.shell("rm -rf files/backup; echo pass >pass; echo other >wrong"))
    for _ in range(3):
        operator.request("etcd-backup.yml -e etcd_backup_keep=2")
        time.sleep(1)
    expect(len(list(site.lab.project.glob("files/backup/etcd/*.db"))) == 2, "it has not kept two snapshots")
    operator.again("etcd-backup.yml -e etcd_backup_max_age=600")
    operator.request("etcd-backup.yml -e etcd_backup_passphrase=pass")
    must(
        site.lab.shell(
            "mv files/backup/etcd/*.db.vault s.vault; quorate vault decrypt --vault-password-file pass --output s.db s.vault"
        )
    )
    snapshot = (site.lab.project / "s.db").read_bytes()
    expect(hashlib.sha256(snapshot[:-32]).digest() == snapshot[-32:], "the vault has no snapshot in etcd's format")
    must(site.ask("put /late yes"))
    operator.refuses(restoring(site, "s.vault"), "is encrypted: pass a file")
    operator.refuses(restoring(site, "s.vault -e etcd_backup_passphrase=wrong"), "cannot be decrypted")
    operator.request(restoring(site, "s.vault -e etcd_backup_passphrase=pass"))
    expect(not value_of(site, "/late"), "a later write is still there")
    holds(site, site.hosts, "! test -e $DATA.snapshot")


@operation(
    1,
    needs=lambda world: (
        world.has_whole_project
        and world.has_units
        and having(clients="none", beside="nothing", login="none|certificates")(world)
    ),
)
def restore_again_and_again(site: Site, operator: Operator) -> None:
    """Only the data changes, and no revision goes back: a watcher from before is told that it has missed something."""

    def all_else() -> str:
        script = "stat -c '%n %U:%G %a' $DATA $TLS/*; cksum $TLS/* /etc/systemd/system/{$UNIT,etcd}.service /etc/etcd/* /etc/profile.d/etcd*"
        return (
            site.run(site.hosts[-1:], f"exec 2>&1; set +e; {script}; systemctl is-enabled $UNIT")
            + site.lab.shell("cksum files/pki/etcd/*").stdout
        )

    def revision() -> int:
        return int(json.loads(must(site.ask("get /late -w json")))["header"]["revision"])

    operator.request("etcd-backup.yml", may_be_killed=False)
    must(site.lab.shell(f"cp {newest_snapshot(site)} first.db"))
    before = all_else()
    for damage in "true", "true", "stop; stat -c '%g %a' $DATA >/root/rights; rm -r $DATA":
        must(site.ask("put /late yes"))
        seen = revision()
        site.run(site.hosts, damage)
        operator.request(restoring(site, f"first.db -e etcd_restore_token=t{seen}"))
        expect(
            not value_of(site, "/late") and revision() > seen,
            "a later write is still there, or the revision has gone back",
        )
        expect(
            len({site.ask("endpoint hashkv", host).stdout.split()[1] for host in site.hosts}) == 1, "the members differ"
        )
        holds(
            site,
            [site.client],
            f"timeout 10 {site.etcdctl(site.client)} watch /late --rev {seen + 1} 2>&1 | grep compacted",
        )
        expect(damage != "true" or all_else() == before, f"this was:\n{before}\nand is:\n{all_else()}")
    operator.again(restoring(site, f"first.db -e etcd_restore_token=t{seen}"))
    # only the owner knows the rights of a directory that was gone
    site.run(site.hosts, "read group mode </root/rights; chgrp $group $DATA; chmod $mode $DATA")


@operation(1, needs=plain(origin="windows-yaml", size="3", clients="none"), interrupts=True)
def restore_after_leftovers(site: Site, operator: Operator) -> None:
    """Of a run that was refused, and of one with another snapshot that was killed."""
    operator.request("etcd-backup.yml")
    words = restoring(site, f"{newest_snapshot(site)} -e etcd_restore_token=last")
    with edited(site, line_of(site.hosts[-1]), ""):
        operator.fails(words, r"refused\[G")
    holds(site, site.hosts, "! ls $DATA/.. | grep -E 'snapshot|restor'")
    site.run(site.hosts[1:2], "mkdir -p $DATA.restored/member; echo other token >$DATA.restored/.restored")
    operator.request(words)


@operation(1, needs=THREE, interrupts=True)
def backup_beside_a_damaged_member(site: Site, operator: Operator) -> None:
    """The follower that is asked first is one of the two that are damaged in turn."""

    def edit(host: str, old: str, new: str) -> None:
        site.run(
            [host],
            f"""systemctl stop etcd; LC_ALL=C sed -i s/-{old}/-{new}/g $DATA/member/snap/db
            sed -i 's/initial-corrupt-check: true/initial-corrupt-check: false/' /etc/etcd/etcd.conf; systemctl start etcd""",
        )

    must(site.lab.shell("rm -rf files/backup"))
    printed = ""
    for host in site.hosts[:2]:
        edit(host, "vvvv", "wwww")
        site.make_leader(site.hosts[-1])
        printed += operator.shows("backup")
        edit(host, "wwww", "vvvv")
    expect("differs from that of the other members" in printed, "no backup has named the damage")
    expect(not site.lab.shell("grep -l -e -wwww files/backup/etcd/*.db").stdout, "a snapshot has the damaged values")


@operation(1, needs=REINSTALLED)
def restore_after_a_total_loss(site: Site, operator: Operator) -> None:
    """Only the inventory, the passphrase and the off-site location are left. The client still has its old certificate."""

    def advised(word: str) -> str:
        return re.findall(rf"(?m)^ *quorate (.*{word}.*)", operator.printed)[0]

    must(site.lab.shell("mkdir ../far; echo 'a passphrase' >../phrase; rm -rf files/backup"))
    set_variables(
        site, etcd_backup_copy=f"{site.lab.work}/far", etcd_backup_passphrase=f"{site.lab.work}/phrase", etcd_auth=True
    )
    for words in "auth", "backup --test":
        operator.request(words)
    must(site.lab.shell("cp -a files ../lost"))
    keys = certificates(site, APP)
    reinstall(site)
    site.run([site.client], f"rm {' '.join(keys)}")
    site.lab.write(site.client, keys)
    operator.shows("sync", "a snapshot of the cluster exists", status=6)
    operator.fails("status", "quorate restore")
    operator.shows(advised("restore"), "keys and passwords that the project lacks", status=10)
    expect(not (site.lab.project / "files/pki").exists(), "the preview has written keys")
    for words in advised("--yes"), "sync":
        operator.request(words)
    expect(site.lab.shell("diff -r ../lost/secrets files/secrets").returncode == 0, "the project has other passwords")
