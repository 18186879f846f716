"""The script that gets etcd's releases, with a script in the place of curl."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from lab import HERE

# Each archive has the text in ARCHIVE, and each list of sums expects `whole`.
CURL = """#!/bin/bash
file=${*: -2:1}; version=$(basename "${file%/*}"); mkdir -p "${file%/*}"
if [[ $file = *.gz ]]; then echo "$ARCHIVE"; else
  for arch in amd64 arm64; do echo whole | sha256sum | sed "s/-/etcd-$version-linux-$arch.tar.gz/"; done
fi >"$file"
"""


class Releases(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (self.work / "curl").write_text(CURL)
        (self.work / "curl").chmod(0o755)

    def releases(self, **variables):
        variables = os.environ | {"PATH": f"{self.work}:{os.environ['PATH']}", "QUORATE_ETCD_RELEASES": ""} | variables
        return subprocess.run([HERE / "releases", self.work / "got"], env=variables, capture_output=True, text=True)

    def test_it_gets_all_three(self):
        self.assertEqual(self.releases(ARCHIVE="whole").stdout, f"{self.work}/got\n")
        self.assertEqual(sorted(folder.name[:4] for folder in (self.work / "got").iterdir()), ["v3.5", "v3.6", "v3.7"])

    def test_a_damaged_archive_fails(self):
        self.assertEqual(self.releases(ARCHIVE="cut").returncode, 1)

    def test_a_given_folder_is_not_filled(self):
        result = self.releases(ARCHIVE="whole", QUORATE_ETCD_RELEASES=str(self.work / "given"))
        self.assertEqual((result.returncode, (self.work / "given").exists()), (1, False))
        self.assertIn("lacks etcd-v3.5", result.stderr)
