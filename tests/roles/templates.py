"""Renders each shipped template with awkward values, and reads the result with PyYAML, systemd or sh: each value stays that value.

The values are all pairs of PIECES. A variable gets them as far as the roles accept them. tests/roles/templates runs this.
"""

import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

ROLES = Path(__file__).resolve().parents[2] / "roles"
PIECES = ["", "a", " ", "#", ":", "'", '"', "\\", "%d", "$HOME", "`", ";", "*", "[a]", "{{ x }}", ",", "&", "ü", "🐘", "\n", "\x7f"]
WORDS = ["1.10", "1e3", "0x1f", "010", "1_0", "y", "no", "null", "~", "2027-13-45", "1:30", "- a", "!a", "k9 #x", "a#b: c"]
TEXTS = sorted({one + other for one, other in itertools.product(PIECES, repeat=2)} - {""}) + WORDS
LINES = [text for text in TEXTS if text.isprintable()]
NAMES = [text for text in TEXTS if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]*", text)]
URLS = ["https://[fd00::1]:2379", "https://10.0.0.1:2379"]
# Text for people, and copies of one value.
WITHOUT_FORMAT = {"etcd-destroy.txt.j2", "ca.crt.j2", "endpoints.j2"}

Vars = dict[str, Any]
Pairs = Iterator[tuple[Any, Any]]


@dataclass
class Template:
    """`compare` gets what `parse` has read and the variables, and yields each value that was read with the one that was meant."""

    name: str
    values: list[str]
    variables: Callable[[str], Vars]
    parse: Callable[[list[Path]], list[Any]]
    compare: Callable[[Any, Vars], Pairs]


def by_yaml(files: list[Path]) -> list[Any]:
    return [yaml.load(file.read_bytes(), getattr(yaml, "CSafeLoader", yaml.SafeLoader)) for file in files]


def by_sh(files: list[Path]) -> list[dict[str, str]]:
    """The environment after each file."""
    printed = [subprocess.check_output(["sh", "-c", '. "$1"; env -0', "sh", file], text=True) for file in files]
    return [dict(entry.split("=", 1) for entry in text.split("\0") if entry) for text in printed]


def by_systemd(files: list[Path]) -> list[str]:
    """systemd's own description of each unit."""
    command = ["systemd-analyze", "verify", "--man=no", *files]
    done = subprocess.run(command, env=os.environ | {"SYSTEMD_LOG_LEVEL": "debug"}, capture_output=True, text=True, check=False)
    units = {text.split(":", 1)[0]: text for text in done.stdout.split("-> Unit ")}
    return [units.get(file.name, "") for file in files]


def setting(unit: str, name: str) -> list[str]:
    return re.findall(rf"(?m)^\s*{name}: (.*?)(?: \([a-z-]+\))?$", unit)


def commands(unit: str, name: str) -> list[list[str]]:
    """The words of each command. systemd prints them for a shell, and before it has put in its variables."""
    section = re.search(rf"-> {name}:\n((?:\s*Command Line: .*\n)+)", unit)
    found = []
    for line in setting(section[1] if section else "", "Command Line"):
        words = [re.sub(r"\\(.)", r"\1", quoted) or bare for quoted, bare in re.findall(r'"((?:\\.|[^"\\])*)"|(\S+)', line)]
        found.append([re.sub(r"\$(\$|\w+)", lambda it: "$" * (it[1] == "$"), word) for word in words])
    return found


def member(text: str) -> Vars:
    name = NAMES[len(text.encode()) % len(NAMES)] if text not in NAMES else text
    path = f"/data/{text}x" if text.isprintable() else "/data/etcd"
    return {
        "etcd_cluster": name,
        "etcd_me": {"name": name, "endpoint": URLS[0], "address": "fd00::1"},
        "etcd_data": path,
        "etcd_wal": f"{path}-log/wal",
        "etcd_top": path,
        "etcd_client_ca": f"{path}/ca.crt",
        "etcd_log_outputs": [text],
        "etcd_extra_config": {"discovery-srv": text},
        "etcd_only_flags": [f"--name={text}"],
        "etcd_endpoints": URLS,
        "etcd_listen_urls": {"client": URLS, "peer": URLS},
        "etcd_runner": {"is_unit": True, "is_process": True},
        "etcd_setup": {"is_new_cluster": True, "token": text},
        "etcd_program": "/bin/true",
        "etcd_joining": True,
        **dict.fromkeys(["etcd_advertised", "etcd_announced", "etcd_listed", "etcd_quota_bytes", "etcd_fingerprint"], "1"),
        **dict.fromkeys(["etcd_corruption_checks", "etcd_keeps_logins", "etcd_lacks_client_ca", "etcd_contained"], False),
    }


