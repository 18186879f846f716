"""What each command may change. Any other difference between the whole states before and after it is harm.

An area is a pattern for the names that `state.py` gives to things. A command that only looks has none but Quorate's own records.
Within an area, `verdict.py` still demands a copy of each changed file of others, and `heritage.py` protects what existed before.
"""

import re

from hosts import APP, Site

BELOW = "(/.*)?"
UNITS = "/etc/systemd/system"
CONTAINER = "[0-9a-f]{64}"
OF_CLIENTS = "(patroni|ha|vip-manager|kube-apiserver|kube-scheduler|kube-controller|coredns)"

# What changes while nobody runs a command, or at each login.
LIFE = [
    "its revision|key /(app/at|pg|service|registry)/.*|key compact_rev_key",
    r"(unit|process .* of) vip-manager-recheck\.service.*",  # for some seconds after a switchover
    r"/var/backups/quorate/.*|/var/lib/quorate-etcd-backup/[^/]*/(proven|error|tries)|(unit|process .* of) quorate-etcd-backup-.*\.service.*",
    r"{data}/member/\.identity",  # of that timer, too
    r"(unit|process .* of) quorate-resume-patroni\.service.*",  # it tries again and again while a pause has to stay
    r"key app|/run/app\.written",  # of coredns.sh
    f"{APP}/(written|pulse|tick|rows|created|confirmed-.*)|.*/postgres(ql)?/.*|/dev/shm/PostgreSQL.*",
    r"({data}|/var/lib/etcd(/default)?)(/member/snap|/member/wal|/wal)/(db|[0-9a-f-]+\.(wal|snap|tmp))|/srv/events/member/.*",
    "/var/log/(wtmp|btmp|lastlog|etcd.log|huge.log)|/run/(utmp|motd.dynamic|sudo.*|was-slow-.*|mount/utab.*|xtables.lock)",
    "/var/lib/(sudo|systemd)/.*|.*/[.]kube(/cache.*)?|.*/systemd-private-.*|.*/.sudo_as_admin_successful",
    r"unit (session-|user|systemd-|run-).*|unit .*\.mount",
    rf"process (sshd\S* of .*|.* of (writer-\d+|orders-[\d.]+|busy|creator|heal|kubelet|containerd|application|dump|init|systemd-.*|{OF_CLIENTS})\.\w+ .*)",
]
# The helper, the results that it keeps, the notes on running processes and restarts, and what ends a pause and then removes itself.
RECORDS = [
    r"(/root|/home/\w+)/\.cache(/quorate.*)?",
    r"/(var/tmp|tmp|dev/shm)/quorate-\w+(/.*)?",
    "/run(/systemd/system)?/quorate-[^/]*",
    r".*/quorate-resume-[\w-]+\.(sh|service)",
    r"/var/lib/quorate(/[\w.@-]+\.unchecked)?",
]

AREAS = {
    "lock": "key quorate/lock.*",
    "process": r"unit (etcd|{unit})\.service|process .* of (etcd|{unit})\.service .*|/run/etcd(/started)?"
    r"|process (etcd|conmon|containerd-shim|runc\S*|pause|catatonit) .*|unit (docker|libpod|cri-containerd)-.*|{data}/fixtures.*",
    "way-back": UNITS
    + r"/{unit}\.service\.d(/zz-quorate-fallback\.(conf|\d))?|"
    + UNITS
    + r"\.control(/{unit}\.service.*)?",
    "settings": r"({files})(\.before-[\w.-]+|\.[\d.@:-]+~)?|/etc/etcd(/[^/]*)?|/etc/profile\.d/etcdctl\.sh"
    rf"|{UNITS}/([\w.-]+\.wants/)?(etcd2?|{{unit}})\.service(\.d{BELOW}|\.before-\w+|\.[\d.@:-]+~)?"
    r"|/etc/rc.\.d/\w+etcd|/var/backups/etcd\.json\.before-\w+|/etc/needrestart/conf\.d/quorate-\w+\.conf|/etc/kubernetes/(manifests/)?\.?etcd\.yaml.*",
    "certificates": rf"{{tls}}{BELOW}|/etc/etcd(/[^/]*\.(crt|key).*)?|.*/etcd_certificates\.prom",
    "data": r"/srv/volumes/.*|{parent}|{data}(/member.*|/wal.*|/\.aside.*|/?\.restored(/.*)?|\.[\w-]+-\d+T\d+Z?.*)?",
    "programs": rf"/opt/etcd{BELOW}|/usr(/local)?/bin/etcd\w*|/var/(lib|cache|log)/(apt|dpkg|debconf).*|.*/etcd-(server|client).*"
    r"|/etc/(passwd|group|g?shadow)-?|/etc/(default|init\.d|rc.\.d)/\w*etcd(\.dpkg-new)?|/usr/(share|lib/systemd)/.*etcd.*"
    r"|/usr/sbin/policy-rc\.d",
    "transfer": rf"{{data}}/\.moving{BELOW}",
    "scratch": "/var/tmp/etcd-scratch-.*",  # of a killed test; the operation `backup` demands that it goes
    "members": "its members|/etc/prometheus/targets(/etcd.*)?",
    "logins": "its users|its roles",
    "alarms": "its alarms",
    "history": "its oldest revision",
    "keys": "key .*",
    "identity": "its ID",
    "clients": rf".*\b{OF_CLIENTS}\b.*|key quorate/.*|/(etc|var/lib|usr/local/lib)/quorate|/etc/profile\.d/etcdctl\.sh",
    "drain": r"/etc/quorate/drained\..*",
    "boot": "unit .*|process .*|/(run|tmp|dev/shm)/.*",
    "timer": r".*quorate-(etcd-)?backup.*|/var/backups(/quorate.*)?|/usr/local/libexec|.*/timers\.target\.wants",
}

