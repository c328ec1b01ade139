"""The migration of a state that a released raftkvd wrote."""

import hashlib
import itertools
import os
import re
import shutil
import signal
import socket
import struct

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVD, Node, make_directory, run
from lib.faults import FAILING_DISK
from lib.protocol import raftkv
from lib.releases import LAST_0_1, build_release
from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import LIMIT, wait_until
from lib.watching import Ended, Watch

PAGE = 8192
EVERYTHING = [raftkv.KeyRange()]


def released_daemon():
    return build_release(LAST_0_1) / "src/daemon/raftkvd"


def puts(items):
    return [{"put": {"key": key, "value": value}} for key, value in items]


def put_many(client, prefix, count, size=10):
    for first in range(0, count, 100):
        keys = [b"%s%06d" % (prefix, number) for number in range(first, first + 100)]
        client.call("transaction", operations=puts((key, key.ljust(size)) for key in keys))


def events(node, first, last, **options):
    with Watch(node.client(), ranges=EVERYTHING, from_revision=first, **options) as watch:
        return [event for event in watch.until(last) if event.item.modify_revision <= last]


def fingerprint(data):
    files = (path for path in (data / "state").rglob("*") if path.is_file())
    return {path.relative_to(data): hashlib.sha1(path.read_bytes()).digest() for path in files}


def summary(node):
    """The applied index, the size and the hash of the state."""
    return re.search(r"State: .* hash \w+", run(*node.command(), "--verify", check=True).stdout)[0]


class Original:
    """The directory of a released node with every kind of change, and what that node answered."""

    def __init__(self):
        self.node = node = Node(make_directory(), "nodeA", bootstrap=True)
        node.program = released_daemon()
        node.start()
        with node.client() as client:
            self.first = client.put(b"key", b"first").revision
            put_many(client, b"kept/", 500, 300)
            client.put(b"key", os.urandom(100_000))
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
            self.last = client.put(b"key", b"last").revision
            client.call("snapshot")
        self.contents = node.contents()
        self.events = events(node, self.first, self.last)
        node.stop()

    def copy_to(self, data):
        shutil.rmtree(data / "state", ignore_errors=True)
        shutil.copytree(self.node.data, data, ignore=shutil.ignore_patterns("ballast"), dirs_exist_ok=True)

    def assert_is_on(self, node):
        assert node.contents() == self.contents
        assert events(node, self.first, self.last) == self.events


@pytest.fixture(scope="module")
def original():
    return Original()


@pytest.fixture
def node(make_node, original):
    """A current node on a copy of the original, not started."""
    node = make_node()
    node.client_port, node.peer_port = original.node.client_port, original.node.peer_port
    node.write_configuration()
    original.copy_to(node.data)
    return node


@pytest.fixture
def released(make_node):
    node = make_node(bootstrap=True, settings=("[Raft]", "TrailingEntries=1"))
    node.program = released_daemon()
    node.start()
    return node


def test_watches_resume_with_values_and_previous_values(node, original):
    for _ in range(2):
        node.start()
        original.assert_is_on(node)
        values = {}
        for event in events(node, original.first, original.last, previous=True):
            assert not event.previous_lost and event.previous.value == values.get(event.item.key, b"")
            values[event.item.key] = event.item.value
        node.stop()
    assert node.said().count("Migrated 502 keys") == 1
    assert sorted(path.name for path in (node.data / "state").iterdir()) == ["current", "state-2"]
    before = fingerprint(node.data)
    node.program = released_daemon()
    assert re.search("has format [567]", node.fails_to_start()[1])
    assert fingerprint(node.data) == before


def test_revisions_are_readable_from_the_migration_on(node, original):
    node.start()
    with node.client() as client:
        client.put(b"key", b"new")
        assert client.get(b"key", revision=original.last) == b"last"
        with pytest.raises(Refused, match="COMPACTED"):
            client.get(b"key", revision=original.last - 1)


def test_a_killed_node_with_a_compacted_log_reports_progress_and_keeps_its_history(released, directory):
    with released.client() as client:
        client.put(b"key", b"compacted")
        put_many(client, b"large/", 500, 20_000)
        client.call("snapshot")
        last = client.put(b"key", b"retained").revision
        put_many(client, b"large/", 500, 20_001)  # more than a table, so a merge starts
    first, contents = released.status().first_index, released.contents()
    before = events(released, first, last, previous=True)[-1]
    assert before.previous_lost
    released.kill()
    released.program = RAFTKVD
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(directory / "notify"))
        manager.settimeout(LIMIT)
        released.launch(NOTIFY_SOCKET=manager.getsockname())
        notified = ""
        while "READY=1" not in notified:
            notified += manager.recv(4096).decode()
    assert re.search(r"STATUS=migrating the state: \d+% of 501 keys", notified)
    assert re.search(r"Migrating the state.* \d+% of 501 keys", released.said())
    assert released.contents() == contents
    after = events(released, first, last, previous=True)[-1]
    assert after.item == before.item and (after.previous_lost or after.previous.value == b"compacted")
    with pytest.raises(Ended, match="COMPACTED"):
        events(released, first - 1, last)


