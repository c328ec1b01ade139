"""A full node keeps working, and deleting keys or history frees space."""

import itertools

import pytest

from lib.client import Refused
from lib.faults import FAILING_DISK, needs_preload
from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB, random_value
from lib.waiting import PATIENT, wait_until

pytestmark = needs_mounts

SETTINGS = ["ReserveBytes=32M"]


def put_all(client, keys, size, lease=0):
    fields = {"value": bytes(size), "lease": lease}
    client.call("transaction", operations=[{"put": {"key": key, **fields}} for key in keys])
    return True


def delete_all(client, keys):
    for first in range(0, len(keys), 125):
        client.call("transaction", operations=[{"delete": {"key": key}} for key in keys[first:][:125]])


def batches(prefix, count):
    for first in itertools.count(0, count):
        yield [b"%s/%07d" % (prefix, number) for number in range(first, first + count)]


def fill(client, prefix, count, size):
    """Puts `count` keys at a time until the disk is full. Returns the keys."""
    keys = []
    with pytest.raises(Refused, match="NO_SPACE"):
        for batch in batches(prefix, count):
            put_all(client, batch, size)
            keys += batch
    return keys


def assert_fits(client, total, count, size):
    for batch in itertools.islice(batches(b"new", count), total // count):
        wait_until(f"there is space for {batch[0]}", lambda: put_all(client, batch, size))


@pytest.fixture
def node(make_node):
    return make_node(bootstrap=True, settings=SETTINGS)


@pytest.mark.parametrize("deleted_by", ["transaction", "expiry"])
def test_a_large_delete_on_a_full_disk_frees_space_across_a_restart(node, deleted_by):
    count = 120 if deleted_by == "transaction" else 60
    keys = next(batches(b"deleted", count))
    with own_disk(node, (count + 130) * MIB) as disk:
        node.start()
        disk.wait_for_ballast()
        with node.client() as client:
            lease = client.call("grant_lease", ttl_ms=5000).lease if deleted_by == "expiry" else 0
            for key in keys:
                wait_until("it fits", lambda: client.put(key, bytes(MIB), lease=lease))
                if lease:
                    client.call("renew_leases", leases=[lease])
            disk.fill(leave=0)
            if deleted_by == "transaction":
                delete_all(client, keys)
        node.kill()
        node.start()
        with node.client() as client:
            wait_until("the keys are gone", lambda: not client.list(b"deleted", limit=1).items)
            assert_fits(client, count // 6, 1, MIB)
        node.stop()


@pytest.mark.parametrize(
    "count, key_size, size, disk_size",
    [
        pytest.param(5000, 4000, 0, 224, id="long keys"),
        pytest.param(16_000, 4000, 0, 560, id="64 MB of keys", marks=pytest.mark.long),
        pytest.param(100_000, 20, 500, 224, id="small values", marks=pytest.mark.long),
    ],
)
def test_a_full_node_ends_a_lease_whose_history_does_not_fit(node, count, key_size, size, disk_size):
    with own_disk(node, disk_size * MIB):
        node.start()
        with node.client() as client:
            lease = client.call("grant_lease", ttl_ms=3_600_000).lease
            for _ in range(count // 100):
                keys = [random_value(key_size) for _ in range(100)]
                wait_until("they fit", lambda: put_all(client, keys, size, lease))
            for prefix in (b"first", b"second", b"third"):
                client.call("compact", revision=client.delete(b"none").revision)
                client.call("snapshot")
                fill(client, prefix, 1, MIB // 4)
            assert client.call("revoke_lease", lease=lease).deleted == count
        node.kill()
        node.start()
        with node.client() as client:
            assert_fits(client, 20, 1, MIB)
        node.stop()


@pytest.mark.parametrize("size", [900, 20_000])
def test_scattered_deletes_free_space(node, size):
    count = 100_000 // size
    with own_disk(node, 128 * MIB) as disk:
        node.start()
        disk.wait_for_ballast()  # otherwise the first keys would get the ballast's space too
        with node.client() as client:
            keys = fill(client, b"old", count, size)
            assert len(keys) * size > 24 * MIB
            if len(keys) > 10_000:  # with fewer keys, the history is too small to be worth cutting
                wait_until("the history of new keys is cut", lambda: node.status().compacted_revision > 1)
            delete_all(client, [key for key in keys if not key.endswith(b"0")])
            assert_fits(client, len(keys) // 2, count, size)
        node.stop()


def test_deleting_a_range_of_long_keys_frees_space_on_a_disk_that_others_have_filled(node):
    with own_disk(node, 200 * MIB) as disk:
        node.start()
        disk.wait_for_ballast()
        with node.client() as client:
            for _ in range(200):
                keys = [b"long/" + random_value(4000) for _ in range(100)]
                wait_until("they fit", lambda: put_all(client, keys, 0))
            disk.fill(leave=0)
            client.call("delete", range={"prefix": b"long/"})
            assert_fits(client, 10, 1, MIB)
        node.stop()


def test_a_disk_that_fills_up_before_small_keys_are_flushed_still_allows_deletes(node):
    with own_disk(node, 160 * MIB) as disk:
        node.start()
        disk.wait_for_ballast()
        with node.client() as client:
            assert_fits(client, 10_000, 125, 200)
        for number, end in enumerate([node.kill, node.stop, node.kill]):
            disk.fill(leave=0)
            end()
            node.start()
            with node.client() as client:
                assert client.delete(b"new/%07d" % number).existed
                client.call("snapshot")
                assert client.list(b"new/", count_only=True).count == 9999 - number
        node.stop()


@pytest.fixture
def small_follower(make_cluster):
    """A leader with plenty of space, and a second voter on a small disk."""
    cluster = make_cluster(1, [*SETTINGS, *PATIENT, "TrailingEntries=1"])
    follower = cluster.make_node()
    with own_disk(follower, 192 * MIB) as disk:
        follower.start()
        cluster.add(follower)
        cluster.wait_until_all_have_met()
        yield cluster, follower, disk


def test_the_history_is_shortened_before_a_followers_disk_refuses_a_write(small_follower):
    cluster, follower, _ = small_follower
    with cluster.leader().client() as client:
        first = client.put(b"key", b"first").revision
        for number in range(2000):
            revision = client.put(b"key/%d" % (number % 10), bytes(MIB // 8)).revision
            if number % 100 == 0:  # entries that wait to be applied would fill the disk, too
                wait_until("the follower has applied it", lambda: follower.status().applied_index >= revision)
        with pytest.raises(Refused, match="COMPACTED"):
            client.get(b"key", revision=first)


def test_a_follower_warns_that_it_could_not_catch_up_and_does_once_it_has_space(small_follower):
    cluster, follower, disk = small_follower
    cluster.change("demote_voter", name=follower.name)
    with cluster.leader().client() as client:
        assert follower.status().alarm == ""
        assert_fits(client, 85, 1, MIB)
        wait_until("it warns", lambda: follower.status().alarm == "no-space-for-snapshot")
        follower.stop()
        for number in range(30):
            client.put(b"more/%d" % number, bytes(MIB))
        client.call("snapshot")
        follower.start()
        wait_until("it says why it stays behind", lambda: "The incoming state needs" in follower.said())
        assert follower.said().count("The disk is full") == 1
        client.call("delete", range={"prefix": b"new/"})
    cluster.wait_until_all_are_equal()
    assert len(follower.contents()) == 30
    wait_until("the alarm ends", lambda: follower.status().alarm == "")


@pytest.mark.parametrize("hangs", [False, pytest.param(True, marks=needs_preload)], ids=["quick", "slow"])
def test_a_full_follower_removes_its_old_log_when_it_installs_a_state(make_cluster, directory, hangs):
    """No compaction is due, and one would need space. A slow removal holds up no writes."""
    cluster = make_cluster(1, [*SETTINGS, *PATIENT, "TrailingEntries=1", "HistoryBytes=1M"])
    follower = cluster.make_node()
    follower.configuration.write_text(follower.configuration.read_text().replace("TrailingEntries=1\n", ""))
    with own_disk(follower, 1024 * MIB) as disk, cluster.leader().client() as client:

        def write(count):
            for _ in range(count):
                client.put(b"key", random_value(MIB // 4))

        follower.start()
        cluster.add(follower)
        cluster.change("demote_voter", name=follower.name)
        disk.wait_for_ballast()
        write(160)
        cluster.wait_until_all_are_equal()
        # If an entry followed the snapshot, the alarm would compact the log at the next start.
        (leader := cluster.leader()).pause()
        with follower.client() as own:
            wait_until("it covers all", lambda: own.call("snapshot").index == follower.status().commit_index)
        follower.stop()
        leader.resume()
        *old, _, _ = sorted((disk.path / "log").glob("log.0*"))
        assert len(old) >= 3
        write(80)
        client.call("snapshot")
        disk.fill(leave=16 * MIB)
        (switch := directory / "hangs").touch()
        follower.start(**({"LD_PRELOAD": FAILING_DISK, "HANGING_REMOVAL": switch} if hangs else {}))
        try:
            wait_until("it has installed the state", lambda: "is installed" in follower.said())
            if hangs:
                disk.empty()
                for number in range(3000):  # small, because the follower gets no large values yet
                    client.put(b"small/%d" % number, random_value(4000))
                cluster.wait_until_all_are_equal()
                assert old[0].exists()
        finally:
            switch.unlink()
        wait_until("the old log is gone", lambda: not any(path.exists() for path in old))
        follower.kill()
        follower.start()
        write(1)
        cluster.wait_until_all_are_equal()
