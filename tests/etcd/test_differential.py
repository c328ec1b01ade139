"""The same calls go to a real etcd and to raftkv. Responses, errors and events must be equal once
revisions are mapped. Everything is compared as JSON; over HTTP, as the servers have written it."""

import bisect
from base64 import b64decode
from collections import defaultdict

import pytest

from etcd_client import EtcdError, Grpc
from lib.waiting import PATIENT
from random_calls import RandomCalls, ReadRevision, Revision

EVERYTHING = dict(key=b"\0", range_end=b"\0")
SEEDS = [0]
LONG_SEEDS = [pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 20)]


class Etcd:
    """One side of the comparison."""

    def __init__(self, client):
        self.client = client
        self.changes = client.stream("Watch", dict(create_request=EVERYTHING | dict(prev_kv=True)))
        # Element N is this side's number for etcd's revision N.
        self.revisions = [0, self.changes.receive().header.revision]
        self.stream = None
        self.unread = defaultdict(list)  # responses by stream and watch ID

    def to_own(self, value):
        if isinstance(value, dict):
            return {name: self.to_own(member) for name, member in value.items()}
        if isinstance(value, list):
            return [self.to_own(element) for element in value]
        if isinstance(value, ReadRevision) and value + 1 < len(self.revisions):
            return (self.revisions[value] + self.revisions[value + 1]) // 2
        return self.revisions[value] if isinstance(value, Revision) else value

    def to_common(self, value, name=None):
        if isinstance(value, dict):
            return {key: self.to_common(member, key) for key, member in value.items()}
        if isinstance(value, list):
            elements = [self.to_common(element) for element in value]
            return sorted(elements, key=str) if name in ("keys", "leases") else elements
        if name in ("create_revision", "mod_revision", "compact_revision", "rev"):
            return type(value), self.revisions.index(int(value))
        if name == "revision":
            return type(value), bisect.bisect(self.revisions, int(value)) - 1
        return type(value) if name in ("cluster_id", "member_id", "raft_term") else value

    def call(self, name, fields):
        try:
            if name != "LeaseKeepAlive":
                response = self.client.call_json(name, **self.to_own(fields))
            else:
                response = self.client.stream(name, fields).receive_json()
        except EtcdError as error:
            return dict(error=error.args)
        if "grantedTTL" in response:
            assert 0 < int(response["grantedTTL"]) - int(response.pop("TTL")) < 1800
        return response

    def next_change(self):
        events = self.changes.receive_json()["events"]
        self.revisions.append(int(events[0]["kv"]["mod_revision"]))
        return self.to_common(events)

    def create_watch(self, fields):
        """Over gRPC, the watches share a stream. Returns a handle and the response."""
        request = dict(create_request=self.to_own(fields))
        if self.stream and isinstance(self.client, Grpc):
            self.stream.send(**request)
        else:
            self.stream = self.client.stream("Watch", request)
        response = self.receive((self.stream, "created"))
        return (self.stream, response.get("watch_id", "0")), response

    def receive(self, handle):
        while not self.unread[handle]:
            response = handle[0].receive_json()
            name = "created" if "created" in response else response.get("watch_id", "0")
            self.unread[handle[0], name].append(response)
        return self.to_common(self.unread[handle].pop(0))

    def finish_watch(self, handle, count):
        """Returns the watch's events, and the response to its cancellation. The events form one list, because
        the servers may batch them differently."""
        stream, watch_id = handle
        events = []
        while len(events) < count:
            events += self.receive(handle)["events"]
        if not isinstance(self.client, Grpc):
            return events, stream.close()
        stream.send(cancel_request=dict(watch_id=int(watch_id)))
        return events, self.receive(handle)


def selects(watch, event):
    key, start, end = b64decode(event["kv"]["key"]), watch["key"] or b"\0", watch.get("range_end")
    in_range = key == start if not end else start <= key and (end == b"\0" or key < end)
    return in_range and "NO" + event.get("type", "PUT") not in watch["filters"]


