"""Compares the whole states before and after each command, and collects the changes that it had no right to."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

import heritage
import rights
import state
from hosts import Site
from lab import soon
from state import COMPACTION, STORE
from witness import Picture, differences

# A helper needs a moment to end after its connection.
SETTLING_SECONDS = 5


class Audit:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.harms: list[str] = []
        self.is_watching = False
        # of the present event
        self.is_troubled = False  # members and clients may restart by themselves
        self.wanted: list[str] = []  # patterns for what else its operation is meant to change
        self.taken_over: list[str] = []  # patterns for the files that it may give another owner or mode

    @contextmanager
    def watching(self, command: str) -> Iterator[None]:
        """Commands within it count as parts of this one."""
        if self.is_watching:
            yield
            return

        before, records, self.is_watching = state.whole(self.site), heritage.records(self.site), True
        try:
            yield
        finally:
            self.is_watching = False
            self.compare(command, before)
            losses = heritage.lost_records(command, records, heritage.records(self.site))
            self.harms += [f"`{command}` has {loss}" for loss in losses]

    def compare(self, command: str, before: Picture) -> None:
        site, areas = self.site, rights.declared(command)
        named = re.findall(r"(?<![\w.])/[\w./-]+", command) if "ssh " in command else []
        more = [*(f".*({one}).*" for one in self.wanted), *(f"{re.escape(path)}.*" for path in named)] if areas else []
        if self.is_troubled:
            areas |= {"process", "alarms"}
            more += [f"unit {rights.OF_CLIENTS}.service", "process kube-apiserver .*"]

        after = state.whole(site)
        if is_compacted_by_kubernetes(before, after):
            areas.add("history")
        allowed = rights.allowed(site, areas, more)
        self.protect(command, areas, before, after)

        def forbidden(after: Picture, written: list[tuple[str, str]]) -> list[tuple[str, str]]:
            changed = dict.fromkeys(differences(before, after) + written)
            return [one for one in changed if not allowed.fullmatch(one[1]) and not has_run_out(one, before, after)]

        changed = forbidden(after, [] if "keys" in areas else state.written_between(site, before, after))
        of_store = [thing for thing in changed if thing[0] == STORE]

        def has_settled() -> bool:
            changed[:] = [one for one in forbidden(state.whole(site, with_store=False), []) if one in changed]
            return not changed

        if changed and not soon(has_settled, SETTLING_SECONDS) or of_store:
            self.harms.append(f"`{command}` has changed {listed(changed + of_store)}")

    def protect(self, command: str, areas: set[str], before: Picture, after: Picture) -> None:
        """The cure of a fault may have to correct an owner or a mode; the verdict compares these with the time before the fault."""
        losses = list(heritage.lost_on_hosts(before, after, may_purge="data" in areas))
        if not self.is_troubled and "boot" not in areas:
            exempt = rights.exempt_from_modes(self.taken_over)
            losses += heritage.changed_rights(self.site, before, after, exempt)
        self.harms += [f"`{command}` has {loss}" for loss in losses[:12]]


def is_compacted_by_kubernetes(before: Picture, after: Picture) -> bool:
    announced = {picture[STORE, COMPACTION] for picture in (before, after) if (STORE, COMPACTION) in picture}
    return after.get((STORE, "its oldest revision")) in announced


def has_run_out(thing: tuple[str, str], before: Picture, after: Picture) -> bool:
    """The lock of a killed run ends by itself, and so do the processes of an earlier login and of a deleted stand-in."""
    processes = r"(?!etcd ).* of (ssh\.service|session-)|(loader|catatonit) "
    is_passing = re.match(f"key quorate/lock|process ({processes})", thing[1])
    return bool(is_passing) and thing in before and thing not in after


def listed(things: list[tuple[str, str]]) -> str:
    """Each name once, and a folder without what is in it."""
    places = {name: place for place, name in things}
    tops = [name for name in places if name.rpartition("/")[0] not in places]
    return ", ".join(f"{name} ({places[name]})" for name in tops[:12])
