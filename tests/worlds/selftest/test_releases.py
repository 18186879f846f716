"""The scripts that get etcd's releases and look for newer ones, without a network."""

import os
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

from lab import HERE, ROOT

TABLE = tomllib.loads((ROOT / "releases.toml").read_text())
ETCD = list(TABLE["etcd"]["releases"])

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

    def releases(self, *count, **variables):
        variables = os.environ | {"PATH": f"{self.work}:{os.environ['PATH']}", "QUORATE_ETCD_RELEASES": ""} | variables
        return subprocess.run(
            [HERE / "releases", self.work / "got", *count], env=variables, capture_output=True, text=True
        )

    def test_it_gets_all_three(self):
        self.assertEqual(self.releases(ARCHIVE="whole").stdout, f"{self.work}/got\n")
        self.assertEqual(sorted(folder.name[:4] for folder in (self.work / "got").iterdir()), ["v3.5", "v3.6", "v3.7"])

    def test_a_damaged_archive_fails(self):
        self.assertEqual(self.releases(ARCHIVE="cut").returncode, 1)

    def test_a_given_folder_is_not_filled(self):
        result = self.releases(ARCHIVE="whole", QUORATE_ETCD_RELEASES=str(self.work / "given"))
        self.assertEqual((result.returncode, (self.work / "given").exists()), (1, False))
        self.assertIn("lacks etcd-v3.5", result.stderr)

    def test_the_gate_needs_only_the_newest(self):
        self.assertEqual(self.releases("1", ARCHIVE="whole").returncode, 0)
        self.assertEqual([folder.name for folder in (self.work / "got").iterdir()], [f"v{ETCD[-1]}"])


class NewerReleases(unittest.TestCase):
    """The script of the weekly workflow, with a forge in a folder."""

    def setUp(self):
        self.forge = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tag("etcd-io/etcd", *ETCD, "3.4.99", "3.8.0-rc.1")
        self.tag("patroni/patroni", TABLE["patroni"]["newest"], "4.1.99")
        self.tag("cybertec-postgresql/vip-manager", TABLE["vip-manager"]["newest"])
        for release, sums in TABLE["etcd"]["releases"].items():
            self.sums(release).parent.mkdir(parents=True)
            lines = (f"{digest}  etcd-v{release}-linux-{machine}.tar.gz\n" for machine, digest in sums.items())
            self.sums(release).write_text("".join(lines))

    def sums(self, release):
        return self.forge / f"etcd-io/etcd/releases/download/v{release}/SHA256SUMS"

    def tag(self, repository, *releases):
        script = 'git init -q "$0"; cd "$0"; blob=$(git hash-object -w --stdin </dev/null); for it; do git tag v$it $blob; done'
        subprocess.run(["sh", "-ec", script, self.forge / repository, *releases], check=True)

    def complaints(self):
        result = subprocess.run([ROOT / "tests/newer-releases", self.forge.as_uri()], capture_output=True, text=True)
        self.assertEqual(result.returncode, bool(result.stderr), result.stderr)
        return result.stderr.splitlines()[:-1]

    def test_only_newer_releases_and_other_checksums_fail(self):
        self.assertEqual(self.complaints(), [])
        self.tag("etcd-io/etcd", "3.5.99", "3.99.0")
        self.tag("patroni/patroni", "99.0.0")
        self.tag("cybertec-postgresql/vip-manager", "99.0.0")
        self.sums(ETCD[0]).write_text(self.sums(ETCD[0]).read_text().replace("arm64", "s390x"))
        self.assertEqual(
            self.complaints(),
            [
                "etcd-io/etcd has released 3.5.99",
                "etcd-io/etcd has released 3.99.0",
                "patroni/patroni has released 99.0.0",
                "cybertec-postgresql/vip-manager has released 99.0.0",
                f"etcd {ETCD[0]} for arm64 has another checksum",
            ],
        )
