"""The memory for requests is bounded, and shared so that one user cannot displace another."""

import http.client
import json
import select
import socket
from contextlib import ExitStack, suppress

import pytest
from hyperframe.frame import HeadersFrame, PingFrame

from admin_client import READWRITE
from etcd_client import Json, error_of, prefix
from lib.http_clients import Http2, framed
from lib.protocol import raftkv
from lib.tokens import fast_password
from lib.values import MIB
from lib.waiting import LIMIT, SANITIZED, wait_until

PASSWORD = fast_password(1)
LARGEST = bytes(4 * MIB)
WATCH = dict(create_request=dict(key=b"k"))
EVICTION = "exceed their share"


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).leader()


@pytest.fixture
def tokens(node, connect):
    client = connect(node)
    client.call("RoleAdd", name="app")
    client.call("RoleGrantPermission", name="app", perm=dict(prefix(b"k"), permType=READWRITE))
    for name in "root", "app":
        client.call("UserAdd", name=name, password=PASSWORD)
        client.call("UserGrantRole", user=name, role=name)
    client.call("AuthEnable")
    logins = {name: client.call("Authenticate", name=name, password=PASSWORD) for name in ("root", "app")}
    return {name: login.token for name, login in logins.items()} | {None: ""}


@pytest.fixture
def open_socket(node):
    host, port = node.etcd_address.split(":")
    with ExitStack() as stack:
        yield lambda: stack.enter_context(socket.create_connection((host, int(port)), LIMIT))


def put_head(size, token=""):
    return f"POST /v3/kv/put HTTP/1.1\r\nAuthorization: {token}\r\nContent-Length: {size}\r\n\r\n".encode()


def response_of(connection):
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        return json.load(response)


def has_input(connection):
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(0))


def assert_peak_below(node, mebibytes):
    with open(f"/proc/{node.process.pid}/status") as status:
        peak = int(status.read().split("VmHWM:")[1].split()[0]) * 1024
    assert SANITIZED or peak < mebibytes * MIB


def test_an_upload_without_a_user_is_refused_unread(node, tokens, open_socket, connect, transport):
    for token, code, text in ("", 3, "user name is empty"), ("root:0", 16, "invalid auth token"):
        connection = open_socket()
        connection.sendall(put_head(MIB, token))
        assert response_of(connection)["code"] == code
        start, headers = framed(LARGEST)[:5], [("token", token)]
        for method in "KV/Put", "Watch/Watch":
            outcome = Http2(open_socket()).call(f"/etcdserverpb.{method}", start, False, headers)
            assert outcome["grpc-status"] == str(code)
        client = connect(node, transport, token=token)
        assert error_of(client.call, "Put", key=b"k", value=LARGEST) == (code, f"etcdserver: {text}")
    assert "Refused request upload" in node.said()


def test_uploads_of_one_user_do_not_displace_a_larger_one(node, tokens, open_socket, connect):
    body = b'{"key":"aw==","value":"%s"}' % (b"A" * 5_400_000)
    administrator = open_socket()
    administrator.sendall(put_head(len(body), tokens["root"]) + body[:-1_000_000])
    uploads = []
    for rest in range(1_000_000, 10_000, -10_000):
        administrator.sendall(body[-rest:-rest + 10_000])
        uploads.append(open_socket())
        with suppress(ConnectionError):
            uploads[-1].sendall(put_head(4_000_000, tokens["app"]) + b" " * 3_000_000)
    administrator.sendall(body[-10_000:])
    assert "header" in response_of(administrator)
    connect(node, Json, token=tokens["root"]).call("Put", key=b"k", value=LARGEST)
    refusals = [response_of(upload) for upload in uploads if has_input(upload)]
    assert {refusal["code"] for refusal in refusals} == {14} and "share" in str(refusals)
    assert "from app on port" in node.said()
    assert_peak_below(node, 330)


@pytest.mark.parametrize("user, count, limit", [(None, 40, 100), ("app", 100, 330)])
def test_native_uploads_do_not_displace_a_larger_one(node, tokens, user, count, limit):
    with ExitStack() as stack:
        administrator = stack.enter_context(node.client())
        administrator.call("authenticate", user="root", password=PASSWORD.encode())
        request = raftkv.Request(id=9, put=dict(key=b"k", value=LARGEST)).SerializeToString()
        administrator.send_bytes(len(request).to_bytes(4, "big") + request[:-1])
        for _ in range(count):
            client = stack.enter_context(node.client())
            if user:
                client.call("authenticate", user=user, password=PASSWORD.encode())
            with suppress(ConnectionError):
                client.send_bytes((4_000_000).to_bytes(4, "big") + bytes(3_000_000))
        administrator.send_bytes(request[-1:])
        assert administrator.receive().put.revision > 0
        wait_until("others were refused", lambda: EVICTION in node.said())
    assert_peak_below(node, limit)


def open_streams(connection, token, count):
    """Opens `count` watch streams. Returns once the node has seen them all, or has closed the connection."""
    client = Http2(connection)
    client.flush()
    headers = {":method": "POST", ":path": "/etcdserverpb.Watch/Watch", "content-type": "application/grpc"}
    headers |= {"token": token} if token else {}
    first, later = (client.h2.encoder.encode(headers) for _ in range(2))
    frames = [HeadersFrame(1 + 2 * i, later if i else first, flags=["END_HEADERS"]) for i in range(count)]
    ping, received = PingFrame(0, b"sentinel"), b""
    with suppress(ConnectionError):
        connection.sendall(b"".join(frame.serialize() for frame in [*frames, ping]))
        while ping.opaque_data not in received and (data := connection.recv(MIB)):
            received = received[-8:] + data


@pytest.mark.parametrize("user, connections, limit", [(None, 6, 70), ("app", 14, 330)])
def test_open_streams_count_for_their_user(node, tokens, open_socket, connect, user, connections, limit):
    administrator = connect(node, token=tokens["root"])
    watch = administrator.stream("Watch", WATCH)
    assert watch.receive().created
    for _ in range(connections):
        open_streams(open_socket(), tokens[user], 9000)
    assert EVICTION in node.said()
    assert connect(node).call("Authenticate", name="root", password=PASSWORD).token
    assert_peak_below(node, limit)
    administrator.call("Put", key=b"k", value=LARGEST)
    assert watch.receive().events


def test_large_requests_that_complete_together_take_turns(node, open_socket):
    body = b'{"key":"aw==","value":"%s"}' % (b"A" * 4_000_000)
    uploads = [open_socket() for _ in range(24)]
    most, piece = put_head(len(body)) + body[:-1], 64 * 1024
    for start in range(0, len(most), piece):  # side by side, because the node ends an upload that pauses
        for upload in uploads:
            upload.sendall(most[start:start + piece])
    for upload in uploads:
        upload.sendall(body[-1:])
    assert [response for response in map(response_of, uploads) if "header" not in response] == []
    assert_peak_below(node, 200)