def test_an_unfinished_range_delete_continues(released):
    count = 10_000

    def stop_during_a_delete():
        with released.client() as client:
            put_many(client, b"range/", count)
            first = client.put(b"kept", b"").revision + 1
            client.send("delete", range={"prefix": b"range/"}, timeout_ms=1)
            client.send("put", key=b"range/009999", value=b"again")
            client.receive(), client.receive()
        released.stop()
        if 2 < int(re.search(r"(\d+) keys", summary(released))[1]) < count:
            return first
        released.start()

    first = wait_until("the state has an unfinished delete", stop_during_a_delete)
    released.program = RAFTKVD
    released.start()
    assert list(released.contents()) == [b"kept", b"range/009999"]
    with Watch(released.client(), ranges=EVERYTHING, from_revision=first, without_puts=True) as watch:
        while len(watch.events) < count:
            watch.receive()
    assert len({event.item.key for event in watch.events}) == count


def test_a_kill_at_any_step_loses_nothing(node, original):
    migrated = set()
    variables = {"LD_PRELOAD": FAILING_DISK}
    variables["ASAN_OPTIONS"] = "verify_asan_link_order=0"
    for step in itertools.count(1):
        original.copy_to(node.data)
        node.launch(FAILING_DISK_KILLS=f"{step} {node.data}/state", **variables)
        wait_until("it is killed or ready", lambda: not node.is_running() or node.status())
        if node.is_running():
            break
        assert node.process.returncode == -signal.SIGKILL
        migrated.add("format=1" not in (node.data / "state/current").read_text())
        node.start()
        original.assert_is_on(node)
        node.kill()
        assert len(list((node.data / "state").iterdir())) == 2
    node.kill()
    assert migrated == {False, True}


def overwrite(path, offset, data):
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(data)


def test_torn_pages_are_taken_from_the_page_journal(node, original):
    state = node.data / "state/state-1"
    halves = list(state.glob("pages-*"))
    last = max((half.read_bytes() for half in halves), key=lambda data: struct.unpack_from("<Q", data, 8))
    (count,) = struct.unpack_from("<I", last, 16)
    for tree, page, _ in struct.iter_unpack("<III", last[PAGE:][: 12 * count]):
        overwrite(state / ("keys", "meta")[tree], page * PAGE + 4096, b"torn" * 1024)
    assert run(*node.command(), "--verify").returncode == 1
    for half in halves:
        overwrite(half, 4096, bytes(20))  # clears the mark that says that the pages are in place
    node.start()
    original.assert_is_on(node)


@pytest.mark.parametrize(
    "name, offset, data",
    [
        ("keys", 3 * PAGE + 4000, b"damage"),
        ("keys", 3 * PAGE, bytes(PAGE)),
        ("meta", PAGE + 4000, b"damage"),
        ("flushed", 3, b"damage"),
        ("log.0000000001", 100_000, b"damage"),
    ],
    ids=["keys", "zeroed keys", "meta", "flushed", "log"],
)
def test_damage_is_named_and_nothing_is_changed(node, name, offset, data):
    path = node.data / "state/state-1" / name
    overwrite(path, offset, data)
    before = fingerprint(node.data)
    status, said = node.fails_to_start()
    verified = run(*node.command(), "--verify")
    assert (status, verified.returncode) == (1, 1)
    assert f"{path} is damaged" in said and f"{path} is damaged" in verified.stdout + verified.stderr
    assert fingerprint(node.data) == before


def test_verify_leaves_an_old_state_unchanged_and_recover_migrates_it(node, original):
    before, found = fingerprint(node.data), summary(node)
    assert fingerprint(node.data) == before
    node.program = released_daemon()
    assert summary(node) == found
    node.program = RAFTKVD
    run(*node.command(), "--recover", "--yes", check=True)
    node.start()
    assert node.contents() == original.contents


@needs_mounts
def test_a_lack_of_space_is_reported_before_anything_changes(node, original):
    with own_disk(node, 128 * MIB) as disk:
        original.copy_to(disk.path)
        before = fingerprint(disk.path)
        for free in (MIB // 8, 12 * MIB):
            disk.fill(leave=free)
            status, said = node.fails_to_start()
            needed = re.search(r"needs about (\d+) MiB of free disk space", said)
            assert status == 1 and needed, said
            assert fingerprint(disk.path) == before
        disk.fill(leave=int(needed[1]) * MIB)
        node.start()
        assert node.contents() == original.contents
        node.stop()
