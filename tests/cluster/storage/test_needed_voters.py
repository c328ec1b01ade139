"""Damage on members without which the cluster has no majority."""

import shutil
from signal import SIGCONT, SIGHUP, SIGSTOP

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVD, run
from lib.ctl import ctl
from lib.damage import FINISHED, PAGE, flip, largest, lose_keys, wait_until_flushed
from lib.secured import says
from lib.values import MIB, random_value
from lib.waiting import PATIENT, wait_until
from lib.writers import Writers, assert_nothing_is_lost

MARK = b"UNLUCKY"
VALUE = MARK + b"x" * 30000


def with_value(cluster):
    cluster.put(cluster.leader(), b"report", VALUE)
    cluster.wait_until_all_are_equal()
    for node in cluster.nodes:
        wait_until_flushed(node)
    return cluster


def damage_value(node, files="state/*/*.values"):
    [file] = [file for file in node.data.glob(files) if MARK in file.read_bytes()]
    flip(file, file.read_bytes().index(MARK))


def fill_a_log_file(cluster):
    """Writes more data than a log file holds, because compaction removes only whole files. It is also more
    than the entry cache holds."""
    cluster.put_each(cluster.leader(), ((b"filler", random_value(MIB)) for _ in range(10)))


def assert_repaired(*nodes):
    for node in nodes:
        says(node, FINISHED)
    for node in nodes:
        assert node.contents(b"report")[b"report"][0] == VALUE


@pytest.mark.parametrize("leads", [False, True])
def test_reads_of_a_damaged_value_leave_a_needed_voter_running(make_cluster, leads):
    cluster = with_value(make_cluster(3, ["ScrubSec=0", *PATIENT]))
    down, follower = cluster.followers()
    node = cluster.leader() if leads else follower
    down.stop()
    damage_value(node)
    with node.client() as client:
        for _ in range(3):
            with pytest.raises(Refused, match="Use another member"):
                client.get(b"report", stale=True)
            cluster.put(node, b"other", b"value")
        assert "Back up another member" in ctl(node, "backup", cluster.directory / "backup").stderr
        wait_until("another member answers", lambda: MARK.decode() in ctl(node, "get", "report").stdout)
        client.call("barrier")  # the connection has never ended
    down.start()
    assert_repaired(node)


def test_a_needed_voter_that_cannot_apply_a_write_goes_on_with_its_log(make_cluster):
    cluster = with_value(make_cluster(3, ["ScrubSec=0", *PATIENT]))
    Writers(cluster.nodes, 4, 80, prefix=b"a", repeat=6).start().join()
    leader, (down, node) = cluster.leader(), cluster.followers()
    wait_until_flushed(node)
    node.stop()
    flip(largest(node, ".keys"), PAGE + 100)
    assert ctl(leader, "delete", "--prefix", "a").returncode == 0
    down.stop()
    node.launch()
    assert node.wait_for_exit() == 1
    node.launch()
    says(node, "votes and stores entries")
    cluster.put(leader, b"later", b"value")
    assert "is in repair" in ctl(node, "get", "--stale", "later").stderr
    wait_until("it counts as a voter", lambda: "degraded" in ctl(leader, "-o", "json", "health").stdout)
    assert not (node.data / "damaged").exists()
    down.start()
    assert_repaired(node)
    assert node.contents() == leader.contents()


def test_the_advice_to_replace_a_lost_voter_unblocks_the_repairs(make_cluster):
    cluster = with_value(make_cluster(3, ["ScrubSec=0"]))
    cluster.followers()[0].stop()
    damaged = cluster.running()
    [lost] = [node for node in cluster.nodes if node not in damaged]
    for node in damaged:
        damage_value(node)
        assert ctl(node, "get", "--stale", "report").returncode != 0
    says(damaged[0], "Remove those that are lost, and add new voters")
    cluster.change("remove_server", name=lost.name)
    new = cluster.make_node()
    new.start()
    cluster.add(new)
    assert_repaired(*damaged)


