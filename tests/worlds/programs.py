"""Programs that the lab's image lacks. They are downloaded once, into the lab's cache."""

import os
import re
import shutil
from pathlib import Path

from lab import ROOT, Lab, execute, must
from world import Ending

CACHE = Path(os.environ.get("QUORATE_LAB_DIR", "/var/lib/quorate-lab"))
ASSETS = ROOT / "crates/lab/assets/kubeadm"


def archives() -> dict[str, Path]:
    """An archive of each minor release in QUORATE_ETCD_RELEASES, which is laid out as etcd's release page."""
    folder = os.environ.get("QUORATE_ETCD_RELEASES")
    found = sorted(Path(folder).glob("v3.*/etcd-*-linux-*.tar.gz")) if folder else []
    return {archive.parent.name[1:].rpartition(".")[0]: archive for archive in found}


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
    archive = archives().get(release)
    sources = [archive] if archive else newer_packages()
    return list(unpacked(sources[-1].stem, sources).glob("*/etcd*" if archive else "usr/bin/etcd*"))


def kubernetes() -> Path:
    if not (CACHE / "kubernetes/releases").exists() and not shutil.which("micromamba"):
        raise Ending("skipped", "micromamba is not installed, which gets Kubernetes")
    alone("bash", ASSETS / "programs", CACHE / "kubernetes")
    return CACHE / "kubernetes/conda/bin"


def install_podman(lab: Lab, host: str) -> None:
    folder = CACHE / f"podman-{Path(lab.image).name}"
    alone("sh", ASSETS / "container-packages", lab.image, folder, "podman")
    lab.copy(host, "/", *unpacked(f"{folder.name}-files", list(folder.glob("*.deb"))).iterdir())
    # a lab host has an overlay as its root, and may make neither keyrings nor cgroups
    lab.write(host, {
        "/etc/containers/storage.conf": '[storage]\ndriver="vfs"\nrunroot="/run/containers"\ngraphroot="/var/lib/containers"\n',
        "/etc/containers/containers.conf": '[containers]\nkeyring=false\ncgroups="disabled"\n',
    })
    must(lab.on(host, "systemctl enable podman-restart"))


def install_nft(lab: Lab, host: str) -> None:
    libraries = re.findall(r"=> (\S+/lib(?:nft|jansson)\S+)", must(execute("ldd", "/usr/sbin/nft")))
    lab.copy(host, "/usr/sbin", Path("/usr/sbin/nft"))
    lab.copy(host, "/usr/lib", *{file for name in libraries for file in (Path(name), Path(name).resolve())})
