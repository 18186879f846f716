"""What seeds draw, and that the files of lines can be read."""

import random
import re
import subprocess
import unittest
from collections import Counter
from unittest import mock

import choices
from choices import KINDS, OF_WORLD, candidates, draw, is_possible, meeting, parse, read
from lab import HERE
from origins import ORIGINS


class Seeds(unittest.TestCase):
    def test_each_event_has_a_weight_and_a_world(self):
        self.assertEqual([name for name, kind in KINDS.items() if not kind.weight], ["disk-busy"])
        self.assertTrue(all(origin.weight for origin in ORIGINS.values()))
        left, dice = set(KINDS), random.Random(1)
        # the same worlds on each machine
        with mock.patch.dict(OF_WORLD, release={"packaged": 2, "3.5": 4}):
            # the candidates of one seed may lack the world of the most demanding events
            for origin in 4 * sorted(ORIGINS, key=lambda name: -ORIGINS[name].weight):
                worlds = candidates(dice, origin) if left & set(ORIGINS[origin].events or KINDS) else []
                left = {name for name in left if not meeting(name, worlds)}
        self.assertEqual(left, set())

    def test_a_drawn_world_is_a_line_and_mostly_newer_than_the_package(self):
        with mock.patch.object(choices, "CANDIDATES", 300):
            worlds = [draw(seed) for seed in range(100)]
        self.assertEqual(worlds, [parse(str(world)) for world in worlds])
        releases = Counter(world.release for world in worlds)
        self.assertLess(releases["packaged"], len(worlds) / 2)
        self.assertEqual({world.age for world in worlds}, set(OF_WORLD["age"]))

    def test_all_lines_are_possible(self):
        result = subprocess.run(
            [HERE / "run", "--list", "lines.txt", "heavy.txt", "abandoned.txt", "defaults.txt"],
            capture_output=True,
            text=True,
        )
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_each_event_that_can_meet_the_defaults_has_a_line(self):
        listed = set(re.findall(r"(?:event|does)=(\S+)", (HERE / "defaults.txt").read_text()))
        shapes = [f"setup=defaults size={size} clients={kind}" for size in "13" for kind in ("none", "writer", "pgsql")]
        missing = {
            name
            for name, kind in KINDS.items()
            if name not in listed
            and any(is_possible(read(f"{shape} {kind.drawn_as.format(name)}")) for shape in shapes)
        }
        # the first does nothing, and the second would load the whole machine
        self.assertEqual(missing, {"none", "disk-busy"})
