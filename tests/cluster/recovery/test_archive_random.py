"""Clients write at random while leaders and the archiver are killed. Restores must equal a model.

The seed decides what is written and what is killed, but not how the clients interleave."""

import random
import re
import threading
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from lib.archiver import Archiver
from lib.client import Refused
from lib.documented import raftkvd
from lib.protocol import raftkv
from lib.waiting import wait_until

HOUR_MS = 3600 * 1000
SHORT_TTL_MS = 1000
TRANSIENT = ("NO_LEADER", "NOT_LEADER", "BUSY", "UNAVAILABLE", "TIMEOUT")

Item = namedtuple("Item", "value create_revision modify_revision version lease")
# `effect(state, revision)` applies the write to the model. The write took effect between the times `sent` and
# `answered`, if those are known.
Write = namedtuple("Write", "revision sent answered effect")


def deletes(request, key):
    if "key" in request:
        return key == request["key"]
    bounds = request["range"]
    return key.startswith(bounds["prefix"]) and bounds.get("from", b"") <= key < bounds.get("to", b"~")


class State:
    """The model. Its methods take the revision of the write first."""

    def __init__(self):
        self.keys, self.leases, self.users, self.roles = {}, {}, {}, {}

    def put(self, revision, key, value, lease=0):
        old = self.keys.get(key, Item(b"", revision, 0, 0, 0))
        self.keys[key] = Item(value, old.create_revision, revision, old.version + 1, lease)

    def delete(self, _, **request):
        self.keys = {key: item for key, item in self.keys.items() if not deletes(request, key)}

    def transaction(self, revision, compares, operations, otherwise):
        holds = all((compare["key"] in self.keys) == compare["exists"] for compare in compares)
        for operation in operations if holds else otherwise:
            [(kind, fields)] = operation.items()
            getattr(self, kind)(revision, **fields)

    def grant_lease(self, _, ttl_ms, lease):
        self.leases[lease] = ttl_ms

    def revoke_lease(self, _, lease):
        del self.leases[lease]
        self.keys = {key: item for key, item in self.keys.items() if item.lease != lease}

    def set_user(self, _, user):
        self.users[user["name"]] = raftkv.User(**user)

    def remove_user(self, _, name):
        del self.users[name]

    def set_role(self, _, role):
        self.roles[role["name"]] = raftkv.AccessRole(**role)

    def remove_role(self, _, name):
        del self.roles[name]


def effect_of(kind, **fields):
    return lambda state, revision: getattr(state, kind)(revision, **fields)


