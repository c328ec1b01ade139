"""InitialCluster=: the same line on every node. The simulator adds crashes and partitions."""

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, free_port, run
from lib.waiting import wait_until

QUICK = ["[Raft]", "ElectionTimeoutSec=500ms", "HeartbeatSec=50ms"]


def configure(node, listed, *settings):
    line = " ".join(f"{other.name}={other.peer_address}" for other in listed)
    node.settings = [f"InitialCluster={line}", *settings, *QUICK]
    node.write_configuration()


def start(cluster, *nodes):
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_it_answers()
        if node in cluster.outsiders:
            cluster.outsiders.remove(node)
            cluster.nodes.append(node)


def wait_for_words(node, words):
    wait_until(f"{node.name} logs '{words}'", lambda: words in node.said())


def is_member(cluster, node):
    return node.status().id in [member.id for member in cluster.members().members]


def test_a_majority_forms_it_a_late_node_joins_and_an_emptied_one_must_be_added_again(secured):
    cluster = secured.cluster
    late, *early = nodes = [secured.make_node() for _ in range(3)]
    for node in nodes:
        configure(node, nodes[::-1] if node is late else nodes, "AllowJoin=no")
    start(cluster, early[1])
    wait_for_words(early[1], "Waiting for a majority of InitialCluster=; 1 of 3 are up.")
    start(cluster, early[0])
    cluster.put(early[0], b"key", b"value")
    assert cluster.member_roles() == {node.name: "voter" for node in nodes}
    start(cluster, late)
    wait_until("the late node is a member", lambda: is_member(cluster, late))
    wait_until("it has the data", lambda: b"key" in late.contents())

    late.stop()
    late.wipe()
    late.start()
    wait_for_words(late, "exists already, so this node creates none")
    wait_for_words(late, "remove the member and add it again")
    assert late.status().cluster_id == 0 and not is_member(cluster, late)
    cluster.change("remove_server", name=late.name)
    cluster.add(late)
    assert is_member(cluster, late)


def test_a_node_that_cannot_read_what_it_has_promised_helps_to_form_no_cluster(make_cluster):
    cluster = make_cluster(0)
    node, *_ = nodes = [cluster.make_node() for _ in range(3)]
    configure(node, nodes)
    node.launch()
    node.wait_until_it_answers()
    node.stop()
    (node.data / "founding").write_text("damaged")
    status, said = node.fails_to_start()
    assert status == 1 and "founding can't be read" in said


def test_lines_that_differ_form_nothing_until_they_are_corrected(make_cluster):
    cluster = make_cluster(0)
    first, second, absent = (cluster.make_node() for _ in range(3))
    configure(first, [first, second])
    configure(second, [first, second, absent])
    start(cluster, first, second)
    for node, other in (first, second), (second, first):
        wait_for_words(node, f"InitialCluster= differs between this node and {other.name}")
        assert node.status().cluster_id == 0
    second.stop()
    configure(second, [first, second])
    second.start()
    cluster.put(first, b"key", b"value")


def test_nodes_with_the_same_client_address_are_reported(make_cluster):
    cluster = make_cluster(0)
    nodes = [cluster.make_node() for _ in range(2)]
    shared = f"AdvertiseClients=127.0.0.1:{free_port()}"
    for node in nodes:
        configure(node, nodes, shared)
    start(cluster, *nodes)
    wait_for_words(nodes[0], "two servers have the same client address")


def test_empty_nodes_wait_for_one_that_was_restored(make_cluster, tmp_path):
    original = make_cluster(1).leader()
    backup = tmp_path / "backup"
    assert run(RAFTKVCTL, f"--endpoints={original.client_address}", "backup", backup).returncode == 0
    cluster = make_cluster(0)
    restored, *others = nodes = [cluster.make_node() for _ in range(3)]
    for node in nodes:
        configure(node, nodes)
    result = run(RAFTKVD, f"--config={restored.configuration}", f"--restore={backup}", restored.name)
    assert result.returncode == 0 and f"only once {restored.name} is ready" in result.stderr, result.stderr
    start(cluster, restored)
    start(cluster, *others)
    for node in others:
        wait_for_words(node, "exists already, so this node creates none")


def test_leases_of_a_store_that_has_lost_its_data_mean_nothing_in_the_new_one(make_cluster):
    cluster = make_cluster(0)
    nodes = [cluster.make_node() for _ in range(3)]

    def start_and_grant():
        for node in nodes:
            node.remove_data()
            configure(node, nodes)
        start(cluster, *nodes[:2])  # the clients are back before the last node is
        with cluster.leader().client() as client:
            return [wait_until("it grants", lambda: client.call("grant_lease", ttl_ms=600_000).lease)
                    for _ in range(10)]  # fmt: skip

    old = start_and_grant()
    cluster.kill_all_at_once()
    new = start_and_grant()
    assert max(new) < 2**53, "they are exact in JSON"
    with cluster.leader().client() as client:
        assert sorted(client.call("renew_leases", leases=old + new).ended) == sorted(old)
        with pytest.raises(Refused, match="NOT_FOUND"):
            client.call("revoke_lease", lease=old[-1])
