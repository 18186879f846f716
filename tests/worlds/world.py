"""A world and its line of text. `choices.py` has the values that each part can have."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, fields, replace
from typing import Any


@dataclass(frozen=True)
class Event:
    event: str = "none"
    on: str = "one"
    # Only in lines that people write: a fault that hits all other members before, and one that hits another member afterwards.
    rest: str = ""
    also: str = ""
    killed: str = "never"
    via: str = "command"
    # What the owner asks for before any diagnosis, and, only in lines that people write, a pattern for its refusal or report, or for a plan.
    tries: str = "nothing"
    says: str = ""
    # Only in lines that people write: the code of doctor's first finding, or `nothing`. Its command must be enough, and leave no finding.
    finds: str = ""
    # Only in lines that people write: an operation that the owner runs after the fault, and that must succeed.
    does: str = ""

    @property
    def names(self) -> list[str]:
        """Of its faults and operations."""
        return [name for name in (self.rest, self.event, self.also, self.does) if name]


@dataclass(frozen=True)
class World:
    origin: str = "package"
    setup: str = "packaged"
    size: str = "1"
    beside: str = "nothing"
    release: str = "packaged"
    age: str = "new"
    login: str = "none"
    access: str = "root"
    network: str = "addresses"
    project: str = "none"
    clients: str = "none"
    pace: str = "usual"
    habit: str = "none"
    machines: str = "alike"
    events: tuple[Event, ...] = (Event(),)

    def __str__(self) -> str:
        return f"{words(self)} {' then '.join(map(words, self.events))}"

    def changed(self, parts: Mapping[str, Any]) -> "World":
        return replace(self, **parts)

    @property
    def traits(self) -> list[str]:
        return [] if self.machines == "alike" else self.machines.split(",")

    @property
    def has_defaults(self) -> bool:
        return self.setup == "defaults"

    @property
    def has_writer(self) -> bool:
        return self.clients == "writer" or self.origin == "kubeadm"

    @property
    def has_tls(self) -> bool:
        return self.login in ("certificates", "both", "server-only", "plain-peers")

    @property
    def signs_itself(self) -> bool:
        return self.login.startswith("auto")

    @property
    def has_usual_tls(self) -> bool:
        """On both ports or on neither, and with a CA: as the members that Quorate sets up."""
        return not self.signs_itself and self.login != "plain-peers"

    @property
    def has_password(self) -> bool:
        return self.login in ("password", "both")

    @property
    def has_peers(self) -> bool:
        return self.size != "1"

    @property
    def can_lose_one(self) -> bool:
        return int(self.size) >= 3

    @property
    def has_units(self) -> bool:
        return self.origin not in ("kubeadm", "shell", "supervised") and not self.has_containers and not self.has_pods

    @property
    def has_containers(self) -> bool:
        return self.origin in ("container", "compose", "rke", "quorate-containers")

    @property
    def has_pods(self) -> bool:
        return self.origin.startswith("pods-")

    @property
    def is_by_quorate(self) -> bool:
        return self.origin.startswith("quorate")

    @property
    def has_units_by_hand(self) -> bool:
        return self.has_units and self.origin != "quorate"

    @property
    def has_project(self) -> bool:
        return self.project != "none"

    @property
    def is_plain(self) -> bool:
        """Events that write their own commands or expect certain addresses need that."""
        logs_in_as_root = self.access not in ("sudo", "sudo-password", "noexec", "default-deny")
        has_usual_addresses = not {"subnets", "nat"} & set(self.traits)
        return (
            logs_in_as_root
            and has_usual_addresses
            and (self.network, self.beside, self.project) == ("addresses", "nothing", "file")
        )

    @property
    def has_whole_project(self) -> bool:
        return self.project in ("file", "folder")


def having(**parts: str) -> Callable[[World], bool]:
    """Whether a world has these parts. `|` stands between several values."""
    return lambda world: all(getattr(world, name) in values.split("|") for name, values in parts.items())


def plain(**parts: str) -> Callable[[World], bool]:
    """The same, in a plain world."""
    has_them = having(**parts)
    return lambda world: world.is_plain and has_them(world)


def words(parts: World | Event) -> str:
    """The first part, and each other one that lacks its simplest value."""
    first, *others = (part for part in fields(parts) if part.name != "events")
    named = [first, *(part for part in others if getattr(parts, part.name) != part.default)]
    return " ".join(f"{part.name}={getattr(parts, part.name)}" for part in named)


class Ending(Exception):
    """Why a world has not ended right. The kinds are harm, untrue, stuck, skipped and `not built`."""

    def __init__(self, kind: str, why: str) -> None:
        super().__init__(kind, why)
        self.kind, self.why = kind, why
