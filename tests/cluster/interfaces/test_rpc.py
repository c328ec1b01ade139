"""gRPC and the JSON gateway, with the methods of rpc_server.c. Most take and return a KeyValue."""

import gzip
import http.client
import json
from signal import SIGUSR1

import pytest
from h2.events import DataReceived, StreamEnded, StreamReset, WindowUpdated

from lib.http_clients import Http2, Server, field, framed, read_to_end
from lib.values import MIB

KEY, VERSION, VALUE, LEASE = 1, 4, 5, 6
GONE = '100% "gone"\né'


@pytest.fixture
def server():
    with Server() as server:
        yield server


@pytest.fixture
def client(server):
    return Http2(server.connect())


def body_of(client, stream):
    body = b""
    while isinstance(event := client.wait((DataReceived, StreamEnded), stream), DataReceived):
        body += event.data
    return body


def test_errors_have_a_code_and_a_text(server, client):
    for name in "fail", "fail-later":
        outcome = client.call(f"/test/{name}")
        assert (outcome["grpc-status"], outcome["grpc-message"]) == ("5", '100%25 "gone"%0A%C3%A9')
    assert server.post("fail", "") == (404, {"error": GONE, "code": 5, "message": GONE})
    error = {"grpc_code": 5, "http_code": 404, "http_status": "Not Found", "code": 5, "message": GONE}
    lines = server.request("POST", "/v3/fail-later")[1].splitlines()
    assert list(map(json.loads, lines)) == [{"result": {}}, {"error": error}]
    assert server.request("POST", "/v3alpha/echo")[0] == 404


def test_each_code_has_the_http_status_that_etcd_gives_it(server):
    codes = {
        400: [3, 9, 11], 401: [16], 403: [7], 404: [5], 409: [6, 10], 429: [8], 499: [1],
        500: [2, 13, 15], 501: [12], 503: [14], 504: [4],
    }  # fmt: skip
    for code in range(1, 17):
        status, body = server.post("fail-with", {"version": code})
        assert body["code"] == code and code in codes[status]


def nested(depth):
    return field(2, field(4, nested(depth - 1))) if depth else b""


def test_invalid_calls_cost_only_their_stream(server, client):
    for name, body, end, code in [
        ("nothing", framed(b""), False, 12),
        ("echo", b"\1\0\0\0\1", False, 12),  # compressed, without an encoding
        ("chat", b"\0" + (8 * MIB + 1).to_bytes(4, "big"), False, 8),
        ("echo", framed(b"") * 2, False, 13),
        ("echo", b"", True, 13),
        ("chat", framed(b"abc")[:-1], True, 13),
        ("chat", framed(b"\xff"), False, 13),
        ("txn", framed(nested(32)), True, 13),
        ("txn", framed(nested(31)), True, 0),
    ]:
        assert client.call(f"/test/{name}", body, end)["grpc-status"] == str(code), (name, body)
    assert server.counts()["calls"] == 0


def compressed(data):
    return b"\1" + framed(data)[1:]


def test_requests_may_be_compressed_with_gzip(client):
    def start(name, data, encoding="gzip"):
        return client.start(f"/test/{name}", compressed(data), headers=[("grpc-encoding", encoding)])

    message = field(VALUE, b"abc" * 1000)
    packed, largest = gzip.compress(message), gzip.compress(field(VALUE, bytes(8 * MIB - 5)))
    for name, plain in ("echo", message), ("chat", message), ("echo", b""):
        assert body_of(client, start(name, gzip.compress(plain))) == framed(plain)
    for name, data, code in [
        ("metadata", largest, 0),
        ("metadata", gzip.compress(field(VALUE, bytes(8 * MIB - 4))), 8),
        ("chat", largest, 8),
        ("echo", largest[:-4] + packed[-4:], 13),  # the gzip trailer claims a small size
        ("echo", packed[:-4] + largest[-4:], 13),
        ("echo", packed[:-8] + bytes(4) + packed[-4:], 13),
        ("echo", packed * 2, 13),
        ("echo", b"", 13),
    ]:
        assert client.outcome(start(name, data))["grpc-status"] == str(code), (name, data[-8:])
    refusal = client.outcome(start("echo", packed, "snappy"))
    assert refusal["grpc-status"] == "12" and "gzip" in refusal["grpc-accept-encoding"]


def test_large_requests_are_executed_in_turn(server, client):
    body = compressed(gzip.compress(field(VALUE, bytes(8_000_000))))
    streams = [client.start("/test/hold", body, headers=[("grpc-encoding", "gzip")]) for _ in range(5)]
    assert client.call("/test/echo")["grpc-status"] == "0"
    server.wait_for_calls(3)
    client.h2.reset_stream(streams.pop())  # cancels a call that is still waiting to start
    client.h2.reset_stream(streams.pop(0))
    client.call("/test/echo")
    server.wait_for_calls(3)
    server.process.send_signal(SIGUSR1)
    assert [client.outcome(stream)["grpc-status"] for stream in streams] == ["0"] * 3


