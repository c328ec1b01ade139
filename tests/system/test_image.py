"""The image from scripts/image, run by a container runtime like a Pod on the host's network."""

import json
import re
import shlex
import subprocess
from contextlib import ExitStack, contextmanager

import pytest
import yaml

from documents import REPOSITORY, blocks, commands, document, section
from hosts import LIMIT, wait_until
from lib.certificates import Authority

GUIDE, CONTAINERS = "docs/guide/kubernetes.md#with-kubeadm", "docs/guide/containers.md"
CLIENT, PEER, METRICS = "127.0.0.1:2379", "127.0.0.1:2380", "127.0.0.1:2381"
TLS = ["cert-file=/pki/tls.crt", "key-file=/pki/tls.key", "trusted-ca-file=/pki/ca.crt", "client-cert-auth"]
COMMAND = [
    "etcd", "--name=cp-1", "--data-dir=/var/lib/etcd", f"--listen-metrics-urls=http://{METRICS}",
    f"--listen-client-urls=https://{CLIENT}", f"--advertise-client-urls=https://{CLIENT}",
    f"--listen-peer-urls=https://{PEER}", f"--initial-advertise-peer-urls=https://{PEER}",
    f"--initial-cluster=cp-1=https://{PEER}",
    *(f"--{side}{flag}" for side in ("", "peer-") for flag in TLS),
]  # fmt: skip
RAFTKVCTL = f"raftkvctl --endpoints={CLIENT} --cacert=/pki/ca.crt --cert=/pki/tls.crt --key=/pki/tls.key"


def run(*command, **options):
    result = subprocess.run(command, capture_output=True, text=True, timeout=LIMIT, **options)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def is_ready(container):
    assert container.poll() is None
    return subprocess.run(["curl", "-sf", "--noproxy", "*", f"http://{METRICS}/readyz"]).returncode == 0


def make_pod(bundle, command=COMMAND, **volumes):
    """Configures the bundle as a Pod with a read-only root file system and no capabilities."""
    file = bundle / "config.json"
    pod = json.loads(file.read_text())
    assert pod["process"]["args"] == ["etcd"]
    pod["process"] |= {"args": command, "terminal": False, "capabilities": {}, "rlimits": []}
    pod["root"]["readonly"] = True
    pod["linux"] = {"namespaces": [{"type": kind} for kind in ("pid", "mount", "ipc", "uts")]}
    pod["mounts"] = [mount for mount in pod["mounts"] if not mount["destination"].startswith("/sys")]
    for destination, source in volumes.items():
        if not source.exists():
            source.mkdir()
        pod["mounts"].append({"destination": destination, "source": str(source), "options": ["rbind"]})
    file.write_text(json.dumps(pod))


@pytest.fixture
def directory(work):
    path = work / "image"
    (path / "layout").mkdir(parents=True)
    yield path
    run("rm", "-rf", path)


def test_the_image_runs_etcds_command_and_keeps_its_data(packages, directory):
    archive, bundle = directory / "image.tar", directory / "bundle"
    name = run(REPOSITORY / "scripts/image", packages.files[0].parent, archive).strip()
    [block] = blocks(section(GUIDE, "## Build the image"), "console")
    assert commands(block)[-1][2] == [name]
    tags = re.findall(r"(?:imageTag: |raftkv/etcd:)(\d\S+)", document(GUIDE))
    assert set(tags) == {name.partition(":")[2]}

    run("tar", "--extract", f"--file={archive}", f"--directory={directory}/layout")
    run("umoci", "unpack", f"--image={directory}/layout:{name}", bundle)
    pki = Authority(directory).sign(directory / "pki", "cp-1")
    make_pod(bundle, **{"/pki": pki, "/var/lib/etcd": directory / "data"})
    run("ip", "link", "set", "lo", "up")
    crun = ["crun", f"--root={directory}/state", "--cgroup-manager=disabled"]
    for words, output in (["put", "colour", "blue"], ""), (["get", "colour"], "blue"):
        container = subprocess.Popen([*crun, "run", f"--bundle={bundle}", "etcd"], stdin=subprocess.DEVNULL)
        try:
            wait_until("the readiness probe passes", lambda: is_ready(container))
            assert output in run(*crun, "exec", "etcd", *RAFTKVCTL.split(), *words)
        finally:
            subprocess.run([*crun, "kill", "etcd", "TERM"])
            status = container.wait(LIMIT)
        assert status == 0


@contextmanager
def container(directory, name, command, volumes, variables=()):
    """Runs a command as an engine would. The names of the containers are addresses on loopback."""
    bundle = directory / f"bundle-{name}"
    run("cp", "-al", directory / "bundle", bundle)
    pristine = (bundle / "config.json").read_text()
    (bundle / "config.json").unlink()
    pod = json.loads(pristine)
    pod["process"]["env"] += variables
    (bundle / "config.json").write_text(json.dumps(pod))
    mounts = {"/etc/hosts": directory / "hosts"}
    for source, target, *_ in (volume.split(":") for volume in volumes):
        mounts[target] = directory / (source if source.startswith(".") else f"volume-{name}")
    make_pod(bundle, command, **mounts)
    crun = ["crun", f"--root={directory}/state", "--cgroup-manager=disabled"]
    with subprocess.Popen([*crun, "run", f"--bundle={bundle}", name], stdin=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            subprocess.run([*crun, "kill", name, "TERM"], stderr=subprocess.DEVNULL)
    run("rm", "-rf", bundle)


def test_the_commands_for_containers_work_in_the_image(packages, directory):
    name = run(REPOSITORY / "scripts/image", packages.files[0].parent, directory / "image.tar").strip()
    assert set(re.findall(r"localhost/\S+", (REPOSITORY / CONTAINERS).read_text())) == {name}
    run("tar", "--extract", f"--file={directory}/image.tar", f"--directory={directory}/layout")
    run("umoci", "unpack", f"--image={directory}/layout:{name}", directory / "bundle")
    run("ip", "link", "set", "lo", "up")
    (directory / "hosts").write_text("".join(f"127.0.0.1{number} node{number}\n" for number in (1, 2, 3)))
    variables = {"PATH": f"{directory}/bundle/rootfs/usr/bin:/usr/bin", "HOME": str(directory)}

    [single] = blocks(section(CONTAINERS, "## One node"), "sh")
    words = shlex.split(single.replace("\\\n", ""))
    with container(directory, "single", words[words.index(name) + 1 :], ["node1:/var/lib/raftkv"]) as node:
        put = ["raftkvctl", "--endpoints=127.0.0.11:4711", "put", "app/colour", "blue"]
        wait_until("it serves", lambda: subprocess.run(put, env=variables).returncode == 0)
    assert node.returncode == 0

    three = section(CONTAINERS, "## Three nodes and an application")
    run("sh", "-ec", *blocks(three, "sh"), cwd=directory, env=variables)
    *nodes, (_, shop) = yaml.safe_load(*blocks(three, "yaml"))["services"].items()

    def shop_succeeds():
        given = [f"{name}={value}" for name, value in shop["environment"].items()]
        with container(directory, "shop", shlex.split(shop["command"]), shop["volumes"], given) as process:
            return process.wait(LIMIT) == 0

    with ExitStack() as running:
        for name, node in nodes:
            running.enter_context(container(directory, name, shlex.split(node["command"]), node["volumes"]))
        wait_until("the application writes", shop_succeeds)
        for number in 1, 2, 3:  # a node that has not started yet would miss the signal to stop
            wait_until("it listens", lambda: run("ss", "-Htln", f"src 127.0.0.1{number}:4711"))
