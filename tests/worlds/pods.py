"""Members that are the pods of a StatefulSet, on nodes of kubeadm. `shapes.py` has their manifests.

The operator has only a kubeconfig, with the Role of the manual. The manifest is applied again every few seconds, as Argo CD does it.
Scripts for a member run on its node, where DATA is in the folder of its volume.
"""

import json
import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import programs
from authority import issue
from hosts import APP, Layout, Site
from lab import ROOT, Lab, Result, must, wait_for
from world import World

NAMESPACE = "shop"
KUBECTL = f"kubectl -n {NAMESPACE} --request-timeout 20s"
VOLUMES = "/srv/volumes"
DNS = "10.10.10.129"  # as kubeadm.yml has it
Object = dict[str, Any]


@dataclass(frozen=True)
class Shape:
    manifest: Callable[["Pods"], list[Object]]
    domain: str  # of the pods' names
    is_restricted: bool = False


def layout(data: str, log: str = "member/wal") -> Layout:
    """Both paths are relative: the data to the volume, and the log to the data. While the kubelet is stopped, no container starts."""
    return Layout(
        f"{VOLUMES}/$POD/{data}",
        log=log,
        stop="systemctl stop kubelet; kill -KILL $(pid) || true; sleep 0.3",
        start="systemctl is-active -q kubelet || { systemctl start kubelet; sleep 12; }",
        pid='for n in $(pidof etcd); do ! grep -qxz "HOSTNAME=$POD" /proc/$n/environ || echo $n; done',
    )


class Pods(Site):
    def __init__(self, world: World, lab: Lab, layout: Layout) -> None:
        super().__init__(world.changed({"size": world.size if world.beside == "nodes" else "1"}), lab, layout)
        self.world, self.nodes = world, self.hosts
        self.hosts = [f"etcd-{number}" for number in range(int(world.size))]
        self.node_of = dict(zip(self.hosts, self.nodes, strict=False))
        self.selection = f" --statefulset {NAMESPACE}/etcd"
        self.settings: dict[str, str] = {}  # those that the owner has changed
        self.probes_at_once = False
        self.update_strategy = "RollingUpdate"
        self.image = ""
        self.shape: Shape

    def machine(self, host: str) -> str:
        return self.node_of.get(host, self.client)

    def try_on(self, host: str, script: str, known: str = "") -> Result:
        return super().try_on(host, script, f"POD={host}")

    def url(self, host: str) -> str:
        return f"{self.scheme}://{host}.{self.shape.domain}:2379"

    def peer_url(self, host: str) -> str:
        return f"{self.scheme}://{host}.{self.shape.domain}:2380"

    def kubectl(self, words: str) -> str:
        return must(self.lab.on(self.client, f"{KUBECTL} {words}"))

    def create(self, *objects: Object) -> None:
        self.kubectl(f"apply -f - <<<{shlex.quote(as_list(*objects))}")

    def commit(self) -> None:
        """Puts the manifest for the present members and settings into Git, from where it is applied."""
        self.lab.write(self.client, {"/root/next.json": as_list(*self.shape.manifest(self))})
        must(self.lab.on(self.client, f"mv next.json git.json; {KUBECTL} apply -f git.json; echo >>commits"))

    def add_volume(self, pod: str) -> None:
        """A local one, since Kubernetes applies fsGroup to no hostPath."""
        node = must(self.lab.on(self.machine(pod), f"mkdir -p {VOLUMES}/{pod}; hostname")).strip()
        there = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}
        volume = {
            "capacity": {"storage": "1Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"{VOLUMES}/{pod}"},
            "claimRef": {"namespace": NAMESPACE, "name": f"data-{pod}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [there]}]}},
        }
        self.create(thing("PersistentVolume", f"{pod}-{node}", spec=volume))

    def log_in(self, role: str) -> None:
        """Gives the operator an account with this Role of the manual."""
        self.kubectl(f"create serviceaccount {role}")
        for name in {"quorate-look", role}:
            self.kubectl(f"create rolebinding {role}-{name} --role {name} --serviceaccount {NAMESPACE}:{role}")
        config = json.loads(self.kubectl("config view --raw -o json").replace("api.lab", self.client))
        config["users"][0]["user"] = {"token": self.kubectl(f"create token {role} --duration 24h").strip()}
        (self.lab.work / ".kube").mkdir(exist_ok=True)
        (self.lab.work / ".kube/config").write_text(json.dumps(config))

    def wait_for_rollout(self) -> None:
        def is_done() -> Result:
            same = '[ "$1 $2" = "$3 $4" ]'
            fields = "{.status.currentRevision} {.status.readyReplicas} {.status.updateRevision} {.spec.replicas}"
            return self.lab.on(self.client, f"set -- $({KUBECTL} get sts etcd -o 'jsonpath={fields}'); {same}")

        wait_for("the pods", is_done, 300)


def thing(kind: str, name: str, **parts: Any) -> Object:
    return {
        "apiVersion": "apps/v1" if kind == "StatefulSet" else "v1",
        "kind": kind,
        "metadata": {"name": name},
    } | parts


def as_list(*objects: Object) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})


