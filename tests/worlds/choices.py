"""Which worlds there are: reads a line, draws the world of a seed, and lists simpler worlds."""

import random
import textwrap
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import combinations

from access import ACCESS
from ages import can_have_its_age
from attempts import ATTEMPTS
from clients import CLIENTS
from faults import FAULTS, Fault
from habits import HABITS
from kills import is_seconds
from machines import TRAITS
from mistakes import MISTAKES, Mistake
from operations import OPERATIONS, Operation, is_ours
from origins import ORIGINS
from paces import PACES
from programs import RELEASES, is_available, newest_release
from world import Event, World

Choices = dict[str, dict[str, int]]
KINDS: dict[str, Operation | Fault | Mistake] = {**OPERATIONS, **FAULTS, **MISTAKES}
# The values of each part with their weights. The simplest one comes first.
OF_WORLD: Choices = {
    "origin": {name: origin.weight for name, origin in ORIGINS.items()},
    "setup": {"packaged": 1, "debian-13": 0, "defaults": 0},
    "size": {"1": 10, "2": 1, "3": 10, "5": 1},
    "beside": {"nothing": 10, "cluster": 1, "learner": 1, "files": 2, "admin-host": 1, "mount-point": 1, "nodes": 1},
    "release": {"packaged": 2} | {release: 4 * is_available(release) for release in RELEASES},
    "age": {"new": 4, "old": 3, "upgraded": 3},
    "login": {
        "none": 4,
        "certificates": 4,
        "password": 1,
        "both": 2,
        "server-only": 1,
        "auto": 1,
        "auto-for-peers": 1,
        "plain-peers": 1,
    },
    "access": {name: weight for name, (weight, _) in ACCESS.items()},
    "network": {"addresses": 8, "names": 3, "ipv6": 1, "second": 1},
    "project": {"none": 4, "file": 4, "folder": 1, "clone": 1},
    "clients": {name: weight for name, (weight, _) in CLIENTS.items()},
    "pace": {"usual": 9} | dict.fromkeys(PACES, 1),
    "habit": dict.fromkeys(HABITS, 2) | {"none": 8},
    # A line may have any of them, with commas.
    "machines": {"alike": 8}
    | dict.fromkeys(TRAITS, 1)
    | dict.fromkeys(["ens18,loopback-name,lxc", "ens18,two-interfaces,subnets", "ens18,loopback-name,nat"], 2),
}
OF_EVENT: Choices = {
    "event": {name: kind.weight for name, kind in KINDS.items()},
    "on": {"one": 4, "two": 1, "most": 2, "all": 2},
    # The first command that changes something is killed at this step of its plan, or after any seconds, or at any task, and is run again.
    "killed": {"never": 14, "1": 2, "2": 1, "3": 1, "4": 0, "5": 0, "2.5s": 2},
    "via": {"command": 9, "plan": 1},
    "tries": {name: attempt.weight for name, attempt in ATTEMPTS.items()},
}
# No seed draws these parts.
OF_LINES: Choices = {
    "rest": dict.fromkeys(FAULTS, 0),
    "also": dict.fromkeys(FAULTS, 0),
    "does": dict.fromkeys(OPERATIONS, 0),
}
DETAILS = ("on", "killed", "via", "tries")
# A seed chooses among so many worlds, of which only a few suit the most demanding events.
CANDIDATES = 12000


def all_values() -> str:
    events = {"event (an operation)": [*OPERATIONS], "event (a fault)": [*FAULTS], "event (a mistake)": [*MISTAKES]}
    parts: dict[str, Iterable[str]] = {**OF_WORLD, **events, **{name: OF_EVENT[name] for name in DETAILS}}
    lines = (
        textwrap.fill(f"  {name}: {' '.join(values)}", 110, subsequent_indent=6 * " ", break_on_hyphens=False)
        for name, values in parts.items()
    )
    return "parts of a line, each with its default first (see README.md):\n" + "\n".join(lines)


