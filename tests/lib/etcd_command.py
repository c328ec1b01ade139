"""Nodes that raftkv-etcd starts."""

from lib.cluster import Node
from lib.waiting import BUILD

RAFTKV_ETCD = BUILD / "src/etcd_command/raftkv-etcd"


class Member(Node):
    """`settings` maps the names of flags to their values. None leaves a flag out."""

    def __init__(self, directory, name, scheme="http"):
        super().__init__(directory, name)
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

    def write_configuration(self):
        """raftkv-etcd makes it."""

    def given(self):
        return {name: str(value) for name, value in self.settings.items() if value is not None}

    def command(self):
        return [self.program, *(f"--{name}={value}" for name, value in self.given().items())]


def initial_cluster(members):
    return ",".join(f"{member.name}={member.peer_url}" for member in members)
