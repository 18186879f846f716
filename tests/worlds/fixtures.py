"""Records what the hosts of a world report, beside what their owner knows. `crates/etcd/doctor/tests/worlds.rs` compares the two."""

import json
import re

from hosts import Site
from lab import ROOT, must

FOLDER = ROOT / "crates/etcd/doctor/tests/worlds"


def record(site: Site, host: str, event: str) -> None:
    printed = must(site.lab.shell(f"quorate run all -i {host}, -b{site.login} -m etcd_survey -a gather=members"))
    report = json.JSONDecoder().raw_decode(printed, printed.index("{"))[0]["survey"]
    paths = set(re.findall(r'--config-file(?:=|", ")([^"\\ ]+)', json.dumps(report)))
    fixture = {
        "world": str(site.world),
        "expected": {"data": site.layout.data, "peer": site.peer_url(host), "client": site.url(host)},
        "files": {path: site.run([host], f"cat {path}") for path in sorted(paths)},
        "report": report,
    }
    FOLDER.mkdir(parents=True, exist_ok=True)
    lines = ",\n".join(f'  "{name}": {json.dumps(value)}' for name, value in fixture.items())
    (FOLDER / f"{site.world.origin}-{event}.json").write_text(f"{{\n{lines}\n}}\n")
