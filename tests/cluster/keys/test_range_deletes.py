"""Large range deletes are atomic for readers, and do not block other requests."""

import random
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Event, Thread
from typing import Any

import pytest

from lib.client import Refused
from lib.cluster import Cluster, Node
from lib.protocol import raftkv
from lib.waiting import PATIENT, wait_until
from lib.watching import Watch

TOGETHER = 128  # keys put by one transaction
LONG = 600000  # ms, for a request that is queued behind thousands of others


def fill(node: Node, prefix: bytes, count: int) -> None:
    names = [prefix + b"%07d" % number for number in range(count)]
    puts = [raftkv.TransactionOperation(put=raftkv.PutRequest(key=name, value=b"value")) for name in names]
    transactions = [puts[first : first + TOGETHER] for first in range(0, count, TOGETHER)]
    with node.client() as client:
        for operations in transactions:
            client.send("transaction", operations=operations, timeout_ms=LONG)
        for _ in transactions:
            answer = client.receive()
            assert not answer.HasField("error"), answer.error


def count_keys(client: Any, prefix: bytes) -> int:
    count: int = client.list(prefix, count_only=True, timeout_ms=LONG).count
    return count


def below(prefix: bytes) -> Any:
    return raftkv.KeyRange(prefix=prefix)


class Waits(Thread):
    """Puts a key again and again, and notes when each put began and ended."""

    def __init__(self, node: Node) -> None:
        super().__init__()
        self.node, self.enough, self.puts = node, Event(), list[tuple[float, float]]()

    def run(self) -> None:
        with self.node.client() as client:
            while not self.enough.is_set():
                begun = time.monotonic()
                client.put(b"other", b"", timeout_ms=LONG)
                self.puts.append((begun, time.monotonic()))


@contextmanager
def waits_of_others(node: Node) -> Iterator[list[tuple[float, float]]]:
    waits = Waits(node)
    waits.start()
    try:
        wait_until("others write", lambda: waits.puts)
        yield waits.puts
    finally:
        waits.enough.set()
        waits.join()


def test_others_write_while_a_hundred_thousand_keys_are_deleted(cluster: Cluster) -> None:
    leader, follower = cluster.leader(), cluster.followers()[0]
    fill(leader, b"many/", 100000)
    with follower.client() as client, leader.client() as reader, waits_of_others(leader) as puts:
        begun = time.monotonic()
        client.send("delete", range=below(b"many/"), timeout_ms=LONG)
        # As soon as one key is gone, all must be gone.
        wait_until("the keys are gone", lambda: count_keys(reader, b"many/") < 100000)
        assert count_keys(reader, b"many/") == 0
        answer = client.receive().delete
        ended = time.monotonic()
        assert (answer.deleted, answer.at_least) == (100000, False)
        assert count_keys(client, b"many/") == 0
    seconds = [end - start for start, end in puts if begun <= start and end <= ended]
    print(f"{len(seconds)} puts in {ended - begun:.3f} s, the longest took {max(seconds, default=0):.3f} s")
    # If the delete blocked other writes, only one or two puts would finish.
    assert len(seconds) > 10


def test_a_new_leader_goes_on_with_a_delete(make_cluster: Callable[..., Cluster]) -> None:
    cluster, count = make_cluster(settings=PATIENT), 50000
    leader, follower = cluster.leader(), cluster.followers()[0]
    fill(leader, b"many/", count)
    # Leave out puts, because the follower may still be applying some of them.
    with Watch(follower.client_port, ranges=[below(b"many/")], without_puts=True) as watch:
        with leader.client() as client:
            client.send("delete", range=below(b"many/"), timeout_ms=LONG)
            while not watch.events:
                watch.receive()
            leader.kill()
        with follower.client() as client:
            assert count_keys(client, b"many/") == 0
            client.put(b"many/%07d" % (count - 1), b"put before it is removed", timeout_ms=LONG)
        while len(watch.events) < count:
            watch.receive()
    assert sorted(event.item.key for event in watch.events) == [b"many/%07d" % i for i in range(count)]
    with follower.client() as client:
        last_step = watch.events[0].item.modify_revision + count // 1000
        wait_until("all keys are removed", lambda: client.status().self.applied_index >= last_step)
    leader.start()
    cluster.wait_until_all_are_equal()


