"""HTTP/1.1 and HTTP/2, and the limits on clients, with the methods of rpc_server.c."""

import json
import re
import socket
import subprocess
from contextlib import suppress
from signal import SIGUSR1, SIGUSR2

import pytest
from h2.errors import ErrorCodes
from h2.events import ConnectionTerminated, DataReceived, PingAckReceived, StreamReset
from hyperframe.frame import Frame, GoAwayFrame, HeadersFrame, RstStreamFrame

from lib.http_clients import Http2, Server, field, framed, read_to_end
from lib.values import MIB
from lib.waiting import BUILD, LIMIT, readable, wait_until

LAST = b"GET /counts HTTP/1.1\r\nConnection: close\r\n\r\n"


@pytest.fixture
def server():
    with Server() as server:
        yield server


def post(name, body=b"{}", headers=b""):
    return b"POST /v3/%s HTTP/1.1\r\n%sContent-Length: %d\r\n\r\n%s" % (name, headers, len(body), body)


def statuses(connection):
    return [int(status) for status in re.findall(rb"HTTP/1\.[01] (\d+)", read_to_end(connection))]


def refusal(connection):
    """The HTTP status and the gRPC code in the JSON body."""
    head, _, body = read_to_end(connection).partition(b"\r\n\r\n")
    return int(head.split()[1]), json.loads(body)["code"]


def frames(connection):
    """Yields the raw frames. It bypasses the state machine of h2, which accepts nothing after GOAWAY."""
    with connection.makefile("rb") as stream:
        while header := stream.read(9):
            frame, size = Frame.parse_frame_header(memoryview(header))
            frame.parse_body(memoryview(stream.read(size)))
            yield frame


def test_pipelined_requests_are_answered_in_order(server):
    requests = b"GET /late HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}" + post(b"nothing") + post(b"echo") * 2000
    requests += b"PUT /late HTTP/1.1\r\n\r\nGET http://test/counts?x HTTP/1.1\r\nEmpty:\r\n\r\n" + LAST
    assert statuses(server.connect(requests)) == [200, 404] + [200] * 2000 + [405, 200, 200]


def test_a_chunked_request_may_arrive_byte_by_byte(server):
    connection = server.connect()
    request = b"POST /v3beta/metadata HTTP/1.1\r\nToKen: abc \r\nTransfer-Encoding: chunked\r\n\r\n"
    for byte in request + b"1\r\n{\r\n1\r\n}\r\n0\r\nTrailer: x\r\n\r\n" + LAST:
        connection.sendall(bytes([byte]))
        server.counts()
    assert b'{"key":"YWJj"}' in read_to_end(connection)


@pytest.mark.parametrize("method, body", [(b"GET", b"a is b"), (b"HEAD", b"")])
def test_a_probe_may_speak_http_1_0_and_close_its_side(server, method, body):
    connection = server.connect(method + b" /late?aa=c&a=bb&a=b HTTP/1.0\r\n\r\n")
    connection.shutdown(socket.SHUT_WR)
    assert read_to_end(connection).endswith(b"Content-Length: 6\r\nConnection: close\r\n\r\n" + body)


def test_a_body_is_invited_only_if_it_is_acceptable(server):
    head = b"POST /v3/echo HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: %d\r\n\r\n"
    connection = server.connect(head % 2)
    assert connection.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
    connection.sendall(b"{}" + head % (13 * MIB))
    assert statuses(connection) == [200, 429]


@pytest.mark.parametrize("version", ["--http1.0", "--http1.1", "--http2", "--http2-prior-knowledge"])
def test_curl_works_under_any_host_name(server, version):
    command = ["curl", "-sS", "--noproxy", "*", version, "-H", "Host: db.example", "-d", '{"version": 1}']
    output = subprocess.check_output([*command, f"http://{server.address}/v3/chat"], timeout=LIMIT)
    assert output == b'{"result":{"version":"1"}}\n'


