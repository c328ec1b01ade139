"""raftkvctl watch over D-Bus, with real nodes."""

import json

from lib.cluster import RAFTKVCTL, environment
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until


class Watching:
    """A context manager for a running watch on this node, with its output in a file."""

    def __init__(self, directory, cluster, node, *words):
        self.output = directory / "output"
        where = [f"--bus={cluster.bus.address}", f"--node={node.name}"]
        self.command = [str(RAFTKVCTL), *where, "watch", *words]

    def __enter__(self):
        with self.output.open("w") as output:
            self.process = start_child(self.command, stdout=output, env=environment())
        return self

    def lines(self, count):
        wait_until(f"there are {count} lines", lambda: self.output.read_text().count("\n") >= count)
        return self.output.read_text().splitlines()

    def __exit__(self, *_):
        self.process.terminate()
        assert self.process.wait(LIMIT) == 0


def test_changes_come_over_the_bus(cluster, directory):
    with cluster.nodes[0].client() as client:
        first = client.put(b"a", b"1").revision
        words = ["a", "--prefix=b", f"--from-revision={first}", "--previous"]
        with Watching(directory, cluster, cluster.nodes[1], *words) as watching:
            assert watching.lines(1) == [f"{first}\tput\ta\t1\t"]
            client.put(b"c", b"not wanted")
            second = client.put(b"b\n", b"\xff").revision
            third = client.delete(b"a").revision
            assert watching.lines(3)[1:] == [f"{second}\tput\tb\\n\t\\xff\t", f"{third}\tdelete\ta\t\t1"]


def test_the_lease_of_a_key_comes_over_the_bus(cluster, directory):
    with cluster.nodes[0].client() as client:
        lease = client.call("grant_lease", ttl_ms=60000).lease
        first = client.put(b"leased", b"1", lease=lease).revision
        client.call("revoke_lease", lease=lease)
    words = ["leased", f"--from-revision={first}", "--output=json"]
    with Watching(directory, cluster, cluster.nodes[1], *words) as watching:
        put, deleted = map(json.loads, watching.lines(2))
    assert put["lease"] == deleted["ended_lease"] == lease


def test_a_watch_over_the_bus_goes_on_when_its_node_is_back(make_cluster, directory):
    cluster = make_cluster()
    node, other = cluster.nodes[:2]
    with other.client() as client:
        revisions = [client.put(b"back", b"").revision]
        words = ["back", f"--from-revision={revisions[0]}", f"--timeout={LIMIT}"]
        with Watching(directory, cluster, node, *words) as watching:
            watching.lines(1)
            node.kill()
            revisions += [client.put(b"back", b"").revision for _ in range(3)]
            node.start()
            revisions += [client.put(b"back", b"").revision]
            assert [int(line.split("\t")[0]) for line in watching.lines(len(revisions))] == revisions