@pytest.mark.parametrize("in_transaction", [False, True])
def test_watches_see_a_large_delete_at_one_revision(cluster: Cluster, in_transaction: bool) -> None:
    node, count = cluster.nodes[1], 25000
    keys = [b"whole/%07d" % i for i in range(count)]
    delete = raftkv.TransactionOperation(delete=raftkv.DeleteRequest(range=below(b"whole/")))
    inside = raftkv.TransactionOperation(delete=raftkv.DeleteRequest(key=keys[-1]))
    watched: dict[str, Any] = {"ranges": [below(b"whole/")], "previous": True, "without_puts": True}
    fill(node, b"whole/", count)
    with (
        node.client() as client,
        Watch(node.client_port, **watched) as live,
        Watch(node.client_port, keys=[keys[0], keys[-2]], without_puts=True) as few,
    ):
        if in_transaction:
            with pytest.raises(Refused, match="TOO_LARGE"):
                client.call("transaction", operations=[inside, delete])
            answer = client.call("transaction", operations=[delete, inside]).results[0].delete
        else:
            answer = client.delete(b"", range=below(b"whole/"), timeout_ms=LONG)
        assert (answer.deleted, answer.at_least, count_keys(client, b"whole/")) == (count, False, 0)
        assert [event.item.key for event in few.until(answer.revision)] == [keys[0], keys[-2]]
        events = live.until(answer.revision)
        assert [event.item.key for event in events] == keys
        assert {(e.item.modify_revision, e.previous.value) for e in events} == {(answer.revision, b"value")}
        wait_until("the rest is removed", lambda: node.status().applied_index >= answer.revision + 15)
    with Watch(cluster.nodes[2].client_port, **watched, from_revision=answer.revision) as late:
        assert late.until(answer.revision) == events


def write_for_a_while(node: Node, seed: int, enough: Event) -> None:
    chosen = random.Random(seed)
    with node.client() as client:
        while not enough.is_set():
            key = b"copy/%07d" % chosen.randrange(20000)
            if chosen.random() < 0.3:
                client.delete(key)
            else:
                client.put(key, b"new")


def test_a_copy_that_is_made_during_a_delete_is_exact(cluster: Cluster) -> None:
    copy, enough, node = {}, Event(), cluster.nodes[1]
    fill(node, b"copy/", 20000)
    writers = [Thread(target=write_for_a_while, args=(node, seed, enough)) for seed in range(3)]
    for writer in writers:
        writer.start()
    try:
        with node.client() as client, node.client() as deleter:
            pages = [client.list(b"copy/", limit=1000)]
            ranges = [below(b"copy/")]
            with Watch(node.client_port, ranges=ranges, from_revision=pages[0].revision + 1) as watch:
                deleter.send("delete", range=below(b"copy/"), timeout_ms=LONG)
                while pages[-1].continuation:
                    pages.append(client.list(b"copy/", limit=1000, continuation=pages[-1].continuation))
                assert deleter.receive().delete.deleted > 0
                enough.set()
                for writer in writers:
                    writer.join()
                watch.until(client.put(b"copy/end", b"").revision)
            expected = {item.key: item.modify_revision for item in client.list_all(b"copy/")}
    finally:
        enough.set()
    for page in pages:
        copy.update({item.key: item.modify_revision for item in page.items})
    for event in watch.events:
        if copy.get(event.item.key, 0) >= event.item.modify_revision:
            continue
        copy.pop(event.item.key, None)
        if event.kind == raftkv.EVENT_KIND_PUT:
            copy[event.item.key] = event.item.modify_revision
    assert copy == expected


def test_a_delete_that_takes_longer_than_its_time_has_happened(cluster: Cluster) -> None:
    node = cluster.leader()
    fill(node, b"short/", 50000)
    with node.client() as client:

        def is_begun() -> bool:
            try:
                answer = client.delete(b"", range=below(b"short/"), timeout_ms=60)
            except Refused as refused:
                # A known outcome means that the delete timed out before it started.
                return refused.outcome_unknown
            assert answer.deleted == 50000 or answer.at_least
            return True

        wait_until("the delete is begun", is_begun)
        client.call("barrier")
        assert count_keys(client, b"short/") == 0
