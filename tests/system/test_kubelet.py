"""A whole Kubernetes cluster on one host loses its data, and is restored as docs/guide/kubernetes.md says."""

import json
import re
import time

import pytest

from documents import blocks, section
from hosts import wait_until
from kubelet_host import COMPLETE, IMAGE, LIMIT, KubeletHost

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(not COMPLETE.exists(), reason="needs micromamba, for the kubelet"),
]

GUIDE = "docs/guide/kubernetes.md#with-kubeadm"


@pytest.fixture
def host(work, root, bare_hosts, packages):
    host = KubeletHost(work, root, 81)
    host.boot()
    try:
        host.install(packages)
        yield host
    finally:
        print(host.journal("--unit=kubelet", "--unit=containerd", "--lines=100"))
        print(host.run("sh", "-c", "tail -n 20 /var/log/pods/*/*/*.log", ok=(0, 1)))
        host.scrap()


def patiently(what, condition):
    """kubectl is too expensive for the usual pauses."""
    return wait_until(what, lambda: time.sleep(2) or condition(), LIMIT)


def follow(host, script):
    settings = blocks(section(GUIDE, "## Move a kubeadm cluster"), "sh")[0]
    settings = re.sub("(?m)^members=.*", f"members={host.name}=https://{host.address}:2380", settings)
    host.run("bash", "-e", "-c", settings + script)


def run_pod(host, name):
    """Creates a Deployment, which takes the controller manager, the scheduler and the kubelet to run."""
    labels = {"app": name}
    container = {"name": name, "image": IMAGE, "imagePullPolicy": "Never", "args": [f"{name} runs"]}
    pod = {"metadata": {"labels": labels}, "spec": {"hostNetwork": True, "containers": [container]}}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}}
    text = json.dumps(deployment | {"spec": {"selector": {"matchLabels": labels}, "template": pod}})
    patiently(f"{name} exists", lambda: host.kubectl("apply", "--validate=false", "-f-", input=text))
    patiently(f"{name} runs", lambda: f"{name} runs" in host.kubectl("logs", f"--selector=app={name}"))


def objects(host):
    """Maps the UID of each object of some kinds to its name."""
    kinds = "nodes,namespaces,deployments,replicasets,configmaps,secrets,clusterroles"
    items = json.loads(host.kubectl("get", kinds, "--all-namespaces", "--output=json"))["items"]
    return {item["metadata"]["uid"]: item["metadata"]["name"] for item in items}


def is_running(host, pattern):
    return bool(host.run("pgrep", "--full", pattern, ok=(0, 1)))


def test_pods_run_before_the_data_is_lost_and_after_the_restore(host):
    host.init(*blocks(section(GUIDE, "## Create a kubeadm cluster"), "yaml"))
    run_pod(host, "saved")
    save, stop, restore = blocks(section(GUIDE, "## Back up and restore"), "sh")
    before = objects(host)
    follow(host, save)
    run_pod(host, "unsaved")

    # The kubelet restarts the Pod, which then creates an empty cluster.
    kill = "process=$(pgrep raftkvd); kill -STOP $process; rm -r /var/lib/etcd/*; kill -KILL $process"
    host.run("sh", "-ec", kill)
    patiently("an empty cluster is created", lambda: host.run("ls", "/var/lib/etcd"))

    follow(host, stop)
    patiently("the control plane has stopped", lambda: not is_running(host, "raftkvd|^kube-"))
    follow(host, "snapshot=$(ls snapshot-*.db)\n" + restore)
    run_pod(host, "new")
    after = objects(host)
    assert before.items() <= after.items() and "unsaved" not in after.values()
    patiently("the kubelet has removed the unsaved Pod", lambda: not is_running(host, "^/pause unsaved"))
    assert is_running(host, "^/pause saved")
    assert "raftkv" in host.kubectl("get", "-nkube-system", f"pod/etcd-{host.name}", "-ojsonpath={..image}")
