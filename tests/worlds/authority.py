"""The CA of a world's owner, which is OpenSSL in a folder beside the project."""

from hosts import Site
from lab import Files, execute, must

KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


def issue(site: Site, path: str, days: int = 700, names: str = "", subject: str = "node") -> Files:
    """PATH.crt for all hosts, PATH.key, and ca.crt beside them."""
    machines, tls = site.lab.machines, site.lab.work / "tls"
    hosts = sorted({*machines, *machines.values(), *map(site.peer, machines), "127.0.0.1", "store.example"})
    names = names or ",".join(f"DNS:{host}" if host.endswith("example") else f"IP:{host}" for host in hosts)
    must(execute("bash", "-ec", f"""mkdir -p {tls}; cd {tls}
        [ -e ca.crt ] || openssl req -x509 {KEY} -subj /CN=ca -days 900 -keyout ca.key -out ca.crt
        openssl req {KEY} -subj /CN={subject} -keyout new.key | openssl x509 -req -CA ca.crt -CAkey ca.key -days {days} -out new.crt \
            -extfile <(echo subjectAltName={names}; echo extendedKeyUsage=serverAuth,clientAuth)"""))
    sources = {f"{path}.crt": "new.crt", f"{path}.key": "new.key", f"{path.rpartition('/')[0]}/ca.crt": "ca.crt"}
    return {target: (tls / source).read_text() for target, source in sources.items()}


def hand_over(site: Site) -> None:
    """Puts the CA's key where the manual wants it."""
    if (site.lab.work / "tls").exists():
        folder = "$(dirname $(find . -name ca.crt | grep . || echo files/pki/ca.crt))" if site.world.has_project else "."
        must(site.lab.shell(f"install -D -m 600 -t {folder} ../tls/ca.crt ../tls/ca.key"))
