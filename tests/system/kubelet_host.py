"""A booted host that kubeadm makes a whole Kubernetes cluster, with containerd and a real kubelet.

The host has no registry, no Pod network and no limits from cgroups. scripts/test calls fetch() while it still
has a network."""

import json
import re
import shutil
import subprocess

from documents import REPOSITORY
from hosts import Host
from lib.cache import CACHE
from lib.other_systems import from_conda_forge
from lib.real_etcd import ETCDUTL
from packages import Packages
from roots import codename

VERSION = "1.34"
FROM_CONDA_FORGE = [f"kubernetes-{part}={VERSION}" for part in ("client", "node", "server")]
FROM_DEBIAN = ["containerd", "runc"]
DOWNLOADS = CACHE / f"kubelet-{VERSION}-{codename()}"
COMPLETE = DOWNLOADS / "complete"
PROGRAMS = "/opt/kubernetes"
LIMIT = 900

# All containers but etcd's share an image with this program and glibc. Kubernetes' programs are mounted.
IMAGE = "localhost/test/pause"
COMPONENTS = {"apiServer": "apiserver", "controllerManager": "controller-manager", "scheduler": "scheduler"}
PAUSE = """
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
int main(int count, char **words) { signal(SIGTERM, _exit); dprintf(1, "%s\\n", words[count - 1]); pause(); }
"""
CONTAINERD = f"""version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{IMAGE}:latest"
disable_apparmor = true
disable_cgroup = true
restrict_oom_score_adj = true
"""
# The node is ready only with a Pod network. No Pod uses this one, so its plugin need not exist.
NETWORK = {"cniVersion": "0.3.1", "name": "unused", "plugins": [{"type": "loopback"}]}
KUBELET_UNIT = f"""[Service]
EnvironmentFile=/var/lib/kubelet/kubeadm-flags.env
ExecStart={PROGRAMS}/kubelet --kubeconfig=/etc/kubernetes/kubelet.conf \\
    --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=1s
"""
# The kubelet insists on these settings of the kernel, which the host shares with this machine. So it gets
# files in their place.
KERNEL_SETTINGS = {
    "vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000,
}  # fmt: skip
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "cgroupDriver": "cgroupfs",
    "cgroupsPerQOS": False,
    "enforceNodeAllocatable": ["none"],
    "evictionHard": {"nodefs.available": "0%"},
    "failSwapOn": False,
    "localStorageCapacityIsolation": False,
    "makeIPTablesUtilChains": False,
}


def fetch():
    """Fills the cache if that is needed and possible."""
    if COMPLETE.exists() or not shutil.which("micromamba"):
        return
    shutil.rmtree(DOWNLOADS, ignore_errors=True)
    from_conda_forge(DOWNLOADS, FROM_CONDA_FORGE)
    subprocess.run(["apt-get", "-qq", "download", *FROM_DEBIAN], cwd=DOWNLOADS, check=True)
    COMPLETE.touch()


def build_pause_image(directory):
    (directory / "root").mkdir(parents=True)
    (directory / "pause.c").write_text(PAUSE)
    libraries = re.findall(r"/\S+", subprocess.check_output(["ldd", DOWNLOADS / "bin/kubelet"], text=True))
    image = f"--image=layout:{IMAGE}:latest"
    for command in (
        "cc pause.c -o root/pause",
        f"cp --parents {' '.join(libraries)} root",
        "tar --create --file=layer.tar --directory=root .",
        "umoci init --layout=layout",
        f"umoci new {image}",
        f"umoci raw add-layer {image} layer.tar",
        f"umoci config {image} --config.env=PATH={PROGRAMS} --config.entrypoint=/pause",
        "tar --create --file=pause.tar --directory=layout oci-layout index.json blobs",
    ):
        subprocess.run(command.split(), cwd=directory, check=True)
    return directory / "pause.tar"


class KubeletHost(Host):
    nspawn_options = [
        f"--bind-ro={DOWNLOADS}/bin:{PROGRAMS}", "--tmpfs=/var/lib/containerd", "--tmpfs=/var/lib/kubelet",
        "--system-call-filter=@keyring bpf",  # for runc
    ]  # fmt: skip

    def install(self, packages):
        """Installs the programs, and imports the images."""
        self.write("/etc/hosts", f"127.0.0.1 localhost\n{self.address} {self.name}\n")
        self.write("/etc/containerd/config.toml", CONTAINERD)
        self.write("/etc/cni/net.d/unused.conflist", json.dumps(NETWORK))
        self.write("/etc/systemd/system/kubelet.service", KUBELET_UNIT)
        for name, value in KERNEL_SETTINGS.items():
            self.write(f"/run/settings/{name}", f"{value}\n")
            self.run("mount", "--bind", f"/run/settings/{name}", f"/proc/sys/{name}")
        self.run("ln", "-s", "/dev/null", "/dev/kmsg")
        self.run("ip", "route", "add", "default", "dev", "host0")
        self.run("sh", "-c", f"ln -s {PROGRAMS}/kube* /usr/local/bin")
        self.copy_in(ETCDUTL.with_name("etcdctl"), "/usr/local/bin/etcdctl")
        self.run("chmod", "+x", "/usr/local/bin/etcdctl")
        for file in DOWNLOADS.glob("*.deb"):
            self.copy_in(file, f"/tmp/{file.name}")
        self.run("sh", "-c", "dpkg --force-confold --install /tmp/*.deb", limit=LIMIT)
        Packages([*packages.files, packages.etcd]).install(self)  # for the restore
        etcd_image = self.directory / "raftkv-etcd.tar"
        subprocess.run([REPOSITORY / "scripts/image", packages.files[0].parent, etcd_image], check=True)
        for file in etcd_image, build_pause_image(self.directory / "pause"):
            self.copy_in(file, "/tmp/image.tar")
            self.run("ctr", "--namespace=k8s.io", "images", "import", "/tmp/image.tar")

    def init(self, settings):
        """Runs "kubeadm init". `settings` is the start of a ClusterConfiguration, in YAML."""
        release = self.run("kubeadm", "version", "--output=short").strip()
        names = [f"localhost/test/kube-{name}:{release}" for name in COMPONENTS.values()]
        self.run("ctr", "--namespace=k8s.io", "images", "tag", f"{IMAGE}:latest", *names)
        volume = {"name": "programs", "hostPath": PROGRAMS, "mountPath": PROGRAMS, "readOnly": True}
        cluster = {"kubernetesVersion": release, "imageRepository": "localhost/test"}
        cluster |= {component: {"extraVolumes": [volume]} for component in COMPONENTS}
        settings += "".join(f"{name}: {json.dumps(value)}\n" for name, value in cluster.items())
        node = {
            "apiVersion": "kubeadm.k8s.io/v1beta4",
            "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": self.address},
            "nodeRegistration": {"taints": []},
            "skipPhases": ["preflight", "addon"],
            "timeouts": {"controlPlaneComponentHealthCheck": f"{LIMIT}s", "kubernetesAPICall": f"{LIMIT}s"},
        }
        self.write("/etc/kubeadm.yaml", "\n---\n".join([settings, json.dumps(node), json.dumps(KUBELET)]))
        self.run("kubeadm", "init", "--config=/etc/kubeadm.yaml", limit=LIMIT)

    def kubectl(self, *words, **options):
        return self.run("kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", *words, **options)
