"""The image from scripts/image, run by a container runtime like a Pod on the host's network."""

import json
import re
import subprocess

import pytest

from documents import REPOSITORY, blocks, commands, section
from hosts import LIMIT, wait_until
from lib.certificates import Authority

GUIDE = "docs/guide/kubernetes.md"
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


def make_pod(bundle, **volumes):
    """Configures the bundle as a Pod with a read-only root file system and no capabilities."""
    file = bundle / "config.json"
    pod = json.loads(file.read_text())
    assert pod["process"]["args"] == ["etcd"]
    pod["process"] |= {"args": COMMAND, "terminal": False, "capabilities": {}, "rlimits": []}
    pod["root"]["readonly"] = True
    pod["linux"] = {"namespaces": [{"type": kind} for kind in ("pid", "mount", "ipc", "uts")]}
    pod["mounts"] = [mount for mount in pod["mounts"] if not mount["destination"].startswith("/sys")]
    for destination, source in volumes.items():
        source.mkdir(exist_ok=True)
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
    tags = re.findall(r"(?:imageTag: |raftkv/etcd:)(\d\S+)", (REPOSITORY / GUIDE).read_text())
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