def etcd_conf(read: Any, given: Vars) -> Pairs:
    yield read["name"], given["etcd_me"]["name"]
    yield [read["data-dir"], read["wal-dir"]], [given["etcd_data"], given["etcd_wal"]]
    yield read["initial-cluster-token"], given["etcd_setup"]["token"]
    yield read["listen-client-urls"], ",".join(URLS)
    yield read["client-transport-security"]["trusted-ca-file"], given["etcd_client_ca"]
    yield read["peer-transport-security"]["key-file"], given["etcd_top"] + "/etc/etcd/server.key"
    yield [read["discovery-srv"]], given["etcd_log_outputs"]
    yield read["log-outputs"], given["etcd_log_outputs"]


def etcd_unit(read: str, given: Vars) -> Pairs:
    data, log = given["etcd_data"], given["etcd_wal"]
    yield {data, log} - set(setting(read, "RequiresMountsFor")), set()
    yield setting(read, "ReadWritePaths"), [data]
    yield commands(read, "ExecStart")[0][-1:], given["etcd_only_flags"]

    # `ls` shows its arguments and fails, as for a member that has lost its data.
    stand_ins = "ls() { printf '%s\\n' \"$@\" >&3; false; }; grep() { :; }; echo() { printf %s \"$1\"; }; exec 3>&1; "
    script = commands(read, "ExecStartPre")[0][-1]
    done = subprocess.run(["sh", "-c", stand_ins + script], capture_output=True, text=True, check=False)
    yield done.stdout.splitlines(), [f"{data}/member/snap", f"{log}/*.wal"]
    yield f"gone from {data}, so" in done.stderr, True


def log_addition(read: str, given: Vars) -> Pairs:
    yield f"chown etcd {given['etcd_wal'].removesuffix('/wal')};" in commands(read, "ExecStartPre")[0][-1], True


def as_service(files: list[Path]) -> list[str]:
    """systemd's description of a unit that has only this addition."""
    units = [file.with_suffix(".service") for file in files]
    for file, unit in zip(files, units, strict=True):
        unit.write_text(file.read_text() + "ExecStart=/bin/true\n")
    return by_systemd(units)


def instance(text: str) -> Vars:
    line = text if text.isprintable() else "pg"
    return {
        **dict.fromkeys(["pg_cluster", "pg_name", "pg_namespace", "pg_keys", "pg_vip_interface"], line),
        **dict.fromkeys(["pg_etcd_user", "pg_etcd_password", "pg_superuser_password", "pg_replication_password"], text),
        "pg_api_password": text,
        "pg_hosts": ["a", "b"],
        "pg_data": f"/data/{text}",
        "pg_parameters": {"search_path": text},
        "pg_client_networks": [line],
        "pg_found": {},
        "pg_dialled": "db.example.test",
        "pg_vip_address": "fd00::2/64",
        "pg_etcd_endpoints": ["[fd00::1]:2379"],
        **dict.fromkeys(["pg_etcd_tls", "pg_etcd_logs_in", "pg_etcd_has_learner"], True),
        **dict.fromkeys(["pg_bin", "pg_home"], "/usr"),
    }


def patroni_conf(read: Any, given: Vars) -> Pairs:
    postgres = read["postgresql"]
    yield [read["scope"], read["namespace"], read["name"]], [given["pg_cluster"]] * 3
    yield read["etcd3"]["hosts"], given["pg_etcd_endpoints"]
    yield [read["etcd3"]["username"], read["etcd3"]["password"]], [given["pg_etcd_password"]] * 2
    yield [login["password"] for login in postgres["authentication"].values()], [given["pg_etcd_password"]] * 2
    yield read["restapi"]["authentication"]["password"], given["pg_api_password"]
    yield read["bootstrap"]["dcs"]["synchronous_mode"], True
    yield read["bootstrap"]["dcs"]["postgresql"]["parameters"], given["pg_parameters"]
    yield postgres["data_dir"], given["pg_data"]
    yield postgres["pg_hba"][-1], f"host all all {given['pg_client_networks'][0]} scram-sha-256"


def vip_conf(read: Any, given: Vars) -> Pairs:
    yield [read["ip"], read["netmask"], read["interface"]], ["fd00::2", 64, given["pg_vip_interface"]]
    yield [read["trigger-key"], read["trigger-value"]], [given["pg_keys"] + "leader", given["pg_name"]]
    yield [read["etcd-user"], read["etcd-password"]], [given["pg_etcd_password"]] * 2
    yield read["dcs-endpoints"], URLS[:1]


def vip_unit(read: str, given: Vars) -> Pairs:
    """The line after the description is still there."""
    yield "network-online.target" in setting(read, "Wants"), True


def recheck(text: str) -> Vars:
    return {"pg_data": f"/data/{text}x"}


def recheck_unit(read: str, given: Vars) -> Pairs:
    yield setting(read, "WorkingDirectory"), [given["pg_data"]]


def recheck_path(read: str, given: Vars) -> Pairs:
    yield setting(read, "PathChanged"), [given["pg_data"] + "/standby.signal"]


def target(read: Any, given: Vars) -> Pairs:
    name = given["etcd_cluster"]
    yield read, [{"targets": ["[fd00::1]:2379"], "labels": {"__scheme__": "https", "cls": name, "ins": name, "ip": "fd00::1"}}]


