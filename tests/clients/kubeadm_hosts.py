"""Control plane hosts in namespaces, which the real kubeadm sets up. The tests play the kubelet."""

import json
import shutil

import yaml

from control_plane import PATHS
from lib.cluster import RAFTKVCTL, assert_no_complaint
from lib.etcd_command import RAFTKV_ETCD
from lib.real_etcd import ETCDUTL, PROGRAM as REAL_ETCD
from lib.waiting import LIMIT, wait_until

VERSION = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
CONFIGURATION = "--config=/etc/kubeadm.yaml"
ADMIN = "/etc/kubernetes/admin.conf"
SHARED = ("ca.*", "sa.*", "front-proxy-ca.*", "etcd/ca.*")
ETCDCTL = (
    "etcdctl", "--endpoints=https://127.0.0.1:2379", "--cacert=/etc/kubernetes/pki/etcd/ca.crt",
    "--cert=/etc/kubernetes/pki/etcd/healthcheck-client.crt",
    "--key=/etc/kubernetes/pki/etcd/healthcheck-client.key",
    f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s",
)  # fmt: skip


def install_programs(directory):
    """Fills the folder "bin" with the hosts' programs, and the folder "image" with those of raftkv's
    image."""
    hosts = {**PATHS, "etcd": REAL_ETCD, "raftkv-etcd": RAFTKV_ETCD, "raftkvctl": RAFTKVCTL}
    for folder, links in ("bin", hosts), ("image", {"etcd": RAFTKV_ETCD}):
        (directory / folder).mkdir()
        for name, target in links.items():
            (directory / folder / name).symlink_to(target)
    (directory / "bin/etcdutl").symlink_to(ETCDUTL)


