"""The owner's edits of the inventory."""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager

from hosts import Site
from world import Ending


def edit_inventory(site: Site, pattern: str, replacement: str) -> None:
    file = site.lab.project / site.inventory
    text, count = re.subn(pattern, replacement, file.read_text(), count=1, flags=re.MULTILINE)
    if not count:
        raise Ending("not built", f"the inventory lacks `{pattern}`:\n{text}")
    file.write_text(text)


@contextmanager
def edited(site: Site, pattern: str, replacement: str) -> Iterator[None]:
    """The inventory has this change for a while."""
    file = site.lab.project / site.inventory
    before = file.read_text()
    edit_inventory(site, pattern, replacement)
    try:
        yield
    finally:
        file.write_text(before)


def set_variables(site: Site, of: str = "etcd", /, **values: object) -> None:
    """Of a group or a host, in a file beside the inventory. `None` deletes one."""
    file = (
        (site.lab.project / site.inventory).parent
        / ("host_vars" if of in site.lab.machines else "group_vars")
        / of
        / "owner.yml"
    )
    values = (json.loads(file.read_text()) if file.exists() else {}) | values
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps({name: value for name, value in values.items() if value is not None}))


def line_of(host: str) -> str:
    return rf"""^( +)["']?{re.escape(host)}["']?: .*etcd_seq.*\n"""
