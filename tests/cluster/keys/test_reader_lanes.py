"""Reads that wait for the disk do so side by side, and delay neither writes nor cached reads."""

import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from signal import SIGTERM

from lib.faults import FAILING_DISK, alarms, ctl_patiently, needs_preload
from lib.scraping import numbers
from lib.waiting import LIMIT, wait_until
from lib.watching import Ended, Watch

pytestmark = needs_preload

KEYS = 600
LONG_MS = LIMIT * 1000


def key(number):
    return b"key/%04d" % number


def value(number, version=0):
    return b"%04d %05d" % (number, version) * 300


def start_cold(make_cluster, fault, *settings):
    """Returns a node whose keys are all in files, the first key's revision, and the fault's switch file."""
    cluster = make_cluster(1, ["StateCacheBytes=4M", *settings])
    node = cluster.nodes[0]
    with node.client() as client:
        for number in range(KEYS):
            client.send("put", LONG_MS, key=key(number), value=value(number))
        revisions = [client.receive().put.revision for _ in range(KEYS)]
    switch = node.configuration.with_suffix(".fault")
    node.stop()
    node.start(LD_PRELOAD=FAILING_DISK, **{fault: switch})
    cluster.put(node, b"other", b"")
    return node, min(revisions), switch


def wait_until_busy(node, lanes):
    wait_until(f"{lanes} reader lanes are busy", lambda: numbers(node)["readers.busy"] >= lanes)


def test_writes_and_cached_reads_go_on_while_others_wait_for_the_disk(make_cluster, tmp_path):
    node, first, switch = start_cold(make_cluster, "HANGING_VALUES", "[Raft]", "ElectionTimeoutSec=60s")
    switch.touch()
    with ThreadPoolExecutor() as pool, node.client() as cold, node.client() as other:
        try:
            for number in range(8):
                cold.send("get", LONG_MS, key=key(number * 70))
            cold.send("list", LONG_MS, prefix=b"key/", limit=100)
            cold.send("hash", LONG_MS)
            backup = pool.submit(ctl_patiently, node, "backup", tmp_path / "backup")
            watch = pool.submit(Watch, node.client_port, [key(5)], from_revision=first)
            wait_until_busy(node, 12)
            other.put(key(0), b"new")
            assert other.get(key(0)) == b"new"
        finally:
            switch.unlink()
        answers = sorted((cold.receive() for _ in range(10)), key=lambda answer: answer.id)
        assert [answer.get.item.value for answer in answers[:8]] == [value(n * 70) for n in range(8)]
        assert [item.value for item in answers[8].list.items] == [value(n) for n in range(100)]
        assert answers[9].hash.keys == KEYS + 1
        assert backup.result().returncode == 0
        with watch.result() as caught_up:
            assert [event.item.value for event in caught_up.until(first + 5)] == [value(5)]


def test_a_read_that_hangs_raises_the_alarm_and_a_stop_waits_for_it(make_cluster):
    node, _, switch = start_cold(make_cluster, "HANGING_VALUES")
    switch.touch()
    with node.client() as client:
        try:
            client.send("get", LONG_MS, key=key(0))
            wait_until_busy(node, 1)
            wait_until("it has the alarm", lambda: alarms(node) == ["disk-slow"])
            node.send_signal(SIGTERM)
            wait_until("it stops", lambda: node.said().count("SIGTERM, stopping") == 2)
        finally:
            switch.unlink()
        node.wait_for_clean_exit()


def test_cold_reads_are_consistent_beside_writes_merges_and_compactions(make_cluster, tmp_path):
    node, _, switch = start_cold(make_cluster, "COLD_STATE", "[Raft]", "ElectionTimeoutSec=60s")
    switch.touch()
    written = [0] * KEYS

    def write(client):
        for version in range(1, 9):
            chosen = random.sample(range(KEYS), 100)
            for number in chosen:
                client.send("put", LONG_MS, key=key(number), value=value(number, version))
            revision = max(client.receive().put.revision for _ in chosen)
            for number in chosen:
                written[number] = version
            client.call("compact", LONG_MS, revision=revision)
            client.call("snapshot", LONG_MS)

    def get(client):
        number = random.randrange(KEYS)
        oldest = value(number, written[number])
        assert oldest <= client.get(key(number), timeout_ms=LONG_MS) < value(number + 1)

    def list_keys(client):
        page = client.list(b"key/", timeout_ms=LONG_MS, limit=KEYS, max_bytes=4 << 20)
        assert [item.value[:4] for item in page.items] == [b"%04d" % n for n in range(KEYS)]
        assert max(item.modify_revision for item in page.items) <= page.revision

    def inspect(client):
        assert client.call("hash", LONG_MS).keys == KEYS + 1
        client.call("usage", LONG_MS)
        assert ctl_patiently(node, "backup", tmp_path / "backup").returncode == 0

    def watch(client):
        revision = client.call("get", LONG_MS, key=b"other").revision
        with suppress(Ended):  # a watch's first response follows the first slice of the history
            Watch(node.client_port, [key(n) for n in range(100)], from_revision=revision - 50).client.close()

    def repeat(read):
        with node.client() as client:
            read(client)
            while not writer.done():
                read(client)

    with ThreadPoolExecutor(8) as pool, node.client() as client:
        writer = pool.submit(write, client)
        reads = (get, get, get, list_keys, list_keys, inspect, watch)
        readers = [pool.submit(repeat, read) for read in reads]
        for each in (writer, *readers):
            each.result()
    assert numbers(node)["readers.jobs"] > 0
    node.stop()
