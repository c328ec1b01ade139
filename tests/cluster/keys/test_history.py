"""The history: versions of a key, compaction, and that all members have the same history."""

import json
import os
from contextlib import suppress

import pytest

from documents import blocks, section
from lib.client import Refused
from lib.cluster import RAFTKVCTL, run
from lib.documented import raftkvd
from lib.protocol import raftkv
from lib.small_disks import needs_mounts, own_disk
from lib.terminal import Terminal
from lib.waiting import wait_until
from lib.watching import Ended, Watch, described


@pytest.fixture(params=["tcp", "bus"])
def ctl(request, cluster):
    node = cluster.nodes[1]
    where = [f"--endpoints={node.client_address}"]
    if request.param == "bus":
        where = [f"--bus={cluster.bus.address}", f"--node={node.name}"]
    return lambda *words: run(RAFTKVCTL, *where, *map(str, words))


def test_the_commands_show_and_cut_the_history(cluster, ctl):
    with cluster.nodes[0].client() as client:
        client.call("compact", revision=client.delete(b"shown").revision)
        first = client.put(b"shown", b"a").revision
        deleted = client.delete(b"shown").revision
        last = client.put(b"shown", b"\xff").revision
    assert [line.split() for line in ctl("history", "shown").stdout.splitlines()[1:]] == [
        [str(last), "put", "1", "\\xff"],
        [str(deleted), "delete", "-", "-"],
        [str(first), "put", "1", "a"],
    ]
    page = json.loads(ctl("history", "shown", "--limit=2", "--output=json").stdout)
    assert [event["event"] for event in page["events"]] == ["put", "delete"] and page["next"] == first
    assert json.loads(ctl("history", "never", "--output=json").stdout)["events"] == []

    assert ctl("compact", last).stdout == f"compacted to revision {last}\n"
    assert len(ctl("history", "shown").stdout.splitlines()) == 2
    assert len(ctl("status").stdout.splitlines()) == 1 + len(cluster.nodes)
    with Terminal(RAFTKVCTL, f"--endpoints={cluster.leader().client_address}", "status") as terminal:
        assert f"History: from revision {last}," in terminal.wait()
    assert f"compact {last}." in cluster.leader().said()
    assert [ctl("compact", revision).returncode for revision in (last, 1 << 60, 0, "x")] == [21, 11, 2, 2]


def test_the_current_version_is_listed_although_it_is_older_than_the_history(cluster, ctl):
    with cluster.nodes[0].client() as client:
        client.delete(b"ancient")  # the cluster is shared
        client.put(b"ancient", b"replaced")
        current = client.put(b"ancient", b"current").revision
        later = [client.put(b"recent", b"").revision for _ in range(3)]
        client.call("compact", revision=later[-1])
    _, version = ctl("history", "ancient").stdout.splitlines()
    assert version.split() == [str(current), "put", "2", "current"]


def test_pages_of_versions_are_bounded_and_complete(cluster):
    with cluster.nodes[0].client() as client:
        expected = [(client.put(b"paged", b"old").revision, b"paged", b"old")]
        client.put(b"paged\0", b"another key")
        client.call("compact", revision=client.put(b"page", b"another key").revision)
        for number in range(6):
            value = bytes([number]) * 400000
            expected.insert(0, (client.put(b"paged", value).revision, b"paged", value))
            if number % 2:
                expected.insert(0, (client.delete(b"paged").revision, b"paged", None))
        for limit in (0, 1, 2):
            pages = [client.call("history", key=b"paged", limit=limit)]
            while pages[-1].next:
                pages.append(client.call("history", key=b"paged", limit=limit, revision=pages[-1].next))
            assert len(pages) > 1
            assert described([event for page in pages for event in page.events]) == expected
        with pytest.raises(Refused, match="COMPACTED"):
            client.call("history", key=b"paged", revision=1)
        with pytest.raises(Refused, match="at most 10000"):
            client.call("history", key=b"paged", limit=10001)


def test_the_compacted_revision_can_be_watched_with_its_previous_value(cluster):
    with cluster.nodes[0].client() as client:
        lease = client.call("grant_lease", ttl_ms=600000).lease
        client.put(b"edge", b"before", lease=lease)
        revision = client.put(b"edge", b"after").revision
        client.call("compact", revision=revision)
    cluster.wait_until_all_are_equal()
    for node in cluster.nodes:
        with Watch(node.client_port, keys=[b"edge"], from_revision=revision, previous=True) as watch:
            (event,) = watch.until(revision)
        assert (event.item.value, event.previous.value, event.previous.lease) == (b"after", b"before", lease)
        with node.client() as client, pytest.raises(Ended) as ended:
            Watch(client, keys=[b"edge"], from_revision=revision - 1)
        assert (ended.value.code, ended.value.compacted_revision) == ("COMPACTED", revision)


