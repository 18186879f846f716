"""Programs that the lab's image lacks. They are downloaded once, into the lab's cache."""

import hashlib
import os
import re
import shutil
from pathlib import Path

from lab import QUORATE, ROOT, Lab, execute, must
from world import Ending, World

CACHE = Path(os.environ.get("QUORATE_LAB_DIR", "/var/lib/quorate-lab"))
ASSETS = ROOT / "crates/lab/assets/kubeadm"
ENGINE = os.environ.get("QUORATE_LAB_RUNTIME", "podman")  # or docker
COMPOSE = "docker-compose -f /srv/app/compose.yml"
IMAGE = "localhost/lab/etcd:first"
# Those after the one that the hosts have as a package.
RELEASES = ["3.5", "3.6", "3.7"]
# For a release of etcd, the newest Kubernetes that the tests have, and whose kubeadm chooses it.
KUBERNETES = {"3.5": "1.33", "3.6": "1.34"}


def accept_own_builds() -> None:
    """The archives in QUORATE_ETCD_RELEASES may be built from source, and then lack the official checksums."""
    if folder := os.environ.get("QUORATE_ETCD_RELEASES"):
        sums = (path.read_text() for path in Path(folder).glob("v*/SHA256SUMS"))
        os.environ["QUORATE_ETCD_CHECKSUMS"] = " ".join(sums)


def as_numbers(release: str) -> list[int]:
    return [int(part) for part in release.removeprefix("v").split(".")]


def archives() -> dict[str, Path]:
    """The newest archive of each minor release in QUORATE_ETCD_RELEASES, which is laid out as etcd's release page."""
    folder = os.environ.get("QUORATE_ETCD_RELEASES")
    found = Path(folder).absolute().glob("v3.*/etcd-*-linux-*.tar.gz") if folder else []
    return {
        archive.parent.name[1:].rpartition(".")[0]: archive
        for archive in sorted(found, key=lambda one: as_numbers(one.parent.name))
    }


def origin_of_archives() -> str:
    table = (ROOT / "releases.toml").read_text()
    is_official = hashlib.sha256(archives()[newest_release()].read_bytes()).hexdigest() in table
    return "the official release" if is_official else "a build in a local folder"


def is_available(release: str) -> bool:
    """Debian 13 has 3.5."""
    return release in ("packaged", "3.5", *archives())


def newest_release() -> str:
    return next(filter(is_available, reversed(RELEASES)))


def alone(*words: str | Path) -> None:
    must(execute("flock", CACHE, *words))


def newer_packages() -> list[Path]:
    alone("sh", ASSETS / "newer-etcd", CACHE / "kubernetes/debs")
    return sorted(CACHE.glob("kubernetes/debs/etcd-*.deb"))


def unpacked(name: str, sources: list[Path]) -> Path:
    unpack = 'dpkg-deb -x "$file"' if sources[0].suffix == ".deb" else 'tar -xf "$file" -C'
    script = f'[ ! -e "$0" ] || exit 0; mkdir -p "$0.new"; for file; do {unpack} "$0.new"; done; mv "$0.new" "$0"'
    alone("sh", "-ec", script, CACHE / name, *sources)
    return CACHE / name


def etcd(release: str) -> list[Path]:
    if not is_available(release):
        raise Ending("skipped", f"QUORATE_ETCD_RELEASES names no folder with etcd {release}")
    archive = archives().get(release)
    sources = [archive] if archive else newer_packages()
    return list(unpacked(sources[-1].stem, sources).glob("*/etcd*" if archive else "usr/bin/etcd*"))


def release_page() -> tuple[Path, list[str]]:
    """A folder that is laid out as etcd's release page, and its newest release of each minor. Without archives, it is made of packages."""
    folder = Path(os.environ.get("QUORATE_ETCD_RELEASES", CACHE / "releases/mirror")).absolute()
    accept_own_builds()
    if not archives():
        script = '[ ! -e "$0" ] || exit 0; mkdir -p "$0.new"; cd "$0.new"; . "$1"; mirror /usr/bin; mirror "$2"; mv "$0.new" "$0"'
        alone("bash", "-ec", script, folder.parent, ROOT / "tests/lab/mirror.sh", etcd("3.5")[0].parent)
    releases = sorted((path.name[1:] for path in folder.glob("v3.*")), key=as_numbers)
    return folder, list({release.split(".")[1]: release for release in releases}.values())


def install_newest_clients(lab: Lab, hosts: list[str]) -> None:
    """PyPI's Patroni takes the place of the package's, and the program in QUORATE_VIP_MANAGER that of vip-manager."""
    script = 'cd "$0"; python3 -m venv venv; venv/bin/pip install -q --no-deps --no-compile --target newest patroni'
    must(execute("sh", "-ec", script, lab.work))
    for host in hosts:
        folder = must(lab.on(host, "python3 -c 'import site; print(site.getsitepackages()[0])'")).strip()
        lab.copy(host, folder, *(lab.work / "newest").glob("patroni*"))
        if vip_manager := os.environ.get("QUORATE_VIP_MANAGER"):
            lab.copy(host, "/usr/bin", Path(vip_manager).absolute())