def test_malformed_requests_end_the_connection(server):
    for request, status in [
        (b"\0\1\2", 400),
        (b"GET /counts\r\n\r\n", 505),
        (post(b"hold", headers=b"Transfer-Encoding: chunked\r\n"), 400),
        (post(b"hold", headers=b"Content-Length: 3\r\n"), 400),
        (b"POST /v3/hold HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\nx", 400),
        (b"GET /" + b"a" * 17000, 431),
        (post(b"hold", headers=b"a:\r\n" * 600), 431),
    ]:
        assert statuses(server.connect(request + LAST)) == [status], request[:80]


CHUNKED, CHUNKS = b"Transfer-Encoding: chunked\r\n", b"2\r\n{}\r\n0\r\n\r\n"


@pytest.mark.parametrize("start, early", [(b"POST /v3/echo", 400), (b"GET /counts", 200)])
def test_ambiguous_framing_ends_the_connection(server, start, early):
    """`early` is the status for a bad body. It is 200 for a page, which is served before the body is read."""
    line = start + b" HTTP/1.1\r\n"
    for rest in [
        b"Content-Length : 2\r\n\r\n{}",
        b"Content-Length:\r\n 2\r\n\r\n{}",
        b"Content-Length:\r\n\r\n",
        b"Content-Length: +2\r\n\r\n{}",
        b"Content-Length: 0 2\r\n\r\n{}",
        b"Content-Length: 2\r\n" * 2 + b"\r\n{}",
        b" Content-Length: 2\r\n\r\n{}",
        b"A: b\r\n\rX",
        b"A:\rXContent-Length: 2\r\n\r\n{}",
        b"Transfer-Encoding : chunked\r\n\r\n" + CHUNKS,
        b"Transfer-Encoding: gzip, chunked\r\n\r\n" + CHUNKS,
        b"Transfer-Encoding: identity\r\n\r\n",
        b"Transfer-Encoding:\r\n\r\n",
        CHUNKED * 2 + b"\r\n" + CHUNKS,
    ]:
        assert refusal(server.connect(line + rest + LAST)) == (400, 3), rest
    old = start + b" HTTP/1.0\r\nConnection: keep-alive\r\n" + CHUNKED + b"\r\n" + CHUNKS
    assert statuses(server.connect(old + LAST)) == [400]
    for body in [
        b"2\r\n{}XX0\r\n\r\n",
        b"2\r\n{}\n\n0\r\n\r\n",
        b"2;a\nb\r\n{}\r\n0\r\n\r\n",
        b"2\rX{}\r\n0\r\n\r\n",
        b"2 2\r\n{}\r\n0\r\n\r\n",
        b"2\r\n{}\r\n0\r\n\n",
        b"2\r\n{}\r\n0\r\nA : b\r\n\r\n",
    ]:
        assert statuses(server.connect(line + CHUNKED + b"\r\n" + body + LAST)) == [early], body
    valid = b"\r\n" + line + CHUNKED + b'\r\n2 ; a="b"\r\n{}\r\n00\r\nA: b\r\n\r\n'
    assert statuses(server.connect(valid + LAST)) == [200, 200]
    assert statuses(server.connect(start + b" HTTP/1.1\nA: b\n\n" + LAST)) == [200]


def test_load_balancers_may_check_with_options(server):
    for target, status in (b"/", 200), (b"*", 200), (b"/late", 200), (b"/v3/hold", 200), (b"/nothing", 404):
        connection = server.connect(b"OPTIONS %s HTTP/1.0\r\n\r\n" % target)
        connection.shutdown(socket.SHUT_WR)
        assert statuses(connection) == [status], target


def test_large_headers_cost_only_their_stream(server):
    client = Http2(server.connect())
    assert client.call("/test/echo", headers=[("a", "a" * 1000)] * 17)[":status"] == "431"
    assert client.call("/test/echo")["grpc-status"] == "0"


