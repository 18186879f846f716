"""The writer's own loop, with a script in the place of etcdctl."""

import os
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import writer
from lab import soon

# While `stall` exists, the machine stands still. While `outage` exists, only the cluster does.
ETCDCTL = """#!/bin/sh
while [ -e stall ]; do sleep 0.05; done
[ $1 = version ] || [ ! -e outage ] || exit 1
[ $1 != put ] || echo '"ClusterID" : 42'
[ $1 != get ] || [ -e forgets ] || echo x
[ "$2" != timetolive ] || [ ! -e expires ] || echo lease 7 already expired
"""
LIMIT = writer.ELECTION_TIMEOUTS


class Loop(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "etcdctl").write_text(ETCDCTL)
        (self.folder / "etcdctl").chmod(0o755)
        (self.folder / "pulse").touch()
        loop = (writer.LEASE + writer.LOOP).format(etcdctl="./etcdctl", app=".", seconds=0.05)
        process = subprocess.Popen(["bash", "-c", loop], cwd=self.folder, start_new_session=True)
        self.addCleanup(process.wait)
        self.addCleanup(os.killpg, process.pid, signal.SIGKILL)
        self.wait_for(lambda pulse: pulse.writes)

    def pulse(self):
        return writer.Pulse((self.folder / "pulse").read_text().split())

    def wait_for(self, holds):
        self.assertTrue(soon(lambda: holds(self.pulse()), 120), self.pulse())

    def test_an_outage_is_a_wait(self):
        (self.folder / "outage").touch()
        self.wait_for(lambda pulse: pulse.longest_wait > LIMIT)

    def test_a_stall_of_the_machine_is_none(self):
        (self.folder / "stall").touch()
        time.sleep(1.5)  # for thirty ticks
        (self.folder / "stall").unlink()
        before = self.pulse().writes
        self.wait_for(lambda pulse: pulse.writes > before + 2)
        self.assertLessEqual(self.pulse().longest_wait, LIMIT)

    def test_it_notes_keys_clusters_and_stale_reads(self):
        self.assertRegex((self.folder / "written").read_text(), r"^/app/at/\d+ 42\n")
        self.assertNotIn("stale", self.pulse().words)
        (self.folder / "forgets").touch()
        self.wait_for(lambda pulse: "stale" in pulse.words)

    def test_it_notes_the_end_of_its_lease(self):
        self.assertNotIn("expired", self.pulse().words)
        (self.folder / "expires").touch()
        self.wait_for(lambda pulse: "expired" in pulse.words)


class Counting(unittest.TestCase):
    def test_two_writers_wait_side_by_side(self):
        self.assertEqual(
            writer.Pulse(
                ["tick-1", "tick-1", "tick-1", "ok", "tick-1", "tick-2", "tick-1", "tick-2", "ok"]
            ).longest_wait,
            1,
        )