def can_be_built(world: World) -> bool:
    return (
        ORIGINS[world.origin].needs(world)
        and can_have_its_age(world)
        and (world.setup == "packaged" or world.origin == "quorate" and world.release != "packaged")
        and not (world.has_defaults and (world.release, world.login) != (newest_release(), "certificates"))
        and HABITS[world.habit].needs(world)
        and all(TRAITS[name].needs(world) for name in world.traits)
        and (world.pace == "usual" or world.has_units)
        and not (
            world.beside == "learner"
            and (not (world.has_units_by_hand or is_ours(world)) or world.origin == "started-first")
            or world.beside in ("admin-host", "mount-point")
            and not is_ours(world)
            or world.clients == "pgsql"
            and not (is_ours(world) and world.network in ("addresses", "names"))
            or world.beside == "nodes"
            and not world.has_pods
            or world.beside == "cluster"
            and not world.has_units
            or world.signs_itself
            and (world.clients not in ("none", "writer") or world.origin == "started-first")
            or world.project == "clone"
            and not world.has_tls
            or world.clients.startswith("patroni")
            and world.network == "ipv6"  # vip-manager needs IPv4
            or world.clients.startswith("patroni")
            and world.has_password
            and world.release != "packaged"  # Debian's Patroni lists the members without a login
            or world.clients.startswith("patroni")
            and world.beside == "learner"  # it follows the member list to the learner
            or world.clients == "api-server"
            and (world.has_password or world.release == "packaged")
        )
    )


def can_happen(world: World, event: Event) -> bool:
    fault, kinds = FAULTS.get(event.event), [KINDS[name] for name in event.names]
    return all(kind.needs(world) for kind in kinds) and not (
        world.has_pods
        and not suits_pods(world, event)
        or event.on != "one"
        and not (fault and fault.spreads and world.has_peers)
        or event.on == "two"
        and world.size != "5"
        or (event.rest or event.also)
        and not (fault and world.has_peers)
        or event.does
        and event.event in OPERATIONS
        or event.killed.isdigit()
        and not kinds[-1].has_steps
        or is_seconds(event.killed)
        and not event.does
        and (fault or event.event == "none")
        or event.via == "plan"
        and not can_be_planned(world, event)
        or event.tries != "nothing"
        and not can_be_tried(world, event)
    )


def suits_pods(world: World, event: Event) -> bool:
    """Pods that have all lost their data found an empty cluster, and the new chart replaces one such pod by itself."""
    is_lost = event.event == "lost"
    return set(event.names) <= set(ORIGINS[world.origin].events) and not (
        is_lost
        and (event.on == "all" or not world.has_peers)
        or is_lost
        and (world.origin, event.on) == ("pods-new-chart", "one")
    )


def can_be_planned(world: World, event: Event) -> bool:
    operation = OPERATIONS.get(event.does or event.event)
    return bool(
        operation and (operation.has_steps or event.says) and world.has_whole_project and event.killed == "never"
    )


def can_be_tried(world: World, event: Event) -> bool:
    attempts, fault = [ATTEMPTS[name] for name in event.tries.split(",")], FAULTS.get(event.event)
    if event.says:
        return all(attempt.needs(world) for attempt in attempts)
    leaves_data = fault and not (
        fault.loses_data(world) and (event.on == "all" or int(world.size) < 2 + (event.on == "most"))
    )
    return bool(all(attempt.weight for attempt in attempts) and leaves_data and event.killed == "never")


def is_possible(world: World) -> bool:
    now = world
    for event in world.events:
        if not can_happen(now, event):
            return False
        if operation := OPERATIONS.get(event.does or event.event):
            now = now.changed({"size": str(int(now.size) + operation.grows)} | operation.becomes)
    return can_be_built(world)


def read_parts(text: str, choices: Choices) -> dict[str, str]:
    parts = dict(word.partition("=")[::2] for word in text.split())
    for name, value in parts.items():
        are_moments = all(is_seconds(moment) or moment[:1].isupper() for moment in value.split(","))
        is_free = name in ("finds", "says") or name == "killed" and are_moments
        if not is_free and not set(value.split(",") if name in ("tries", "machines") else [value]) <= set(
            choices.get(name, {})
        ):
            raise ValueError(f"`{name}={value}`: expected one of {', '.join(choices.get(name, choices))}")
    return parts


def nearest_possible(world: World) -> list[str]:
    """The fewest other values that make a world possible."""
    values = [(name, value) for name, all_of_part in OF_WORLD.items() for value in all_of_part]
    for name in DETAILS:
        if is_possible(
            replace(world, events=tuple(replace(event, **{name: getattr(Event(), name)}) for event in world.events))
        ):
            return [f"{name}={getattr(Event(), name)}"]
    for count in 1, 2, 3:
        if found := [changes for changes in combinations(values, count) if is_possible(world.changed(dict(changes)))]:
            found.sort(key=lambda changes: "origin" in dict(changes))
            return [" ".join(map("=".join, changes)) for changes in found[:3]]
    return []