def test_metadata_and_timeouts_reach_the_method(server, client):
    for timeout, milliseconds in ("2H", 7200000), ("3M", 180000), ("99999001u", 100000):
        stream = client.start("/test/metadata", headers=[("token", "abc"), ("grpc-timeout", timeout)])
        assert body_of(client, stream) == framed(field(KEY, b"abc") + field(VERSION, milliseconds))
    for timeout in "1", "S", "1x", "123456789S", "1SS":
        assert client.call("/test/echo", headers=[("grpc-timeout", timeout)])["grpc-status"] == "3"
    assert server.post("metadata", {}, {"Grpc-Metadata-Token": "abc"}) == (200, {"key": "YWJj"})


def test_a_deadline_a_reset_and_a_disconnect_cancel_a_call(server, client):
    first, _ = client.start("/test/hold"), client.start("/test/hold")
    assert client.call("/test/hold", headers=[("grpc-timeout", "1n")])["grpc-status"] == "4"
    server.wait_for_calls(2)
    client.h2.reset_stream(first)
    client.flush()
    server.wait_for_calls(1)
    client.socket.close()
    server.wait_for_calls(0)


def test_a_paused_stream_keeps_its_requests_in_order(server, client):
    pause, rest = framed(field(LEASE, 1)), b"".join(framed(field(VERSION, n)) for n in range(1, 1000))
    stream = client.start("/test/chat", pause + rest)
    assert client.wait(DataReceived, stream).data == pause
    server.process.send_signal(SIGUSR1)
    assert body_of(client, stream) == rest


def test_large_requests_are_admitted_in_turn(client):
    start = b"\0" + (8 * MIB).to_bytes(4, "big")
    streams = [client.start("/test/hold", start, end=False) for _ in range(4)]
    client.call("/test/echo")
    windows = [client.h2.local_flow_control_window(stream) // MIB for stream in streams]
    assert windows == [8, 8, 0, 0]
    client.h2.reset_stream(streams[0])
    client.wait(WindowUpdated, streams[2])


@pytest.mark.parametrize("count", [512, pytest.param(16384, marks=pytest.mark.long)])
def test_a_huge_message_takes_little_memory(server, client, count):
    stream = client.start("/test/pieces", framed(field(VERSION, count)))
    client.h2.increment_flow_control_window(1500 * MIB, stream)
    client.h2.increment_flow_control_window(500 * MIB)
    first = client.wait(DataReceived, stream).data
    size = len(first) - 5
    while isinstance(event := client.wait((DataReceived, StreamEnded), stream), DataReceived):
        size += len(event.data)
    assert size == int.from_bytes(first[1:5], "big") == count * len(field(2, field(VALUE, bytes(65536)))) + 2
    status, answer = server.post("pieces", {"version": 200})
    assert (status, len(answer["kvs"]), answer["more"]) == (200, 200, True)
    assert server.counts()["unsent_peak"] < 3 * MIB


def test_a_message_that_fails_midway_is_visibly_incomplete(server, client):
    client.wait(StreamReset, client.start("/test/pieces", framed(field(VERSION, 2) + field(LEASE, 1))))
    with pytest.raises(http.client.IncompleteRead):
        server.post("pieces", {"version": 2, "lease": 1})


def test_a_json_stream_has_one_message_in_each_chunk(server):
    message = b'{"value":"%s"}' % (b"A" * MIB)
    body = b'{"x":"}\\""}\n' + message + b" "
    head = b"POST /v3/chat HTTP/1.1\r\nConnection: close\r\nContent-Length: %d\r\n\r\n" % len(body)
    chunks = read_to_end(server.connect(head + body)).split(b"\r\n\r\n")[1].split(b"\r\n")[1::2]
    assert chunks == [b'{"result":{}}\n', b'{"result":%s}\n' % message]


def test_json_is_limited(server):
    assert server.post("echo", {"value": "A" * (13 * MIB)})[1]["code"] == 8
    assert server.post("chat", {"value": "A" * (13 * MIB)})[1]["error"]["code"] == 8
    assert server.post("echo", {"x": [0] * 70000})[1]["code"] == 8
    assert "128 levels" in server.post("echo", '{"x":' + "[" * 200)[1]["message"]
    assert server.post("echo", '{"key":')[1]["message"] == "unexpected EOF"
    for depth, status in (31, 200), (32, 400):
        assert server.post("txn", '{"success":[{"request_txn":' * depth + "{}" + "}]}" * depth)[0] == status


def test_web_pages_are_refused(server, client):
    for method, headers, status in [
        ("POST", {"Origin": "https://page.example", "Content-Type": "text/plain"}, 403),
        ("POST", {"Origin": "null"}, 403),
        ("POST", {"Origin": "http://rebound.example", "Host": "rebound.example"}, 403),
        ("POST", {"Origin": "http://page.example", "Referer": "http://page.example/form"}, 403),
        ("POST", {"Sec-Fetch-Site": "same-origin"}, 403),
        ("OPTIONS", {"Origin": "https://page.example"}, 403),
        ("GET", {"Connection": "Upgrade", "Upgrade": "websocket"}, 405),
        ("GET", {"X-HTTP-Method-Override": "POST"}, 405),
        ("POST", {"Sec-Fetch-Mode": "cors"}, 200),  # as Node.js sends it
        ("POST", {"Referer": "http://127.0.0.1/v3/echo"}, 200),  # as Perl's Net::Etcd sends it
    ]:
        assert server.request(method, "/v3/echo", "{}", headers)[0] == status, headers
    assert client.call("/test/echo", headers=[("origin", "https://test")])[":status"] == "403"
