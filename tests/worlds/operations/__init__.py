"""What the owner asks Quorate for. An operation runs its command, and checks from outside that this had its effect."""

from . import upkeep  # noqa: F401 (first, since it has the simplest one)
from . import (  # noqa: F401
    abandoned,
    certificates,
    containers,
    creation,
    edits,
    handmade,
    imports,
    logins,
    members,
    outages,
    patroni,
    plans,
    playbooks,
    snapshots,
    statefulsets,
    upgrades,
    urls,
)
from .common import CONVERGE, OPERATIONS, Operation, consent, is_ours

__all__ = ["CONVERGE", "OPERATIONS", "Operation", "consent", "is_ours"]
