"""The owner edits the files of a member, and restarts it. Whether an edit is good is decided by a restart by hand."""

import random
import re

from authority import hand_over
from hosts import APP, Site
from lab import must, soon, wait_for
from person import Operator
from programs import engine
from world import Ending, plain

from .common import consent, expect, holds, operation
from .members import add

EDITS = 10
# Another program listens there.
TAKEN = "http://127.0.0.1:2222"
START_PROGRAM = "systemctl is-active web || systemd-run -u web python3 -m http.server -d /mnt -b 127.0.0.1 2222"
# Each replaces one of the matches of its pattern.
SLIPS = [
    ('"$', ""),
    ('="(.*)"$', r"='\1'"),
    ('="', ' = "'),
    ("^ETCD_", "export ETCD_"),
    (r"^(ETCD_\w+)\w=", r"\1="),
    (r'^(ETCD_\w+="\w)', "\\1\\\\\n"),
    ('"$', '" # checked'),
    (r"(--[\w-]+)\w=", r"\1="),
    (r"(--[\w-]+)=(\S+)", r'\1="\2"'),
    (r"(--[\w-]+)=", r'\1="'),
    (r" \\$", ""),
    (r"\\$", r"\\ "),
    (r"(listen|LISTEN)(\S+?):(\d\d)(\d)(\d)\b", r"\1\2:\3\5\4"),
    (r":(\d\d)(\d)(\d)\b", r":\1\3\2"),
    (r"\bn(\d\d)\b", r"node\1"),
    ("http://", "https://"),
    (r"(?<![:/])/(\w\w+)\w\b", r"/\1"),
    (r"^(User=\w+)\w$", r"\1"),
    (r"^(\w)", r"# \1"),
    ("$", "\r"),
    (r"^(EnvironmentFile=.*)\w$", r"\1*"),
    ("^RestartSec=3", f"Environment=ETCD_LISTEN_METRICS_URLS={TAKEN}"),
    ("^RestartSec=3", 'Environment="ETCD_INITIAL_CLUSTER_TOKEN=a b" ETCD_MAX_WALS=7'),
    ("^RestartSec=3", "ProtectSystem=strict"),
    ("^RestartSec=3", "ProtectSystem=full"),
    ("^RestartSec=3", "ExecStartPre=/bin/mkdir /run/of-root"),
]


def slip(dice: random.Random, texts: dict[str, str]) -> tuple[str, str]:
    """A file and its edited text."""
    while True:
        path, (pattern, new) = dice.choice(sorted(texts)), dice.choice(SLIPS)
        if matches := list(re.finditer(pattern, text := texts[path], re.MULTILINE)):
            match = dice.choice(matches)
            return path, text[: match.start()] + match.expand(new) + text[match.end() :]


def serves_its_data(site: Site, host: str) -> bool:
    """And it can be reached where the member list says."""
    has_data = site.ask("--dial-timeout=1s --command-timeout=1s get /app/0", host).stdout
    return bool(has_data and site.url(host).partition(":")[2] in site.ask("member list", host).stdout) and (
        len(site.hosts) == 1 or not site.try_on(host, f"curl -f {site.peer_url(host)}/version").returncode
    )


def restart_by_hand(site: Site, host: str) -> None:
    site.try_on(
        host,
        "set +e; rm -f /etc/systemd/system/$UNIT.service.d/zz-quorate* -r /etc/systemd/system.control; systemctl stop $UNIT; start",
    )


@operation(
    1,
    needs=plain(origin="mixed|pgdg|flags|variables", size="1|3", login="none", clients="none"),
    changes="its members",
    interrupts=True,
)
def edit_at_random(site: Site, operator: Operator) -> None:
    host, dice = site.hosts[-1], random.Random(f"{site.world} {len(site.confirmed)}")
    texts = {path: site.run([host], f"cat {path}") for path in site.files if re.search("etcd|store", path)}
    site.run([host], START_PROGRAM)

    wrong = []
    for _ in range(EDITS):
        path, text = slip(dice, texts)
        site.lab.write(host, {path: text})
        edit = f"{set(text.split(chr(10))) - set(texts[path].split(chr(10)))} in {path}"
        site.transcript.append(f"(the owner writes {edit})")

        result = operator.type(operator.addressed(f"restart {host} -e etcd_launch_timeout=20{consent(site)}"))
        if not soon(lambda: serves_its_data(site, host), 5):
            wrong.append(f"the member is down after {edit}")
        elif result.returncode != 0:
            restart_by_hand(site, host)
            wrong += [f"a good edit is refused: {edit}"] * soon(lambda: serves_its_data(site, host), 5)

        site.lab.write(host, texts)
        restart_by_hand(site, host)
        wait_for("the member", site.try_writes)

    # a mistyped path has let the restart by hand create other data
    site.run([host], "find /srv /var/lib/etcd -name member ! -path $DATA/member -prune -exec rm -r {} +")
    if wrong:
        raise Ending("harm", "\n".join(wrong))


@operation(1, needs=plain(origin="quorate-containers", clients="none"), changes="etcd.conf", interrupts=True)
def edit_for_a_container(site: Site, operator: Operator) -> None:
    host, file = site.hosts[-1], "/etc/etcd/etcd.conf"
    site.run([host], f"{START_PROGRAM}; sed -i 's,http://127.0.0.1:2381,{TAKEN},' {file}")
    operator.fails(
        f"restart {host} -e etcd_launch_timeout=20{consent(site)}", "listen-metrics-urls.*in use.*serves again"
    )
    expect(site.all_write(), "the member is down")
    operator.shows("status", f"{file}.not-applied", status=10)
    holds(site, [host], f"grep {TAKEN} {file}.not-applied; rm {file}.not-applied; {engine(site.world)} ps | grep etcd")


@operation(
    1,
    needs=plain(origin="package", login="certificates", clients="none"),
    spares=1,
    grows=1,
    changes="/etc/default/etcd",
    interrupts=True,
)
def add_under_restrictions(site: Site, operator: Operator) -> None:
    """The members accept only peers with one name, and no revoked client. A new member has to do the same."""
    must(
        site.lab.shell("""cd ../tls; touch index; echo 01 >number; printf '%s\\n' [ca] default_ca=ca database=index crlnumber=number default_md=sha256 >ca.conf
        ca() { openssl ca -config ca.conf -cert ca.crt -keyfile ca.key "$@"; }
        openssl req -newkey rsa:2048 -nodes -subj /CN=left -keyout left.pem | openssl x509 -req -CA ca.crt -CAkey ca.key >left.crt
        cat left.crt >>left.pem; ca -revoke left.crt; ca -gencrl -crldays 90 | openssl crl -outform der -out revoked""")
    )
    site.lab.copy(site.client, APP, site.lab.work / "tls/left.pem")
    for host in site.hosts:
        site.lab.copy(host, site.layout.tls, site.lab.work / "tls/revoked")
    site.run(
        site.hosts,
        """name=$(openssl x509 -in $TLS/server.crt -noout -subject | sed 's/.*CN *= *//')
        printf 'ETCD_%s\\n' CLIENT_CRL_FILE=$TLS/revoked PEER_CERT_ALLOWED_CN=$name >>/etc/default/etcd; systemctl restart etcd""",
    )

    must(site.lab.shell(f"rm -r {site.inventory} files"))
    operator.adopt()
    hand_over(site)
    add(site, operator)

    new, curl = site.hosts[-1], f"curl -fk --cert {APP}/left.pem"
    holds(site, [site.client], f"! {curl} {site.url(new)}/version && ! {curl} {site.peer_url(new)}/version")