class Writer:
    """One client. It repeats a write in its session until it knows the outcome."""

    def __init__(self, cluster, name, seed):
        self.cluster, self.name, self.random = cluster, name, random.Random(f"{seed} {name}")
        self.writes, self.leases, self.accounts = [], [], set()
        self.expiring = {}  # lease: a key that nothing else deletes, or None if the lease expired first
        self.unsure = []  # pairs of revisions between which a user or role may have changed already
        self.number = self.session = 0
        self.session = self.write("grant_lease", ttl_ms=HOUR_MS)

    def attempt(self, kind, fields, numbered):
        request = raftkv.Request(id=1, timeout_ms=5000, **{kind: fields})
        if numbered and self.session:
            request.session, request.number, request.answered = self.session, self.number, self.number - 1
        self.attempts += 1
        with random.choice(self.cluster.nodes).client() as client:
            client.send_frame(request.SerializeToString())
            response = client.receive()
        if response.HasField("error"):
            error = Refused(response.error)
            if error.outcome_unknown or error.code in TRANSIENT:
                raise error
        return response

    def call(self, kind, fields, numbered=False):
        self.attempts = 0
        self.number += numbered
        return wait_until(f"{kind} is answered", partial(self.attempt, kind, fields, numbered))

    def write(self, kind, **fields):
        """Sends a write and records it. Returns its revision or, for a grant, the lease's ID. Returns 0 if
        the write's lease has expired."""
        sent = time.time()
        response = self.call(kind, fields, numbered=True)
        if response.HasField("error"):
            assert Refused(response.error).code == "NOT_FOUND" and fields["lease"] in self.expiring, response
            return 0
        revision = getattr(response, kind).revision
        granted = {"lease": response.grant_lease.lease} if kind == "grant_lease" else {}
        self.writes.append(Write(revision, sent, time.time(), effect_of(kind, **fields, **granted)))
        return granted.get("lease", revision)

    def key(self):
        return b"k/%d/%d" % (self.random.randrange(5), self.random.randrange(12))

    def item(self, key):
        size = self.random.choices([0, 20, 300, 9000], [1, 10, 5, 1])[0]
        lease = self.random.choice(self.leases) if self.leases and self.random.random() < 0.3 else 0
        return {"key": key, "value": self.random.randbytes(size), "lease": lease}

    def range(self):
        start, end = sorted([self.key(), self.key() + b"+"])
        return self.random.choice([{"prefix": start[:4]}, {"prefix": b"k/", "from": start, "to": end}])

    def put(self):
        self.write("put", **self.item(self.key()))

    def delete(self):
        self.write("delete", key=self.key())

    def delete_range(self):
        self.write("delete", range=self.range())

    def transaction(self):
        def operations():
            keys = sorted({self.key() for _ in range(self.random.randint(2, 6))})
            delete = self.random.choice([{"key": keys[0]}, {"range": self.range()}])
            puts = [{"put": self.item(key)} for key in keys if not deletes(delete, key)]
            return [{"delete": delete}, *puts]

        compares = [{"key": self.key(), "exists": True}]
        self.write("transaction", compares=compares, operations=operations(), otherwise=operations())

    def put_together(self, items):
        self.write("transaction", compares=[], operations=[{"put": item} for item in items], otherwise=[])

    def many_keys(self):
        """Puts enough keys for a range delete to leave a tombstone."""
        start = self.key()
        self.put_together(self.item(start + b"/%d" % i) for i in range(128))

    def large_values(self):
        """Puts more than a page of changes in one revision."""
        self.put_together({"key": b"k/0/x%d" % i, "value": self.random.randbytes(900000)} for i in range(3))

    def grant_or_revoke(self):
        if len(self.leases) > self.random.randrange(4):
            self.write("revoke_lease", lease=self.leases.pop(self.random.randrange(len(self.leases))))
        else:
            self.leases.append(self.write("grant_lease", ttl_ms=HOUR_MS))

    def let_a_lease_expire(self):
        lease = self.write("grant_lease", ttl_ms=SHORT_TTL_MS)
        self.expiring[lease] = None
        if self.write("put", key=b"expires/%d" % lease, value=b"", lease=lease):
            self.expiring[lease] = b"expires/%d" % lease
            self.write("put", key=self.key(), value=b"expires", lease=lease)

    def change_access(self):
        """Sets or removes a user or a role. These requests cannot be in a session, so a failed attempt may
        have taken effect."""
        kind, name = self.random.choice(["user", "role"]), f"{self.name}{self.random.randrange(3)}"
        permission = {"range": {"prefix": self.key()}, "read": True}
        roles = [f"role{self.random.randrange(99)}"]
        fields = {"roles": roles} if kind == "user" else {"permissions": [permission]}
        if (kind, name) in self.accounts and self.random.random() < 0.4:
            self.accounts.remove((kind, name))
            request, fields = f"remove_{kind}", {"name": name}
        else:
            self.accounts.add((kind, name))
            request, fields = f"set_{kind}", {kind: {"name": name, **fields}}
        sent = time.time()
        response = self.call(request, fields)
        if self.attempts == 1:
            assert not response.HasField("error"), response
            revision = getattr(response, response.WhichOneof("body")).revision
            self.writes.append(Write(revision, sent, time.time(), effect_of(request, **fields)))
            return
        revision = self.call("list", {"limit": 1}).list.revision
        self.unsure.append((self.writes[-1].revision, revision))
        self.writes.append(Write(revision, None, None, effect_of(request, **fields)))

    def run(self, stop):
        weights = {
            self.put: 60, self.delete: 10, self.delete_range: 8, self.transaction: 30, self.many_keys: 5,
            self.large_values: 0.5, self.grant_or_revoke: 12, self.let_a_lease_expire: 3,
            self.change_access: 12,
        }  # fmt: skip
        while not stop.wait(self.random.random() / 20):
            self.random.choices(list(weights), list(weights.values()))[0]()

    def await_expiries(self):
        def last_event(key):
            event = self.call("history", {"key": key}).history.events[0]
            return event.kind == raftkv.EVENT_KIND_DELETE and event

        for lease, key in self.expiring.items():
            if key:
                revision = wait_until("a lease expires", partial(last_event, key)).item.modify_revision
                self.writes.append(Write(revision, None, None, effect_of("revoke_lease", lease=lease)))