def test_automatic_compaction_disturbs_neither_a_quiet_watch_nor_a_compacting_client(make_cluster):
    (node,) = make_cluster(1, settings=("[Raft]", "HistorySec=1s")).nodes
    with node.client() as client, Watch(node.client_port, keys=[b"quiet"]) as watch:
        first = client.put(b"busy", b"1").revision
        last = client.put(b"busy", b"2").revision
        wait_until("the history is compacted", lambda: node.status().compacted_revision > last)
        assert client.call("compact", revision=first).compacted_revision == last + 1
        assert len(watch.until(client.put(b"quiet", b"").revision)) == 1


def test_the_history_comes_with_a_snapshot_and_survives_a_crash(make_cluster):
    cluster = make_cluster(1, settings=("[Raft]", "TrailingEntries=1"))
    with cluster.nodes[0].client() as client:
        expected = [(client.put(b"key", b"%d" % i).revision, b"key", b"%d" % i) for i in range(50)]
        client.call("snapshot")
    joiner = cluster.make_node()
    joiner.start()
    cluster.add(joiner)
    with Watch(joiner.client_port, keys=[b"key"], from_revision=1) as watch:
        assert described(watch.until(expected[-1][0])) == expected
    assert "is installed" in joiner.said()
    joiner.kill()
    joiner.start()
    with Watch(joiner.client_port, keys=[b"key"], from_revision=1) as watch:
        assert described(watch.until(expected[-1][0])) == expected


def expire(node, client):
    """Waits until everything that was written so far has left the history."""
    revision = client.put(b"~last", b"").revision
    wait_until("the history is compacted", lambda: node.status().compacted_revision > revision)


def test_a_watch_from_before_the_history_goes_on_only_if_it_has_missed_nothing(make_cluster):
    (node,) = make_cluster(1, settings=("[Raft]", "HistorySec=1s")).nodes
    long = b"long/" + b"x" * 200
    with node.client() as client:
        for key in b"quiet/a", b"quiet/gone", b"put/a", b"deleted/a", b"range/a", b"locks/050/kept", long:
            client.put(key, b"old")
        start = client.delete(b"quiet/gone").revision + 1
        client.put(b"put/a", b"new")
        client.put(b"short/a", b"")
        client.delete(b"short/a")
        client.delete(b"deleted/a")
        client.delete(long)
        client.call("delete", range={"prefix": b"range/"})
        expire(node, client)
        for number in range(100):  # more than the summary of deletes can list
            client.put(b"locks/%03d" % number, b"")
            client.delete(b"locks/%03d" % number)
        expire(node, client)
    node.stop()
    node.start()

    def watch(name):
        wanted = dict(ranges=[raftkv.KeyRange(prefix=name)]) if name.endswith(b"/") else dict(keys=[name])
        return Watch(node.client_port, from_revision=start, **wanted)

    with node.client() as client:
        for name in b"put/a", b"put/", b"short/a", b"short/", b"deleted/a", b"range/", b"locks/007", long:
            with pytest.raises(Ended, match="COMPACTED"):
                watch(name)
        quiet = [b"quiet/a", b"quiet/gone", b"quiet/", b"missing", b"locks/050/kept"]
        for name, watched in [(name, watch(name)) for name in quiet]:
            with watched:
                revision = client.put(name, b"new").revision
                assert described(watched.until(revision))[-1] == (revision, name, b"new")
                assert all(event.item.value == b"new" for event in watched.events)
        client.call("compact", revision=start + 1)
        with pytest.raises(Ended, match="COMPACTED"):
            watch(b"never written")


def test_the_history_expires_although_the_node_restarts_more_often(make_cluster):
    (node,) = make_cluster(1, settings=("[Raft]", "HistorySec=2s")).nodes
    with node.client() as client:
        client.put(b"key", b"old")
        replaced = client.put(b"key", b"new").revision

    def has_expired():
        node.kill()
        node.start()
        with node.client() as client:
            client.put(b"other", b"")
        return node.status().compacted_revision > replaced

    wait_until("the old value has expired", has_expired)


