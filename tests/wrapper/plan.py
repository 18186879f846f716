"""Which check runs against which release of Patroni."""

import importlib.machinery
import importlib.util
import tomllib
from pathlib import Path
from typing import Any, Literal, NamedTuple

HERE = Path(__file__).resolve().parent
WRAPPER = HERE.parents[1] / "roles/patroni/files/patroni"
LAST = "2.1.7 3.0.4 3.1.2 3.2.2 3.3.11 4.0.11 4.1.6 5.0.0"  # of each line on PyPI

# So the runs also test what the program knows.
FIXES = tomllib.loads((HERE.parents[1] / "releases.toml").read_text())["patroni"]["fixes"]


def first_fixed(correction: str) -> str:
    return " ".join(FIXES[correction]["since"])


# The correction, its check, the releases that have the fault, and the first ones that do not.
# Beside the last of each line, there are those of Ubuntu 22.04 (2.1.3), Debian 12 (3.0.2) and Debian 13 (4.0.7).
TABLE = [
    ("retakes-leader", "frozen_primary", "2.1.3 2.1.7 3.0.2", first_fixed("retakes-leader")),
    ("forgets-synchronous-replica", "start_beside_primary", "2.1.7 3.0.2 3.0.4 3.1.1", first_fixed("forgets-synchronous-replica")),
    ("loses-login", "forgotten_token", "2.1.3 2.1.7 3.0.2 3.0.4 3.1.2 3.2.2 3.3.8 4.0.7 4.1.0", first_fixed("loses-login")),
    ("needs-first-endpoint", "first_endpoint_down", f"2.1.3 3.0.2 4.0.7 {LAST}", ""),
    ("takes-error-for-lost-lock", "stalled_disk", "2.1.3 3.0.2 3.3.9 4.0.7 4.0.8 4.1.2", first_fixed("takes-error-for-lost-lock")),
    ("takes-error-for-lost-lock", "bad_answers", f"3.0.2 4.0.7 {LAST}", ""),
    ("takes-error-for-lost-lock", "failsafe", "3.0.2 4.0.7 5.0.0", ""),
    ("records-replica-early", "busy_checkpointer", "3.0.2 3.0.4 3.1.2 3.2.2 3.3.11 4.0.11 4.1.6", first_fixed("records-replica-early")),
]


class Run(NamedTuple):
    correction: str
    check: str
    release: str
    # `without` has all other corrections, and has to show the fault. `unchanged` has none.
    mode: Literal["without", "with", "unchanged"]

    def __str__(self) -> str:
        return " ".join(self)


def numbers(release: str) -> tuple[int, ...]:
    return tuple(map(int, release.split(".")))


def plan(words: list[str]) -> list[Run]:
    runs = []
    for correction, check, faulty, fixed in TABLE:
        for release in faulty.split():
            runs += [Run(correction, check, release, "without"), Run(correction, check, release, "with")]
        runs += [Run(correction, check, release, "unchanged") for release in fixed.split()]
    return [run for run in runs if all(word in run for word in words)]


def load_wrapper() -> Any:
    loader = importlib.machinery.SourceFileLoader("wrapper", str(WRAPPER))
    spec = importlib.util.spec_from_file_location("wrapper", WRAPPER, loader=loader)
    assert spec
    module = importlib.util.module_from_spec(spec)
    loader.exec_module(module)
    return module
