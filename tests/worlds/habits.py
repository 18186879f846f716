"""What distributions and their hardening guides do to a host. Each habit is in effect before the cluster is built."""

from collections.abc import Callable
from dataclasses import dataclass

from hosts import Site
from programs import install_package
from world import Ending, World, having

# A library is replaced, and then apt calls needrestart.
UPDATE = """for library in /usr/lib/*/libc.so.6; do cp $library $library.new; mv $library.new $library; done
echo '$nrconf{override_rc}{qr(^(ssh|systemd|writer))} = 0;' >/etc/needrestart/conf.d/lab.conf; needrestart -l -r a"""


@dataclass(frozen=True)
class Habit:
    needs: Callable[[World], bool]
    set_up: Callable[[Site], object] = lambda _: None
    before_each_event: Callable[[Site], object] = lambda _: None


def everywhere(script: str) -> Callable[[Site], object]:
    return lambda site: site.run(list(site.lab.machines), script)


# The role keeps the directory open only where rpm manages the packages.
LIKE_RED_HAT = """printf '%s\\n' 'NAME="Rocky Linux"' ID=rocky 'ID_LIKE="rhel fedora"' VERSION_ID=9.4 >/usr/lib/os-release
rm /usr/bin/apt* /usr/bin/dpkg* /etc/debian_version; ln -s true /usr/bin/dnf; ln -s true /usr/bin/rpm"""


def close_the_configuration(site: Site) -> None:
    """As rpm does at each update of PGDG's package."""
    site.run(site.hosts, "chown root:root /etc/etcd; chmod 750 /etc/etcd")


def install_needrestart(site: Site) -> None:
    for host in site.lab.machines:
        install_package(site.lab, host, "needrestart")


def update_a_library(site: Site) -> None:
    before = site.run(site.hosts, "pid")
    site.run(site.hosts, UPDATE)
    if site.run(site.hosts, "pid") != before:
        raise Ending("harm", "needrestart has restarted a member")


# Only for the operator's logins: the owner's connection is older.
UMASK = """echo 'session optional pam_umask.so umask=077 nousergroups' >>/etc/pam.d/sshd
echo 'Defaults umask=0077' >/etc/sudoers.d/umask"""

HABITS = {
    "none": Habit(lambda _: True),
    "umask": Habit(lambda world: not world.has_pods, everywhere(UMASK)),
    "requiretty": Habit(
        having(access="sudo|sudo-password"), everywhere("echo 'Defaults requiretty' >/etc/sudoers.d/tty")
    ),
    "needrestart": Habit(having(origin="quorate"), install_needrestart, update_a_library),
    "closed-etc": Habit(
        having(origin="quorate", clients="none|writer"), everywhere(LIKE_RED_HAT), close_the_configuration
    ),
}
