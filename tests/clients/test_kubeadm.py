"""kubeadm's static Pods with raftkv-etcd as their etcd, as docs/guide/kubernetes.md describes."""

import json
import re
import shutil

import pytest
import yaml

import kubernetes_programs
from control_plane import PATHS
from documents import blocks, section
from kubeadm_hosts import CONFIGURATION, ETCDCTL, Host, install_programs
from lib.machines import Network
from lib.rights import needs_namespaces
from lib.waiting import LIMIT, wait_until

pytestmark = [
    pytest.mark.skipif(not PATHS, reason=kubernetes_programs.MISSING),
    needs_namespaces,
]

GUIDE = "docs/guide/kubernetes.md#with-kubeadm"
MOVE = section(GUIDE, "## Move a kubeadm cluster")
SHELL_SETTINGS = blocks(MOVE, "sh")[0]
MEMBERS = re.search("^members=(.*)", SHELL_SETTINGS, re.MULTILINE)[1]
FIRST_PHASES = ("certs all", "kubeconfig all", "etcd local", "control-plane apiserver")


@pytest.fixture
def hosts(programs):
    install_programs(programs.directory)
    network = Network(programs.directory)
    yield [Host(programs, network) for _ in range(3)]
    network.close()


def shell(host, script):
    command = ["bash", "-e", "-o", "pipefail", "-c", SHELL_SETTINGS + script]
    return host.run(*command, from_guide=True, ETCDCTL_DIAL_TIMEOUT=f"{LIMIT}s")


def follow(hosts, text, settings=""):
    """Runs the numbered steps of a section, and copies the files that it names."""
    for step in text.split("\n### ")[1:]:
        script = "".join(blocks(step, "sh"))
        for host in hosts if "On every host" in step else hosts[:1]:
            shell(host, settings + script)
        for names in re.findall(r"^Copy (.*) to the same directory", step, re.MULTILINE):
            for name in re.findall("`(.*?)`", names):
                for host in hosts[1:]:
                    shutil.copy(hosts[0].lib / "etcd-move" / name, host.lib / "etcd-move")
        for host in hosts:
            host.sync_pods()
    hosts[0].wait_for_probes("kube-apiserver")


