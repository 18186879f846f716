"""What the users of a cluster of kubeadm see: their objects, the API server of each node, and a pod that starts."""

import json
from functools import partial

from hosts import APP, Site
from lab import soon
from world import Ending

OBJECTS = f"curl -ksf -m 20 --cert {APP}/admin.pem https://$host:6443/api/v1/namespaces/kube-public/configmaps"


def start_creating(site: Site) -> None:
    """Every two seconds, a client creates an object through any API server."""
    site.lab.write(
        site.client,
        {
            f"{APP}/created": "",
            f"{APP}/creator": f"""while sleep 2; do
        for host in {" ".join(2 * site.hosts)}; do
          name=w$(date +%s%N)
          {OBJECTS} -o /dev/null -H 'Content-Type: application/json' -d '{{"metadata": {{"name": "'$name'"}}}}' && break; name=refused
        done; echo $name >>{APP}/created; done""",
        },
    )
    site.run(
        [site.client],
        rf"""sed -n 's/^ *client-\(certificate\|key\)-data: //p' /etc/kubernetes/admin.conf |
        while read -r part; do base64 -d <<<$part; done >{APP}/admin.pem; systemd-run -u creator sh {APP}/creator""",
    )


def stop_creating(site: Site) -> None:
    names = site.run([site.client], f"systemctl stop creator || true; cat {APP}/created").split()
    present = site.try_on(
        site.client, f"host=127.0.0.1; {OBJECTS} --retry 20 --retry-delay 3 --retry-all-errors"
    ).stdout
    if lost := [name for name in names if f'"{name}"' not in present]:
        raise Ending("harm", f"of {len(names)} objects, these were refused by all API servers or are lost: {lost}")


def is_ready(site: Site) -> bool:
    """An API server that has lost its member may end, and the kubelet starts it again only after a pause."""
    return all(site.try_on(host, "curl -ksf -m 5 https://127.0.0.1:6443/readyz").returncode == 0 for host in site.hosts)


def judge(site: Site) -> None:
    """Each API server still uses the member on its own node."""

    def succeeds(host: str, script: str) -> bool:
        return site.try_on(host, script).returncode == 0

    kubectl = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 20s"
    for host in site.hosts:
        works = f"""{kubectl} -s https://{host}:6443 get --raw /readyz; grep livenessProbe /etc/kubernetes/manifests/etcd.yaml
            pgrep -ax kube-apiserver | grep -E -e '--etcd-servers=https://127.0.0.1:2379( |$)'
            {kubectl} wait --for condition=Ready node/node-{host.replace(".", "-")} --timeout 15s"""
        if not soon(partial(succeeds, host, works), 180):
            raise Ending(
                "untrue",
                f"all advice was followed, and the control plane on {host} does not work: {site.try_on(host, works)}",
            )
    name, spec = (
        f"new-{len(site.transcript)}",
        json.dumps({"spec": {"hostNetwork": True, "automountServiceAccountToken": False}}),
    )
    runs = f"""{kubectl} get pod {name} || {kubectl} run {name} --image localhost/lab/pause:lab --overrides '{spec}'
        {kubectl} wait --for condition=Ready pod/{name} --timeout 15s; {kubectl} delete pod {name} --wait=false"""
    if not soon(partial(succeeds, site.client, runs), 180):
        raise Ending("untrue", "all advice was followed, and no new pod runs")
