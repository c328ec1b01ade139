"""Progress, large revisions, and clients that do not read."""

from pathlib import Path

import pytest

from admin_client import ETCDCTL
from etcd_client import Json, fill, prefix, state_bytes
from lib.damage import lose_log
from lib.faults import damaged_member_behind_proxy
from lib.terminal import Terminal
from lib.values import MIB
from lib.waiting import LIMIT, PATIENT, SANITIZED, wait_until


def watch(client, *watches):
    stream = client.stream("Watch", *(dict(create_request=fields) for fields in watches))
    for _ in watches:
        response = stream.receive()
        assert response.created and not response.canceled
    return stream


def receive_joined(stream):
    """Returns the events up to the last fragment, and the number of messages."""
    parts = [stream.receive()]
    while parts[-1].fragment:
        assert parts[-1].header.revision < parts[-1].events[-1].kv.mod_revision
        parts.append(stream.receive())
    assert len({part.watch_id for part in parts}) == 1
    return [event for part in parts for event in part.events], len(parts)


def test_requested_progress_follows_all_earlier_events(etcd):
    start = etcd.call("Range", key=b"k").header.revision + 1
    keys = fill(etcd, b"progress/", 300, bytes(10_000))
    latest = etcd.call("Put", key=b"elsewhere").header.revision
    create = dict(create_request=prefix(b"progress/") | dict(start_revision=start))
    stream = etcd.stream("Watch", create, dict(progress_request={}))
    seen = []
    while (response := stream.receive()).watch_id != -1:
        seen += [event.kv.key for event in response.events]
    assert seen == keys and response.header.revision >= latest


def test_only_watches_that_ask_get_periodic_progress(etcd):
    future = dict(key=b"quiet", progress_notify=True, start_revision=10**12)
    revision = etcd.call("Put", key=b"elsewhere").header.revision
    response = watch(etcd, dict(key=b"quiet"), future, dict(key=b"quiet", progress_notify=True)).receive()
    assert response.watch_id == 2 and not response.events and response.header.revision >= revision


@pytest.mark.parametrize("size", [1, 20_000])
def test_each_of_many_watches_gets_the_events_in_the_form_that_it_asked_for(etcd, size):
    forms = [dict(key=b"many/a"), dict(key=b"many/a", prev_kv=True), dict(key=b"many/b"), prefix(b"many/")]
    forms = [form for form in forms for _ in range(3)]
    etcd.call("Put", key=b"many/a", value=b"0" * size)
    stream = watch(etcd, *forms)
    for old, new in (b"0" * size, b"1" * size), (b"1" * size, b"2" * size):
        puts = [dict(request_put=dict(key=key, value=new)) for key in (b"many/a", b"many/b")]
        etcd.call("Txn", success=puts)
        responses = sorted((stream.receive() for _ in forms), key=lambda response: response.watch_id)
        seen = [[(e.kv.key, e.kv.value, e.prev_kv.value) for e in each.events] for each in responses]
        a, b = (b"many/a", new, b""), (b"many/b", new, b"")
        assert seen == 3 * [[a]] + 3 * [[(b"many/a", new, old)]] + 3 * [[b]] + 3 * [[a, b]]


def test_a_watch_waits_for_a_future_revision(etcd):
    start = etcd.call("Put", key=b"future").header.revision + 5
    stream = watch(etcd, dict(key=b"future", start_revision=start))
    while (revision := etcd.call("Put", key=b"future").header.revision) < start:
        pass
    assert stream.receive().events[0].kv.mod_revision == revision


@pytest.mark.parametrize("fields", [dict(filters=[7]), dict(watch_id=-1), dict(key=bytes(5000))])
def test_an_invalid_watch_is_refused_and_the_stream_stays_open(etcd, fields):
    stream = etcd.stream("Watch", dict(create_request=fields), dict(create_request=dict(key=b"k")))
    refused = stream.receive()
    assert refused.created and refused.canceled and refused.watch_id == -1 and refused.cancel_reason
    assert not stream.receive().canceled


