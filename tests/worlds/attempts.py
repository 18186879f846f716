"""What the owner asks for without knowing of a fault. It may be refused, but it must do no harm, and status 0 must be true."""

import re
from collections.abc import Callable
from dataclasses import dataclass

import witness
from hosts import Site
from lab import soon
from operations import CONVERGE, consent, is_ours
from person import Operator
from world import Ending, World


@dataclass(frozen=True)
class Attempt:
    command: str  # {hit} is a host that the fault has hit, {sound} the one before it, and {new} a host without a member
    weight: int
    needs: Callable[[World], bool] = lambda _: True
    only_shows: bool = False
    status: int | None = None  # with `says`, if it has to be a certain one


ATTEMPTS = {
    "nothing": Attempt("", 12),
    "sync": Attempt("sync", 2),
    "restart": Attempt("restart", 3),
    "defrag": Attempt("defrag --all", 1),
    "clear-alarm": Attempt("defrag --clear-alarm", 1),
    # If these were carried out, the world would have other members. So only lines that expect their refusal have them.
    "add": Attempt("add {hit}", 0),
    "add-unknown": Attempt("add db.example", 0),
    "replace-unknown": Attempt("replace db.example", 0),
    "status-there": Attempt("status --host {hit}", 0, lambda world: not world.has_project),
    "replace": Attempt("replace {hit}", 0),
    "remove-another": Attempt("remove {sound}", 0, lambda world: world.has_peers),
    "remove-both": Attempt("remove {hit} {sound}", 0, lambda world: world.can_lose_one),
    "remove-all": Attempt("etcd-rm.yml", 0, is_ours),
    "create": Attempt("etcd.yml", 0, is_ours),
    "rebuild": Attempt("etcd.yml -e etcd_clean=true", 0, is_ours),
    "clean-without-leave": Attempt("etcd.yml -t etcd_clean -e etcd_safeguard=false -e etcd_clean=false", 0, is_ours),
    "clean": Attempt("etcd.yml -t etcd_clean", 0, is_ours),
    "create-namesake": Attempt("etcd.yml -i other/inventory.yml", 0, is_ours),
    "clean-namesake": Attempt("etcd.yml -i other/inventory.yml -t etcd_clean", 0, is_ours),
    "purge-another": Attempt("etcd.yml -t etcd_purge -l {sound}", 0, is_ours),
    "restart-another": Attempt("run {sound} -b -a 'systemctl restart etcd'", 0, is_ours, status=6),
    "stop-both": Attempt("run etcd -l {hit},{sound} -b -a 'systemctl stop etcd'", 0, is_ours),
    "reinstall-another": Attempt("run {sound} -b -a 'apt-get install --reinstall -y etcd-server'", 0, is_ours),
    "write-files": Attempt(f"{CONVERGE} -t etcd_conf", 0, is_ours),
    "status": Attempt("status", 0, status=10),
    "add-new": Attempt("add {new}", 0, is_ours),
    "create-new": Attempt("etcd.yml -i new.yml -l {new}", 0, is_ours),
    "add-as-new-cluster": Attempt("etcd-add.yml -l {new} -e etcd_init=new", 0, is_ours),
    "move-without-source": Attempt("etcd-migrate.yml -e etcd_to={new}", 0, is_ours),
    "learner-without-host": Attempt("etcd-learner.yml", 0, is_ours),
    "learner-without-variable": Attempt("etcd-learner.yml -l {new}", 0, is_ours),
    "converge": Attempt(CONVERGE, 0, is_ours),
    "join": Attempt("etcd.yml -e etcd_init=existing -l {hit}", 0, is_ours),
    "start": Attempt("run {hit} -b -m service -a 'name=etcd state=started'", 0, is_ours),
    "copy-certificates": Attempt(f"{CONVERGE} -t etcd_cert", 0, is_ours),
    "certificates": Attempt("etcd-cert.yml", 0, is_ours),
    "renew": Attempt("renew", 0, is_ours),
    "issue-with-new-ca": Attempt("etcd-cert.yml -e etcd_cert=ca_issue", 0, is_ours),
    "defrag-without-room": Attempt("etcd-defrag.yml -e etcd_room=999999999999999", 0, is_ours),
    "recover": Attempt("recover --yes", 0),
    "show-recovery": Attempt("etcd-recover.yml", 0, is_ours, only_shows=True),
    "show-restore": Attempt("restore $(ls files/backup/etcd/*Z.db | tail -n 1)", 0, is_ours),
    "check": Attempt("etcd-check.yml", 0, is_ours, only_shows=True),
    "strict-check": Attempt("etcd-check.yml -e etcd_check_fail=true -e etcd_check_fsync=5", 0, is_ours),
}


def attempt(site: Site, operator: Operator, name: str, hit: str) -> bool:
    """Returns whether the command has claimed that the world is right."""
    wish, says = ATTEMPTS[name], operator.event.says
    words = wish.command.format(hit=hit, sound=site.hosts[-2:][0], new="".join(site.spares[-1:]))
    command = f"quorate {words}{operator.options}" if "--host" in words else operator.addressed(words + consent(site))
    before, served = witness.with_keys(site), witness.serving(site)
    result = operator.type(command)
    if not soon(lambda: witness.serving(site) >= served, 45):
        raise Ending("harm", f"{served - witness.serving(site)} took writes before `{command}`, and does not now")
    if says:
        has_its_status = (
            result.returncode == wish.status if wish.status else (result.returncode == 0) == wish.only_shows
        )
        if not has_its_status or not re.search(says, result.stdout + result.stderr, re.DOTALL):
            raise Ending(
                "untrue", f"`{command}` ends with {result.returncode}, and the line expects that it says {says}"
            )
        if changed := witness.differences(before, witness.with_keys(site)):
            raise Ending("untrue", f"`{command}` has changed {changed}")
        if re.search("changed=[1-9]", result.stdout):
            raise Ending("untrue", f"`{command}` reports a change")
    claims = result.returncode == 0 and not wish.only_shows
    if claims and not soon(site.all_write, 5):
        raise Ending("untrue", f"`{command}` has ended with 0, and a member takes no write")
    return claims
