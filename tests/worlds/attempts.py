"""What the owner asks for without knowing of a fault. It may be refused, but it must do no harm, and status 0 must be true."""

import re
from collections.abc import Callable
from dataclasses import dataclass

import witness
from hosts import Site
from lab import soon
from operations import consent, is_ours
from person import Operator
from world import Ending, World


@dataclass(frozen=True)
class Attempt:
    command: str  # {hit} is a host that the fault has hit, {sound} the one before it, and {new} a host without a member
    weight: int
    needs: Callable[[World], bool] = lambda _: True
    only_shows: bool = False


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
    "remove-all": Attempt("play playbooks/etcd-rm.yml", 0, is_ours),
    "create": Attempt("play playbooks/etcd.yml", 0, is_ours),
    "add-new": Attempt("add {new}", 0, is_ours),
    "create-new": Attempt("play playbooks/etcd.yml -i new.yml -l {new}", 0, is_ours),
    "add-as-new-cluster": Attempt("play playbooks/etcd-add.yml -l {new} -e etcd_init=new", 0, is_ours),
    "move-without-source": Attempt("play playbooks/etcd-migrate.yml -e etcd_to={new}", 0, is_ours),
    "learner-without-host": Attempt("play playbooks/etcd-learner.yml", 0, is_ours),
    "learner-without-variable": Attempt("play playbooks/etcd-learner.yml -l {new}", 0, is_ours),
    "converge": Attempt("play playbooks/etcd.yml -e etcd_init=existing", 0, is_ours),
    "join": Attempt("play playbooks/etcd.yml -e etcd_init=existing -l {hit}", 0, is_ours),
    "start": Attempt("run {hit} -b -m service -a 'name=etcd state=started'", 0, is_ours),
    "copy-certificates": Attempt("play playbooks/etcd.yml -e etcd_init=existing -t etcd_cert", 0, is_ours),
    "certificates": Attempt("play playbooks/etcd-cert.yml", 0, is_ours),
    "renew": Attempt("renew", 0, is_ours),
    "issue-with-new-ca": Attempt("play playbooks/etcd-cert.yml -e etcd_cert=ca_issue", 0, is_ours),
    "defrag-without-room": Attempt("play playbooks/etcd-defrag.yml -e etcd_room=999999999999999", 0, is_ours),
    "recover": Attempt("recover --yes", 0),
    "show-recovery": Attempt("play playbooks/etcd-recover.yml", 0, is_ours, only_shows=True),
    "show-restore": Attempt("restore $(ls files/backup/etcd/*Z.db | tail -n 1)", 0, is_ours),
    "check": Attempt("play playbooks/etcd-check.yml", 0, is_ours, only_shows=True),
    "strict-check": Attempt("play playbooks/etcd-check.yml -e etcd_check_fail=true -e etcd_check_fsync=5", 0, is_ours),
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
        if (result.returncode == 0) != wish.only_shows or not re.search(says, result.stdout + result.stderr, re.DOTALL):
            raise Ending("untrue", f"`{command}` ends with {result.returncode}, and the line expects that it says {says}")
        if changed := witness.differences(before, witness.with_keys(site)):
            raise Ending("untrue", f"`{command}` has changed {changed}")
        if re.search("changed=[1-9]", result.stdout):
            raise Ending("untrue", f"`{command}` reports a change")
    claims = result.returncode == 0 and not wish.only_shows
    if claims and not soon(site.all_write, 5):
        raise Ending("untrue", f"`{command}` has ended with 0, and a member takes no write")
    return claims
