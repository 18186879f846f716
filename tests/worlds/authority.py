"""The CAs of a world's owner and of its company, which are OpenSSL in folders beside the project."""

from pathlib import Path

from hosts import Site
from lab import Files, execute, must

KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


def issue(site: Site, path: str, days: int = 700, names: str = "", subject: str = "node") -> Files:
    """PATH.crt for all hosts, PATH.key, and ca.crt beside them."""
    machines, tls = site.lab.machines, site.lab.work / "tls"
    hosts = sorted({*machines, *machines.values(), *map(site.peer, machines), "127.0.0.1", "store.example"})
    names = names or ",".join(f"DNS:{host}" if host.endswith("example") else f"IP:{host}" for host in hosts)
    key = "-newkey rsa:2048 -nodes" if site.world.origin == "windows-yaml" else KEY
    must(
        execute(
            "bash",
            "-ec",
            f"""mkdir -p {tls}; cd {tls}
        [ -e ca.crt ] || openssl req -x509 {key} -subj /CN=ca -days 900 -keyout ca.key -out ca.crt
        openssl req {key} -subj /CN={subject} -keyout new.key | openssl x509 -req -CA ca.crt -CAkey ca.key -days {days} -out new.crt \
            -extfile <(echo subjectAltName={names}; echo extendedKeyUsage=serverAuth,clientAuth)""",
        )
    )
    sources = {f"{path}.crt": "new.crt", f"{path}.key": "new.key", f"{path.rpartition('/')[0]}/ca.crt": "ca.crt"}
    return {target: (tls / source).read_text() for target, source in sources.items()}


def hand_over(site: Site) -> None:
    """Puts the CA's key where the manual wants it."""
    if (site.lab.work / "tls").exists():
        folder = (
            "$(dirname $(find . -name ca.crt | grep . || echo files/pki/ca.crt))" if site.world.has_project else "."
        )
        must(site.lab.shell(f"install -D -m 600 -t {folder} ../tls/ca.crt ../tls/ca.key"))


def found_company(site: Site, name: str) -> Path:
    """A folder with root.pem, and with ca.pem below it, which signs."""
    is_ca = "-addext basicConstraints=critical,CA:TRUE"
    must(
        site.lab.shell(f"""set -e; mkdir -p ../{name}; cd ../{name}
        openssl req -x509 {KEY} -days 900 -subj /O={name}/CN=root {is_ca} -keyout root.key -out root.pem
        openssl req {KEY} -subj /O={name}/CN=issuing {is_ca} -keyout ca.key |
            openssl x509 -req -CA root.pem -CAkey root.key -copy_extensions copyall -days 800 -out ca.pem""")
    )
    return site.lab.work / name


def sign_requests(site: Site, company: str = "acme", days: int = 90) -> None:
    """If the owner has that company. Each file gets the intermediate certificate, too, and the line ends of Windows."""
    if (folder := site.lab.work / company).exists():
        must(
            site.lab.shell(rf"""set -e; quorate play playbooks/etcd-csr.yml; cd files/pki; mkdir -p signed; for request in requests/*.csr; do
            openssl x509 -req -in $request -CA {folder}/ca.pem -CAkey {folder}/ca.key -copy_extensions copyall -days {days} |
                cat - {folder}/ca.pem | sed 's/$/\r/' >signed/$(basename $request .csr).crt; done""")
        )
