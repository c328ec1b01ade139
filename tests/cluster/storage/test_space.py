"""Disks that fill up and have space again, while the nodes run on. Each node's data directory is a
file system of its own, in memory, which needs root and mount namespaces."""

import subprocess

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVCTL, run
from lib.small_disks import Disk, needs_mounts, own_disk, own_mounts
from lib.values import MIB
from lib.waiting import wait_until
from lib.writers import Writers, assert_nothing_is_lost

RESERVE = 32 * MIB

pytestmark = needs_mounts


def put(node, key, value=b"value"):
    with node.client() as client:
        return client.put(key, value)


def ballast_of(node):
    with node.client() as client:
        return {s.name: s.number for s in client.call("stats").statistics}["disk.ballast"]


def is_refused(node):
    try:
        put(node, b"refused?")
    except Refused as error:
        assert not error.outcome_unknown or error.code != "NO_SPACE"
        return error.code == "NO_SPACE"
    return False


def fill_leader(cluster, disks):
    """Returns it, and the leader that came after it."""
    full = cluster.leader()
    disks[full.name].fill(leave=0)
    wait_until("leadership moves", lambda: cluster.leader() is not full)
    return full, cluster.leader()


def test_a_leader_with_a_full_disk_hands_over_and_writes_go_on(small_disks):
    cluster, disks = small_disks
    writers = Writers(cluster.nodes, 4, 10**6).start()
    try:
        full, leader = fill_leader(cluster, disks)
        wait_until("it says so", lambda: full.status().alarm == "no-space")
        assert f"The disk of {full.data} " in full.said()
        alarm = cluster.bus.property(full.name, "Alarm")
        assert alarm == "no-space"

        def status():
            return run(RAFTKVCTL, f"--endpoints={leader.client_address}", "status").stdout.splitlines()

        wait_until("the others show it", lambda: [line for line in status() if full.name in line and "no-space" in line])
        # More than it has room for: the others go on, and it stays behind.
        for number in range(40):
            put(leader, b"large/%d" % number, bytes(MIB))
        with full.client() as client:
            assert client.get(b"large/39") == bytes(MIB)  # through the leader
            client.list(b"", limit=1, stale=True)  # its own
        disks[full.name].empty()
        wait_until("the alarm ends", lambda: full.status().alarm == "")
    finally:
        writers.stop()
    assert writers.acknowledged
    assert_nothing_is_lost(cluster, writers)
    assert full.contents(b"large/") == leader.contents(b"large/")
    assert len(full.contents(b"large/")) == 40


