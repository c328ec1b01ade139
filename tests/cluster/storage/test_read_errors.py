"""Temporary read errors: members return to their own files without a restart."""

import pytest

from lib.client import Refused
from lib.ctl import ctl
from lib.damage import FINISHED, largest, lose_keys, wait_until_flushed
from lib.faults import FAILING_DISK, alarms, needs_preload, restart_with_fault
from lib.secured import says
from lib.waiting import wait_until

VALUE = b"x" * 30000


def with_value(cluster):
    cluster.put(cluster.leader(), b"report", VALUE)
    cluster.wait_until_all_are_equal()
    for node in cluster.nodes:
        wait_until_flushed(node)
    return cluster


def start_all_during_outage(cluster):
    switch = cluster.directory / "outage"
    switch.touch()
    for node in cluster.nodes:
        node.launch(LD_PRELOAD=FAILING_DISK, UNREADABLE_LOG=switch)
    for node in cluster.nodes:
        wait_until("it waits for a repair", lambda: {"repairing", "repair-blocked"} & set(alarms(node)))
    switch.unlink()


def assert_recovers(cluster):
    for node in cluster.nodes:
        wait_until(f"{node.name} has no alarm", lambda: set(alarms(node)) <= {"repaired"})
    for node in cluster.nodes:
        assert node.contents(b"report")[b"report"][0] == VALUE
    cluster.put(node, b"later", b"value")


@needs_preload
@pytest.mark.parametrize("fault", ["UNREADABLE_SYNCED", "UNREADABLE_MANIFEST"])
def test_one_file_that_stays_unreadable_does_not_block_the_repair(make_cluster, fault):
    cluster = with_value(make_cluster())
    node = cluster.followers()[-1]
    node.kill()
    node.launch(LD_PRELOAD=FAILING_DISK, **{fault: cluster.directory})
    wait_until("its files are set aside", (node.data / "damaged").exists)
    # Restart without the fault, which would also hit the new files of the same names.
    node.kill()
    node.launch()
    says(node, FINISHED)


@needs_preload
def test_a_cluster_that_starts_during_read_errors_serves_when_they_end(make_cluster):
    cluster = with_value(make_cluster())
    cluster.kill_all_at_once()
    start_all_during_outage(cluster)
    assert_recovers(cluster)


@needs_preload
def test_members_with_damaged_states_vote_once_their_logs_can_be_read(make_cluster):
    cluster = with_value(make_cluster())
    for node in cluster.nodes:
        node.stop()
    for node in cluster.nodes[1:]:
        lose_keys(node)
    start_all_during_outage(cluster)
    for node in cluster.nodes[1:]:
        says(node, FINISHED)
    assert_recovers(cluster)


def test_a_member_that_votes_without_its_state_serves_when_the_file_is_back(make_cluster):
    cluster = with_value(make_cluster(2))
    [node] = cluster.followers()
    node.stop()
    file = largest(node, ".keys")
    away = file.rename(cluster.directory / "away")
    node.launch()
    says(node, "votes and stores entries")
    says(node, "The repair cannot begin")
    assert "An error has passed" not in node.said()
    away.rename(file)
    assert_recovers(cluster)
    assert not (node.data / "damaged").exists()


@needs_preload
def test_the_alarm_of_a_running_member_ends_with_the_errors(make_cluster):
    cluster = with_value(make_cluster(1, ["ScrubSec=0"]))
    [node] = cluster.nodes
    cluster.put(node, b"first", b"")  # the wait after the restart reads the first key into the cache
    cluster.put(node, b"next", b"")
    switch = restart_with_fault(cluster, node, "UNREADABLE_VALUES")
    switch.touch()
    with node.client() as client, pytest.raises(Refused, match="could not be read"):
        client.get(b"report")
    wait_until("it is not ready", lambda: "some keys cannot be read" in node.status().not_ready)
    switch.unlink()
    assert_recovers(cluster)
    assert not node.status().not_ready


def test_a_node_that_cannot_read_its_identity_is_not_added(make_cluster):
    cluster = with_value(make_cluster())
    node, member = cluster.followers()
    node.stop()
    cluster.change("remove_server", name=node.name)
    (node.data / "identity").unlink()
    node.launch()
    node.wait_until_it_answers()
    add = ("member", "add", node.name, node.peer_address)
    wait_until("it is refused", lambda: "unreadable data directory" in ctl(member, *add).stderr)
    node.stop()
    node.wipe()
    node.start()
    cluster.add(node)
    cluster.wait_until_all_are_equal()
    assert_recovers(cluster)
