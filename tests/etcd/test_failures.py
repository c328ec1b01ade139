"""Calls while the leader is lost, a node stops, or a member runs an earlier release."""

import os

import pytest

from etcd_client import Json, error_of, fill, prefix
from lib.cluster import RAFTKVCTL, run
from lib.http_clients import answers_http2
from lib.waiting import PATIENT, wait_until

NO_LEADER = (14, "etcdserver: no leader")
WATCH = dict(create_request=dict(key=b"k"))


def statistic(node, name):
    with node.client() as client:
        return {each.name: each.number for each in client.call("stats").statistics}[name]


def test_without_a_leader(make_cluster, connect):
    cluster = make_cluster(2, ("[Raft]", "ElectionTimeoutSec=3s"))
    leader, (follower,) = cluster.leader(), cluster.followers()
    plain, strict = connect(leader), connect(leader, hasleader="true")
    watch, strict_watch = plain.stream("Watch", WATCH), strict.stream("Watch", WATCH)
    assert watch.receive().created and strict_watch.receive().created
    follower.kill()

    # These writes are in the log, so their error must not invite a retry.
    for put in [client.stream("Put", dict(key=b"k")) for client in (plain, strict)]:
        assert error_of(put.receive) == (2, "etcdserver: request timed out")
    assert error_of(strict_watch.receive) == NO_LEADER
    assert error_of(strict.call, "Put", key=b"k") == NO_LEADER
    assert error_of(strict.stream("LeaseKeepAlive").receive) == NO_LEADER
    assert error_of(plain.call, "LeaseLeases") == NO_LEADER
    assert plain.call("Range", key=b"k", serializable=True).count == 0

    follower.start()
    assert watch.receive().events[0].kv.key == b"k"


def test_a_member_that_starts_alone_asks_only_go_clients_to_repeat_writes(make_cluster, connect):
    cluster = make_cluster(2)
    cluster.kill_all_at_once()
    node = cluster.nodes[0]
    node.start()
    go = connect(node, **{"client-api-version": "3.7"})
    assert error_of(go.call, "Put", key=b"k") == (14, "there is no connection available")
    assert error_of(go.call, "Range", key=b"k") == NO_LEADER
    assert error_of(go.stream("LeaseKeepAlive", dict(ID=1)).receive) == NO_LEADER
    assert error_of(connect(node, hasleader="true").call, "Put", key=b"k") == NO_LEADER


def test_watches_lock_waiters_and_lease_grants_survive_the_leader(make_cluster, connect):
    cluster = make_cluster()
    leader, follower = cluster.leader(), cluster.followers()[0]
    client = connect(follower)
    leases = [client.call("LeaseGrant", TTL=3600).ID for _ in range(3)]
    held = client.call("Lock", name=b"lock", lease=leases.pop())
    waiters = []
    for lease in leases:
        waiters.append(client.stream("Lock", dict(name=b"lock", lease=lease)))
        wait_until("it is queued", lambda: client.call("Range", **prefix(b"lock/")).count > len(waiters))
    watch = client.stream("Watch", dict(create_request=dict(key=held.key)))
    watch.receive()

    wait_until("only this request is left", lambda: statistic(follower, "requests.under_way") == 1)
    leader.pause()
    grant = client.stream("LeaseGrant", dict(TTL=3600))
    wait_until("it is forwarded", lambda: statistic(follower, "requests.under_way") > 1)
    leader.kill()
    assert grant.receive().TTL == 3600
    cluster.leader()
    header = client.call("Unlock", key=held.key).header
    assert header.raft_term > held.header.raft_term
    assert watch.receive().events[0].kv.mod_revision == header.revision
    assert waiters[0].receive().header.revision >= header.revision

    follower.stop()
    assert error_of(watch.receive)[0] == error_of(waiters[1].receive)[0] == 14