def connect(site: Pods) -> None:
    """The pods of all nodes are in one network, in which CoreDNS is a unit of the first node."""
    for at, node in enumerate(site.nodes):
        addresses = {"subnet": "10.10.10.128/25", "rangeStart": f"10.10.10.{140 + 35 * at}"}
        addresses |= {"rangeEnd": f"10.10.10.{174 + 35 * at}"}
        bridge = {"type": "bridge", "bridge": "pods", "mtu": 1400, "ipam": {"type": "host-local", **addresses}}
        network = {"name": "pods", "cniVersion": "0.4.0", "plugins": [bridge]}
        site.lab.write(node, {"/etc/cni/net.d/pods.conflist": json.dumps(network)})
        script = f"""ip link add name pods address 02:00:00:00:10:1{at} mtu 1400 up type bridge
            ip address add 10.10.10.{129 + at}/25 dev pods"""
        if others := [other for other in site.nodes if other != node]:
            script += f"""; ip link add name nodes master pods mtu 1400 up type vxlan id 1 dstport 4789 local {node}
                for other in {" ".join(others)}; do bridge fdb append 00:00:00:00:00:00 dev nodes dst $other; done"""
        must(site.lab.on(node, script))
    zones = "cluster.local in-addr.arpa"
    site.lab.copy(site.client, "/usr/bin", programs.for_kubeadm(site.world.release) / "conda/bin/coredns")
    site.lab.write(
        site.client,
        {
            "/etc/Corefile": f".:53 {{\nbind {DNS}\nkubernetes {zones} {{\nkubeconfig /etc/kubernetes/admin.conf\n}}\n}}\n",
            "/etc/resolv.conf": f"nameserver {DNS}\nsearch {NAMESPACE}.svc.cluster.local\noptions ndots:3\n",
        },
    )
    must(site.lab.on(site.client, "systemd-run -u coredns -p Restart=always coredns -conf /etc/Corefile"))


def wait_for_controllers(site: Pods) -> None:
    """`for_pods` has changed two manifests. The kubelet may need minutes to start their pods again."""
    running = "grep -las 'leader-elect=fals[e]' /proc/[0-9]*/cmdline | wc -l"
    wait_for("the scheduler and the controllers", lambda: site.lab.on(site.client, f"[ $({running}) = 2 ]"), 300)


def deploy(site: Site, shape: Shape) -> None:
    assert isinstance(site, Pods)
    site.shape, site.election_ms = shape, 2000
    folder = programs.for_kubeadm(site.world.release)
    site.image = (folder / "releases").read_text().split()[1]
    programs.set_up_kubeadm(site.lab, site.nodes, site.world.release, "for_pods")
    connect(site)
    (site.lab.work / "bin").symlink_to(folder / "bin")
    site.kubectl(f"create namespace {NAMESPACE}")
    if shape.is_restricted:
        site.kubectl(f"label namespace {NAMESPACE} pod-security.kubernetes.io/enforce=restricted")
    manual = (ROOT / "docs/how-to/containers.md").read_text()
    roles = "---\n".join(re.findall("```yaml\n(apiVersion: rbac.*?)```", manual, re.DOTALL))
    site.kubectl(f"apply -f - <<<{shlex.quote(roles)}")
    site.log_in("quorate-repair")
    if site.world.has_tls:
        ends = (shape.domain, f"{shape.domain}.{NAMESPACE}.svc.cluster.local")
        names = ",".join(f"DNS:etcd-{number}.{end}" for number in range(5) for end in ends)
        site.install(site.client, issue(site, f"{APP}/client"))
        files = {path[1:]: text for path, text in issue(site, "/tls", names=names).items()}
        site.create(thing("Secret", "etcd-tls", stringData=files))
    for pod in site.hosts:
        site.add_volume(pod)
    site.commit()
    site.wait_for_rollout()
    wait_for_controllers(site)
    heal = f"while sleep 5; do {KUBECTL} --kubeconfig /etc/kubernetes/admin.conf apply -f /root/git.json; done"
    must(site.lab.on(site.client, f"systemd-run -u heal sh -c '{heal}'"))


def of_the_owner() -> str:
    """A script for a picture. Each write of the StatefulSet raises its generation."""
    left = "{{range .items}}{{if or .metadata.finalizers (not .metadata.deletionTimestamp)}}{{.metadata.name}} {{.metadata.finalizers}}\n{{end}}{{end}}"
    return f"""; [ ! -e git.json ] || {{
        echo "its StatefulSet\t$(($({KUBECTL} get sts etcd -o jsonpath={{.metadata.generation}}) - $(wc -l <commits)))"
        echo "the namespace\t"$({KUBECTL} get pods,configmaps -o go-template='{left}' | grep -v '^etcd-[0-9] <no value>$'); }}"""