def set_stage(host, stage):
    host.apply({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": stage}, "data": {"a": stage}})


def objects(host):
    kinds = "namespaces,configmaps,secrets,services,clusterroles"
    listed = json.loads(host.kubectl("get", kinds, "--all-namespaces", "--output=json"))["items"]
    return {item["metadata"]["uid"]: item for item in listed if item["metadata"]["name"] != "kubeadm-config"}


def kubeadm_config(host):
    words = ["--namespace=kube-system", "configmap/kubeadm-config", "-ojsonpath={.data.ClusterConfiguration}"]
    return yaml.safe_load(host.kubectl("get", *words))


def served_certificate(host, port):
    files = "/etc/kubernetes/pki/etcd/peer"
    command = ["openssl", "s_client", f"-connect={host.address}:{port}", f"-cert={files}.crt"]
    return re.search("-+BEGIN.*CERTIFICATE-+\n", host.run(*command, f"-key={files}.key"), re.DOTALL)[0]


# kubeadm chooses etcd's flags by the image's tag, so also try the tag that raftkv 0.5.0 has.
@pytest.mark.parametrize("local", [{}, {"imageTag": "3.5.30-0.5.0"}], ids=["etcd-3.6", "raftkv-0.5.0"])
def test_an_existing_pod_runs_with_only_its_image_changed(hosts, local):
    host = hosts[0]
    certificates = [f"certs etcd-{name}" for name in ("ca", "server", "peer", "healthcheck-client")]
    host.init({"kind": "ClusterConfiguration", "etcd": {"local": local}}, *certificates, "etcd local")
    text = host.manifest("etcd").read_text()
    text, count = re.subn(r"image: .*/etcd:3\.[56]\..*", "image: raftkv/etcd", text)
    assert count == 1
    host.manifest("etcd").write_text(text)
    host.sync_pods()
    host.wait_for_probes("etcd")
    assert host.members() == {"cp-1": True}
    [status] = json.loads(host.run(*ETCDCTL, "endpoint", "status", "--write-out=json"))
    assert f"/etcd:{status['Status']['version']}-" in SHELL_SETTINGS


def save_and_restore(hosts):
    first, text = hosts[0], section(GUIDE, "## Back up and restore")
    set_stage(first, "saved")
    saved = first.kubectl("get", "configmap/saved", "--output=json")
    shell(first, blocks(text, "sh")[0])
    set_stage(first, "lost")
    lost = first.kubectl("get", "configmap/lost", "-ojsonpath={.metadata.resourceVersion}")
    for host in hosts[1:]:
        shutil.copytree(first.lib / "etcd-move", host.lib / "etcd-move", dirs_exist_ok=True)
    follow(hosts, text, "snapshot=$(ls snapshot-*.db)\n")
    assert first.kubectl("get", "configmap/saved", "--output=json") == saved
    assert first.kubectl("get", "configmap/lost", "--ignore-not-found") == ""
    set_stage(first, "restored")
    restored = first.kubectl("get", "configmap/restored", "-ojsonpath={.metadata.resourceVersion}")
    assert int(restored) > int(lost)
    for host in hosts:
        host.wait_for_probes("etcd")
    assert first.members() == {"cp-1": True, "cp-2": True, "cp-3": True}


def test_kubeadm_creates_joins_renews_restores_and_resets(hosts):
    first, second, third = hosts
    [block] = blocks(section(GUIDE, "## Create a kubeadm cluster"), "yaml")
    first.init(yaml.safe_load(block), *FIRST_PHASES)
    first.sync_pods()
    first.wait_for_probes("etcd")
    first.wait_for_probes("kube-apiserver")
    first.run("kubeadm", "init", "phase", "bootstrap-token", CONFIGURATION)
    first.register()
    first.run("kubeadm", "init", "phase", "upload-config", "all", CONFIGURATION)

    for host in second, third:
        host.join(first)
        host.wait_for_probes("etcd")
        host.register()
        assert "raftkv" in host.pod("etcd")["spec"]["containers"][0]["image"]
    assert third.members() == {"cp-1": True, "cp-2": True, "cp-3": True}

    renew, status = blocks(section(GUIDE, "## Renew certificates"), "sh")
    before = served_certificate(third, 2379)
    shell(third, renew)
    for port, name in (2379, "server"), (2380, "peer"):
        renewed = (third.kubernetes / f"pki/etcd/{name}.crt").read_text()
        assert renewed != before
        wait_until(f"{name}.crt is in use", lambda: served_certificate(third, port) == renewed)
    assert "cp-2" in shell(third, status)

    save_and_restore(hosts)

    second.init(yaml.safe_load(block), "kubeconfig kubelet")
    second.run("kubeadm", "reset", "phase", "remove-etcd-member")
    assert first.members() == {"cp-1": True, "cp-3": True}
    set_stage(first, "reset")
    assert "reset" in third.run(*ETCDCTL, "get", "/registry/configmaps/default/reset", "--keys-only")


@pytest.mark.long
def test_a_kubeadm_cluster_moves_to_raftkv_and_back(hosts):
    first = hosts[0]
    # kubeadm selects the flags by the tag.
    tag = first.run("etcd", "--version").split()[2] + "-0"
    local = {"imageTag": tag, "extraArgs": [{"name": "initial-cluster", "value": MEMBERS}]}
    settings = {"kind": "ClusterConfiguration", "etcd": {"local": local}}
    first.init(settings, *FIRST_PHASES)
    for host in hosts[1:]:
        host.copy_authorities(first)
        certificates = [f"certs etcd-{name}" for name in ("server", "peer", "healthcheck-client")]
        host.init(settings, *certificates, *FIRST_PHASES[2:])
    # As after "kubeadm join", only the last host's manifest lists all members.
    for host in hosts:
        host.sync_pods()
        text = host.manifest("etcd").read_text()
        text = text.replace(MEMBERS, ",".join(MEMBERS.split(",")[: host.number]))
        state = "" if host is first else "    - --initial-cluster-state=existing\n"
        host.manifest("etcd").write_text(text.replace("    - --key-file", f"{state}    - --key-file"))
    first.wait_for_probes("kube-apiserver")
    first.init({"kind": "ClusterConfiguration"}, "upload-config kubeadm")
    set_stage(first, "etcd")
    before = wait_until("nothing changes", lambda: (found := objects(first)) == objects(first) and found)

    follow(hosts, MOVE)
    for host in hosts:
        host.wait_for_probes("etcd")
        assert "raftkv_is_leader" in host.run("curl", "-sS", "http://127.0.0.1:2381/metrics")
    assert first.members() == {"cp-1": True, "cp-2": True, "cp-3": True}
    assert before.items() <= objects(first).items()
    [block] = blocks(section(GUIDE, "## Create a kubeadm cluster"), "yaml")
    assert yaml.safe_load(block)["etcd"]["local"].items() < kubeadm_config(first)["etcd"]["local"].items()
    set_stage(first, "raftkv")
    before = objects(first)

    follow(hosts, section(GUIDE, "## Go back to etcd"))
    assert "go_goroutines" in hosts[2].run("curl", "-sS", "http://127.0.0.1:2381/metrics")
    assert "imageTag" not in kubeadm_config(first)["etcd"]["local"]
    assert before.items() <= objects(first).items()  # the objects keep their resource versions
    set_stage(first, "back")
    version = first.kubectl("get", "configmap/back", "-ojsonpath={.metadata.resourceVersion}")
    assert int(version) > max(int(item["metadata"]["resourceVersion"]) for item in before.values())