def test_a_lost_grant_stays_in_doubt_if_its_retry_is_refused(make_cluster, connect):
    cluster = make_cluster(2, PATIENT)
    leader, (follower,) = cluster.leader(), cluster.followers()
    client = connect(follower)
    client.call("Put", key=b"k")
    wait_until("only this request is left", lambda: statistic(follower, "requests.under_way") == 1)
    leader.pause()
    grant = client.stream("LeaseGrant", dict(TTL=3600))
    wait_until("it is forwarded", lambda: statistic(follower, "requests.under_way") > 1)
    leader.kill()
    assert error_of(grant.receive) == (2, "etcdserver: request timed out")


@pytest.mark.parametrize("removed", [False, True])
def test_a_waiting_lock_is_answered_when_its_node_stops(make_cluster, connect, transport, removed):
    cluster = make_cluster(2, PATIENT)
    client, (node,) = connect(cluster.leader()), cluster.followers()
    client.call("Lock", name=b"lock")
    waiter = connect(node, transport).stream("Lock", dict(name=b"lock"))
    wait_until("it waits", lambda: statistic(node, "watches.open") == 1)
    if removed:
        cluster.change("remove_server", name=node.name)
        cluster.nodes.remove(node)
        cluster.outsiders.append(node)
    else:
        node.stop()
    code, text = error_of(waiter.receive)
    assert code == 14 and "watch" not in text and "may have taken effect" in text


def test_a_waiter_whose_key_stays_queued_is_not_reported_as_refused(make_cluster, connect):
    cluster = make_cluster(2, PATIENT)
    leader, (node,) = cluster.leader(), cluster.followers()
    client, strict = connect(node), connect(node, hasleader="true")
    client.call("Lock", name=b"lock")
    waiters = [strict.stream(method, dict(name=b"lock")) for method in ("Lock", "Campaign")]
    wait_until("both wait", lambda: statistic(node, "watches.open") == 2)
    leader.kill()
    errors = [error_of(waiter.receive) for waiter in waiters]
    assert client.call("Range", serializable=True, **prefix(b"lock/")).count == 3
    assert errors == 2 * [(2, "The key may still be in the queue: etcdserver: no leader")]


def test_a_busy_node_sends_clients_elsewhere(make_cluster, connect, transport):
    node = make_cluster(1).leader()
    fill(connect(node), b"k", 40, os.urandom(1_000_000))
    for _ in range(2):  # uses up the limit of backups with streams that stay unfinished
        assert connect(node, Json).stream("Snapshot", {}).receive().blob
    code, text = error_of(connect(node, transport).stream("Snapshot", {}).receive)
    assert code == 14 and "backups" in text


def test_a_node_outside_a_cluster_says_so(make_cluster, connect):
    node = make_cluster(1).make_node()
    node.start()
    code, text = error_of(connect(node).call, "Range", key=b"k", serializable=True)
    assert code == 14 and "is not in a cluster" in text


@pytest.mark.parametrize("outsider", ["wiped", "removed", "waiting"])
def test_a_node_that_the_cluster_does_not_have_takes_no_calls(make_cluster, connect, outsider):
    cluster = make_cluster(3, PATIENT)
    leader, node = cluster.leader(), cluster.followers()[0]
    cluster.put(leader, b"k", b"old")
    if outsider == "wiped":
        node.stop()
        node.wipe()
    elif outsider == "removed":
        cluster.change("remove_server", through=leader, name=node.name)
        node.wait_until_it_has_left()
    else:
        node = cluster.make_node()
        node.settings = ["[Node]", f"Join={leader.peer_address}"]
        node.write_configuration()
    node.start()
    assert answers_http2(leader.etcd_address)
    wait_until("gRPC clients get no connection", lambda: not answers_http2(node.etcd_address))
    assert error_of(connect(node, Json).call, "Range", key=b"k", serializable=True)[0] == 14
    endpoints = f"--endpoints={node.client_address},{leader.client_address}"
    assert run(RAFTKVCTL, endpoints, "put", "k", "new").returncode == 0
    assert node.status().name == node.name
