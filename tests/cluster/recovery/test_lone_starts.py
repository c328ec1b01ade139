"""Stale reads from a member that starts alone, and a pull that has seen more than it has."""

import pytest

from lib.client import Refused
from lib.pulling import Site
from lib.waiting import PATIENT, wait_until

NO_LEADER = 15


def start_alone(cluster, node):
    cluster.kill_all_at_once()
    node.start()
    wait_until("it answers stale reads", node.reads_its_own_state)


def test_a_lone_member_shows_what_is_committed_and_nothing_else(make_cluster):
    cluster = make_cluster(3, PATIENT)
    leader = cluster.leader()
    revision = cluster.put(leader, b"colour", b"blue").revision
    for follower in cluster.followers():
        follower.kill()
    with leader.client() as client, pytest.raises(Refused):
        client.call("put", key=b"colour", value=b"red", timeout_ms=100)
    leader.stop()
    start_alone(cluster, leader)
    assert leader.contents() == {b"colour": (b"blue", revision)}
    applied = leader.status().applied_index
    with leader.client() as client:
        assert client.list(b"", stale=True).revision == applied
        with pytest.raises(Refused, match="did not reach the requested revision"):
            client.call("get", key=b"colour", stale=True, min_revision=applied + 1, timeout_ms=100)


@pytest.mark.parametrize("latest", ["first", "third"], ids=["changed back", "changed"])
def test_a_stale_pull_keeps_later_files(make_cluster, directory, latest):
    cluster = make_cluster()
    site, behind = Site(cluster, directory), cluster.followers()[0]
    site.push({"file": "first"})
    site.pull()
    site.push({"file": "second"})
    cluster.wait_until_all_are_equal()
    behind.stop()
    site.push({"file": latest})
    site.pull()
    start_alone(cluster, behind)

    kept = site.pull("--stale", "--timeout=5", status=NO_LEADER)
    assert "keeping the files" in kept.stderr and site.files() == {"file": latest}
    with site.following("--stale", "--timeout=1") as follower:
        follower.wait_for("Cannot read the keys")
        assert follower.state["READY"] == "1" and site.files() == {"file": latest}
        for node in cluster.nodes:
            if node is not behind:
                node.start()
        cluster.leader()
        site.push({"file": "last"})
        site.wait_for({"file": "last"})


def test_a_stale_pull_follows_a_new_cluster_with_lower_revisions(make_cluster, directory):
    old, new = Site(make_cluster(1), directory), Site(make_cluster(1), directory)
    old.cluster.put_each(old.cluster.leader(), [(b"other", b"")] * 50)
    old.push({"file": "old"})
    old.pull()
    new.push({"file": "new"})
    new.pull("--stale")
    assert new.files() == {"file": "new"}
