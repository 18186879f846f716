"""Which changes to the file of a Patroni the verdict accepts."""

import unittest
from types import SimpleNamespace

from clients import has_only_completed_its_list, patroni_files

FILE = "/etc/patroni/patroni.yml"
ALIAS = "store.example:2379"
COMPLETE = (ALIAS, f"{ALIAS},db2:2379,db3:2379")


def accepts(*edits, clients="patroni-alias"):
    answers = {"echo /usr/lib/postgresql/*/bin": "/usr/lib/postgresql/15/bin"}
    site = SimpleNamespace(
        world=SimpleNamespace(clients=clients, has_tls=False, has_password=False),
        layout=SimpleNamespace(port=2379),
        hosts=["db1", "db2", "db3"],
        client="db1",
        scheme="http",
        name=str,
        run=lambda _hosts, command: answers[command],
    )
    text = patroni_files(site, "db1", "alias")[FILE]
    for old, new in edits:
        text = text.replace(old, new)
    answers[f"cat {FILE}"] = text
    return has_only_completed_its_list(site, "db1", FILE)


class CompletedList(unittest.TestCase):
    def test_the_other_members_may_be_added(self):
        self.assertTrue(accepts(COMPLETE))

    def test_the_list_has_exactly_the_alias_and_the_other_members(self):
        for edit in ((",db3:2379", ""), (ALIAS, "db1:2379"), ("db3:2379", "db3:2379,db4:2379")):
            with self.subTest(edit):
                self.assertFalse(accepts(COMPLETE, edit))

    def test_no_other_setting_may_change(self):
        self.assertFalse(accepts(COMPLETE, ("ttl: 30", "ttl: 60")))

    def test_a_patroni_that_knew_all_members_keeps_its_file(self):
        self.assertFalse(accepts(COMPLETE, clients="patroni"))
