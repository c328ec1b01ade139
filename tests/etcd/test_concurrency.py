"""Locks and elections with several contenders."""

from etcd_client import error_of, prefix
from lib.damage import FRAGILE
from lib.faults import damage
from lib.waiting import PATIENT, wait_until


def queue_length(client, name):
    return client.call("Range", **prefix(name + b"/"), count_only=True).count


def contend(client, method, name, **fields):
    """Starts a lock or election call with a new lease, and waits until its key is in the queue. Returns the
    lease and the call."""
    lease = client.call("LeaseGrant", TTL=3600).ID
    call = client.stream(method, dict(name=name, lease=lease, **fields))
    wait_until("it is queued", lambda: client.call("Range", key=b"%s/%x" % (name, lease)).count)
    return lease, call


def test_a_lock_passes_from_node_to_node_in_order(cluster, connect, etcd):
    calls = [contend(connect(node), "Lock", b"order")[1] for node in cluster.nodes * 2]
    released = 0
    for call in calls:
        held = call.receive()
        assert held.header.revision >= released
        released = etcd.call("Unlock", key=held.key).header.revision


def test_waiters_that_leave_do_not_release_the_lock(etcd):
    holder = etcd.call("Lock", name=b"leave")
    assert etcd.call("Range", key=holder.key).kvs[0].lease != 0
    (_, cancelled), (lease, expired), (_, last) = [contend(etcd, "Lock", b"leave") for _ in range(3)]
    cancelled.close()
    etcd.call("LeaseRevoke", ID=lease)
    assert error_of(expired.receive) == (2, "mutex: session is expired")
    wait_until("both have left", lambda: queue_length(etcd, b"leave") == 2)
    released = etcd.call("Unlock", key=holder.key).header.revision
    assert last.receive().header.revision >= released


def test_a_waiter_on_a_member_that_differs_gets_the_lock(make_cluster, connect):
    cluster = make_cluster(3, ["Repair=no", *PATIENT])
    sick, healthy, _ = cluster.nodes
    cluster.put(sick, b"key", FRAGILE)
    damage(cluster, sick)
    wait_until("another member leads", lambda: cluster.leader() is not sick)
    etcd = connect(healthy)
    holder = etcd.call("Lock", name=b"door")
    _, waiter = contend(connect(sick), "Lock", b"door")
    released = etcd.call("Unlock", key=holder.key).header.revision
    assert waiter.receive().header.revision >= released


def test_an_observer_sees_each_leader_and_value(cluster, connect, etcd, transport):
    name = transport.__name__.encode()
    observer = connect(cluster.leader(), transport).stream("Observe", dict(name=name))
    lease, first = contend(etcd, "Campaign", name, value=b"first")
    assert observer.receive().kv.value == b"first"
    _, second = contend(etcd, "Campaign", name, value=b"second")
    leader = first.receive().leader
    etcd.call("Proclaim", leader=leader, value=b"proclaimed")
    assert etcd.call("Campaign", name=name, lease=lease, value=b"again").leader == leader
    etcd.call("Resign", leader=leader)
    assert [observer.receive().kv.value for _ in range(3)] == [b"proclaimed", b"again", b"second"]
    assert second.receive().leader.key == etcd.call("Leader", name=name).kv.key