def write_during_faults(cluster, archiver, writers, draw, rounds):
    stop = threading.Event()

    def let_them_write():
        goal = sum(len(writer.writes) for writer in writers) + draw.randint(10, 60)
        wait_until(
            "the clients write",
            lambda: sum(len(writer.writes) for writer in writers) >= goal or any(job.done() for job in jobs),
        )

    faults = [["leader"], ["archiver"], ["leader", "archiver"]] * (rounds // 3)
    draw.shuffle(faults)
    with ThreadPoolExecutor(len(writers)) as pool:
        jobs = [pool.submit(writer.run, stop) for writer in writers]
        try:
            for names in faults:
                let_them_write()
                victims = [cluster.leader() if name == "leader" else archiver for name in names]
                for victim in victims:
                    victim.kill()
                let_them_write()
                for victim in victims:
                    victim.start()
        finally:
            stop.set()
        for job in jobs:
            job.result()


def restore(node, archiver, until):
    """Returns the revision that was restored, and the first one of the new cluster."""
    node.remove_data()
    said = raftkvd(node, f"--restore={archiver.place}", f"--until={until}")
    assert "warning" not in said
    return int(re.search(r"of revision (\d+)", said)[1]), int(re.search(r"continue after (\d+)", said)[1])


def assert_node_has(node, start, state, access_is_sure):
    """Compares the node with the model at revision `start`, because a short lease may expire after it."""
    node.start()
    with node.client() as client:
        page = wait_until("the node serves", lambda: client.list(revision=start))
        items = list(page.items)
        while page.continuation:
            page = client.list(revision=start, continuation=page.continuation)
            items += page.items
        leases, access = client.call("leases").leases, client.call("access")
    node.kill()
    keys = {item.key: Item(*(getattr(item, name) for name in Item._fields)) for item in items}
    assert [key for key in keys | state.keys if keys.get(key) != state.keys.get(key)] == []
    assert {lease.id: lease.ttl_ms for lease in leases}.items() <= state.leases.items()
    attached = [item.lease for item in state.keys.values()]
    lasting = {lease: attached.count(lease) for lease, ttl in state.leases.items() if ttl == HOUR_MS}
    assert {lease.id: lease.key_count for lease in leases if lease.ttl_ms == HOUR_MS} == lasting
    if access_is_sure:
        assert {user.name: user for user in access.users} == state.users
        assert {role.name: role for role in access.roles if role.name != "kept"} == state.roles


def assert_restores_equal_the_model(node, archiver, writers, points):
    writes = sorted((write for writer in writers for write in writer.writes), key=lambda each: each.revision)
    unsure = [pair for writer in writers for pair in writer.unsure]
    for point in points:
        print("restoring", point)
        revision, start = restore(node, archiver, point)
        if isinstance(point, int):
            assert revision == point
        else:
            second, timed = int(point[1:]), [write for write in writes if write.sent]
            assert not [write for write in timed if write.revision <= revision and write.sent >= second]
            # The restore reports the revision of its last change. A write that was answered before the point
            # in time may have a later revision only if it changed nothing.
            revision = max(revision, *(write.revision for write in timed if write.answered < second))
        state = State()
        for write in writes:
            if write.revision <= revision:
                write.effect(state, write.revision)
        assert_node_has(node, start, state, not any(first < revision < last for first, last in unsure))


@pytest.mark.parametrize(
    "seed, rounds, count",
    [
        (1, 3, 6),
        *(pytest.param(seed, 15, 20, marks=pytest.mark.long) for seed in range(2, 8)),
        pytest.param(8, 90, 60, marks=pytest.mark.long),  # long enough for files to be combined
    ],
)
def test_restores_equal_the_model(make_cluster, make_node, directory, seed, rounds, count):
    cluster, draw = make_cluster(3), random.Random(seed)
    with cluster.leader().client() as client:
        client.call("edit_access", edit=raftkv.ACCESS_EDIT_ADD_ROLE, role="kept")
        assert client.call("edit_access", edit=raftkv.ACCESS_EDIT_DISABLE).disabled
    writers = [Writer(cluster, name, seed) for name in ("ann", "bob")]
    endpoints = "--endpoints=" + ",".join(node.client_address for node in cluster.nodes)
    with Archiver(directory, endpoints, f"--base-interval={rounds}s") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        first_revision, first_time = writers[0].write("put", key=b"first", value=b""), int(time.time()) + 1
        write_during_faults(cluster, archiver, writers, draw, rounds)
        for writer in writers:
            writer.await_expiries()
        last_revision, last_time = writers[0].write("put", key=b"last", value=b""), int(time.time()) + 1
        archiver.wait_until_it_has_time(last_time)
        archiver.stop()
    assert not archiver.files("gap")
    for node in cluster.nodes:
        node.stop()
    times = range(first_time, last_time + 1)
    points = [last_revision, *draw.sample(range(first_revision, last_revision), count)]
    points += [f"@{second}" for second in draw.sample(times, min(len(times), count // 2))]
    assert_restores_equal_the_model(make_node("copy"), archiver, writers, points)
