"""Certificates of the project's CA, of a company's CA, and of an imported cluster."""

from pathlib import Path

from authority import found_company, hand_over, sign_requests
from faults import reissue
from hosts import APP, Site
from inventory import set_variables
from lab import must
from person import Operator
from world import plain

from .common import (
    CONVERGE,
    REINSTALLED,
    THREE_ALONE,
    changes_everywhere,
    expect,
    follow_certificate,
    forget_writes,
    holds,
    is_ours,
    operation,
    reinstall,
    twice,
)


@operation(3, needs=lambda world: world.has_tls and world.has_whole_project, changes=r"(server|peer|client)\.crt")
def renew(site: Site, operator: Operator) -> None:
    hand_over(site)
    before = site.run(site.hosts, "pid")
    changes_everywhere(site, operator, "renew", "cat $TLS/server.crt")
    expect(site.run(site.hosts, "pid") == before, "it has restarted a member without a reason")


@operation(1, needs=lambda world: is_ours(world) and world.has_tls and world.clients in ("none", "writer", "pgsql"))
def new_ca(site: Site, operator: Operator) -> None:
    site.run([site.client], f"cp $TLS/ca.crt {APP}/old-ca.crt")
    follow_certificate(site)
    changes_everywhere(site, operator, "renew --ca", "cat $TLS/ca.crt")
    expect(not must(site.ask("get quorate/lock")), "the run has left its lock")
    expect(
        must(site.lab.shell("find . -name ca.crt | xargs cat")).count("BEGIN") == 1,
        "the project still trusts the old CA",
    )
    expect(
        site.ask(f"--cacert={APP}/old-ca.crt endpoint health").returncode != 0,
        "a member still has a certificate of the old CA",
    )


# A cluster that was imported


IMPORTED = plain(origin="windows-yaml", size="3", clients="none")


@operation(1, needs=IMPORTED, changes=r"/server\.")
def renew_without_the_key(site: Site, operator: Operator) -> None:
    """Nothing can sign, so neither the hosts nor the operator get a new key."""
    keys, path = "cksum files/pki/ca.crt files/pki/etcd/*", f"{site.layout.tls}/server.crt"
    before = must(site.lab.shell(keys))
    reissue(site, site.hosts, "server", 30)
    operator.refuses("etcd-cert.yml -e etcd_cert=ca", "does not replace the CA")
    operator.refuses(f"etcd-cert.yml -e '{{etcd_cert_paths: [{path}]}}'", f"cannot renew {path}.*ca.key")
    operator.refuses("etcd-cert.yml", f"cannot renew {path}.*ca.key")
    operator.refuses(f"{CONVERGE} -e etcd_keep=false -t etcd_cert_issue", "the CA's key", may_write_keys=True)
    expect(must(site.lab.shell(keys)) == before, "the project has other keys")
    reissue(site, site.hosts, "server", 700)


@operation(1, needs=IMPORTED, changes=r"/server\.", interrupts=True)
def renew_after_the_end(site: Site, operator: Operator) -> None:
    """The operator's certificate has expired, too. Keys, names, owners and processes stay."""
    path = f"{site.layout.tls}/server.crt"
    kept = f"openssl x509 -noout -subject -pubkey -ext subjectAltName,extendedKeyUsage -in {path}; stat -c %U%a {path}; pid"
    reissue(site, site.hosts, "server", -1)
    must(site.lab.shell("cat ../tls/new.crt >files/pki/etcd/root.crt; cat ../tls/new.key >files/pki/etcd/root.key"))
    before = site.run(site.hosts, kept)
    expect(site.ask("--command-timeout=1s get /try").returncode != 0, "an expired certificate is accepted")
    hand_over(site)
    twice(site, operator, f"etcd-cert.yml -e '{{etcd_cert_paths: [{path}]}}'")
    expect(site.run(site.hosts, kept) == before, "more than the dates has changed")
    site.run(site.hosts[-1:], "openssl req -x509 -key $TLS/server.key -days 1 -subj /CN=root -out $TLS/other.pem")
    operator.refuses(
        f"etcd-cert.yml -l {site.hosts[-1]} -e '{{etcd_cert_paths: [{site.layout.tls}/other.pem]}}'",
        "has not signed it",
    )
    site.run(site.hosts[-1:], "rm $TLS/other.pem")


# A company's CA


def has_issuer(site: Site, company: str) -> None:
    holds(site, site.hosts, f"openssl x509 -in $TLS/server.crt -noout -issuer | grep {company}")


