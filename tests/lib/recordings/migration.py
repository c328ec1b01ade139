"""Recordings of 0.1.0, whose states are B-trees and need a migration. Each recorder fills a directory, and
returns the facts."""

import re

from lib.cluster import run
from lib.protocol import raftkv
from lib.recordings.nodes import keep, running_cluster
from lib.releases import OLDEST
from lib.waiting import wait_until
from lib.watching import Watch

EVERYTHING = [raftkv.KeyRange()]
DELETED = 10_000  # keys of the unfinished range delete


def puts(items):
    return [{"put": {"key": key, "value": value}} for key, value in items]


def put_many(client, prefix, count, size=10):
    for first in range(0, count, 100):
        keys = [b"%s%06d" % (prefix, number) for number in range(first, first + 100)]
        client.call("transaction", operations=puts((key, key.ljust(size)) for key in keys))


def events(node, first, last, **options):
    with Watch(node.client(), ranges=EVERYTHING, from_revision=first, **options) as watch:
        return [event for event in watch.until(last) if event.item.modify_revision <= last]


def summary(node):
    """The applied index, the size and the hash of the state."""
    return re.search(r"State: .* hash \w+", run(*node.command(), "--verify", check=True).stdout)[0]


def record_changes(recording, programs, directory):
    """A stopped node with every kind of change, and what that node answered."""
    with running_cluster(recording, programs, 1, ()) as cluster:
        (node,) = cluster.nodes
        with node.client() as client:
            first = client.put(b"key", b"first").revision
            put_many(client, b"kept/", 500, 300)
            client.put(b"key", bytes(range(250)) * 400)
            client.put(b"key", b"")
            client.call(
                "transaction",
                compares=[{"key": b"key", "exists": False}],
                operations=puts([(b"key", b"not written")]),
                otherwise=puts([(b"other", b"value"), (b"key", b"otherwise")]),
            )
            client.delete(b"key")
            lease = client.call("grant_lease", ttl_ms=3_600_000).lease
            client.put(b"key", b"leased", lease=lease)
            client.call("revoke_lease", lease=lease)
            put_many(client, b"range/", 300)
            client.call("delete", range={"prefix": b"range/"})
            last = client.put(b"key", b"last").revision
            client.call("snapshot")
        facts = dict(first=first, last=last, contents=node.contents())
        facts["events"] = [event.SerializeToString() for event in events(node, first, last)]
        node.stop()
        keep(directory, node)
        return facts | dict(summary=summary(node))


def record_compacted(recording, programs, directory):
    """A killed node whose log is compacted. The last writes fill more than a table, so a merge starts."""
    with running_cluster(recording, programs, 1, ("[Raft]", "TrailingEntries=1")) as cluster:
        (node,) = cluster.nodes
        with node.client() as client:
            client.put(b"key", b"compacted")
            put_many(client, b"large/", 500, 20_000)
            client.call("snapshot")
            last = client.put(b"key", b"retained").revision
            put_many(client, b"large/", 500, 20_001)
        first, contents = node.status().first_index, node.contents()
        event = events(node, first, last, previous=True)[-1]
        assert event.previous_lost
        node.kill()
        keep(directory, node)
    return dict(first=first, last=last, contents=contents, item=event.item.SerializeToString())


def record_deleting(recording, programs, directory):
    """A node that was stopped during a range delete, after one of the keys was put again."""
    with running_cluster(recording, programs, 1, ("[Raft]", "TrailingEntries=1")) as cluster:
        (node,) = cluster.nodes

        def stop_during_a_delete():
            with node.client() as client:
                put_many(client, b"range/", DELETED)
                first = client.put(b"kept", b"").revision + 1
                client.send("delete", range={"prefix": b"range/"}, timeout_ms=1)
                client.send("put", key=b"range/009999", value=b"again")
                client.receive(), client.receive()
            node.stop()
            if 2 < int(re.search(r"(\d+) keys", summary(node))[1]) < DELETED:
                return first
            node.start()

        first = wait_until("the state has an unfinished delete", stop_during_a_delete)
        keep(directory, node)
    return dict(first=first)


def record_pages(recording, programs, directory):
    """A stopped node whose B-tree has a branch, several leaves, overflow pages and freed pages."""
    with running_cluster(recording, programs, 1, ()) as cluster:
        (node,) = cluster.nodes
        with node.client() as client:
            client.put(b"key/0000", b"")
            for number in range(300):
                client.put(b"key/%04d" % number, b"value".ljust(20_000 if number == 150 else 300, b"."))
            if recording.release != OLDEST:
                client.call("put", key=b"key/0300", lease=client.call("grant_lease", ttl_ms=3_600_000).lease)
            client.put(b"key/0200" + b"long" * 1000, b"")
            for number in range(40, 100):
                client.delete(b"key/%04d" % number)
        contents = node.contents()
        node.stop()
        keep(directory, node)
    return dict(contents=contents)


RECORDERS = {
    "changes": record_changes,
    "compacted": record_compacted,
    "deleting": record_deleting,
    "pages": record_pages,
}
