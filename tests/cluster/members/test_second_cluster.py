"""A first node that has lost its data, and still has Bootstrap=yes. By default it does not wait here."""

import pytest

from lib.cluster import RAFTKVD, run
from lib.waiting import wait_until

EXIT_STATUS_WRONG_DIRECTORY = 4


def lose_first_node(cluster):
    first = cluster.nodes[0]
    first.stop()
    first.wipe()
    first.bootstrap = True
    first.write_configuration()
    return first


def assert_stops(node):
    assert node.wait_for_exit() == EXIT_STATUS_WRONG_DIRECTORY
    assert "has created a second cluster" in node.said()


def assert_goes_on(node):
    """Starts the node, waits until it has refused the old cluster again, and checks that it takes writes."""
    start = len(node.said())
    node.start()
    wait_until("it is called", lambda: "it has a different data directory" in node.said()[start:])
    with node.client() as client:
        client.put(b"goes", b"on")
    node.stop()


@pytest.mark.parametrize("setting", ["Bootstrap=yes", "InitialCluster={0.name}={0.peer_address}"])
def test_by_default_it_creates_no_cluster_once_a_member_has_dialled(make_cluster, setting):
    cluster = make_cluster(3)
    first, *others = cluster.nodes
    first.stop()
    first.wipe()
    first.bootstrap, first.settings = False, [setting.format(first)]
    first.write_configuration()

    def start_and_check():
        start = len(first.said())
        first.start()
        wait_until("it is ready", lambda: " is ready" in first.said()[start:])
        assert "Created the new cluster" not in first.said()[start:]
        wait_until("it gives the reason", lambda: "so this node creates none" in first.said()[start:])
        first.stop()

    start_and_check()
    for node in others:
        node.kill()
    start_and_check()


def test_a_first_start_is_ready_once_it_has_its_cluster_and_requests_wait_for_that(make_node):
    node = make_node(settings=["Bootstrap=yes"])
    node.start()
    with node.client() as client:
        client.put(b"first", b"write")
    assert node.said().index("Created the new cluster") < node.said().index(" is ready")


def test_it_stops_for_good_and_can_be_replaced(make_cluster):
    cluster = make_cluster(3)
    first = lose_first_node(cluster)
    first.launch()
    assert_stops(first)
    status, said = first.fails_to_start()
    assert status == EXIT_STATUS_WRONG_DIRECTORY and "remove Bootstrap=yes" in said

    first.bootstrap = False
    first.write_configuration()
    first.wipe()
    cluster.nodes.remove(first)
    cluster.outsiders.append(first)
    cluster.change("remove_server", name=first.name)
    first.start()
    cluster.add(first)
    cluster.assert_serves()


def test_it_stops_when_its_peers_return_later_and_goes_on_once_recovered(make_cluster):
    cluster = make_cluster(2)
    other = cluster.nodes[1]
    other.stop()
    first = lose_first_node(cluster)
    first.start()
    with first.client() as client:
        client.put(b"second", b"cluster")
    first.stop()
    first.start()
    other.start()
    assert_stops(first)

    assert run(RAFTKVD, f"--config={first.configuration}", "--recover", "--yes", first.name).returncode == 0
    assert_goes_on(first)


def test_it_stops_with_tls(secured):
    secured.start(2)
    first = lose_first_node(secured.cluster)
    first.launch()
    assert_stops(first)


@pytest.mark.parametrize("kind", ["another name", "moved here"])
def test_an_unrelated_cluster_at_that_address_goes_on(make_cluster, make_node, kind):
    first = lose_first_node(make_cluster(2))
    node = make_node("other" if kind == "another name" else first.name, bootstrap=True)
    if kind == "moved here":
        node.start()
        node.stop()
    node.peer_port = first.peer_port
    node.write_configuration()
    assert_goes_on(node)