def test_the_recipe_of_the_guide_erases_a_secret(cluster):
    recipe, _ = blocks(section("docs/guide/keys.md#history", "## Erase a secret"), "sh")
    node = cluster.followers()[0]
    with node.client() as client:
        client.put(b"database/password", b"secret")
        variables = dict(PATH=f"{RAFTKVCTL.parent}:{os.defpath}", RAFTKV_ENDPOINTS=node.client_address)
        assert run("sh", "-ec", recipe, variables=variables).returncode == 0
        start = node.status().compacted_revision
        last = client.put(b"database/password", b"new").revision
    with Watch(node.client_port, keys=[b"database/password"], from_revision=start, previous=True) as watch:
        assert [event.previous.value for event in watch.until(last)] == [b""]


def test_a_range_delete_has_one_revision_after_a_restart_with_a_member_down(make_cluster):
    cluster = make_cluster(3)
    for node in cluster.nodes:
        wait_until("it has stored its peers", lambda: (node.data / "runs").read_text().count("=") == 3)
    cluster.kill_all_at_once()
    for node in cluster.nodes[:2]:
        node.start()
    with cluster.leader().client() as client:
        for number in range(150):
            client.put(b"range/%d" % number, b"")
        with Watch(cluster.leader().client_port, ranges=[raftkv.KeyRange(prefix=b"range/")]) as watch:
            revision = client.call("delete", range={"prefix": b"range/"}).revision
            events = watch.until(client.put(b"end", b"").revision)
    assert [event.item.modify_revision for event in events] == [revision] * 150


@needs_mounts
@pytest.mark.parametrize("restored", [False, True], ids=["new", "restored"])
def test_a_transaction_reads_the_first_revisions_and_writes_with_a_member_down(make_cluster, restored):
    cluster = make_cluster(1)
    first = cluster.nodes[0]
    cluster.put(first, b"key", b"early")
    if restored:
        backup = cluster.directory / "backup"
        assert run(RAFTKVCTL, f"--endpoints={first.client_address}", "backup", backup).returncode == 0
        first.stop()
        first.wipe()
        raftkvd(first, f"--restore={backup}")
        first.start()
    with cluster.leader().client() as client:
        revision = client.call("get", key=b"key").revision
    for node in cluster.make_node(), cluster.make_node():
        node.start()
        cluster.add(node)
    cluster.wait_until_all_have_met()
    first.stop()

    with cluster.leader().client() as client:
        operations = [{"put": {"key": b"key"}}, {"get": {"key": b"key", "revision": revision}}]
        assert client.call("transaction", operations=operations).results[1].get.item.value == b"early"
    first.start()
    cluster.wait_until_all_are_equal()


@needs_mounts
def test_a_lack_of_inodes_is_named_and_leaves_the_history_alone(make_node):
    node = make_node(bootstrap=True)
    with own_disk(node) as disk:
        node.start()
        with node.client() as client:
            first = client.put(b"key", b"first").revision
            for _ in range(10):
                client.put(b"key", bytes(100_000))
            disk.use_up_inodes()
            with suppress(Refused):  # if a flush has already failed
                client.put(b"key", b"to be flushed")
            wait_until("it names the cause", lambda: "has no free inodes" in node.said())
            assert node.status().alarm == "no-space" and "is full" not in node.said()
            with pytest.raises(Refused, match="although their disks have space"):
                client.put(b"key", b"refused")
            disk.empty()
            wait_until("the alarm ends", lambda: node.status().alarm == "")
            assert client.get(b"key", revision=first) == b"first"
        node.stop()


def test_absent_since_sees_a_key_that_was_created_and_deleted_again(cluster):
    def holds(key, revision, writes):
        compare = raftkv.Compare(key=key, absent_since=revision)
        put = raftkv.TransactionOperation(put=raftkv.PutRequest(key=b"absence", value=b""))
        fields = {"compares": [compare], "operations": [put] * writes, "always_respond": True}
        return client.call("transaction", **fields).succeeded

    with cluster.nodes[1].client() as client:
        start = client.put(b"absent/stays", b"").revision
        client.put(b"absent/brief", b"")
        deleted = client.delete(b"absent/brief").revision
        for writes in (0, 1):
            assert holds(b"absent/never", start, writes) and holds(b"absent/brief", deleted, writes)
            assert not holds(b"absent/stays", deleted, writes)
            assert not holds(b"absent/brief", start, writes)
            assert not holds(b"absent/brief", deleted - 1, writes)
        client.call("compact", revision=deleted)
        for revision, code in ((start, "COMPACTED"), (0, "INVALID_ARGUMENT"), (1 << 50, "INVALID_ARGUMENT")):
            with pytest.raises(Refused, match=code):
                holds(b"absent/brief", revision, 1)
        with pytest.raises(Refused, match="part of a transaction"):
            client.put(b"absent/never", b"", only_if=raftkv.Compare(absent_since=deleted))
