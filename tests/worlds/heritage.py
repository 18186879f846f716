"""What existed before a command has to stay what it was, also within the areas that the command may change.

In: the whole states before and after a command, and Quorate's records on the controller. Out: a sentence for each loss.
Not here: the areas (`rights.py`), and the meaning of units, which is compared for a whole event (`witness.units`).
"""

import os
import re
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from hosts import Site
from witness import Picture

SNAPSHOT = r".*Z\.db(\.gz)?(\.age|\.vault)?"
JOURNAL = r".*\.(run|decisions)"
# Nothing can bring these back.
SECRET = r".*/(ca(\.replaced[.0-9]*)?\.key|secrets/[^/]+|keys\.vault)"
VIP_MANAGER = "/etc/default/vip-manager.yml"
Rights = tuple[str, str, int]  # owner, group and mode
OPEN, CLOSED = ("0", "0", 0o644), ("0", "0", 0o600)
# The commands that ask for another key of the CA.
NEW_CA = r"renew .*--ca\b|etcd_cert=ca(_issue|_drop)?\b"
# A command may write them anew, but must not drop them.
NOTE = r".*/identity/.*\.json|.*Z\.db.*\.json"
# On hosts: the copies of files that Quorate has edited, the members' own snapshots, and what a member remembers.
KEPT_ON_HOSTS = rf".*\.before-[\w.-]+|/var/backups/{SNAPSHOT}"
MARKS = "/etc/etcd/quorate.json"
DEFAULT_KEEP = 14


@dataclass(frozen=True)
class Record:
    content: str
    size: int
    mode: int


Records = dict[str, Record]


def records(site: Site) -> Records:
    """On the controller."""
    found = {}
    for folder, _, names in os.walk(site.lab.work):
        for path in (os.path.join(folder, name) for name in names):
            if re.fullmatch("|".join((SNAPSHOT, JOURNAL, SECRET, NOTE)), path):
                try:
                    data, mode = Path(path).read_bytes(), stat.S_IMODE(os.stat(path).st_mode)
                except OSError:
                    continue
                found[path] = Record(sha256(data).hexdigest(), len(data), mode)
    return found


def lost_records(command: str, before: Records, after: Records) -> Iterator[str]:
    contents = {record.content for record in after.values()}
    asked = re.search(r"(?:etcd_backup_keep=|--keep )(\d+)", command)
    snapshots = sorted((path for path in before | after if re.fullmatch(SNAPSHOT, path)), key=os.path.basename)
    expired = snapshots[: -int(asked[1]) if asked else -DEFAULT_KEEP]

    for path, old in before.items():
        name, new = os.path.basename(path), after.get(path)
        if new and new.mode & ~old.mode:
            yield f"widened the mode of {name}"
        if new and new.content == old.content or any(path.startswith(snapshot) for snapshot in expired):
            continue

        if re.fullmatch(NOTE, path) or name == "ca.key" and re.search(NEW_CA, command):
            is_kept = new is not None
        elif re.fullmatch(JOURNAL, path):
            is_kept = new is not None and new.size > old.size and "--resume" in command
        else:
            is_kept = old.content in contents
        if not is_kept:
            yield f"{'changed' if new else 'deleted'} the earlier {name}"


def lost_on_hosts(before: Picture, after: Picture, may_purge: bool) -> Iterator[str]:
    """A copy may get another name."""
    hosts, kept = {host for host, _ in after}, set(after.values())
    for (host, path), old in before.items():
        if host not in hosts or may_purge and (host, "/etc/etcd/etcd.conf") not in after:
            continue
        if re.fullmatch(KEPT_ON_HOSTS, path) and old not in kept and not (may_purge and "/member" in path):
            yield f"lost the earlier {path} ({host})"
        if path == MARKS and (host, path) not in after:
            yield f"deleted {path} ({host})"


def rights_of(state: str) -> Rights | None:
    """The owner, the group and the mode in the state of a file; None for a link, a process or a key."""
    found = re.match(r"(\d+) (\d+) ([0-7]{5,6})\b", state)
    return (found[1], found[2], stat.S_IMODE(int(found[3], 8))) if found else None


def has_password(site: Site, host: str) -> bool:
    return site.lab.on(host, f"grep -q ^etcd-password {VIP_MANAGER}").returncode == 0


def follows_its_password(site: Site, host: str, path: str, old: Rights, new: Rights) -> bool:
    """Quorate's file for vip-manager is closed to others exactly while it has a password."""
    if path != VIP_MANAGER:
        return False
    return (old, new) == ((OPEN, CLOSED) if has_password(site, host) else (CLOSED, OPEN))


def changed_rights(site: Site, before: Picture, after: Picture, exempt: re.Pattern[str]) -> Iterator[str]:
    """Each file keeps its owner, group and mode. A new key or store is closed to others."""
    for (host, path), state in after.items():
        new, old = rights_of(state), rights_of(before.get((host, path), ""))
        if not new or new == old or exempt.fullmatch(path):
            continue
        if old and follows_its_password(site, host, path, old, new):
            continue
        if old:
            yield f"changed the owner, group and mode of {path} ({host}) from {shown(old)} to {shown(new)}"
        elif new[2] & stat.S_IRWXO and re.search(r"/etc/etcd/[^/]*\.key$|/member(/snap/db)?$", path):
            yield f"left {path} ({host}) open to all users"


def shown(rights: Rights) -> str:
    return f"{rights[0]} {rights[1]} {rights[2]:o}"