def read_event(parts: dict[str, str]) -> Event:
    if (mistake := MISTAKES.get(parts.get("event", ""))) and not parts.keys() & {"tries", "does"}:
        parts = read_parts(mistake.met_by, OF_EVENT | OF_LINES) | parts
    return Event(**parts)


def read(line: str) -> World:
    first, *later = line.split(" then ")
    if "setup=defaults" in first.split():
        first = f"origin=quorate size=3 release={newest_release()} login=certificates project=file {first}"
    parts = read_parts(first, OF_WORLD | OF_EVENT | OF_LINES)
    of_world = {name: parts.pop(name) for name in OF_WORLD if name in parts}
    events = (parts, *(read_parts(text, OF_EVENT | OF_LINES) for text in later))
    return World(**of_world, events=tuple(map(read_event, events)))


def parse(line: str) -> World:
    world = read(line)
    if not is_possible(world):
        others = " or ".join(f"`{changes}`" for changes in nearest_possible(world))
        raise ValueError(f"`{world}`: these parts do not go together" + f"; they would with {others}" * bool(others))
    return world


def pick(dice: random.Random, choices: Choices, count: int = 1) -> list[dict[str, str]]:
    columns = [dice.choices(list(weights), list(weights.values()), k=count) for weights in choices.values()]
    return [dict(zip(choices, row, strict=True)) for row in zip(*columns, strict=True)]


def with_possible_traits(world: World) -> World:
    possible = [name for name in world.traits if TRAITS[name].needs(world)]
    return world if possible == world.traits else replace(world, machines=",".join(possible) or "alike")


def candidates(dice: random.Random, origin: str) -> list[World]:
    worlds = (World(**parts, events=()) for parts in pick(dice, OF_WORLD | {"origin": {origin: 1}}, CANDIDATES))
    worlds = (world if HABITS[world.habit].needs(world) else replace(world, habit="none") for world in worlds)
    return list(filter(can_be_built, map(with_possible_traits, worlds)))


def meeting(name: str, worlds: list[World]) -> World | None:
    """The first of these worlds of one origin in which a seed can have this event."""
    kind = KINDS[name]
    if not worlds or name not in (ORIGINS[worlds[0].origin].events or KINDS):
        return None
    events = read(kind.drawn_as.format(name)).events
    return next(filter(is_possible, (replace(world, events=events) for world in worlds if kind.needs(world))), None)


def with_details(dice: random.Random, world: World) -> World:
    """They go to the last event, unless that has its own."""
    *earlier, last = world.events
    for details in pick(dice, {name: OF_EVENT[name] for name in DETAILS}, 200) if last == Event(last.event) else []:
        if is_seconds(details["killed"]):
            details["killed"] = f"{dice.uniform(0.5, 4):.1f}s"
        if is_possible(detailed := replace(world, events=(*earlier, replace(last, **details)))):
            return detailed
    return world


def draw(seed: int) -> World:
    """Draws the origin and the event only once, so that their demands on other parts do not make them rarer."""
    dice = random.Random(seed)
    worlds: list[World] = []
    while not worlds:
        worlds = candidates(dice, pick(dice, OF_WORLD)[0]["origin"])
    while not (world := meeting(pick(dice, OF_EVENT)[0]["event"], worlds)):
        pass
    return with_details(dice, world)


def simpler(world: World) -> Iterator[World]:
    """The worlds that have less than this one. The boldest guesses come first, since each costs a run."""
    *earlier, last = world.events
    guesses = [
        World(events=(replace(last, on="one"),)),
        World(size=world.size, events=(last,)),
        replace(world, events=(last,)),
    ]
    guesses += [replace(world, events=(*earlier[:at], *earlier[at + 1 :], last)) for at in range(len(earlier))]
    guesses += [world.changed({name: getattr(World(), name)}) for name in OF_WORLD]
    guesses += [replace(world, size=min(world.size, "3"))]
    plainer = (
        {"on": "one"},
        {"killed": "never"},
        {"via": "command"},
        {"tries": "nothing", "says": ""},
        {"rest": "", "also": ""},
    )
    for event in Event(), *(replace(last, **parts) for parts in plainer):
        guesses.append(replace(world, events=(*earlier, event)))
    return (guess for guess in guesses if guess != world and is_possible(guess))
