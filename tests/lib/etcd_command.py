"""Nodes that raftkv-etcd starts."""

from lib.cluster import Node
from lib.waiting import BUILD, wait_until

RAFTKV_ETCD = BUILD / "src/etcd_command/raftkv-etcd"
READY = "ready to serve client requests"


class Member(Node):
    """`settings` maps the names of flags to their values. None leaves a flag out."""

    def __init__(self, directory, name, scheme="http", ports=None):
        super().__init__(directory, name, ports=ports)
        self.program = RAFTKV_ETCD
        self.etcd_address = self.client_address
        self.peer_url = f"{scheme}://{self.peer_address}"
        self.settings = {
            "name": name,
            "data-dir": self.data,
            "listen-client-urls": f"{scheme}://{self.client_address}",
            "advertise-client-urls": f"{scheme}://{self.client_address}",
            "listen-peer-urls": self.peer_url,
            "initial-advertise-peer-urls": self.peer_url,
        }

    def is_ready(self):
        """Whether the member has printed etcd's readiness message since its last start."""
        assert self.is_running(), f"{self.name} ended: {self.said()[-2000:]}"
        return READY in self.said()[self.said_before :]

    def launch(self, wrapper=(), **variables):
        self.said_before = len(self.said())
        super().launch(wrapper, **variables)

    def launch_until_it_says(self, words):
        self.launch()
        wait_until(f"{self.name} says {words}", lambda: words in self.said()[self.said_before :])

    def wait_until_it_has_left(self):
        assert self.wait_for_exit() == 0 and "was removed from the cluster and exits" in self.said()

    def write_configuration(self):
        """Does nothing, because raftkv-etcd generates the configuration."""

    def given(self):
        return {name: str(value) for name, value in self.settings.items() if value is not None}

    def command(self):
        return [self.program, *(f"--{name}={value}" for name, value in self.given().items())]


def initial_cluster(members):
    return ",".join(f"{member.name}={member.peer_url}" for member in members)