def kubernetes() -> Path:
    if not (CACHE / "kubernetes/releases").exists() and not shutil.which("micromamba"):
        raise Ending("skipped", "micromamba is not installed, which gets Kubernetes")
    alone("bash", ASSETS / "programs", CACHE / "kubernetes")
    return CACHE / "kubernetes/conda/bin"


def for_kubeadm(release: str) -> Path:
    """Programs and images of the Kubernetes whose kubeadm chooses this release of etcd."""
    programs, minor = etcd(release), KUBERNETES[release]
    folder = CACHE / f"kubernetes-{minor}-{programs[0].relative_to(CACHE).parts[0]}"
    if not (folder / "releases").exists() and not shutil.which("micromamba"):
        raise Ending("skipped", "micromamba is not installed, which gets Kubernetes")
    alone("bash", ASSETS / "programs", folder, minor, programs[0].parent)
    chosen = must(
        execute(
            folder / "bin/kubeadm",
            "config",
            "images",
            "list",
            "--kubernetes-version",
            (folder / "releases").read_text().split()[0],
        )
    )
    if f"/etcd:{release}." not in chosen:
        raise Ending("not built", f"kubeadm {minor} would not choose etcd {release}:\n{chosen}")
    return folder


def set_up_kubeadm(lab: Lab, hosts: list[str], release: str, steps: str = "stacked") -> None:
    """By a function of `steps.sh`. The usual one is `quorate lab up --kubeadm`."""
    known = {"quorate": QUORATE, "lab": lab.name, "cache": CACHE, "base": lab.image, "folder": for_kubeadm(release)}
    script = f'. "$0"; programs=$folder; {steps} "$@" 3>&2'
    must(
        execute(
            "env",
            *(f"{name}={value}" for name, value in known.items()),
            "bash",
            "-o",
            "pipefail",
            "-c",
            script,
            ASSETS / "steps.sh",
            *hosts,
        )
    )


def engine(world: World) -> str:
    return "docker" if world.origin == "compose" else ENGINE


def install_compose(lab: Lab, host: str) -> None:
    if not (CACHE / "compose").exists() and not shutil.which("micromamba"):
        raise Ending("skipped", "micromamba is not installed, which gets Compose")
    alone("sh", "-c", '[ -e "$0" ] || micromamba create -q -y -p "$0" -c conda-forge docker-compose', CACHE / "compose")
    lab.copy(host, "/usr/local/bin", (CACHE / "compose/bin/docker-compose").resolve())


def install_engine(lab: Lab, host: str, engine: str = ENGINE) -> None:
    if engine == "docker":
        must(lab.on(host, (ROOT / "tests/lab/docker.sh").read_text()))
        install_package(lab, host, "docker.io")
        must(lab.on(host, "systemctl daemon-reload; systemctl restart containerd docker"))
        return
    folder = CACHE / f"podman-{Path(lab.image).name}"
    alone("sh", ASSETS / "container-packages", lab.image, folder, "podman")
    lab.copy(host, "/", *unpacked(f"{folder.name}-files", list(folder.glob("*.deb"))).iterdir())
    # a lab host has an overlay as its root, and may make neither keyrings nor cgroups
    lab.write(
        host,
        {
            "/etc/containers/storage.conf": '[storage]\ndriver="vfs"\nrunroot="/run/containers"\ngraphroot="/var/lib/containers"\n',
            "/etc/containers/containers.conf": '[containers]\nkeyring=false\ncgroups="disabled"\n',
        },
    )
    must(lab.on(host, "systemctl enable podman-restart"))


def make_image(
    lab: Lab, host: str, name: str, instruction: str = 'ENTRYPOINT ["/usr/local/bin/etcd"]', engine: str = ENGINE
) -> None:
    """Of the host's etcd, which the host then loses. The image has no shell."""
    must(
        lab.on(
            host,
            rf"""install -D -t image/usr/local/bin /usr/bin/etcd*; mkdir image/tmp image/etc
        ldd /usr/bin/etcd | grep -o '/\S*' | xargs -r cp -L --parents -t image
        tar -C image -c . | {engine} import --change '{instruction}' - {name}
        dpkg -P etcd-server etcd-client; rm -rf image /usr/bin/etcd*""",
        )
    )


def install_package(lab: Lab, host: str, package: str) -> None:
    folder = CACHE / f"{package}-{Path(lab.image).name}"
    alone("sh", ASSETS / "container-packages", lab.image, folder, package)
    lab.copy(host, "/tmp/debs", *folder.glob("*.deb"))
    must(lab.on(host, "dpkg -i --force-unsafe-io /tmp/debs/*.deb; rm -r /tmp/debs"))


def install_nft(lab: Lab, host: str) -> None:
    libraries = re.findall(r"=> (\S+/lib(?:nft|jansson)\S+)", must(execute("ldd", "/usr/sbin/nft")))
    lab.copy(host, "/usr/sbin", Path("/usr/sbin/nft"))
    lab.copy(host, "/usr/lib", *{file for name in libraries for file in (Path(name), Path(name).resolve())})
