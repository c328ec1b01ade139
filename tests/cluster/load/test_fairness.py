"""One client's requests do not crowd out those of another."""

from contextlib import ExitStack

import pytest

from lib.tokens import fast_password
from lib.waiting import LIMIT, PATIENT, wait_until

TOKEN = fast_password()


def statistic(node, name, user=""):
    with ExitStack() as stack:
        client = connect(stack, node, user)
        return sum(s.number for s in client.call("stats").statistics if s.name == name)


def enable_users(node):
    with node.client() as client:
        for user in ("a", "b"):
            client.call("set_user", user=dict(name=user, roles=["admin"]), password=TOKEN)
        client.call("set_role", role=dict(name="admin", administer=True))


def connect(stack, node, user):
    client = stack.enter_context(node.client())
    if user:
        client.call("authenticate", user=user, password=TOKEN)
    return client


@pytest.mark.parametrize("users", [("", ""), ("a", "b")], ids=["connections", "users"])
def test_a_write_overtakes_the_range_compares_that_a_follower_forwarded(make_cluster, users):
    cluster = make_cluster(2, PATIENT)
    leader, follower = cluster.leader(), cluster.followers()[0]
    with leader.client() as client:
        client.call("transaction", operations=[dict(put=dict(key=b"a/%d" % n)) for n in range(100)])
    if users[0]:
        enable_users(leader)

    def transaction(prefix):
        compares = [dict(range=dict(prefix=prefix), version=1)] * 100
        return dict(compares=compares, operations=[dict(put=dict(key=b"done"))])

    with ExitStack() as stack:
        busy, other = (connect(stack, follower, user) for user in users)
        first = other.put(b"b/1", b"").revision
        leader.pause()
        for _ in range(200):
            busy.send("transaction", timeout_ms=LIMIT * 1000, **transaction(b"a/"))
        wait_until("the burst is forwarded", lambda: statistic(follower, "requests.under_way") > 200)
        other.send("transaction", timeout_ms=LIMIT * 1000, **transaction(b"b/"))
        wait_until("the write is forwarded", lambda: statistic(follower, "requests.under_way") > 201)
        leader.resume()
        assert 0 < other.receive().transaction.revision - first < 100
        revisions = [busy.receive() for _ in range(200)]
        revisions = [r.transaction.revision for r in sorted(revisions, key=lambda r: r.id)]
        assert revisions == sorted(revisions) and revisions[0] > first


def test_reads_above_the_quota_wait_and_leave_capacity_for_another_user(make_cluster):
    node = make_cluster(1).leader()
    enable_users(node)
    with ExitStack() as stack:
        other = connect(stack, node, "b")
        clients = [connect(stack, node, "a") for _ in range(6)]
        later = other.put(b"k", b"").revision + 100
        for client in clients:
            for _ in range(1000):
                client.send("get", timeout_ms=600_000, key=b"k", stale=True, min_revision=later)
        wait_until("reads wait for the quota", lambda: statistic(node, "users.a.waiting", "b") == 1000)
        while other.put(b"k", b"").revision < later:
            pass
        assert all(client.receive().HasField("get") for client in clients for _ in range(1000))
