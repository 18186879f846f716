"""Saves what the hosts of a world report after its last event, for `crates/etcd/doctor/tests/worlds.rs`."""

import json
import re
from typing import Any

from hosts import Site
from lab import ROOT, must
from person import Operator

FOLDER = ROOT / "crates/etcd/doctor/tests/worlds"
LOG_LINES = 15
COMPACT = (",", ":")
# The series of etcd itself that doctor's rules read. All others would make a fixture much larger.
METRICS = r"etcd_(disk_(wal_fsync|backend_commit)_dur|server_(quota|slow|proposals_failed|heartbeat)|network_client_grpc_sent|\w+compact_revision)"


def discovery(site: Site, host: str) -> dict[str, Any]:
    """What a host has of etcd, beside what its owner knows."""
    printed = must(site.lab.shell(f"quorate run all -i {host}, -b{site.login} -m etcd_survey -a gather=members"))
    report = json.JSONDecoder().raw_decode(printed, printed.index("{"))[0]["survey"]
    paths = set(re.findall(r'--config-file(?:=|", ")([^"\\ ]+)', json.dumps(report)))
    return {
        "member": {"data": site.layout.data, "peer": site.peer_url(host), "client": site.url(host)},
        "files": {path: site.run([host], f"cat {path}") for path in sorted(paths)},
        "report": report,
    }


def diagnosis(site: Site, operator: Operator) -> dict[str, Any]:
    """All that doctor has collected, and the first finding that it has made of that."""
    printed = site.lab.shell(f"{operator.examination()} --json --readings ../fixture.json").stdout
    cluster = json.loads((site.lab.work / "fixture.json").read_text().splitlines()[0])["cluster"]
    for state in (member["state"] for member in cluster["members"]):
        state["log"] = [line for line in state["log"][:-LOG_LINES] if "ready to serve" in line["text"]] + state["log"][
            -LOG_LINES:
        ]
    for window in filter(None, (member["metrics"] for member in cluster["members"])):
        for moment in window.keys() & {"before", "after"}:
            window[moment] = {name: value for name, value in window[moment].items() if re.match(METRICS, name)}
    first = json.loads(printed)["clusters"][0]["findings"][:1]
    return {
        "finds": [{name: finding[name] for name in ("code", "hosts", "command")} for finding in first],
        "cluster": cluster,
    }


def record(site: Site, operator: Operator, event: str) -> None:
    host = next(host for host in reversed(site.hosts) if site.lab.on(host, "true").returncode == 0)
    fixture = {"world": str(site.world)} | diagnosis(site, operator) | discovery(site, host)
    lines = ",\n".join(f'  "{name}": {json.dumps(value, separators=COMPACT)}' for name, value in fixture.items())
    FOLDER.mkdir(parents=True, exist_ok=True)
    (FOLDER / f"{site.world.origin}-{event}.json").write_text(
        f"{{\n{lines}\n}}\n".replace(str(site.lab.work), "/controller")
    )
