"""The owner's edits of the inventory."""

import re

from hosts import Site
from world import Ending


def edit_inventory(site: Site, pattern: str, replacement: str) -> None:
    file = site.lab.project / site.inventory
    text, count = re.subn(pattern, replacement, file.read_text(), count=1, flags=re.MULTILINE)
    if not count:
        raise Ending("not built", f"the inventory lacks `{pattern}`:\n{text}")
    file.write_text(text)


def line_of(host: str) -> str:
    return rf"""^( +)["']?{re.escape(host)}["']?: .*etcd_seq.*\n"""
