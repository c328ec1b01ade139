"""Linearizable reads through every node, while nothing goes wrong and while nodes fail."""

import threading

import pytest

from lib.client import Refused
from lib.scraping import numbers
from lib.waiting import wait_until
from lib.writers import Writers


def test_reads_through_every_node_write_nothing_and_burden_no_leader(cluster):
    with cluster.leader().client() as client:
        revision = client.put(b"read", b"often").revision
    counted = ("raft.last_index", "log.flushes", "requests.of_members")

    def counts():
        of = [numbers(node) for node in cluster.nodes]
        return [[one[name] for name in counted] for one in of]

    cluster.wait_until_all_are_equal()
    before = counts()
    for node in cluster.nodes:
        with node.client() as client:
            answers = [client.call("get", key=b"read") for _ in range(50)]
            answers += [client.list(b"read") for _ in range(50)]
            assert [answer.revision for answer in answers] == [revision] * 100
    assert counts() == before


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_node_that_was_paused_answers_no_read_with_an_old_value(make_cluster, role):
    """The read arrives before the resumed node learns that it is behind."""
    cluster = make_cluster()
    paused = cluster.leader() if role == "leader" else cluster.followers()[1]
    other = next(node for node in cluster.followers() if node is not paused)
    with paused.client() as client:
        client.put(b"key", b"old")
        assert client.get(b"key") == b"old"
        paused.pause()
        client.send("get", key=b"key")

        def overwritten():
            with other.client(limit=5) as through:
                return through.put(b"key", b"new", timeout_ms=4000).revision

        wait_until("the key is overwritten", overwritten)
        for node in cluster.nodes:
            if node is not paused:
                with node.client() as through:
                    assert through.get(b"key") == b"new"
        paused.resume()
        answer = client.receive()
        assert answer.HasField("error") or answer.get.item.value == b"new"


class Readers:
    """A thread for each node that reads a key, and compares with what was written before."""

    def __init__(self, nodes, writers):
        self.writers = writers
        self.stopping = threading.Event()
        self.reads = {node.name: 0 for node in nodes}
        self.failures = []
        self.threads = [threading.Thread(target=self._run, args=[node]) for node in nodes]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        assert not self.failures, self.failures[:5]

    def _newest_write(self):
        with self.writers.lock:
            return next(reversed(self.writers.acknowledged.items()), (b"", (b"", 0)))

    def _run(self, node):
        while not self.stopping.is_set():
            try:
                with node.client() as client:
                    while not self.stopping.is_set():
                        self._read(node, client)
            except (Refused, OSError, EOFError):
                self.stopping.wait(0.02)

    def _read(self, node, client):
        key, (value, revision) = self._newest_write()
        if not key:
            return
        items = client.list(key)
        if items.revision < revision or [item.value for item in items.items] != [value]:
            self.failures.append(f"{node.name}: {key} of revision {revision} at {items.revision}")
        self.reads[node.name] += 1


def test_linearizable_reads_through_all_nodes_see_every_write_when_the_leader_is_killed(make_cluster):
    cluster = make_cluster()
    writers = Writers(cluster.nodes, count=1, writes=10**6).start()
    readers = Readers(cluster.nodes, writers)

    def go_on(nodes):
        before = dict(readers.reads)
        wait_until(
            "reads go on",
            lambda: all(readers.reads[node.name] > before[node.name] + 100 for node in nodes),
        )

    try:
        go_on(cluster.nodes)
        killed = cluster.leader()
        killed.kill()
        go_on([node for node in cluster.nodes if node is not killed])
        killed.start()
        go_on(cluster.nodes)
    finally:
        writers.stop()
        readers.stop()
