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
    command: str  # {hit} is a host that the fault has hit, and {sound} the one before it
    weight: int
    needs: Callable[[World], bool] = lambda _: True
    only_shows: bool = False


ATTEMPTS = {
    "nothing": Attempt("", 12),
    "sync": Attempt("sync", 2),
    "restart": Attempt("restart", 3),
    "defrag": Attempt("defrag --all", 1),
    # If these were carried out, the world would have other members. So only lines that expect their refusal have them.
    "add": Attempt("add {hit}", 0),
    "add-unknown": Attempt("add db.example", 0),
    "replace-unknown": Attempt("replace db.example", 0),
    "status-there": Attempt("status --host {hit}", 0, lambda world: not world.has_project),
    "replace": Attempt("replace {hit}", 0),
    "remove-another": Attempt("remove {sound}", 0, lambda world: world.has_peers),
    "remove-both": Attempt("remove {hit} {sound}", 0, lambda world: world.can_lose_one),
    "remove-all": Attempt("play playbooks/etcd-rm.yml", 0, is_ours),
    "check": Attempt("play playbooks/etcd-check.yml", 0, is_ours, only_shows=True),
    "strict-check": Attempt("play playbooks/etcd-check.yml -e etcd_check_fail=true -e etcd_check_fsync=5", 0, is_ours),
}


def attempt(site: Site, operator: Operator, hit: str) -> bool:
    """Returns whether the command has claimed that the world is right."""
    wish, says = ATTEMPTS[operator.event.tries], operator.event.says
    words = wish.command.format(hit=hit, sound=site.hosts[site.hosts.index(hit) - 1])
    command = f"quorate {words}{operator.options}" if "--host" in words else operator.addressed(words + consent(site))
    before, served = witness.at_rest(site), witness.serving(site)
    result = operator.type(command)
    if not soon(lambda: witness.serving(site) >= served, 45):
        raise Ending("harm", f"{served - witness.serving(site)} took writes before `{command}`, and does not now")
    if says:
        if (result.returncode == 0) != wish.only_shows or not re.search(says, result.stdout + result.stderr, re.DOTALL):
            raise Ending("untrue", f"`{command}` ends with {result.returncode}, and the line expects that it says {says}")
        if changed := witness.differences(before, witness.at_rest(site)):
            raise Ending("untrue", f"`{command}` has changed {changed}")
    claims = result.returncode == 0 and not wish.only_shows
    if claims and not soon(site.all_write, 5):
        raise Ending("untrue", f"`{command}` has ended with 0, and a member takes no write")
    return claims
