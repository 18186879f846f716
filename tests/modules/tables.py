"""The starting states and the options from which `run` generates the cases of each module.

`HERE` stands for an empty folder of the case, and `SOURCES` for a folder of the controller.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

Args = dict[str, Any]

TREE = (
    r"find . -type l -printf '%p -> %l\n' -o -type d -printf '%p %m %u:%g\n' -o -printf '%p %m %u:%g %n\n' | sort; "
    """find . -type f | sort | while read -r f; do echo "== $f"; cat -A "$f"; echo; done"""
)

# Times are fixed, since `unarchive` compares them.
SOURCES = r"""
echo same >file; echo '{{ "sa" ~ "me" }}' >t.j2; chmod 640 file t.j2
printf '#!/bin/sh\necho "$@" >>"$1/ran"\n' >script; printf '#!/bin/sh\nexit 3\n' >failing
mkdir -p top/sub; echo one >top/f; echo two >top/sub/g; chmod 750 top/sub/g; find top -exec touch -d '2020-01-01 12:00' {} +
tar --sort=name -czf a.tgz top; tar --sort=name -cf dot.tar -C top .; python3 -m zipfile -c a.zip top
"""


@dataclass(frozen=True)
class Table:
    module: str
    # shell lines that make a starting state, by name
    states: dict[str, str]
    # the arguments of all cases
    base: Args
    # dimensions: each value meets each state, and each value of the other dimensions
    options: list[list[Args]]
    # parameters that get the empty string, one in a case, with the first state and the arguments `usual`
    empty: str = ""
    usual: Args = field(default_factory=dict)
    # cases that are not crossed, mostly refusals
    single: Sequence[tuple[str, Args]] = ()
    # the keys of results that are compared, besides `changed`, `failed` and `skipped`
    keys: str = ""
    # rows of `differences.md`, each with the parts of a case's outcome that may differ
    intended: dict[str, Callable[[str, Args], Sequence[str]]] = field(default_factory=dict)
    # shell lines that run before all cases, before each state, and after each case
    once: str = ":"
    reset: str = ":"
    observe: str = TREE
    # a pattern for text that differs from run to run
    varying: str = "(?!)"
    needs_host: bool = False


def one_of(name: str, *values: Any) -> list[Args]:
    """A dimension: without the parameter, and with each of these values."""
    return [{}, *({name: value} for value in values)]


ATTRIBUTES = [{}, {"mode": "0600"}, {"owner": "daemon", "mode": "g+w"}]
ALL = ["check", "first", "second", "state"]
FILE_KEYS = "mode owner group state"

DESTINATIONS = {
    "other content": "echo other >f",
    "missing": "",
    "equal content": "echo same >f",
    "link to equal content": "echo same >target; ln -s target f",
    "link to other content": "echo other >target; ln -s target f",
    "broken link": "ln -s gone f",
    "hard link": "echo same >f; ln f second",
    "folder": "mkdir f",
}
REPLACING = [one_of("follow", True), one_of("force", False), one_of("backup", True), ATTRIBUTES]

COPY = Table(
    "copy",
    DESTINATIONS,
    {"dest": "HERE/f"},
    [[{"content": "same\n"}, {"src": "SOURCES/file"}, {"src": "SOURCES/file", "remote_src": True}], *REPLACING],
    empty="mode owner group validate checksum directory_mode attributes src",
    usual={"content": "same\n"},
    single=[
        ("link to equal content", {"content": "same\n", "mode": "0600"}),
        ("link to equal content", {"src": "SOURCES/file", "remote_src": True, "mode": "0600"}),
        ("other content", {"content": ""}),
        ("other content", {"content": "same\n", "validate": "false %s"}),
        ("other content", {"content": "same\n", "src": "SOURCES/file"}),
    ],
    keys=f"{FILE_KEYS} dest checksum backup_file",
    intended={"`copy` and `template` with an `owner` or a `group` that does not exist": lambda _, args: ["state"] * ("" in (args.get("owner"), args.get("group")))},
)

TEMPLATE = Table(
    "template",
    DESTINATIONS,
    {"dest": "HERE/f", "src": "SOURCES/t.j2"},
    [one_of("follow", True), one_of("force", False), one_of("mode", "preserve")],
    empty="mode validate output_encoding",
    single=[("link to equal content", {"mode": "0600"}), ("missing", {"state": "absent"})],
    keys=COPY.keys,
)

MODE_OF_A_LINK = {
    "`mode` for a link that is not followed, in check mode": lambda state, args: ["check"] * ("link" in state and "mode" in args)
}

FILE = Table(
    "file",
    {
        "file": "echo a >f",
        "missing": "",
        "folder": "mkdir -p f/sub; echo a >f/sub/g; ln -s ../target f/l",
        "link": "ln -s target f",
        "link to a folder": "mkdir d; echo a >d/g; ln -s d f",
        "broken link": "ln -s gone f",
    },
    {"path": "HERE/f"},
    [
        [
            *one_of("state", "absent", "file", "directory"),
            {"state": "directory", "recurse": True},
            {"state": "touch", "modification_time": "preserve", "access_time": "preserve"},
            {"state": "link", "src": "target"},
            {"state": "hard", "src": "HERE/target"},
        ],
        one_of("follow", False),
        one_of("force", True),
        ATTRIBUTES,
    ],
    empty="mode owner group src attributes modification_time",
    single=[("file", {"recurse": True}), ("missing", {"state": "link", "src": "gone"}), ("file", {"state": "file", "src": "target"})],
    keys=FILE_KEYS,
    intended=MODE_OF_A_LINK,
    reset="echo target >target",
)

TEXTS = {
    "once": r"printf 'top\na=1\nb=2\nend\n' >f",
    "twice": r"printf 'a=1\nb=2\na=3\nb=2\na=9\n' >f",
    "no last line break": r"printf 'b=2\na=1' >f",
    "link": r"printf 'a=1\r\nb=2\r\n' >target; ln -s target f",
    "missing": "",
}
PLACES = [{}, {"insertafter": "^b"}, {"insertbefore": "^b"}, {"insertbefore": "BOF"}]

LINEINFILE = Table(
    "lineinfile",
    TEXTS,
    {"path": "HERE/f", "line": "a=9"},
    [
        [{}, {"regexp": "^a="}, {"regexp": "^c="}, {"search_string": "a="}, {"regexp": "^(a)=", "backrefs": True, "line": r"\1=9"}],
        PLACES,
        [{}, {"create": True}, {"state": "absent"}],
        one_of("firstmatch", True),
        one_of("backup", True),
    ],
    empty="line regexp search_string insertafter insertbefore validate mode owner",
    single=[
        ("once", {"backrefs": True}),
        ("once", {"insertafter": "^a", "insertbefore": "^b"}),
        ("once", {"state": "absent", "regexp": ""}),
        ("once", {"state": "absent", "search_string": ""}),
    ],
    keys="msg found backup",
)

REPLACE = Table(
    "replace",
    TEXTS,
    {"path": "HERE/f", "regexp": r"^(a)=\d"},
    [one_of("replace", r"\1=9"), one_of("after", "b=2", ""), one_of("before", "a=9|end", ""), [{}, {"backup": True, "mode": "0600"}]],
    empty="regexp validate encoding mode",
    single=[
        ("twice", {"after": "b=2", "before": ""}),
        ("twice", {"after": "", "before": "b=2"}),
        ("once", {"replace": r"\2"}),
        ("once", {"validate": "false %s"}),
    ],
    keys="msg backup_file",
    intended=MODE_OF_A_LINK,
)

BLOCK = r"# BEGIN ANSIBLE MANAGED BLOCK\nold\n# END ANSIBLE MANAGED BLOCK\n"
BLOCKINFILE = Table(
    "blockinfile",
    {name: TEXTS[name] for name in ("once", "no last line break", "link", "missing")}
    | {
        "block": rf"printf 'a=1\n{BLOCK}b=2\n' >f",
        "block twice": rf"printf '{BLOCK}b=2\n{BLOCK}' >f",
        "only a beginning": r"printf '# BEGIN ANSIBLE MANAGED BLOCK\nb=2\n' >f",
    },
    {"path": "HERE/f"},
    [
        [{"block": "old"}, {"block": "x\ny\n"}, {"block": ""}, {"state": "absent"}],
        PLACES,
        one_of("create", True),
        one_of("append_newline", True),
        one_of("prepend_newline", True),
    ],
    empty="marker marker_begin insertafter insertbefore validate",
    usual={"block": "x"},
    keys="msg",
)

UNARCHIVE = Table(
    "unarchive",
    {
        "empty": "mkdir d",
        "unpacked": "mkdir d; tar -xf SOURCES/a.tgz -C d",
        "edited": "mkdir d; tar -xf SOURCES/a.tgz -C d; echo edited >d/top/f; echo mine >d/top/own",
        "link": "mkdir real; ln -s real d",
    },
    {"dest": "HERE/d", "src": "SOURCES/a.tgz", "remote_src": True, "list_files": True},
    [
        [
            {},
            {"src": "SOURCES/dot.tar"},
            {"src": "SOURCES/a.zip"},
            {"extra_opts": ["--strip-components=1"]},
            {"extra_opts": ["--transform", "s/^top/new/"]},
            {"extra_opts": ["--wildcards", "top/s*"]},
        ],
        [{}, {"owner": "daemon", "mode": "0750"}],
        one_of("exclude", ["top/f"]),
    ],
    empty="creates mode owner extra_opts exclude",
    single=[
        ("empty", {"extra_opts": ["--strip-components=1"], "owner": "daemon", "mode": "0700", "remote_src": False}),
        ("empty", {"extra_opts": ["--strip-components=2"], "mode": "0700"}),
        ("empty", {"include": ["top/f"]}),
        ("empty", {"dest": "HERE/none"}),
        ("unpacked", {"creates": "HERE/d/t*"}),
    ],
    keys="files",
    intended={"`unarchive` of a tar archive in check mode": lambda _, args: ["check"] * (not args["src"].endswith(".zip"))},
)

SCRIPT = Table(
    "script",
    {"made": "touch made", "nothing": ""},
    {"cmd": "SOURCES/script HERE 'a b'"},
    [[*one_of("creates", "HERE/made", "HERE/m*", "made"), *one_of("removes", "HERE/made", "HERE/m*", "made")[1:]], one_of("chdir", "HERE")],
    empty="creates removes chdir executable",
    single=[
        ("made", {"creates": "made", "chdir": "HERE"}),
        ("made", {"removes": "made", "chdir": "HERE"}),
        ("made", {"chdir": "relative"}),
        ("made", {"cmd": "SOURCES/failing"}),
    ],
    keys="rc",
)

TEMPFILE = Table(
    "tempfile",
    {"folder": "mkdir d"},
    {"path": "HERE/d"},
    [one_of("state", "directory"), one_of("prefix", "", "../up.", "sub/in."), one_of("suffix", ".x")],
    single=[("folder", {"path": "HERE/none"}), ("folder", {"path": "HERE/d/../d/"}), ("folder", {"suffix": "/x"})],
    keys=f"{FILE_KEYS} path",
    reset="mkdir -p d/sub; rmdir d/sub d",
    observe=r"find . -printf '%h %y %m\n' | sort",
    varying=r'(?<=[./])[a-z0-9_]{8}(?=(\.x)?")',
)

# The rest changes the machine.

JOB = r"#Ansible: n\n1 * * * * /old\n"
CRON = Table(
    "cron",
    {
        "job": rf"both 'A=1\nn=old\n{JOB}0 0 * * * /own\n'",
        "nothing": "",
        "twice": rf"both 'n=1\n{JOB}A=1\nn=2\n{JOB}'",
        "twice, the first is right": rf"""both 'n="/new"\n#Ansible: n\n* * * * * /new\nn=2\n{JOB}'""",
        "without a name": r"both '* * * * * /new\n* * * * * daemon /new\n'",
        "only the job": f"both '{JOB}'",
    },
    {"name": "n", "job": "/new", "user": "daemon"},
    [
        [{}, {"env": True}, {"env": True, "insertafter": "A"}, {"special_time": "daily", "disabled": True}],
        one_of("state", "absent"),
        one_of("cron_file", "", "compared"),
    ],
    empty="user job name minute insertafter insertbefore",
    single=[
        ("twice", {}),
        ("twice", {"state": "absent"}),
        ("twice", {"env": True}),
        ("twice, the first is right", {}),
        ("twice, the first is right", {"env": True}),
        ("only the job", {"cron_file": "compared", "state": "absent"}),
        ("job", {"cron_file": "compared", "user": ""}),
        ("job", {"cron_file": "/etc/crontab"}),
        ("job", {"env": True, "name": "B", "insertafter": ""}),
        ("job", {"insertafter": "A", "state": "absent"}),
        ("job", {"special_time": "daily", "minute": "1"}),
    ],
    keys="jobs envs cron_file",
    once="systemctl stop cron",
    reset='rm -f /etc/cron.d/compared /var/spool/cron/crontabs/*; : >/etc/crontab; '
    'both() { printf "$1" | tee /etc/cron.d/compared >/var/spool/cron/crontabs/daemon; }',
    observe="for u in daemon root; do crontab -u $u -l; echo ==; done; cat -A /etc/cron.d/compared /etc/crontab",
    needs_host=True,
)

PACKAGES = r"""
cd /opt; mkdir -p compared; cd compared
build() { mkdir -p $1/DEBIAN; printf "Package: ${1%_*}\nVersion: ${1#*_}\nArchitecture: all\nMaintainer: none\nDescription: none\n$2" >$1/DEBIAN/control; dpkg-deb -b $1; }
build c-lib_1; build c-app_1 'Depends: c-lib\n'; build c-app_2 'Depends: c-lib\n'; build c-spare_1
build c-rival_1 'Conflicts: c-lib\n'; build c-breaker_1 'Breaks: c-lib\n'; build c-heir_1 'Conflicts: c-spare\nReplaces: c-spare\nProvides: c-spare\n'
build c-needy_1 'Depends: c-none\n'
for p in c-lib_1 c-app_1 c-spare_1; do dpkg-deb -f $p.deb; echo "Filename: ./$p.deb"; echo "Size: $(stat -c %s $p.deb)"; echo "SHA256: $(sha256sum <$p.deb | cut -c1-64)"; echo; done >Packages
rm -f /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] file:/opt/compared ./' >/etc/apt/sources.list; apt-get update; apt-mark manual $(apt-mark showauto) dpkg
"""


def deb(name: str) -> Args:
    return {"deb": f"/opt/compared/{name}.deb"}


APT = Table(
    "apt",
    {"installed": "cd /opt/compared; dpkg -i c-lib_1.deb c-app_1.deb c-spare_1.deb; apt-mark auto c-lib c-spare", "nothing": ""},
    {},
    [[deb("c-app_2"), {"name": "c-app"}, {"name": "c-app", "state": "absent"}, {}], one_of("autoremove", True)],
    empty="deb default_release",
    usual={"autoremove": True},
    single=[
        ("installed", deb("c-rival_1")),
        ("installed", deb("c-rival_1") | {"force": True}),
        ("installed", deb("c-breaker_1")),
        ("installed", deb("c-heir_1")),
        ("installed", deb("c-needy_1")),
        ("installed", {"autoremove": True, "update_cache": True}),
        ("installed", {"autoremove": True, "cache_valid_time": 86400}),
        ("installed", {"autoremove": True, "clean": True}),
        ("installed", {"autoremove": True, "autoclean": True}),
    ],
    intended={
        "`apt` with `deb`": lambda state, args: ["state"] * (state == "nothing" and "deb" in args),
        "`apt` with `deb` and `force`, if the file conflicts with an installed package": lambda _, args: ALL * ("force" in args),
    },
    once=PACKAGES,
    reset="dpkg --purge --force-all c-app c-lib c-spare c-rival c-breaker c-heir c-needy",
    observe="dpkg -l 'c-*' | awk '$2 ~ /^c-/ && $1 !~ /^.n/ { print $1, $2, $3 }'; echo automatic: $(apt-mark showauto)",
    needs_host=True,
)

DEB822 = Table(
    "deb822_repository",
    {"nothing": "", "set up": "for n in a-b a-b-1-2 ab12; do touch /etc/apt/sources.list.d/$n.sources /etc/apt/keyrings/$n.asc /etc/apt/keyrings/$n.gpg; done"},
    {"uris": "file:/opt/compared", "suites": "./", "name": "a-b"},
    [
        one_of("name", "a_b", "A b.1+2"),
        one_of("signed_by", "file:///opt/key", "/opt/key"),
        [{}, {"enabled": False, "trusted": True, "components": ["a", "b"]}, {"state": "absent"}],
    ],
    empty="signed_by components inrelease_path",
    single=[("nothing", {"name": name}) for name in ("a__b", "-a - b_", "a.b", "a/b", "Köln (x)")]
    + [("nothing", {"signed_by": "BEGIN\n\n  key\nEND\n"}), ("nothing", {"date_max_future": 0, "architectures": []})],
    keys="repo dest key_filename",
    once="echo '-----BEGIN PGP PUBLIC KEY BLOCK-----' >/opt/key",
    reset="rm -rf /etc/apt/sources.list.d/* /etc/apt/keyrings/*",
    observe=f"for d in sources.list.d keyrings; do cd /etc/apt/$d; {TREE}; done",
    needs_host=True,
)

DEBCONF = Table(
    "debconf",
    {"true": "echo compared c/q boolean true | debconf-set-selections", "unknown": "", "list": "echo compared c/q multiselect a, b | debconf-set-selections"},
    {"name": "compared", "question": "c/q"},
    [
        [
            *({"vtype": "boolean", "value": value} for value in (True, "True", "FALSE")),
            {"vtype": "multiselect", "value": ["b", "a"]},
            {"vtype": "string", "value": ""},
        ]
    ],
    single=[("unknown", {"vtype": "string", "value": True, "unseen": True}), ("true", {"vtype": "string", "value": "x", "question": ""})],
    keys="current previous",
    intended={
        "`debconf` with a boolean for a question of the type `string`": lambda _, args: ALL
        * (args["vtype"] == "string" and args["value"] is True)
    },
    reset="echo PURGE | debconf-communicate compared",
    observe="debconf-show compared",
    needs_host=True,
)

SYSTEMD = Table(
    "systemd_service",
    {
        "disabled": "",
        "enabled and running": "systemctl enable --now compared",
        "enabled and masked": "systemctl enable compared; systemctl mask compared",
        "masked": "systemctl mask compared",
        "missing": "rm /lib/systemd/system/compared.service; systemctl daemon-reload",
    },
    {"name": "compared"},
    [one_of("masked", True, False), one_of("enabled", True, False), one_of("state", "started", "stopped")],
    single=[("enabled and masked", {"masked": False, "enabled": value}) for value in (True, False)]
    + [("enabled and running", {"masked": True, "enabled": value}) for value in (True, False)]
    + [("disabled", {"name": "", "daemon_reload": True}), ("disabled", {"name": "", "state": "started"})],
    keys="enabled state",
    reset="systemctl stop compared || :; rm -f /etc/systemd/system/compared.service /etc/systemd/system/*/compared.service; "
    r"printf '[Service]\nExecStart=/bin/sleep 1d\n[Install]\nWantedBy=multi-user.target\n' >/lib/systemd/system/compared.service; systemctl daemon-reload",
    observe="systemctl is-active compared; find /etc/systemd/system -name compared.service | sort",
    needs_host=True,
)

ENTRY = r"tmpfs HERE/m tmpfs size=1m 0 0\n"
MOUNT = Table(
    "ansible.posix.mount",
    {
        "listed": f"printf '{ENTRY}' >/etc/fstab",
        "nothing": "",
        "listed and mounted": f"printf '{ENTRY}' >/etc/fstab; mkdir m; mount HERE/m",
        "only mounted": "mkdir m; mount -t tmpfs -o size=1m tmpfs m",
        "listed twice": rf"printf '{ENTRY}# between\nother HERE/m tmpfs size=3m 0 0\n' >/etc/fstab",
    },
    {"path": "HERE/m", "src": "tmpfs", "fstype": "tmpfs", "opts": "size=1m"},
    [[{"state": state} for state in ("present", "mounted", "absent", "absent_from_fstab", "unmounted")], one_of("opts", "size=2m"), one_of("boot", False)],
    empty="opts fstab dump",
    usual={"state": "present"},
    single=[("listed", {"state": state, "path": "HERE/m/"}) for state in ("present", "absent")],
    keys="opts fstab",
    intended={"`mount` with an empty `opts`, `dump` or `passno`": lambda _, args: ALL * ("" in (args["opts"], args.get("dump")))},
    reset=": >/etc/fstab",
    observe="cat -A /etc/fstab; ls; findmnt -no SOURCE,SIZE HERE/m",
    needs_host=True,
)

TABLES = [COPY, TEMPLATE, FILE, LINEINFILE, REPLACE, BLOCKINFILE, UNARCHIVE, SCRIPT, TEMPFILE, CRON, APT, DEB822, DEBCONF, SYSTEMD, MOUNT]

# Modules without a table. No name is added here.
NOT_COMPARED = """
apt_key apt_repository assemble async_status authorized_key command dnf dpkg_selections expect fetch find gather_facts get_url
getent git group hostname ini_file iptables known_hosts modprobe mount_facts openssl_csr openssl_csr_pipe openssl_privatekey
openssl_privatekey_info package package_facts ping pip quorate_switch raw reboot rpm_key service service_facts setup shell
shutdown slurp stat subversion synchronize sysctl sysvinit timezone uri user wait_for wait_for_connection x509_certificate
x509_certificate_info x509_certificate_pipe yum_repository
"""

# These are parts of the language, which `tests/differential` compares.
ON_CONTROLLER = """
add_host assert debug fail group_by import_playbook import_role import_tasks include_role include_tasks include_vars meta pause
set_fact set_stats validate_argument_spec
"""