class Comparison:
    def __init__(self, real, raftkv):
        self.sides = self.real, self.raftkv = Etcd(real), Etcd(raftkv)
        self.history = [[], []]  # events by revision
        self.compacted = 0
        self.watches = []
        self.errors = set()

    def equal(self, context, results):
        expected, actual = results
        assert actual == expected, repr(context)
        return expected

    def call(self, name, /, **fields):
        if name == "Compact":
            self.finish_watches()
        expected, actual = [side.call(name, fields) for side in self.sides]
        self.errors.add(self.equal((name, fields), [expected.get("error"), actual.get("error")]))
        if self.real.client.call("Range", key=b"k").header.revision == len(self.history):
            self.history.append(self.equal((name, fields), [side.next_change() for side in self.sides]))
            if name in ("Put", "DeleteRange", "Txn"):
                assert int(actual["header"]["revision"]) == self.raftkv.revisions[-1]
        self.equal((name, fields), [self.real.to_common(expected), self.raftkv.to_common(actual)])
        if name == "Compact" and "error" not in expected:
            self.compacted = fields["revision"]
        return expected

    def watch(self, fields):
        start = fields.get("start_revision") or len(self.history)
        if start == self.compacted:
            return  # etcd has lost that revision's deletes and previous values
        if start < self.compacted:
            self.finish_watches()
        handles, responses = zip(*[side.create_watch(fields) for side in self.sides])
        if "canceled" in self.equal(fields, responses):
            return
        if start < self.compacted:
            self.equal(fields, map(Etcd.receive, self.sides, handles))
            self.real.stream = self.raftkv.stream = None  # etcd keeps the refused watch's ID in use
        else:
            self.watches.append((fields, start, handles))

    def finish_watches(self):
        while self.watches:
            fields, start, handles = self.watches.pop()
            count = sum(selects(fields, event) for events in self.history[start:] for event in events)
            self.equal(fields, map(Etcd.finish_watch, self.sides, handles, [count, count]))


@pytest.fixture
def comparison(make_cluster, real_etcd, connect, transport):
    """Uses a follower, which may answer a write before it has applied it."""
    follower = make_cluster(2, PATIENT).followers()[0]
    return Comparison(connect(real_etcd, transport), connect(follower, transport))


@pytest.mark.parametrize("seed", SEEDS + LONG_SEEDS)
def test_random_calls(comparison, transport, seed):
    calls = RandomCalls(f"{transport.__name__} {seed}")
    for _ in range(1200):
        calls.latest = len(comparison.history) - 1
        name, fields = calls.call()
        if name == "Watch":
            comparison.watch(fields)
        else:
            comparison.call(name, **fields)
    comparison.finish_watches()
    assert len(comparison.history) > 200 and len(comparison.errors) > 8


def test_locks_elections_and_short_leases(comparison):
    call = comparison.call
    for lease in (0xABCDEF, -0xAB):
        call("LeaseGrant", ID=lease, TTL=3600)
        for name in (b"lock", b""):
            call("Lock", name=name, lease=lease)
            key = b64decode(call("Lock", name=name, lease=lease)["key"])
            call("Unlock", key=key)
            call("Unlock", key=key)
        call("Leader", name=b"vote")
        call("Campaign", name=b"vote", lease=lease, value=b"first")
        won = call("Campaign", name=b"vote", lease=lease, value=b"first")["leader"]
        leader = dict(name=b"vote", key=b64decode(won["key"]), rev=Revision(won["rev"]), lease=lease)
        for change in (dict(rev=Revision(1)), dict(key=b""), dict(lease=999999), {}):
            call("Proclaim", leader=leader | change, value=b"second")
            call("Leader", name=b"vote")
        for change in (dict(rev=Revision(1)), dict(key=b""), {}, {}):
            call("Resign", leader=leader | change)
    for name in ("Lock", "Campaign"):
        call(name, name=b"lock", lease=999999)
    for name in ("Unlock", "Proclaim", "Resign"):
        call(name)
    for ttl in (-1, 0, 1, 2, 9 * 10**9):
        call("LeaseGrant", ID=500000 + ttl, TTL=ttl)