def test_an_intact_state_that_cannot_catch_up_leads_to_advice(make_cluster):
    cluster = make_cluster(3, ["ScrubSec=0", "[Raft]", "TrailingEntries=1"])
    behind = cluster.followers()[0]
    behind.stop()
    damaged = cluster.running()
    fill_a_log_file(cluster)
    cluster.put(damaged[0], b"report", VALUE)
    for node in damaged:
        cluster.put(node, b"other", b"value")
    cluster.wait_until_all_are_equal()
    for node in damaged:
        wait_until_flushed(node)
        damage_value(node)
        assert ctl(node, "get", "--stale", "report").returncode != 0
    behind.start()
    says(damaged[0], "it cannot catch up, use raftkvd --salvage")
    cluster.put(damaged[0], b"later", b"value")
    assert not any((node.data / "damaged").exists() for node in damaged)
    cluster.kill_all_at_once()
    salvaged = run(RAFTKVD, f"--salvage={cluster.directory}/saved", damaged[0].data)
    assert salvaged.returncode == 7 and "Missing key" in salvaged.stdout + salvaged.stderr


def test_a_needed_voter_without_a_state_catches_up_with_a_compacted_log(make_cluster):
    cluster = make_cluster(3, [*PATIENT, "[Raft]", "TrailingEntries=1"])
    intact, (down, node) = cluster.leader(), cluster.followers()
    node.stop()
    cluster.put(intact, b"report", VALUE)
    fill_a_log_file(cluster)
    with intact.client() as client:
        client.call("snapshot")
    down.stop()
    shutil.rmtree(node.data / "state")
    node.launch()
    says(node, "is installed")
    cluster.put(intact, b"later", b"value")
    assert "is in repair" in ctl(node, "get", "--stale", "report").stderr
    node.kill()
    node.launch()
    cluster.put(intact, b"after a crash", b"value")
    down.start()
    assert_repaired(node)
    assert node.contents() == intact.contents()


def test_a_leader_sends_its_state_in_place_of_a_damaged_entry(make_cluster, monkeypatch):
    monkeypatch.setenv("LSAN_OPTIONS", "detect_leaks=0")  # Berkeley DB leaks a log that it has failed to open
    cluster = make_cluster(3, ["ScrubSec=0", *PATIENT])
    leader, (behind, down) = cluster.leader(), cluster.followers()
    behind.stop()
    cluster.put(leader, b"report", VALUE)
    fill_a_log_file(cluster)
    down.stop()
    damage_value(leader, "log/log.*")
    behind.start()
    says(behind, "is installed")
    cluster.put(behind, b"later", b"value")
    says(leader, "log.0000000001 is damaged")
    down.start()
    assert_repaired(leader)


@pytest.mark.parametrize("size, leader_is_intact", [(3, True), (3, False), (5, False)])
def test_one_intact_state_repairs_all_others(make_cluster, size, leader_is_intact):
    cluster = with_value(make_cluster(size, ["ScrubSec=0"]))
    intact = cluster.leader() if leader_is_intact else cluster.followers()[0]
    damaged = [node for node in cluster.nodes if node is not intact]
    intact.process.send_signal(SIGSTOP)
    for node in damaged:
        damage_value(node)
        node.settings = ["ScrubSec=1s"]
        node.write_configuration()
        node.process.send_signal(SIGHUP)
    for node in damaged:
        says(node, "needs a repair")
    intact.process.send_signal(SIGCONT)
    writers = Writers(cluster.nodes, 1, 10**9).start()
    assert_repaired(*damaged)
    assert_nothing_is_lost(cluster, writers.stop())


def test_members_that_cannot_open_their_states_pass_their_entries_to_the_intact_one(make_cluster):
    cluster = with_value(make_cluster())
    intact, *damaged = cluster.nodes
    intact.stop()
    cluster.put(cluster.leader(), b"missed", b"value")
    for node in damaged:
        node.stop()
        lose_keys(node)
    for node in cluster.nodes:
        node.launch()
    assert_repaired(*damaged)
    assert all(b"missed" in node.contents() for node in cluster.nodes)
