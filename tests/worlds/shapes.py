"""Four shapes of StatefulSets. The scripts imitate the decisions of Bitnami's charts, and are not theirs."""

from typing import Any

from forms import as_flags
from hosts import PASSWORD, QUOTA, Settings
from pods import NAMESPACE, Object, Pods, Shape, thing

LABELS = {"app": "etcd"}
POD = {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
HARDENED = {"readOnlyRootFilesystem": True, "allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
READY = {"httpGet": {"path": "/readyz", "port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5}
# For the scripts of both charts.
FUNCTIONS = r"""others=$(echo "$ETCD_INITIAL_CLUSTER" | tr , '\n' | sed 's/.*=//; s/:2380/:2379/' | grep -v "//$POD\." | paste -sd,)
ask() { etcdctl ${ETCD_ROOT_PASSWORD_FILE:+--user "root:$(cat "$ETCD_ROOT_PASSWORD_FILE")"} --endpoints "$others" "$@"; }
own() { ask member list | grep -F "$ETCD_INITIAL_ADVERTISE_PEER_URLS" | cut -d, -f1; }
enter() { eval "$(ask member add "$POD" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" | sed -n 's/^ETCD_/export &/p')"; }
"""


def settings(site: Pods, pod: str, data: str) -> Settings:
    return {
        "name": pod,
        "data-dir": data,
        "listen-client-urls": f"{site.scheme}://0.0.0.0:2379",
        "listen-peer-urls": f"{site.scheme}://0.0.0.0:2380",
        "listen-metrics-urls": "http://0.0.0.0:8080",
        "advertise-client-urls": site.url(pod),
        "initial-advertise-peer-urls": site.peer_url(pod),
        "initial-cluster": ",".join(f"{member}={site.peer_url(member)}" for member in site.hosts),
        "initial-cluster-state": "new",
        "quota-backend-bytes": str(QUOTA),
        "heartbeat-interval": "200",
        "election-timeout": str(site.election_ms),
    } | site.settings


def as_environment(values: Settings) -> list[Object]:
    return [POD, *({"name": f"ETCD_{name.upper().replace('-', '_')}", "value": it} for name, it in values.items())]


def service(name: str, **more: bool) -> Object:
    return thing("Service", name, spec={"clusterIP": "None", "selector": LABELS, **more})


def statefulset(site: Pods, container: Object, volume: str, user: int = 0, **mounts: Object) -> list[Object]:
    """Each of the `mounts` is a volume at the folder of its name. The pods of root start in order, and are known once they are ready."""
    name = site.shape.domain.partition(".")[0]
    container = {"name": "etcd", "image": f"localhost/lab/etcd-shell:{site.image}", "env": [POD]} | container
    if site.probes_at_once:
        container["livenessProbe"] = {"tcpSocket": {"port": 9}, "periodSeconds": 1, "failureThreshold": 1}
        container["livenessProbe"]["terminationGracePeriodSeconds"] = 1
    container["volumeMounts"] = [{"name": "data", "mountPath": volume}]
    container["volumeMounts"] += [{"name": name, "mountPath": f"/{name}"} for name in mounts]
    pod: dict[str, Any] = {"automountServiceAccountToken": False, "enableServiceLinks": False}
    pod |= {"containers": [container], "volumes": [{"name": name, **source} for name, source in mounts.items()]}
    if user:
        pod["securityContext"] = {"runAsNonRoot": True, "runAsUser": user, "fsGroup": user}
        pod["securityContext"]["seccompProfile"] = {"type": "RuntimeDefault"}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    spec = {
        "replicas": len(site.hosts),
        "serviceName": name,
        "podManagementPolicy": "Parallel" if user else "OrderedReady",
        "updateStrategy": {"type": site.update_strategy, "rollingUpdate": None},
        "selector": {"matchLabels": LABELS},
        "template": {"metadata": {"labels": LABELS}, "spec": pod},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    }
    return [service(name, publishNotReadyAddresses=bool(user)), thing("StatefulSet", "etcd", spec=spec)]


def of_the_manual(site: Pods) -> list[Object]:
    """As in etcd's manual: no shell, arguments, a separate log, and certificates from a Secret."""
    flags = settings(site, "$(POD)", "/data") | {"wal-dir": "/data/wal"}
    for side in ("", "peer-") if site.world.has_tls else ():
        flags |= {f"{side}cert-file": "/tls/tls.crt", f"{side}key-file": "/tls/tls.key"}
        flags |= {f"{side}trusted-ca-file": "/tls/ca.crt", f"{side}client-cert-auth": "true"}
    container = {"image": f"localhost/lab/etcd:{site.image}", "securityContext": HARDENED, "readinessProbe": READY}
    container |= {"command": ["/usr/local/bin/etcd"], "args": [f"--{name}={value}" for name, value in flags.items()]}
    secret = {"tls": {"secret": {"secretName": "etcd-tls"}}} if site.world.has_tls else {}
    return statefulset(site, container, "/data", 65532, **secret)


def of_the_old_chart(site: Pods) -> list[Object]:
    """Deleting a pod removes its member, and leaves a note on which the next start empties the data. It advertises a Service."""
    start = """if ask endpoint health && grep -qs removed /volume/left; then rm -rf "$ETCD_DATA_DIR" /volume/left; enter; fi
        exec etcd"""
    scripts = {"start": FUNCTIONS + start, "leave": FUNCTIONS + 'ask member remove "$(own)" >/volume/left'}
    values = settings(site, "$(POD)", "/volume/data")
    values["advertise-client-urls"] += f",http://etcd.{NAMESPACE}.svc.cluster.local:2379"
    container = {"command": ["sh", "/scripts/start"], "env": as_environment(values), "readinessProbe": READY}
    container |= {"lifecycle": {"preStop": {"exec": {"command": ["sh", "/scripts/leave"]}}}}
    pods = statefulset(site, container, "/volume", 1001, scripts={"configMap": {"name": "scripts"}})
    return [thing("ConfigMap", "scripts", data=scripts), service("etcd"), *pods]


def of_the_new_chart(site: Pods) -> list[Object]:
    """A pod without data replaces its own member if all others answer. Root's password is in a Secret."""
    start = """if [ -z "$(ls -A "$ETCD_DATA_DIR")" ] && [ -n "$others" ] && ask endpoint status; then
        ask member remove "$(own)"; enter; fi; exec etcd"""
    values = settings(site, "$(POD)", "/volume/data") | {"root-password-file": "/secrets/root"}
    del values["initial-cluster-state"]
    container = {"command": ["sh", "/scripts/start"], "env": as_environment(values), "readinessProbe": READY}
    mounts: dict[str, Any] = {
        "scripts": {"configMap": {"name": "scripts"}},
        "secrets": {"secret": {"secretName": "etcd"}},
    }
    return [
        thing("ConfigMap", "scripts", data={"start": FUNCTIONS + start}),
        thing("Secret", "etcd", stringData={"root": PASSWORD}),
        *statefulset(site, container | {"securityContext": HARDENED}, "/volume", 1001, tmp={"emptyDir": {}}, **mounts),
    ]


def by_hand(site: Pods) -> list[Object]:
    """Root runs a shell command, and the volume is the data directory."""
    command = "etcd " + as_flags(settings(site, "$POD", "/data/etcd")).replace("--", "-")
    return statefulset(site, {"command": ["sh", "-c", command]}, "/data/etcd")


IN_CHARTS = f"etcd-headless.{NAMESPACE}.svc.cluster.local"
MANUAL = Shape(of_the_manual, "etcd", is_restricted=True)
OLD_CHART = Shape(of_the_old_chart, IN_CHARTS)
NEW_CHART = Shape(of_the_new_chart, IN_CHARTS, is_restricted=True)
BY_HAND = Shape(by_hand, "etcd-headless")
