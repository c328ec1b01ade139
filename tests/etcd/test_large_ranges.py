"""Responses that are read from the history while the client receives them, and what happens meanwhile."""

import base64
import http.client
import json
import signal

import pytest

from admin_client import READWRITE
from etcd_client import EtcdError, Json, fill, prefix, state_bytes
from lib.figures import Peak
from lib.small_disks import needs_mounts, own_disk
from lib.tokens import fast_password
from lib.values import MIB
from lib.waiting import PATIENT, SANITIZED, wait_until

VALUE = b"v" * 100_000


@pytest.fixture
def node(make_cluster):
    return make_cluster(1, PATIENT).leader()


def begin(client, method, **fields):
    """Starts a call, and returns its response once the first part has arrived. The rest is larger than all
    buffers between the node and the client."""
    return client.stream(method, prefix(b"big/") | fields).connection.getresponse()


def compact_everything(client):
    client.call("DeleteRange", **prefix(b"big/"))
    client.call("Compact", revision=client.call("Put", key=b"later").header.revision)


@pytest.mark.parametrize(
    ("method", "fields", "member"), [("Range", {}, "kvs"), ("DeleteRange", dict(prev_kv=True), "prev_kvs")]
)
def test_a_compaction_spares_a_response_that_is_being_sent(node, connect, method, fields, member):
    client = connect(node)
    keys = fill(client, b"big/", 600, VALUE)
    revision = client.call("Range", key=b"k").header.revision
    response = begin(connect(node, Json), method, **fields)
    compact_everything(client)
    with node.client() as native:
        native.call("snapshot")  # flushes the state, which drops what is compacted

    with pytest.raises(EtcdError, match="compacted"):
        client.call("Range", key=keys[0], revision=revision)
    items = json.load(response)[member]
    assert [base64.b64decode(item["key"]) for item in items] == keys
    assert {base64.b64decode(item["value"]) for item in items} == {VALUE}
    wait_until("the space has returned", lambda: state_bytes(node) < 4 * MIB)


def test_a_transaction_streams_its_ranges_beside_a_compaction(node, connect):
    client = connect(node)
    keys = fill(client, b"big/", 600, VALUE)
    reads = [dict(request_range=dict(prefix(b"big/"), **fields)) for fields in ({}, dict(limit=100))]
    peak = Peak(node)
    response = connect(node, Json).stream("Txn", dict(success=reads)).connection.getresponse()
    assert SANITIZED or peak.growth() < 50 * MIB
    compact_everything(client)
    with node.client() as native:
        native.call("snapshot")

    ranges = [each["response_range"]["kvs"] for each in json.load(response)["responses"]]
    assert [[base64.b64decode(item["key"]) for item in items] for items in ranges] == [keys, keys[:100]]


def lists_answered(node):
    with node.client() as native:
        return sum(s.number for s in native.call("stats").statistics if s.name == "requests.answered.list.OK")


def test_a_large_range_is_one_native_request(node, connect, transport):
    keys = fill(connect(node), b"big/", 100, VALUE)
    before = lists_answered(node)
    assert [kv.key for kv in connect(node, transport).call("Range", **prefix(b"big/")).kvs] == keys
    assert lists_answered(node) == before + 1


def test_a_response_breaks_off_when_the_user_loses_the_permission(node, connect):
    client, password = connect(node), fast_password(1)
    fill(client, b"big/", 600, VALUE)
    client.call("RoleAdd", name="app")
    client.call("RoleGrantPermission", name="app", perm=dict(prefix(b"big/"), permType=READWRITE))
    for name in "root", "app":
        client.call("UserAdd", name=name, password=password)
        client.call("UserGrantRole", user=name, role=name)
    client.call("AuthEnable")
    root, app = (client.call("Authenticate", name=name, password=password).token for name in ("root", "app"))
    response = begin(connect(node, Json, token=app), "Range")
    assert response.status == 200
    connect(node, token=root).call("UserRevokeRole", name="app", role="app")
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        response.read()


def test_a_client_that_does_not_read_keeps_compacted_history_only_for_a_while(node, connect):
    client = connect(node)
    fill(client, b"big/", 600, VALUE)
    response = begin(connect(node, Json), "Range")
    compact_everything(client)
    assert state_bytes(node) > 32 * MIB

    wait_until("the space has returned", lambda: state_bytes(node) < 4 * MIB, limit=90)
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        response.read()


@needs_mounts
def test_compacted_history_is_released_when_half_of_the_free_space_is_gone(make_node, connect):
    node = make_node(bootstrap=True, settings=["ReserveBytes=32M"])
    with own_disk(node, 1024 * MIB) as disk:
        node.start()
        client = connect(node)
        fill(client, b"big/", 600, VALUE)
        response = begin(connect(node, Json), "Range")
        compact_everything(client)
        disk.fill(leave=disk.free() // 3)

        def has_released():
            with node.client() as native:
                native.call("snapshot")
            return state_bytes(node) < 4 * MIB

        # The limit is below 30 s, after which the node would end any hold on the history anyway.
        wait_until("the space has returned", has_released, limit=25)
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            response.read()
        node.stop()


@pytest.mark.parametrize("method", ["Range", "DeleteRange", "Txn"])
def test_a_stopping_node_completes_a_response(make_cluster, connect, method):
    node = make_cluster(3, ["StopTimeoutSec=10min", *PATIENT]).leader()
    keys = fill(connect(node), b"big/", 200, VALUE)
    request = {
        "Range": prefix(b"big/"),
        "DeleteRange": dict(prefix(b"big/"), prev_kv=True),
        "Txn": dict(success=[dict(request_range=prefix(b"big/"))]),
    }[method]
    response = connect(node, Json).stream(method, request).connection.getresponse()
    node.send_signal(signal.SIGTERM)
    wait_until("the node is stopping", lambda: "Received SIGTERM" in node.said())

    assert json.dumps(json.load(response)).count(base64.b64encode(VALUE).decode()) == len(keys)
    node.wait_for_clean_exit()


def test_a_client_that_does_not_read_delays_a_stop_only_until_the_timeout(make_cluster, connect):
    node = make_cluster(1, ["StopTimeoutSec=1s", *PATIENT]).leader()
    fill(connect(node), b"big/", 200, VALUE)
    response = begin(connect(node, Json), "Range")
    node.stop()
    with pytest.raises((http.client.IncompleteRead, ConnectionError)):
        response.read()


def test_a_watcher_that_does_not_read_does_not_delay_a_stop(make_cluster, connect):
    node = make_cluster(1, ["StopTimeoutSec=10min", *PATIENT]).leader()
    watch = connect(node).stream("Watch", dict(create_request=prefix(b"big/")))
    assert watch.receive().created
    fill(connect(node), b"big/", 200, VALUE)
    node.send_signal(signal.SIGTERM)
    wait_until("the node has stopped", lambda: not node.is_running(), limit=90)  # a stall ends after 2 min
    node.wait_for_clean_exit()