def test_any_authority_is_accepted_and_other_headers_are_checked(server):
    client = Http2(server.connect())
    for host in "http://127.0.0.1:2379", "#initially=[https://a:2379;https://b:2379]", "":
        assert client.call("/test/echo", host=host)["grpc-status"] == "0"
    for header in ("token", "a\1b"), ("a(", "b"), ("content-length", "6"):
        assert client.call("/test/hold", headers=[header])[":status"] == "400"


def test_pings_are_answered_without_a_stream(server):
    client = Http2(server.connect())
    for _ in range(20):
        client.h2.ping(b"12345678")
        client.wait(PingAckReceived)


def many_requests(client, count, reset):
    client.call("/test/echo")
    headers = [(":method", "POST"), (":scheme", "http"), (":authority", "test"), (":path", "/v3/chat")]
    first, later = client.h2.encoder.encode(headers), client.h2.encoder.encode(headers)
    for stream in range(3, 3 + 2 * count, 2):
        yield HeadersFrame(stream, first if stream == 3 else later, flags=["END_HEADERS"]).serialize()
        if reset:
            yield RstStreamFrame(stream, ErrorCodes.CANCEL).serialize()


def test_streams_are_limited(server):
    client = Http2(server.connect())
    *allowed, excess = many_requests(client, 10001, reset=False)
    client.socket.sendall(b"".join(allowed))
    server.wait_for_calls(10000)
    client.socket.sendall(excess)
    assert isinstance(next(frames(client.socket)), (GoAwayFrame, RstStreamFrame))
    client.socket.close()
    server.wait_for_calls(0)


def test_resets_are_limited(server):
    client = Http2(server.connect())
    with suppress(ConnectionError):
        client.socket.sendall(b"".join(many_requests(client, 60000, reset=True)))
    assert next(frames(client.socket)).last_stream_id >= 2 * 20000


def test_slow_and_idle_clients_are_disconnected():
    with Server(timeout_ms=2000) as server:
        watch, slow = server.connect(post(b"watch")), server.connect(post(b"hold")[:-1])
        expected = {b"": [], b"PR": [], b"GET /cou": [408], post(b"echo"): [200]}
        connections = {request: server.connect(request) for request in expected}
        client = Http2(server.connect())
        unread = client.start("/test/flood")
        assert client.call("/test/chat", b"\0\0", end=False)["grpc-status"] == "14"
        assert refusal(slow) == (408, 14)
        assert {request: statuses(connection) for request, connection in connections.items()} == expected
        client.wait(StreamReset, unread)
        assert client.wait(ConnectionTerminated).error_code == ErrorCodes.NO_ERROR
        assert server.counts()["calls"] == 1
        watch.close()
        server.wait_for_calls(0)


def test_a_small_body_is_awaited_after_an_early_response():
    with Server(timeout_ms=2000) as server:
        client = Http2(server.connect())
        length = [("content-length", "5")]
        finished, stalled = (client.start("/test/missing", b"", end=False, headers=length) for _ in range(2))
        assert client.outcome(finished)["grpc-status"] == "12"
        client.h2.send_data(finished, framed(b""), end_stream=True)
        assert client.wait(StreamReset).stream_id == stalled


def test_streams_that_are_not_read_take_bounded_memory_and_block_no_others(server):
    server.connect(post(b"flood"))
    client = Http2(server.connect())
    for _ in range(10):
        client.wait(DataReceived, client.start("/test/flood"))
    for _ in range(50):
        assert client.call("/test/pieces")["grpc-status"] == "0"
    counts = server.counts()
    assert counts["calls"] == 11 and counts["unsent"] < 9 * MIB


def test_unread_streams_are_reset_when_memory_is_short():
    with Server(output_limit=4 * MIB) as server:
        client = Http2(server.connect())
        for _ in range(100):
            client.start("/test/flood")
        assert client.wait(StreamReset).error_code == ErrorCodes.INTERNAL_ERROR
        assert server.counts()["unsent"] <= 4 * MIB


