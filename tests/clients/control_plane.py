"""kube-apiserver and kube-controller-manager without nodes, with certificates from kubeadm."""

import json
import secrets

import requests
import yaml

import kubernetes_programs
from lib.cluster import free_port
from lib.waiting import LIMIT, wait_until

PATHS = kubernetes_programs.find()
NAMESPACE = "/api/v1/namespaces/shop"
CONFIG_MAPS = f"{NAMESPACE}/configmaps"
DEPLOYMENTS = "/apis/apps/v1/namespaces/shop/deployments"
WATCH_ATTEMPTS = 1000
CONTROLLERS = "deployment,replicaset,serviceaccount,garbagecollector,namespace"


class WatchExpired(Exception):
    """The client has to list again."""


def version_of(item):
    return item["metadata"]["resourceVersion"]


class ControlPlane:
    def __init__(self, programs):
        self.programs = programs
        self.pki = programs.directory / "pki"
        self.port = free_port()
        self.url = f"https://127.0.0.1:{self.port}"
        self.token = secrets.token_hex(16)
        self.server = self.manager = None
        self.release = programs.run(PATHS["kubeadm"], "version", "--output=short").strip()
        for name in ("ca", "apiserver"):
            self.kubeadm("init", "phase", "certs", name)
        self.tokens = programs.directory / "tokens.csv"
        self.tokens.write_text(f"{self.token},tester,1,system:masters\n")
        self.kubeconfig = programs.directory / "kubeconfig"
        cluster = {"server": self.url, "certificate-authority": str(self.pki / "ca.crt")}
        configuration = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        self.kubeconfig.write_text(yaml.safe_dump(configuration))

    def kubeadm(self, *words, settings={}, **variables):
        """Runs kubeadm. The configuration specifies everything that kubeadm would look up on this machine or
        online."""
        version = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
        host = {
            "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": "192.0.2.11"},
            "nodeRegistration": {"name": "control", "criSocket": f"unix://{self.pki}/none.sock"},
        }
        cluster = {
            "kind": "ClusterConfiguration",
            "kubernetesVersion": self.release,
            "certificatesDir": str(self.pki),
            "apiServer": {"certSANs": ["127.0.0.1"]},
        }
        file = self.programs.directory / "kubeadm.yaml"
        file.write_text(yaml.safe_dump_all([version | host, version | cluster | settings]))
        return self.programs.run(PATHS["kubeadm"], *words, f"--config={file}", **variables)

    def kubectl(self, *words):
        command = [PATHS["kubectl"], f"--kubeconfig={self.kubeconfig}", *words]
        return self.programs.run(*command)

    def start_server(self, *options):
        key = self.pki / "apiserver.key"
        self.server = self.programs.start(
            "kube-apiserver", PATHS["kube-apiserver"], f"--secure-port={self.port}",
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            f"--tls-cert-file={self.pki}/apiserver.crt", f"--tls-private-key-file={key}",
            f"--token-auth-file={self.tokens}", "--authorization-mode=RBAC",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
            f"--service-account-issuer={self.url}", "--service-cluster-ip-range=10.96.0.0/24", *options,
        )  # fmt: skip
        self.server.wait_until("the API server is ready", lambda: self.send("GET", "/readyz").ok)

    def start_manager(self, *options):
        """Starts kube-controller-manager with a long lease, so that it does not exit on a slow machine."""
        self.manager = self.programs.start(
            "kube-controller-manager", PATHS["kube-controller-manager"], f"--kubeconfig={self.kubeconfig}",
            "--secure-port=0", f"--controllers={CONTROLLERS}", f"--leader-elect-renew-deadline={LIMIT}s",
            f"--leader-elect-lease-duration={2 * LIMIT}s", *options,
        )  # fmt: skip

    # Requests

    def send(self, method, path, body=None, stream=False, **query):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        with requests.Session() as session:
            session.trust_env = False
            return session.request(
                method, self.url + path, params=query, json=body, stream=stream, timeout=LIMIT,
                headers={"Authorization": f"Bearer {self.token}", "Content-Type": kind},
                verify=str(self.pki / "ca.crt"),
            )  # fmt: skip

    def request(self, method, path, body=None, accept=(200,), **query):
        """Repeats a request that fails on the server's side, as one may during an election."""

        def answered():
            response = self.send(method, path, body, **query)
            if response.status_code >= 500 or response.status_code == 429:
                raise OSError(response.text)
            return [response]

        [response] = self.server.wait_until(f"{method} {path} is answered", answered)
        assert response.status_code in accept, f"{method} {path}: {response.status_code} {response.text}"
        return response

    def get(self, path, **query):
        return self.request("GET", path, **query).json()

    def exists(self, path):
        return self.request("GET", path, accept=(200, 404)).ok

    def create(self, path, name, **fields):
        """Creates an object. Also accepts status 409, because a repeated request may find that the first one
        took effect."""
        self.request("POST", path, {"metadata": {"name": name}, **fields}, accept=(201, 409))

    def patch(self, path, **fields):
        return self.request("PATCH", path, fields).json()

    def delete(self, path):
        self.request("DELETE", path, accept=(200, 202, 404))

    def watch(self, path, version):
        """Yields the events after a resource version, and resumes when the API server ends the watch."""
        for _ in range(WATCH_ATTEMPTS):
            with self.request("GET", path, stream=True, watch=1, resourceVersion=version) as response:
                for line in response.iter_lines(chunk_size=None):
                    event = json.loads(line)
                    if event["type"] == "ERROR":
                        if event["object"]["code"] == 410:
                            raise WatchExpired(event)
                        break
                    version = version_of(event["object"])
                    yield event["type"], event["object"]
        raise AssertionError(f"the watch of {path} keeps ending")

    # A workload

    def deploy(self, replicas):
        labels = {"app": "web"}
        pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": "web"}]}}
        spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": pod}
        self.create("/api/v1/namespaces", "shop")
        self.create(DEPLOYMENTS, "web", spec=spec)
        self.wait_for_pods(replicas)

    def scale(self, replicas):
        self.patch(f"{DEPLOYMENTS}/web", spec={"replicas": replicas})

    def pods(self):
        return {pod["metadata"]["uid"] for pod in self.get(f"{NAMESPACE}/pods")["items"]}

    def wait_for_pods(self, count):
        self.manager.wait_until(f"there are {count} Pods", lambda: len(self.pods()) == count)

    def wait_until_deleted(self, path):
        wait_until(f"{path} is deleted", lambda: not self.exists(path), interval=0.2)
