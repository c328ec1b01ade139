"""A release whose nodes are refused, and the two routes from there."""

import pytest

from lib.cluster import RAFTKVD, run
from lib.ctl import ctl
from lib.releases import LATEST, TOO_OLD, build_release
from lib.secured import says
from lib.waiting import wait_until
from lib.writers import Writers, assert_nothing_is_lost

REMEDY = "before 0.13.0; upgrade all members to 0.13.0 first, or stop all members and upgrade them together"
CONFIGURATION_ERROR = 78


def check_restart(node):
    command = [RAFTKVD, *node.command()[1:], "--check-restart"]
    return run(*command, variables={"MAINPID": str(node.process.pid)})


def assert_is_held_back(node):
    def is_refused():
        result = check_restart(node)
        return result.returncode == CONFIGURATION_ERROR and REMEDY in result.stderr

    wait_until("it has recorded its peers", is_refused)


def wait_until_it_may_restart(node):
    wait_until("it has recorded its peers", lambda: check_restart(node).returncode == 0)


@pytest.fixture
def cluster(released_cluster):
    return released_cluster(TOO_OLD)


@pytest.fixture
def writers(cluster):
    writers = Writers(cluster.nodes, count=4, writes=10**9, timeout_ms=2000).start()
    writers.wait_for_more()
    yield writers
    writers.stop()


def test_the_route_through_the_latest_release_serves_all_the_time(cluster, writers):
    for node in cluster.nodes:
        assert_is_held_back(node)
    for node in cluster.nodes:
        node.restart_as(build_release(LATEST) / "src/daemon/raftkvd")
        writers.wait_for_more()
    for node in cluster.nodes:
        wait_until_it_may_restart(node)
        node.restart_as(RAFTKVD)
        writers.wait_for_more()
    assert_nothing_is_lost(cluster, writers.stop())


def test_a_single_upgraded_node_names_the_remedy_and_stopping_all_loses_nothing(cluster, writers):
    first, second = cluster.followers()
    leader = cluster.leader()
    first.restart_as(RAFTKVD)
    for node in first, leader:
        says(node, REMEDY)
    wait_until("the status has it", lambda: REMEDY in ctl(first, "status").stdout)
    writers.wait_for_more()

    for node in second, leader:
        node.stop()
        node.program = RAFTKVD
    second.start()
    writers.wait_for_more()
    wait_until_it_may_restart(second)  # although it has last met the third member with the old release
    leader.start()
    writers.wait_for_more()
    assert_nothing_is_lost(cluster, writers.stop())
    assert ctl(first, "verify").returncode == 0


def test_a_node_without_peers_may_restart(released_cluster):
    (node,) = released_cluster(TOO_OLD, 1).nodes
    assert check_restart(node).returncode == 0