@pytest.mark.parametrize(
    "count, fragment, whole", [(120, False, True), (120, True, False), (500, False, False)]
)
def test_a_revision_is_one_message_or_adjacent_fragments(etcd, count, fragment, whole):
    keys = fill(etcd, b"big/", count, bytes(40_000))
    stream = watch(etcd, *[prefix(b"big/") | dict(prev_kv=True, fragment=fragment)] * 2)
    revision = etcd.call("DeleteRange", **prefix(b"big/")).header.revision
    stream.send(progress_request={})
    for _ in range(2):
        events, messages = receive_joined(stream)
        assert [event.kv.key for event in events] == keys
        assert {(event.kv.mod_revision, len(event.prev_kv.value)) for event in events} == {(revision, 40_000)}
        assert (messages == 1) == whole
    assert stream.receive().watch_id == -1


def test_a_compaction_spares_a_watch_that_is_receiving_a_large_delete(make_cluster, connect):
    node = make_cluster(1, PATIENT).leader()
    client = connect(node)
    keys = fill(client, b"gone/", 12_000, bytes(2000))
    stream = watch(connect(node), prefix(b"gone/") | dict(prev_kv=True, fragment=True))
    deleted = client.call("Txn", success=[dict(request_delete_range=prefix(b"gone/"))]).header.revision
    client.call("Compact", revision=client.call("Put", key=b"gone/later").header.revision)

    late = watch(client, prefix(b"gone/") | dict(start_revision=deleted)).receive()
    assert late.canceled and late.compact_revision > deleted
    events, _ = receive_joined(stream)
    if len(events) == len(keys):
        events += stream.receive().events
    assert [event.kv.key for event in events] == keys + [b"gone/later"]
    assert {len(event.prev_kv.value) for event in events[:-1]} == {2000}


def test_a_watcher_that_does_not_read_keeps_compacted_history_only_for_a_while(make_cluster, connect):
    node = make_cluster(1, PATIENT).leader()
    client = connect(node)
    keys = fill(client, b"gone/", 600, bytes(100_000))
    assert state_bytes(node) > 32 * MIB
    unread = watch(connect(node), prefix(b"gone/") | dict(prev_kv=True, fragment=True))
    client.call("Txn", success=[dict(request_delete_range=prefix(b"gone/"))])
    client.call("Compact", revision=client.call("Put", key=b"later").header.revision)

    wait_until("the space has returned", lambda: state_bytes(node) < 4 * MIB)
    seen = []
    while not (response := unread.receive()).canceled:
        seen += [event.kv.key for event in response.events]
    assert response.compact_revision > 0 and seen == keys[: len(seen)] != keys


class Growth:
    """How far a node's resident memory has risen, at its peak."""

    def __init__(self, node):
        self.process = Path(f"/proc/{node.process.pid}")
        (self.process / "clear_refs").write_text("5")
        self.before = node.memory()

    def assert_below(self, limit):
        peak = int((self.process / "status").read_text().split("VmHWM:")[1].split()[0]) * 1024
        print(f"memory grew by {(peak - self.before) // MIB} MiB")
        assert SANITIZED or peak - self.before < limit


@pytest.mark.parametrize("megabytes", [64, pytest.param(1000, marks=pytest.mark.long)])
def test_large_ranges_and_clients_that_do_not_read_take_little_memory(make_cluster, connect, megabytes):
    node = make_cluster(1, (*PATIENT, "HistoryBytes=4G")).leader()
    client = connect(node)
    start = client.call("Range", key=b"k").header.revision + 1
    keys = fill(client, b"huge/", megabytes * 10, bytes(100_000))
    growth = Growth(node)
    unread = watch(connect(node), prefix(b"huge/") | dict(start_revision=start))
    connect(node, Json).stream("Range", prefix(b"huge/"))
    assert [kv.key for kv in client.call("Range", **prefix(b"huge/")).kvs] == keys
    growth.assert_below(56 * MIB)
    seen = []
    while len(seen) < len(keys):
        seen += [event.kv.key for event in unread.receive().events]
    assert seen == keys