class Host:
    """cp-1 at 192.0.2.11, and so on. To save time, only the first one runs an API server."""

    def __init__(self, programs, network):
        self.programs = programs
        self.machine = network.add(with_bus=False)
        self.number = len(network.machines)
        self.name, self.address = f"cp-{self.number}", f"192.0.2.{10 + self.number}"
        self.machine.ip("route add default dev eth0")  # kubeadm finds the host's address by it
        self.etc, self.lib = self.machine.directory / "etc", self.machine.directory / "lib"
        self.kubernetes = self.etc / "kubernetes"
        self.enter = [*self.machine.enter, "env", f"PATH={programs.directory}/bin:/usr/bin:/bin"]
        self.pods = {}

    def run(self, *command, **options):
        return self.programs.run(*self.enter, *command, **options)

    def attempt(self, *command, **options):
        """Like run(), but a failure counts as "not yet" for wait_until()."""
        try:
            return [self.run(*command, **options)]
        except AssertionError as error:
            raise OSError(str(error)) from None

    def kubectl(self, *words, stdin=""):
        """Repeats a command that fails, as one may during an election."""
        command = ["kubectl", f"--kubeconfig={ADMIN}", *words]
        return wait_until(f"{command} succeeds", lambda: self.attempt(*command, stdin=stdin))[0]

    def apply(self, *items):
        self.kubectl("apply", "--server-side", "--validate=false", "-f-", stdin=yaml.safe_dump_all(items))

    def members(self):
        """Maps the name of each etcd member to whether it votes."""
        listed = json.loads(self.run(*ETCDCTL, "member", "list", "--write-out=json"))["members"]
        return {member.get("name"): not member.get("isLearner") for member in listed}

    # kubeadm

    def _configure(self, *documents):
        (self.etc / "kubeadm.yaml").write_text(yaml.safe_dump_all(VERSION | each for each in documents))

    def _identity(self):
        endpoint = {"localAPIEndpoint": {"advertiseAddress": self.address}}
        return endpoint, {"nodeRegistration": {"name": self.name, "criSocket": "unix:///run/none.sock"}}

    def init(self, settings, *phases):
        """Runs these phases of "kubeadm init". The configuration specifies everything that kubeadm would
        otherwise look up."""
        endpoint, registration = self._identity()
        release = self.run("kubeadm", "version", "--output=short").strip()
        cluster = {"kubernetesVersion": release, "controlPlaneEndpoint": "192.0.2.11:6443"}
        self._configure({"kind": "InitConfiguration"} | endpoint | registration, settings | cluster)
        for phase in phases:
            self.run("kubeadm", "init", "phase", *phase.split(), CONFIGURATION)

    def copy_authorities(self, first):
        (self.kubernetes / "pki/etcd").mkdir(parents=True)
        for file in (file for pattern in SHARED for file in (first.kubernetes / "pki").glob(pattern)):
            shutil.copy(file, self.kubernetes / file.relative_to(first.kubernetes))

    def join(self, first):
        endpoint, registration = self._identity()
        self.copy_authorities(first)
        shutil.copy(first.kubernetes / "admin.conf", self.etc / "discovery.conf")
        discovery = {"discovery": {"file": {"kubeConfigPath": "/etc/discovery.conf"}}}
        self._configure({"kind": "JoinConfiguration", "controlPlane": endpoint} | discovery | registration)
        join = ["kubeadm", "join", "phase"]
        self.run(*join, "control-plane-prepare", "all", CONFIGURATION)
        joining = self.programs.start("kubeadm", *self.enter, *join, "etcd-join", CONFIGURATION)
        joining.wait_until("the member is added", lambda: "startupProbe" in self.manifest("etcd").read_text())
        self.sync_pods()
        assert joining.process.wait(LIMIT) == 0, joining.output()

    # The kubelet

    def manifest(self, name):
        return self.kubernetes / f"manifests/{name}.yaml"

    def pod(self, name):
        return yaml.safe_load(self.manifest(name).read_text())

    def sync_pods(self):
        """Starts and stops the static Pods whose manifests have come or gone."""
        for name in ["etcd", "kube-apiserver"] if self.number == 1 else ["etcd"]:
            if name in self.pods and not self.manifest(name).exists():
                self._stop_pod(name)
            elif name not in self.pods and self.manifest(name).exists():
                self._start_pod(name)

    def _start_pod(self, name):
        [container] = self.pod(name)["spec"]["containers"]
        path = [f"PATH={self.programs.directory}/image"] if "raftkv" in container["image"] else []
        (self.lib / "etcd").mkdir(exist_ok=True)
        command = [*self.enter, *path, *container["command"]]
        self.pods[name] = self.programs.start(f"{self.name}-{name}", *command)

    def _stop_pod(self, name):
        pod = self.pods.pop(name)
        pod.kill()
        assert_no_complaint(pod.output())

    def wait_for_probes(self, name):
        [container] = self.pod(name)["spec"]["containers"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        for kind in ("startupProbe", "livenessProbe", "readinessProbe"):
            get = container[kind]["httpGet"]
            url = f"{get['scheme'].lower()}://{get['host']}:{ports[get['port']]}{get['path']}"
            curl = ["curl", "-sS", "--fail-with-body", "--insecure", url]
            self.pods[name].wait_until(f"{url} passes on {self.name}", lambda: self.attempt(*curl))

    def register(self):
        """Creates the host's Node and its mirror Pods, as the kubelet would. kubeadm reads the members of
        etcd and this host's address from the mirror Pods."""
        mirrors = [self.pod(name) for name in ("etcd", "kube-apiserver")]
        for pod in mirrors:
            pod["metadata"]["name"] += f"-{self.name}"
            pod["metadata"]["annotations"]["kubernetes.io/config.mirror"] = "mirror"
            pod["spec"]["nodeName"] = self.name
        annotations = {"kubeadm.alpha.kubernetes.io/cri-socket": "unix:///run/none.sock"}
        labels = {"kubernetes.io/hostname": self.name}
        metadata = {"name": self.name, "annotations": annotations, "labels": labels}
        self.apply({"apiVersion": "v1", "kind": "Node", "metadata": metadata}, *mirrors)
