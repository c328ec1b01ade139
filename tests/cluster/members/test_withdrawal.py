"""A member whose disk hangs, or whose data differs, leaves the work to the others."""

import json
import time

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVCTL, run
from lib.damage import FRAGILE
from lib.documented import raftkvd
from lib.faults import alarms, ctl_patiently, damage, make_leader, needs_preload, restart_with_fault
from lib.scraping import fetch, listen
from lib.secured import reload, says
from lib.waiting import PATIENT, wait_until
from lib.watching import Ended, Watch
from lib.writers import Writers, assert_nothing_is_lost


def refusal(node, kind, **fields):
    with node.client() as client, pytest.raises(Refused) as refused:
        client.call(kind, **fields)
    return refused.value


@needs_preload
def test_a_leader_whose_disk_hangs_hands_over_and_sends_its_clients_elsewhere(make_cluster):
    cluster = make_cluster(3)
    sick, other, _ = cluster.nodes
    switch = restart_with_fault(cluster, sick, "HANGING_DISK")
    make_leader(cluster, sick)
    with Watch(sick.client_port, [b"key"]) as watch:
        switch.touch()
        try:
            assert ctl_patiently(other, "put", "key", "first").returncode == 0
            assert cluster.leader() is not sick and alarms(sick) == ["disk-slow"]
            with pytest.raises(Ended, match="is not responding"):
                watch.until(2**62)
            assert refusal(sick, "get", key=b"key", stale=True).code == "UNAVAILABLE"
            with sick.client() as client:
                client.put(b"key", b"second")
                assert client.get(b"key") == b"second"
        finally:
            switch.unlink()
    wait_until("the alarm ends", lambda: not alarms(sick))
    wait_until("it may lead", lambda: ctl_patiently(other, "transfer-leadership", sick.name).returncode == 0)
    assert sick.contents()[b"key"][0] == b"second"


@needs_preload
def test_no_voter_is_removed_or_demoted_if_the_rest_would_need_a_hanging_disk(make_cluster):
    cluster = make_cluster(3)
    sick, leader, healthy = cluster.nodes
    switch = restart_with_fault(cluster, sick, "HANGING_DISK")
    make_leader(cluster, leader)
    switch.touch()
    try:
        cluster.put(leader, b"key", b"before")
        wait_until(
            "it reports", lambda: "is slow" in ctl_patiently(leader, "transfer-leadership", sick.name).stderr
        )
        for kind in "remove_server", "demote_voter":
            assert "with a working disk" in str(refusal(leader, kind, name=healthy.name))
        assert "Fix the disks" in ctl_patiently(leader, "member", "remove", healthy.name).stderr
        assert ctl_patiently(leader, "demote-voter", sick.name).returncode == 0
        cluster.put(leader, b"key", b"after")
    finally:
        switch.unlink()


@needs_preload
def test_a_leader_that_cannot_flush_its_state_hands_over(make_cluster):
    cluster = make_cluster(3, ["StateCacheBytes=4M"])
    sick, other, _ = cluster.nodes
    switch = restart_with_fault(cluster, sick, "HANGING_STATE")
    make_leader(cluster, sick)
    switch.touch()
    try:
        for number in range(32):
            cluster.put(other, b"%d" % number, bytes(400_000))
        assert cluster.leader() is not sick
    finally:
        switch.unlink()


@needs_preload
def test_leadership_leaves_one_slow_disk_but_stays_when_all_are_slow(make_cluster):
    cluster = make_cluster(3)
    sick, other, _ = cluster.nodes
    switches = [restart_with_fault(cluster, node, "SLOW_DISK") for node in cluster.nodes]
    make_leader(cluster, sick)
    switches[0].touch()
    try:
        cluster.put(other, b"key", b"one is slow")
        leader = cluster.leader()
        assert leader is not sick
        wait_until(
            "it reports", lambda: "is slow" in ctl_patiently(other, "transfer-leadership", sick.name).stderr
        )
        term, start = leader.status().term, time.monotonic()
        for switch in switches:
            switch.touch()
        cluster.put(leader, b"key", b"all are slow")
        assert time.monotonic() - start > 2 and leader.status().term == term
    finally:
        for switch in switches:
            switch.unlink(missing_ok=True)


@needs_preload
def test_a_leader_whose_syncs_take_longer_hands_over_without_failing_a_write(make_cluster):
    cluster = make_cluster(3, PATIENT)
    slow = cluster.nodes[0]
    delay = restart_with_fault(cluster, slow, "SYNC_DELAY")
    make_leader(cluster, slow)
    delay.write_text("200")
    writers = Writers(cluster.nodes, 6, 10**6).start()
    try:
        wait_until("it hands over", lambda: "was transferred" in slow.said().partition("a sync takes")[2])
    finally:
        writers.stop()
    assert cluster.leader() is not slow and not alarms(slow)
    assert not writers.answered_with and not writers.unknown
    delay.unlink()
    assert_nothing_is_lost(cluster, writers)