def test_writes_that_grow_are_refused_while_a_majority_is_full(small_disks):
    cluster, disks = small_disks
    with cluster.leader().client() as client:
        client.put(b"kept", b"value")
        lease = client.call("grant_lease", ttl_ms=3600 * 1000).lease
        client.put(b"leased", b"value", lease=lease)
    writers = Writers(cluster.nodes, 4, 10**6).start()
    try:
        full, leader = fill_leader(cluster, disks)
        disks[full.name].fill(leave=RESERVE // 2)
        (other,) = [node for node in cluster.nodes if node not in (full, leader)]
        disks[other.name].fill(leave=RESERVE // 2)
        for node in cluster.nodes:
            wait_until("puts are refused", lambda: is_refused(node))
    finally:
        writers.stop()
    assert writers.acknowledged
    for number, node in enumerate(cluster.nodes):
        with node.client() as client:
            assert client.get(b"kept") == b"value"
            assert client.list(b"kept", limit=1).items
            client.delete(b"no such key %d" % number)
            assert not client.call("renew_leases", leases=[lease]).ended
            assert client.list(b"leased").items
    with leader.client() as client:  # which ends a lease that nobody renews by the same entry
        assert client.call("revoke_lease", lease=lease).deleted == 1
        assert not client.list(b"leased").items
    deleted = run(RAFTKVCTL, f"--endpoints={leader.client_address}", "delete", "kept")
    assert deleted.returncode == 0, deleted.stderr  # though there is no room for a session
    assert cluster.change("demote_voter", name=other.name).configuration_index
    wait_until("of two voters one is full", lambda: is_refused(leader))
    cluster.change("add_voter", name=other.name, peer_address=other.peer_address)
    for disk in disks.values():
        disk.empty()
    for node in cluster.nodes:
        wait_until("puts pass again", lambda: not is_refused(node))
        wait_until("the alarm ends", lambda: node.status().alarm == "")
    cluster.assert_serves()
    assert_nothing_is_lost(cluster, writers)


def test_nodes_with_full_disks_come_back_by_themselves(small_disks):
    cluster, disks = small_disks
    for disk in disks.values():
        disk.fill(leave=0)
    # No more can be said of puts: who leads refuses them, but without room for a term nobody may be able to lead.
    for node in cluster.nodes:
        wait_until("it says so", lambda: node.status().alarm == "no-space")
    for disk in disks.values():
        disk.empty()
    wait_until("puts pass again", lambda: not is_refused(cluster.leader()))
    for node in cluster.nodes:
        wait_until("the alarm ends", lambda: node.status().alarm == "")
    cluster.wait_until_all_are_equal()
    cluster.assert_serves()


def test_a_node_that_waits_for_space_can_be_stopped(small_disks):
    cluster, disks = small_disks
    full, leader = fill_leader(cluster, disks)
    disks[full.name].take_ballast()
    wait_until("it knows", lambda: ballast_of(full) == 0)

    def waits():
        with leader.client() as client:
            for _ in range(32):
                client.put(b"filler", bytes(4096))  # the leader withholds larger values from a full member
        return "disk of the log is full" in full.said()

    wait_until("its log is full", waits)
    full.stop()
    put(leader, b"after")


def test_a_disk_that_is_full_of_values_can_be_emptied_by_deleting_them(small_disks):
    cluster, disks = small_disks
    for disk in disks.values():
        disk.fill(leave=128 * MIB)
    leader, keys = cluster.leader(), []
    with leader.client() as client, pytest.raises(Refused) as refused:
        while True:
            keys.append(b"large/%d" % len(keys))
            try:
                client.put(keys[-1], bytes(4 * MIB))
            except Refused as error:
                if not error.outcome_unknown:  # on a busy machine, the large values can cause an election
                    raise
    assert refused.value.code == "NO_SPACE"
    assert min(disk.free() for disk in disks.values()) > RESERVE // 2
    for key in keys:
        with cluster.leader().client() as client:
            client.delete(key)
    wait_until("puts pass again", lambda: not is_refused(cluster.leader()))
    cluster.wait_until_all_are_equal()


@pytest.mark.parametrize("kept", [0, 40], ids=["by the state", "by the log"])
def test_a_member_that_was_full_first_gets_the_deletes(small_disks, kept):
    cluster, disks = small_disks
    leader, full = cluster.leader(), cluster.followers()[0]
    for prefix, count in (b"kept", kept), (b"junk", 48):
        for number in range(count):
            put(leader, b"%s/%d" % (prefix, number), bytes(MIB))
    cluster.wait_until_all_are_equal()
    for node in leader, full:
        with node.client() as client:
            client.call("snapshot")

    def is_withheld():
        disks[full.name].fill(leave=RESERVE - 2 * MIB)
        revision = put(leader, b"junk/more", bytes(8192)).revision
        return full.status().alarm == "no-space" and full.status().applied_index < revision - 60

    wait_until("it falls behind", is_withheld)
    assert run(RAFTKVCTL, f"--endpoints={leader.client_address}", "delete", "--prefix=junk/").returncode == 0
    cluster.wait_until_all_are_equal()
    wait_until("its disk has space", lambda: full.status().alarm != "no-space")
    assert ("Installing the state" in full.said()) == (kept == 0)


def test_a_node_whose_disk_others_have_filled_deletes_reads_and_starts_again(make_cluster):
    cluster = make_cluster(0, ["ReserveBytes=32M"])
    node = cluster.make_node(bootstrap=True)
    with own_disk(node) as disk:
        ballast = disk.path / "ballast"
        node.start()
        cluster.outsiders.remove(node)
        cluster.nodes.append(node)
        for number in range(40):
            put(node, b"large/%d" % number, bytes(MIB))
        wait_until("space is set aside", lambda: ballast.stat().st_size == 32 * MIB)
        for start in (0, 20):
            disk.fill(leave=0)
            with node.client() as client:
                for number in range(start, start + 20):
                    client.delete(b"large/%d" % number)
                assert len(client.list_all(b"large/")) == 40 - start - 20
            disk.fill(leave=0)
            wait_until("puts are refused", lambda: is_refused(node))
            node.kill() if start else node.stop()
            node.start()
        with node.client() as client:
            client.delete(b"no such key")
        disk.empty()
        wait_until("puts pass again", lambda: not is_refused(node))
        wait_until("the alarm ends", lambda: node.status().alarm == "")
        wait_until("space is set aside again", lambda: ballast.stat().st_size == 32 * MIB)
        node.stop()


def test_a_node_with_a_nearly_full_log_file_starts_on_a_full_disk_or_says_why_not(make_cluster):
    node = make_cluster(0, ["ReserveBytes=32M"]).make_node(bootstrap=True)
    with own_disk(node) as disk:
        ballast, log = disk.path / "ballast", disk.path / "log"

        def delete_and_crash(number):
            """As after a failed sync, nothing shows that the last record has reached the disk."""
            before = {file: file.read_bytes() for file in (log / "floor", log / "synced")}
            with node.client() as client:
                client.delete(b"large/%d" % number)
            node.kill()
            for file, content in before.items():
                file.write_bytes(content)

        node.start()
        for number in range(7):
            put(node, b"large/%d" % number, bytes(MIB))
        wait_until("space is set aside", lambda: ballast.exists() and ballast.stat().st_size == 32 * MIB)
        for number in range(5):  # five copies would use up the ballast
            delete_and_crash(number)
            disk.fill(leave=0)
            before = ballast.stat().st_size
            node.start()
            # The writes that follow a start take a few MiB, at any moment.
            assert ballast.stat().st_size > before - 7 * MIB, "the ballast has got the copy's space back"
        delete_and_crash(5)
        disk.take_ballast()
        disk.fill(leave=MIB)
        status, said = node.fails_to_start()
        assert status == 1 and "no space for a safe copy" in said and "Free 9 MiB" in said
        disk.fill(leave=9 * MIB)
        node.start()
        node.stop()
        disk.fill(leave=MIB)
        node.start()  # a log that is known to be synced needs no copy
        with node.client() as client:
            assert len(client.list_all(b"large/")) == 1
            client.delete(b"large/6")
        node.stop()


def test_a_full_table_is_merged_when_a_large_disk_is_full_all_at_once(make_cluster):
    cluster = make_cluster(0)
    node = cluster.make_node(bootstrap=True)
    node.data.mkdir(mode=0o700)
    launch = node.launch
    node.launch = lambda wrapper=(), **variables: launch([*own_mounts(node.data, 8192 * MIB), *wrapper], **variables)
    node.start()
    disk = Disk(node.process, node.data)
    ballast = disk.filler.parent / "ballast"
    wait_until("space is set aside", lambda: ballast.exists() and ballast.stat().st_size == 72 * MIB)
    with node.client() as client:
        for number in range(23):
            client.put(b"large/%d" % number, bytes(MIB))
        remount = ["nsenter", f"--target={node.process.pid}", "--mount", "mount", node.data, "-o"]
        wait_until("the disk has shrunk to what is used", lambda: 0 == subprocess.run(
            [*remount, f"remount,size={8192 * MIB - disk.free()}"], capture_output=True).returncode)
        for number in range(23):
            client.delete(b"large/%d" % number)
        client.call("snapshot")
        assert client.list_all(b"large/") == []
    node.stop()