@pytest.mark.long
@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_million_keys_are_deleted_under_a_watch(make_cluster, connect, in_transaction):
    node = make_cluster(1, PATIENT).leader()
    client = connect(node)
    keys = fill(client, b"m/", 1_000_000)
    growth = Growth(node)
    stream = watch(connect(node), prefix(b"m/"))
    if in_transaction:
        response = client.call("Txn", success=[dict(request_delete_range=prefix(b"m/"))])
        deleted = response.responses[0].response_delete_range
    else:
        deleted = client.call("DeleteRange", **prefix(b"m/"))
    assert deleted.deleted == len(keys)
    client.call("Put", key=b"other")
    events, _ = receive_joined(stream)
    assert [event.kv.key for event in events] == keys
    assert {event.kv.mod_revision for event in events} == {deleted.header.revision}
    growth.assert_below(100 * MIB)


def test_a_quiet_watch_resumes_at_the_revision_at_which_it_was_created(make_cluster, connect):
    """If a watch has had no events, the Go client resumes it at the revision at which it was created. etcd
    then sends that revision's events, if there are any."""
    (node,) = make_cluster(1, settings=("[Raft]", "HistorySec=1s")).nodes
    etcd = connect(node)
    first = etcd.call("Put", key=b"twice", value=b"1").header.revision
    etcd.call("Put", key=b"twice", value=b"2")
    etcd.call("Put", key=b"gone")
    deleted = etcd.call("DeleteRange", key=b"gone").header.revision
    etcd.call("Put", key=b"quiet/a", value=b"a")
    put = etcd.call("Put", key=b"quiet/b", value=b"b").header.revision
    last = etcd.call("Put", key=b"busy").header.revision
    wait_until("the history is compacted", lambda: node.status().compacted_revision > last)

    assert watch(etcd, dict(key=b"twice", start_revision=first)).receive().compact_revision > first
    (event,) = watch(etcd, dict(key=b"gone", start_revision=deleted)).receive().events
    assert (event.type, event.kv.key, event.kv.mod_revision) == (event.DELETE, b"gone", deleted)
    stream = watch(etcd, prefix(b"quiet/") | dict(start_revision=put, prev_kv=True))
    etcd.call("Put", key=b"quiet/a", value=b"new")
    assert [event.kv.value for _ in range(2) for event in stream.receive().events] == [b"b", b"new"]


def test_a_watch_with_one_endpoint_outlasts_a_slow_repair(make_cluster):
    def has_the_event():
        assert command.process.poll() is None, command.read()
        proxy.allow(MIB // 16)
        return "arrived" in command.read()

    cluster = make_cluster(1, ["[Raft]", "ElectionTimeoutSec=20s"])
    with damaged_member_behind_proxy(cluster, lose_log) as (node, proxy):
        start = cluster.put(cluster.leader(), b"key", b"arrived").revision
        proxy.allow(3 * MIB)
        wait_until("it has the leader that etcdctl requires", lambda: node.status().leader)
        words = f"--endpoints={node.etcd_address}", f"--dial-timeout={LIMIT}s", "watch", f"--rev={start}"
        with Terminal(ETCDCTL, *words, "key") as command:
            wait_until("the watch has the event", has_the_event, interval=0.1)
        assert "behind the leader" in node.said()


def test_a_half_closed_stream_ends_once_it_has_no_watch(cluster, connect):
    client = connect(cluster.nodes[0])
    cancelled, kept = (watch(client, dict(key=b"half-closed")) for _ in range(2))
    cancelled.send(cancel_request=dict(watch_id=0))
    asking = client.stream("Watch", dict(progress_request={}))
    refused = client.stream("Watch", dict(create_request=dict(key=b"b", range_end=b"a")))
    unused = client.stream("Watch")
    for stream in kept, cancelled, asking, refused, unused:
        stream.half_close()
    assert [response.canceled for response in iter(cancelled.receive, None)] == [True]
    assert [response.watch_id for response in iter(asking.receive, None)] == [-1]
    assert [response.canceled for response in iter(refused.receive, None)] == [True]
    assert unused.receive() is None
    client.call("Put", key=b"half-closed")
    assert kept.receive().events
