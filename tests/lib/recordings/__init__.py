"""Files that released programs have written, so that tests can open them without those programs.

A recording is tests/cluster/upgrades/data/KIND/COMMIT.tar.xz. It has the files, and the facts that a test
compares them with. The other modules of this package make recordings; see __main__.py."""

import ast
import socket
import time
import zlib

from lib.clocks import Clock
from lib.cluster import run
from lib.releases import RELEASES, REPOSITORY
from lib.waiting import wait_until

RECORDED = REPOSITORY / "tests/cluster/upgrades/data"
FOR_EACH_RELEASE = ["archive", "cluster", "etcd", "repair", "rollout", "setup"]
OF_MACHINES = ["by-hand", "past", "rollout", "setup"]
HOME = "/var/lib/home"  # unlike Machine.home, this path is the same in every run


def releases_with(kind):
    found = [release for release in RELEASES if Recording(kind, release).file.exists()]
    assert found, f"there is no recording of the kind {kind}"
    return found


class Recording:
    """As a context manager, it keeps other tests away from its ports."""

    def __init__(self, kind, release):
        self.kind, self.release = kind, release
        self.file = RECORDED / kind / f"{release}.tar.xz"
        # Members store each other's addresses, so the ports are fixed. free_port() starts at 10000.
        self.first_port = 6200 + zlib.crc32(f"{kind}/{release}".encode()) % 280 * 10
        self.directory = self.facts = self.lock = None

    def __enter__(self):
        self.lock = socket.socket(socket.AF_UNIX)
        name = f"\0raftkv-test-port-{self.first_port}"
        wait_until("no other test uses its ports", lambda: self.lock.bind(name) is None)
        return self

    def __exit__(self, *_):
        self.lock.close()

    def ports(self, number):
        """The ports for clients and for peers of the node with this number, from 0 to 4."""
        return self.first_port + 2 * number, self.first_port + 2 * number + 1

    def save(self, directory, **facts):
        (directory / "facts").write_text(repr({"time": int(time.time()), **facts}))
        self.file.parent.mkdir(exist_ok=True)
        left_out = ["--exclude=ballast", "--exclude=*.journal", "--exclude=*.log"]
        run("tar", "-cJf", self.file, "-C", directory, *left_out, ".", variables={"XZ_OPT": "-9"}, check=True)

    def unpack(self, directory):
        run("tar", "-xf", self.file, "-C", directory, "--no-same-owner", "--no-overwrite-dir", check=True)
        self.directory, self.facts = directory, ast.literal_eval((directory / "facts").read_text())
        return self

    def clock(self):
        """A clock that goes on from the end of the recording, so that no certificate has expired."""
        return Clock(self.directory / "clock", self.facts["time"] + 2 - int(time.time()))

    def add_machine(self, network):
        """Returns the network's next machine, with its recorded files, if any, and the recording's clock."""
        machine, clock = network.add(), self.clock()
        machine.variables["HOME"] = HOME
        machine.enter = [*machine.enter, *clock.wrapper]
        if (self.directory / machine.name).exists():
            run("cp", "-a", f"{self.directory / machine.name}/.", machine.directory, check=True)
        return machine

    def cluster(self, cluster, size, place="."):
        """Makes the recorded nodes the members of this empty cluster. They are not started."""
        for number, name in enumerate(["nodeA", "nodeB", "nodeC"][:size]):
            data = self.directory / place / name
            cluster.nodes.append(cluster.make_node(name, ports=self.ports(number), data=data))
        cluster.outsiders.clear()
        return cluster
