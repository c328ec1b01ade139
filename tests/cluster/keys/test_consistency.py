"""Basic guarantees: forwarding, reading one's own writes, and the order of writes and events."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.cluster import Cluster, Node
from lib.scraping import numbers
from lib.watching import Watch, described


def test_a_follower_forwards_writes_to_the_leader(cluster: Cluster) -> None:
    leader, follower = cluster.leader(), cluster.followers()[0]
    before = numbers(leader)["requests.of_members"]
    with follower.client() as client:
        client.put(b"forwarded", b"yes")
    assert numbers(leader)["requests.of_members"] > before


def test_a_client_reads_its_own_writes(cluster: Cluster) -> None:
    for node in cluster.nodes:
        with node.client() as client:
            for value in (b"%d" % i for i in range(20)):
                client.put(b"own", value)
                assert client.get(b"own") == value


def test_concurrent_writes_and_reads(cluster: Cluster) -> None:
    """Each client increments a counter, and no reader sees a counter decrease."""

    def count_and_read(node: Node) -> None:
        seen: dict[bytes, int] = {}
        with node.client() as client:
            for number in range(1, 51):
                client.put(b"concurrent/" + node.name.encode(), b"%d" % number)
                items = {item.key: int(item.value) for item in client.list(b"concurrent/").items}
                assert all(items[key] >= last for key, last in seen.items())
                seen = items

    with ThreadPoolExecutor() as pool:
        list(pool.map(count_and_read, cluster.nodes))


def test_writes_take_effect_in_sequential_order(cluster: Cluster) -> None:
    revisions = []
    for number in range(30):
        with cluster.nodes[number % 3].client() as client:
            revisions.append(client.put(b"sequence/%02d" % number, b"").revision)
    assert revisions == sorted(set(revisions))
    for node in cluster.nodes:
        with node.client() as client:
            assert [item.modify_revision for item in client.list(b"sequence/").items] == revisions


def test_several_clients_watch_a_key_from_a_follower(cluster: Cluster) -> None:
    port, key = cluster.followers()[0].client_port, b"shared"
    with Watch(port, [key]) as one, Watch(port, [key]) as other, cluster.leader().client() as client:
        revision = client.put(key, b"new").revision
        for watch in (one, other):
            assert described(watch.until(revision)) == [(revision, key, b"new")]


def test_a_client_waits_for_a_watch_until_its_timeout_and_misses_nothing(cluster: Cluster) -> None:
    with Watch(cluster.nodes[1].client_port, [b"quiet"]) as watch:
        limit = watch.client.socket.gettimeout()
        watch.client.socket.settimeout(0.05)
        with pytest.raises(TimeoutError):
            while True:
                watch.receive()  # the watch may report progress
        assert not watch.events
        watch.client.socket.settimeout(limit)
        with cluster.nodes[0].client() as client:
            revision = client.put(b"quiet", b"no more").revision
        assert described(watch.until(revision)) == [(revision, b"quiet", b"no more")]