def test_unread_pages_are_limited(server):
    client = Http2(server.connect())
    client.h2.update_settings({4: 0})  # INITIAL_WINDOW_SIZE
    streams = [client.start("/counts", b"", method="GET", kind="text/plain") for _ in range(129)]
    assert [client.outcome(stream)[":status"] for stream in streams] == ["200"] * 128 + ["429"]


def test_a_client_that_sends_without_reading_is_slowed_down(server):
    client = Http2(server.connect())
    stream, message, sent = client.start("/test/chat", end=False), framed(field(5, bytes(16000))), 0
    while client.h2.local_flow_control_window(stream) >= len(message):
        client.h2.send_data(stream, message)
        client.call("/test/echo")
        sent += len(message)
        assert sent < 3 * MIB
    client.h2.end_stream(stream)
    client.h2.increment_flow_control_window(3 * MIB, stream)
    assert client.outcome(stream)["grpc-status"] == "0"


def test_incomplete_requests_take_bounded_memory():
    with Server(input_limit=MIB) as server:
        small = server.connect(post(b"echo")[:-1])
        assert server.post("echo", " " * (2 * MIB))[1]["code"] == 14
        client = Http2(server.connect())
        client.call("/test/echo")
        for _ in range(40):
            client.start("/test/hold", framed(field(5, bytes(16000))))
        assert client.wait(StreamReset).error_code == ErrorCodes.REFUSED_STREAM
        small.sendall(b"}" + LAST)
        assert statuses(small) == [200, 200]


def test_calls_in_progress_are_not_evicted_but_hold_back_new_ones():
    with Server(input_limit=MIB) as server:
        connections = [server.connect(post(b"hold", b'{"key":"%s"}' % (b"A" * 60000))) for _ in range(40)]
        wait_until("calls are refused", lambda: server.post("echo", {})[0] == 503)
        wait_until("all have arrived", lambda: server.counts()["calls"] + len(readable(connections)) == 40)
        held = server.counts()["calls"]
        server.process.send_signal(SIGUSR1)
        assert [connection.recv(12)[-3:] for connection in connections].count(b"200") == held < 30


def test_draining_answers_what_has_started_and_refuses_the_rest(server):
    old, client = server.connect(post(b"hold")), Http2(server.connect())
    held, chat = client.start("/test/hold"), client.start("/test/chat", b"", end=False)
    client.flush()
    server.wait_for_calls(3)
    server.process.send_signal(SIGUSR2)
    wait_until("it drains", lambda: server.request("POST", "/v3/echo")[0] == 503)
    for request in post(b"chat"), b"GET /counts HTTP/1.0\r\n\r\n", b"OPTIONS / HTTP/1.0\r\n\r\n":
        assert refusal(server.connect(request)) == (503, 14)
    client.start("/test/echo")
    client.flush()
    server.process.send_signal(SIGUSR1)
    received = list(frames(client.socket))
    assert [frame.last_stream_id for frame in received if isinstance(frame, GoAwayFrame)] == [chat]
    codes = {
        frame.stream_id: dict(client.h2.decoder.decode(frame.data)).get("grpc-status")
        for frame in received
        if isinstance(frame, HeadersFrame)
    }
    assert codes == {held: "0", chat: "14"}
    assert statuses(old) == [200]


def test_a_long_stop_closes_new_connections(server):
    def is_closed():
        try:
            return statuses(server.connect(LAST)) == []
        except ConnectionError:
            return True

    server.process.send_signal(SIGUSR2)
    wait_until("clients that repeat a refused call have to move on", is_closed)


def test_the_frame_limit_of_a_newer_libnghttp2_is_raised(tmp_path):
    file = tmp_path / "limit"
    variables = {"LD_PRELOAD": BUILD / "tests/lib/programs/queue-option.so", "QUEUE_OPTION_FILE": file}
    with Server(variables | {"ASAN_OPTIONS": "verify_asan_link_order=0"}) as server:
        Http2(server.connect()).call("/test/echo")
    assert int(file.read_text()) > 30000 + 2 * 10000  # the pause, and headers and trailers of each stream