def assert_withdrawn(cluster, node, backups):
    kept = list(backups.iterdir())
    wait_until("another member leads", lambda: cluster.leader() is not node)
    cluster.wait_until_all_have_met()
    cluster.wait_until_all_are_equal()
    with node.client() as client:
        assert client.get(b"key") == client.get(b"key", stale=True) == FRAGILE
    assert "differs" in str(refusal(node, "watch", keys=[b"key"]))
    assert "differs" in str(refusal(node, "backup"))
    assert "differs" in ctl_patiently(node, "backup", "--keep=1", backups).stderr
    assert list(backups.iterdir()) == kept
    wait_until(
        "it reports", lambda: "differs" in ctl_patiently(node, "transfer-leadership", node.name).stderr
    )


def test_a_member_that_differs_neither_leads_nor_serves_its_data(make_cluster, directory):
    cluster = make_cluster(3, ["Repair=no", *PATIENT])
    node, *others = cluster.nodes
    with node.client() as client:
        position = client.call("changes").through
    cluster.put(node, b"key", FRAGILE)
    assert ctl_patiently(node, "backup", "--keep=1", directory / "backups").returncode == 0
    damage(cluster, node)
    assert_withdrawn(cluster, node, directory / "backups")
    with node.client() as client:
        assert FRAGILE in client.call("changes", after=position).changes
    node.kill()
    node.start()
    assert_withdrawn(cluster, node, directory / "backups")

    for other in others:
        other.stop()
    last = directory / "last"
    wait_until("it can be backed up", lambda: ctl_patiently(node, "backup", "--stale", last).returncode == 0)


def test_the_journal_the_probes_and_the_tools_say_that_a_member_differs(make_cluster, directory):
    cluster = make_cluster(3, ["Repair=no", *PATIENT])
    node, *others = cluster.nodes
    port = listen(node)
    cluster.put(node, b"key", FRAGILE)
    damage(cluster, node)
    says(node, "This member has the alarm data-differs")
    wait_until("another member leads", lambda: cluster.leader() is not node)
    wait_until("it forwards reads", lambda: fetch(port, "/readyz/serializable_read")[0] == 200)
    for other in others:
        other.kill()
    wait_until("it cannot", lambda: "no leader to read from" in fetch(port, "/readyz/serializable_read")[1])

    warning = "was found to differ"
    node.kill()  # the alarm is only in the log
    assert warning in raftkvd(node, "--verify", status=1)
    assert "is sound" in raftkvd(others[0], "--verify")
    for each in cluster.nodes:
        each.start()
    wait_until("it has the alarm", lambda: alarms(node) == ["data-differs"])
    node.stop()
    assert warning in raftkvd(node, "--verify", status=1)
    report = raftkvd(node, f"--salvage={directory}/salvaged", status=7)
    assert warning in report and "Nothing is missing" not in report
    assert warning in raftkvd(node, "--recover", "--yes")


def test_members_that_all_differ_keep_serving_but_replace_no_backup(make_cluster, directory):
    cluster = make_cluster(2, PATIENT)
    node, backups = cluster.nodes[1], directory / "backups"
    cluster.put(node, b"key", FRAGILE)
    assert ctl_patiently(node, "backup", "--keep=1", backups).returncode == 0
    kept = list(backups.iterdir())
    damage(cluster, node)
    cluster.put(node, b"other", b"value")
    assert cluster.leader() is node
    assert ctl_patiently(node, "backup", directory / "single").returncode == 0
    assert "data-differs" in ctl_patiently(node, "backup", "--keep=1", backups).stderr
    assert list(backups.iterdir()) == kept


def test_a_tie_breaker_hands_over_after_a_reload_and_shows_in_the_status(make_cluster):
    cluster = make_cluster(2)
    small = cluster.leader()

    def configure(value):
        small.settings = [f"Leadership={value}"]
        small.write_configuration()
        assert f"Leadership={value} is now in effect" in reload(small)

    def avoiding(*route):
        members = json.loads(run(RAFTKVCTL, *route, "--output=json", "status").stdout)["members"]
        return [member["name"] for member in members if member.get("avoids_leadership")]

    configure("avoid")
    wait_until("it has handed over", lambda: cluster.leader() is not small)
    says(small, "it has Leadership=avoid")
    assert avoiding(f"--endpoints={cluster.leader().client_address}") == [small.name]
    assert avoiding(f"--bus={cluster.bus.address}", f"--node={small.name}") == [small.name]
    configure("allow")
    wait_until("it may lead", lambda: ctl_patiently(small, "transfer-leadership", small.name).returncode == 0)
    assert not small.status().avoids_leadership