def etcdctl(read: dict[str, str], given: Vars) -> Pairs:
    yield read["ETCDCTL_ENDPOINTS"], ",".join(URLS)
    yield read["ETCDCTL_KEY"], given["etcd_top"] + "/etc/etcd/client.key"


def application(text: str) -> Vars:
    return member(text) | {"etcd_app_now": {"name": text, "has_password": False}, "etcd_apps_planned": {"endpoints": URLS}}


def backup(text: str) -> Vars:
    return {
        "etcd_backup_place": {"stdout_lines": ["root", f"/srv/{text}x", "/bin/true"]},
        "etcd_backup_words": ["-i", f"{text}.yml"],
        "etcd_backup_inventory": f"{text}.yml",
        "etcd_backup_schedule": "daily",
        "etcd_backup_timeout": 60,
        "etcd_backup_options": "",
        **dict.fromkeys(["etcd_backup_defrag", "etcd_backup_renew"], False),
    }


def backup_unit(read: str, given: Vars) -> Pairs:
    yield setting(read, "WorkingDirectory"), given["etcd_backup_place"]["stdout_lines"][1:2]
    yield commands(read, "ExecStart")[0][-2:], given["etcd_backup_words"]


def rke(text: str) -> Vars:
    return member(text) | {"etcd_tls": False, "etcd_client_rke_path": f"/{text}"}


TEMPLATES = [
    Template("etcd.conf.j2", TEXTS, member, by_yaml, etcd_conf),
    Template("etcd.service.j2", LINES, member, by_systemd, etcd_unit),
    Template("log.conf.j2", NAMES, member, as_service, log_addition),
    Template("etcdctl.sh.j2", LINES[::5], member, by_sh, etcdctl),
    Template("target.yml.j2", NAMES, member, by_yaml, target),
    Template("patroni.yml.j2", TEXTS, instance, by_yaml, patroni_conf),
    Template("vip-manager.yml.j2", TEXTS, instance, by_yaml, vip_conf),
    Template("vip-manager.service.j2", LINES, instance, by_systemd, vip_unit),
    Template("vip-manager-recheck.service.j2", LINES, recheck, by_systemd, recheck_unit),
    Template("vip-manager-recheck.path.j2", LINES, recheck, by_systemd, recheck_path),
    Template("env.sh.j2", NAMES, application, by_sh, lambda read, _: iter([(read["ETCDCTL_ENDPOINTS"], ",".join(URLS))])),
    Template("etcd-backup.service.j2", LINES, backup, by_systemd, backup_unit),
    Template("etcd-backup.timer.j2", LINES, backup, by_systemd, lambda read, _: iter([("OnCalendar" in read, True)])),
    Template("rke.yml.j2", NAMES, rke, by_yaml, lambda read, _: iter([(read["services"]["etcd"]["external_urls"], URLS)])),
]


def render(quorate: str, template: Template, source: Path, folder: Path) -> list[Path]:
    """The values come from a file that a lookup reads, so that they are no templates."""
    (folder / "values.json").write_text(json.dumps([template.variables(text) for text in template.values]))
    defaults = [str(ROLES / role / "defaults/main.yml") for role in ("etcd", "patroni")]
    script = (
        "{% set all = [] %}{% for given in lookup('file', 'values.json') | from_json %}"
        f"{{% set _ = all.append(lookup('template', '{source}', template_vars=given)) %}}"
        "{% endfor %}{{ all | to_json }}"
    )
    task = {"copy": {"content": script, "dest": str(folder / "texts.json")}}
    play = {"hosts": "localhost", "gather_facts": False, "vars_files": defaults, "tasks": [task]}
    (folder / "play.yml").write_text(json.dumps([play]))
    environment = os.environ | {"XDG_STATE_HOME": str(folder)}
    done = subprocess.run([quorate, "play", "play.yml"], cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{template.name}: {done.stdout}{done.stderr}"

    texts = json.loads((folder / "texts.json").read_text())
    assert len(texts) == len(template.values), f"{template.name} reads a variable that its row in TEMPLATES lacks"

    files = []
    for number, text in enumerate(texts):
        files.append(folder / f"n{number}-{template.name.removesuffix('.j2')}")
        files[-1].write_text(text)
    return files


def faults(template: Template, files: list[Path]) -> Iterator[str]:
    for text, read in zip(template.values, template.parse(files), strict=True):
        try:
            for found, meant in template.compare(read, template.variables(text)):
                if found != meant:
                    yield f"{template.name} with {text!r}: {found!r} instead of {meant!r}"
        except (LookupError, TypeError) as error:
            yield f"{template.name} with {text!r}: {error!r}"


def main(quorate: str) -> int:
    sources = {path.name: path for path in ROLES.glob("*/templates/*")}
    untested = sources.keys() - WITHOUT_FORMAT - {template.name for template in TEMPLATES}
    found = [f"{name} needs a row in TEMPLATES" for name in untested]

    for template in TEMPLATES:
        with tempfile.TemporaryDirectory() as folder:
            files = render(quorate, template, sources[template.name], Path(folder))
            found += itertools.islice(faults(template, files), 8)
    print("\n".join(found))
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
