"""The migration of a state that a released raftkvd wrote."""

import hashlib
import itertools
import re
import shutil
import signal
import socket
import struct

import pytest

from lib.client import Refused
from lib.cluster import make_directory, run
from lib.faults import FAILING_DISK
from lib.protocol import raftkv
from lib.recordings import Recording
from lib.recordings.migration import DELETED, EVERYTHING, events, summary
from lib.releases import LAST_0_1
from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import LIMIT, wait_until
from lib.watching import Ended, Watch
from lib.writers import Writers

PAGE = 8192
KEEPS_HISTORY = "[Raft]", "HistorySec=infinity"  # however old the recording is


def fingerprint(data):
    files = (path for path in (data / "state").rglob("*") if path.is_file())
    return {path.relative_to(data): hashlib.sha1(path.read_bytes()).digest() for path in files}


class Original:
    """The directory of a released node with every kind of change, and what that node answered."""

    def __init__(self, recording):
        vars(self).update(recording.facts)
        self.data, self.ports = recording.directory / "nodeA", recording.ports(0)

    def copy_to(self, data):
        shutil.rmtree(data / "state", ignore_errors=True)
        shutil.copytree(self.data, data, dirs_exist_ok=True)

    def assert_is_on(self, node):
        assert node.contents() == self.contents
        assert events(node, self.first, self.last) == list(map(raftkv.Event.FromString, self.events))


@pytest.fixture(scope="module")
def original():
    with Recording("changes", LAST_0_1) as recording:
        yield Original(recording.unpack(make_directory()))


@pytest.fixture
def node(make_node, original):
    """A current node on a copy of the original, not started."""
    node = make_node(ports=original.ports, settings=KEEPS_HISTORY)
    original.copy_to(node.data)
    return node


@pytest.fixture
def recorded(unpack_recording, make_node):
    """Returns a node that is not started, and the facts of its recording."""

    def make(kind):
        recording = unpack_recording(kind, LAST_0_1)
        return make_node(ports=recording.ports(0), settings=KEEPS_HISTORY), recording.facts

    return make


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


def test_revisions_are_readable_from_the_migration_on(node, original):
    node.start()
    with node.client() as client:
        client.put(b"key", b"new")
        assert client.get(b"key", revision=original.last) == b"last"
        with pytest.raises(Refused, match="COMPACTED"):
            client.get(b"key", revision=original.last - 1)


def test_a_migrated_node_sends_its_history_with_its_state(make_cluster, original):
    cluster = make_cluster(0, (*KEEPS_HISTORY, "SnapshotEntries=100", "TrailingEntries=20"))
    first = cluster.make_node(ports=original.ports)
    cluster.nodes.append(cluster.outsiders.pop())
    original.copy_to(first.data)
    first.start()
    revision = cluster.put(first, b"key", b"current").revision
    Writers([first], count=4, writes=100, repeat=4000).start().join()
    wait_until("the log is compacted", lambda: first.status().first_index > revision)
    second = cluster.make_node()
    second.start()
    cluster.add(second)
    cluster.wait_until_all_are_equal()
    assert second.status().history_bytes == first.status().history_bytes
    assert events(second, original.first, revision) == events(first, original.first, revision)
    with second.client() as client:
        assert client.get(b"key", revision=original.last, stale=True) == b"last"
        with pytest.raises(Refused, match="COMPACTED"):
            client.get(b"key", revision=original.first, stale=True)


def test_a_killed_node_with_a_compacted_log_reports_progress_and_keeps_its_history(recorded, directory):
    released, facts = recorded("compacted")
    first, last = facts["first"], facts["last"]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(directory / "notify"))
        manager.settimeout(LIMIT)
        released.launch(NOTIFY_SOCKET=manager.getsockname())
        notified = ""
        while "READY=1" not in notified:
            notified += manager.recv(4096).decode()
    assert re.search(r"STATUS=migrating the state: \d+% of 501 keys", notified)
    assert re.search(r"Migrating the state.* \d+% of 501 keys", released.said())
    assert released.contents() == facts["contents"]
    after = events(released, first, last, previous=True)[-1]
    assert after.item == raftkv.KeyValue.FromString(facts["item"])
    assert after.previous_lost or after.previous.value == b"compacted"
    with pytest.raises(Ended, match="COMPACTED"):
        events(released, first - 1, last)


def test_an_unfinished_range_delete_continues(recorded):
    released, facts = recorded("deleting")
    first = facts["first"]
    released.start()
    assert list(released.contents()) == [b"kept", b"range/009999"]
    with Watch(released.client(), ranges=EVERYTHING, from_revision=first, without_puts=True) as watch:
        while len(watch.events) < DELETED:
            watch.receive()
    assert len({event.item.key for event in watch.events}) == DELETED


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
    assert found == original.summary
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
