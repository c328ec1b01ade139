"""HTTP/2, and the limits on clients, with the methods of rpc_server.c."""

from contextlib import suppress
from signal import SIGUSR1, SIGUSR2

import pytest
from h2.errors import ErrorCodes
from h2.events import ConnectionTerminated, DataReceived, PingAckReceived, StreamReset
from hyperframe.frame import Frame, GoAwayFrame, HeadersFrame, RstStreamFrame

from lib.http_clients import LAST, Http2, Server, field, framed, post, refusal, statuses
from lib.values import MIB
from lib.waiting import BUILD, readable, wait_until


@pytest.fixture
def server():
    with Server() as server:
        yield server


def frames(connection):
    """Yields the raw frames. It bypasses the state machine of h2, which accepts nothing after GOAWAY."""
    with connection.makefile("rb") as stream:
        while header := stream.read(9):
            frame, size = Frame.parse_frame_header(memoryview(header))
            frame.parse_body(memoryview(stream.read(size)))
            yield frame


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
