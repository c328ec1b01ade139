"""python3-etcd3 (gRPC) and python3-etcd3gw (JSON). Each client knows one node, here a follower."""

import queue

import etcd3
import grpc
import pytest
from etcd3gw.client import Etcd3Client
from etcd3gw.watch import Watcher

from lib.waiting import LIMIT, PATIENT, wait_until
from programs import kill_leader


@pytest.fixture
def cluster(etcd_ports, make_cluster):
    return make_cluster(3, PATIENT)


def address_of(node):
    host, port = node.etcd_address.split(":")
    return {"host": host, "port": int(port)}


def put_briefly(client, key, value):
    """Puts a key with a short lease. Returns None if the lease expires first, as on a slow machine."""
    try:
        return client.put(key, value, lease=client.lease(2))
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.NOT_FOUND


# The library's watch thread ends with an exception when the client is closed.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_etcd3_survives_the_leader(cluster):
    options = {"timeout": LIMIT, "grpc_options": [("grpc.enable_http_proxy", 0)]}
    with etcd3.client(**address_of(cluster.followers()[0]), **options) as client:
        responses = queue.SimpleQueue()
        watch = client.add_watch_prefix_callback("job/", responses.put, prev_kv=True)
        lease, lock = client.lease(3600, lease_id=77), client.lock("jobs", ttl=3600)
        client.put("job/b", "queued")
        client.put("job/a", b"\0\xff", lease=lease)
        assert lock.acquire()
        assert client.status().leader.name == cluster.leader().name

        killed = kill_leader(cluster)
        assert cluster.leader().name == client.status().leader.name != killed.name

        assert lock.is_acquired() and not client.put_if_not_exists(lock.key, "another")
        assert lock.release() and not lock.is_acquired()
        found = client.get_prefix("job/", sort_order="ascend", sort_target="create")
        assert [(item.key, value) for value, item in found] == [(b"job/b", b"queued"), (b"job/a", b"\0\xff")]
        assert client.replace("job/b", "queued", "done") and not client.replace("job/b", "queued", "lost")
        steps = client.transactions
        condition = steps.version("job/b") == 2
        succeeded, [[(value, _)]] = client.transaction([condition], [steps.get("job/b")], [])
        assert succeeded and value == b"done"
        assert lease.refresh()[0].TTL == 3600 and lease.keys == [b"job/a"]
        lease.revoke()
        wait_until("a key has a short lease", lambda: put_briefly(client, "job/c", "brief"))

        events = []
        while len(events) < 6:
            events += responses.get(timeout=LIMIT).events
        assert [(type(event).__name__, event.key, event.prev_value) for event in events] == [
            ("PutEvent", b"job/b", b""),
            ("PutEvent", b"job/a", b""),
            ("PutEvent", b"job/b", b"queued"),
            ("DeleteEvent", b"job/a", b"\0\xff"),
            ("PutEvent", b"job/c", b""),
            ("DeleteEvent", b"job/c", b"brief"),
        ]
        client.cancel_watch(watch)

        client.compact(events[-1].mod_revision)
        with pytest.raises(etcd3.exceptions.RevisionCompactedError):
            next(client.watch("job/b", start_revision=events[0].mod_revision)[0])
        urls = {member.name: list(member.client_urls) for member in client.members}
        assert urls == {node.name: [f"http://{node.etcd_address}"] for node in cluster.nodes}


def test_etcd3gw_survives_the_leader(cluster):
    # The default path of Debian 12's version is /v3alpha/, which etcd does not serve either.
    client = Etcd3Client(**address_of(cluster.followers()[0]), api_path="/v3/")
    client.session.trust_env = False
    lease, lock, rival = client.lease(3600), client.lock("jobs", 3600), client.lock("jobs", 3600)
    assert client.create("job/b", "queued") and not client.create("job/b", "again")
    [(_, item)] = client.get("job/b", metadata=True)
    events = []
    watcher = Watcher(client, "job/", events.append, range_end="job0", start_revision=item["mod_revision"])
    try:
        client.put("job/a", "leased", lease=lease)
        assert lock.acquire()
        term = int(client.status()["raftTerm"])

        kill_leader(cluster)
        cluster.leader()

        assert int(client.status()["raftTerm"]) > term and len(client.members()) == 3
        assert lock.is_acquired() and not rival.acquire()
        assert lock.release() and rival.acquire()
        descending = client.get_prefix("job/", sort_order="descend")
        assert [value for value, _ in descending] == [b"queued", b"leased"]
        assert client.replace("job/b", "queued", "done") and not client.replace("job/b", "queued", "lost")
        assert lease.refresh() == 3600 and lease.keys() == [b"job/a"]
        lease.revoke()
        assert client.delete("job/b") and not client.delete("job/b")
        wait_until("all events have arrived", lambda: len(events) >= 5)
    finally:
        watcher.stop()
    assert [(event.get("type", "PUT"), event["kv"]["key"], event["kv"].get("value")) for event in events] == [
        ("PUT", b"job/b", b"queued"),
        ("PUT", b"job/a", b"leased"),
        ("PUT", b"job/b", b"done"),
        ("DELETE", b"job/a", None),
        ("DELETE", b"job/b", None),
    ]
