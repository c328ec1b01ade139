"""Damage to the last writes of a killed node is not taken for a torn write."""

import shutil

from lib.documented import raftkvd
from lib.waiting import wait_until

VALUE = b"the last acknowledged value"


def zero_last_write(node):
    log = node.data / "log/log.0000000001"
    content = log.read_bytes()
    start = content.rindex(b"RKVL", 0, content.index(VALUE)) - 12  # includes Berkeley DB's record header
    log.write_bytes(content[:start].ljust(len(content), b"\0"))


def test_a_member_that_lost_a_write_forms_no_majority_with_one_that_missed_it(make_cluster):
    cluster = make_cluster()
    intact, (damaged, behind) = cluster.leader(), cluster.followers()
    before = damaged.status().id
    behind.stop()
    cluster.put(intact, b"key", VALUE)
    cluster.kill_all_at_once()
    zero_last_write(damaged)
    behind.start()
    damaged.launch()
    wait_until("the damage is found", lambda: "had been synced" in damaged.said())
    intact.start()
    wait_until("the member is replaced", lambda: "The repair has finished" in damaged.said())
    cluster.wait_until_all_are_equal()
    assert damaged.status().id != before
    assert [node.contents()[b"key"][0] for node in cluster.nodes] == [VALUE] * 3


def test_a_running_leader_notices_a_loss_that_the_member_cannot(make_cluster, directory):
    cluster = make_cluster()
    leader, damaged = cluster.leader(), cluster.followers()[0]
    before = damaged.status().id
    damaged.pause()
    shutil.copytree(damaged.data, directory / "earlier")
    damaged.resume()
    cluster.put(leader, b"key", VALUE)
    cluster.wait_until_all_are_equal()
    damaged.kill()
    shutil.rmtree(damaged.data)
    (directory / "earlier").rename(damaged.data)
    damaged.launch()
    wait_until("the member is replaced", lambda: "The repair has finished" in damaged.said())
    assert damaged.status().id != before


def test_a_sole_voter_reports_the_loss_and_is_salvaged(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cluster.put(node, b"kept", b"value")
    cluster.put(node, b"key", VALUE)
    node.kill()
    zero_last_write(node)
    _, said = node.fails_to_start()
    assert "had been synced" in said and "--salvage" in said
    assert "had been synced" in raftkvd(node, "--verify", status=1)
    backup = node.data.parent / "salvaged"
    assert "the end of the log is lost" in raftkvd(node, f"--salvage={backup}", status=7)
    node.wipe()
    raftkvd(node, f"--restore={backup}")
    node.start()
    assert node.contents()[b"kept"][0] == b"value"