@operation(1, needs=REINSTALLED)
def create_by_request(site: Site, operator: Operator) -> None:
    reinstall(site)
    set_variables(site, "all", pki_ca_file=f"{found_company(site, 'acme')}/root.pem")
    found_company(site, "other")
    operator.refuses(
        "etcd.yml",
        "does not exist on the controller.*quorate renew --requests writes signing requests",
        may_write_keys=True,
    )
    sign_requests(site, "other")
    operator.refuses("etcd.yml", "not signed by a CA in .*root.pem", may_write_keys=True)
    sign_requests(site)
    operator.request("etcd.yml")
    operator.again(CONVERGE)
    expect(not (site.lab.project / "files/pki/ca.key").exists(), "the project has a CA of its own")
    has_issuer(site, "acme")
    forget_writes(site)


@operation(1, needs=is_ours, drawn_as="event=to-company-ca then event={}")
def renew_by_request(site: Site, operator: Operator) -> None:
    """After one of the operations that give the project its company."""
    before = site.run(site.hosts, "pid")
    sign_requests(site, days=200)
    changes_everywhere(site, operator, "etcd-cert.yml -e etcd_textfile_dir=/var/tmp", "cat $TLS/server.crt")
    expect(site.run(site.hosts, "pid") == before, "it has restarted a member without a reason")
    holds(
        site,
        site.hosts,
        "grep -c '^etcd_certificate_not_after_seconds{file=' /var/tmp/etcd_certificates.prom | grep -x 3",
    )


@operation(1, needs=THREE_ALONE)  # a running etcdctl would keep the former CA
def to_company_ca(site: Site, operator: Operator) -> None:
    def trust(*files: Path) -> None:
        both.write_text("".join(file.read_text() for file in files))

    root, both = found_company(site, "acme") / "root.pem", site.lab.work / "both.pem"
    follow_certificate(site)
    set_variables(site, "all", pki_ca_file=str(both))
    trust(root)
    operator.refuses("etcd-cert.yml", "both.pem lacks the CA that has signed", may_write_keys=True)
    trust(site.lab.project / "files/pki/ca.crt", root)
    for words in "etcd-cert.yml", CONVERGE:
        operator.request(words)
    sign_requests(site)
    operator.request("etcd-cert.yml")
    expect(site.all_write(), "a member takes no write")
    trust(root)
    for words in "etcd-cert.yml", CONVERGE:
        operator.request(words)
    has_issuer(site, "acme")
    holds(site, site.hosts, "grep -c BEGIN $TLS/ca.crt | grep -x 1")


@operation(1, needs=REINSTALLED)
def create_with_given_keys(site: Site, operator: Operator) -> None:
    """One pair for each host, and one for the operator. A wrong file is refused before a host gets it."""
    reinstall(site)
    folder, (first, second, _) = found_company(site, "given"), site.hosts
    must(
        site.lab.shell(f"""set -e; cd {folder}; cat ca.pem root.pem >chain.pem; for name in {" ".join(site.hosts)} operator; do
        openssl req -newkey rsa:2048 -nodes -subj /O=given/CN=$name -addext subjectAltName=IP:${{name/operator/127.0.0.1}} -keyout $name.key |
            openssl x509 -req -CA ca.pem -CAkey ca.key -copy_extensions copyall -days 90 -out $name.pem; done""")
    )
    stem = f"{folder}/{{{{ 'operator' if pki_leaf == 'etcd/root' else inventory_hostname }}}}"
    set_variables(site, pki_ca_file=f"{folder}/chain.pem", pki_cert_file=f"{stem}.pem", pki_key_file=f"{stem}.key")
    for mistake, cause in {
        f"cp {first}.key {second}.key": f"{second}.pem .*it does not match the key",
        f"openssl pkey -in right/{second}.key -aes256 -passout pass:word -out {second}.key": f"{second}.key .*is encrypted, but etcd supports only",
        f"openssl ecparam -genkey -name secp256k1 -out {second}.key": "etcd does not support its key, which is secp256k1",
        f"cp {first}.key {second}.key; cp {first}.pem {second}.pem": f"it lacks the names IP:{second}",
    }.items():
        must(site.lab.shell(f"cd {folder}; mkdir -p right; cp {second}.* right; {mistake}"))
        operator.refuses("etcd.yml", cause, may_write_keys=True)
        must(site.lab.shell(f"cd {folder}; mv right/* ."))
    operator.request("etcd.yml")
    operator.again(CONVERGE)
    has_issuer(site, "given")
    forget_writes(site)