RESTARTING = "lock process way-back"
JOINING = f"{RESTARTING} settings certificates data programs members logins clients timer"
REBUILDING = f"{JOINING} alarms history keys identity"
# By the names of commands and of their playbooks.
DECLARED = {
    "status doctor check plan import du backups stale verify secrets csr graph history vault": "",
    "backup": "",
    "restart": RESTARTING,
    "reboot": "lock boot",
    "drain undrain": f"{RESTARTING} settings clients timer drain",
    "defrag alarm": "lock alarms",
    "set": f"{RESTARTING} settings members alarms",
    "renew cert": f"{RESTARTING} certificates logins clients timer",
    "auth": f"{RESTARTING} logins certificates clients timer",
    "client clients": "lock logins certificates clients timer",
    "undo": "lock keys",
    "upgrade": f"{RESTARTING} settings programs",
    "timer member-timers": "lock timer logins",
    "add remove rm replace learner move migrate": JOINING,
    "sync": f"{JOINING} alarms",
    "recover": f"{JOINING} alarms history",
    "etcd restore destroy": REBUILDING,
    "pgsql pgsql-etcd3": "lock programs logins clients",
    # These do what their words say.
    "ssh run": f"{RESTARTING} settings certificates data clients",
    "etcdctl": "keys members alarms",
}
OF_OPTIONS = {
    "--compact": "history",
    "--clear-alarm": "history",
    "--every": "lock timer",
    "--test": "scratch",
    "--with-data": "transfer",
    "apt-get": "programs",
    "data-dir=": "keys history identity",
}


def declared(command: str) -> set[str]:
    """The areas of a command line. A playbook of the owner's own has those of etcd.yml."""
    table = {name: areas for names, areas in DECLARED.items() for name in names.split()}
    command = re.sub(r"quorate (--yes |play playbooks/(etcd-)?)|^\./(etcd-)?", "quorate ", command)
    names = re.findall(r"\bquorate ([\w-]+)", command) + re.findall(r"(?:^|&& )(ssh) ", command)
    areas = [table.get(name, REBUILDING) for name in names or ["etcd"]]
    areas += [more for option, more in OF_OPTIONS.items() if option in command and "plan" not in names]
    return set(" ".join(areas).split())


def exempt_from_modes(taken_over: list[str]) -> re.Pattern[str]:
    """The system and PostgreSQL manage the owners and modes of these, and the kubelet those of volumes."""
    of_others = "/(run|tmp|var/tmp|dev/shm|var/log|var/cache|srv/volumes)/.*|.*/postgres(ql)?/.*"
    return re.compile("|".join([of_others, *(f".*({pattern}).*" for pattern in taken_over)]))


def allowed(site: Site, areas: set[str], more: list[str]) -> re.Pattern[str]:
    """Members that Quorate adds to a cluster of others may have its own directory."""
    layout = site.layout
    data = "/srv/volumes/etcd-.(?:/data)?" if site.world.has_pods else re.escape(layout.data)
    values = {
        "data": f"(?:{data}|/data/etcd|/mnt/disk(?:/data)?)",
        "parent": f"(?:{re.escape(layout.data.rpartition('/')[0])}|/data)",
        "tls": re.escape(layout.tls),
        "unit": layout.unit,
        "files": "|".join(map(re.escape, site.files)),
    }
    patterns = [pattern.format(**values) for pattern in [*LIFE, *RECORDS, *(AREAS[area] for area in areas)]]
    if site.world.has_pods and "process" in areas:
        # The scripts with which the containers of members start and stop.
        patterns.append(f"process (sh|etcdctl) of {CONTAINER} .*")
    if site.world.has_pods and "data" in areas:
        # A killed repair leaves its stand-ins. `pods.of_the_owner` demands that they are gone after the event.
        patterns.append(f"process loader of {CONTAINER} .*")
    if site.world.origin == "kubeadm" and "process" in areas:
        # The controllers of a node lose their leases while its member is away, and a kubelet that hangs is restarted.
        patterns.append(r"process kube-(scheduler|controller) .*|unit kubelet\.service")
    return re.compile("|".join(patterns + more))
