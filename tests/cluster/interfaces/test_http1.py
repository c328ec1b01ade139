"""HTTP/1.0 and 1.1, with the methods of rpc_server.c. The results are the same with both parsers."""

import socket
import subprocess

import pytest

from lib.http_clients import LAST, Server, post, read_to_end, refusal, statuses
from lib.values import MIB
from lib.waiting import LIMIT


@pytest.fixture
def server():
    with Server() as server:
        yield server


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


def test_unusual_requests_that_were_always_accepted(server):
    upgrade = b"Connection: Upgrade\r\nUpgrade: websocket\r\n"
    for request in [
        b"GET /counts HTTP/1.2\r\n\r\n",
        b"GET  /counts  HTTP/1.1\r\n\r\n",
        b"GET /counts?a=%7B{|}\"&b#c HTTP/1.1\r\n\r\n",
        b"GET /counts HTTP/1.1\r\nA: caf\xc3\xa9\r\nB:\t \r\nC:\r\nD:x\r\n\r\n",
        b"GET /counts HTTP/1.1\r\n" + upgrade + b"\r\n",
        b"GET /counts HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n",
        post(b"echo", headers=upgrade),
        post(b"echo") + b"\r\n",
        b"POST /v3/echo HTTP/1.1\r\ncontent-length:\t002 \r\n\r\n{}",
        b"POST /v3/echo HTTP/1.1\r\n\r\n",
        b"POST /v3/echo HTTP/1.1\r\nTransfer-Encoding: Chunked \r\n\r\n2  \r\n{}\r\n0;\r\n\r\n",
    ]:
        assert statuses(server.connect(request + LAST)) == [200, 200], request
    for request in [
        b"GET /counts HTTP/1.0\n\n",
        b"GET /counts HTTP/1.1\r\nA:\nB: c\r\n\n",
        b"GET /counts HTTP/1.1\nConnection: close\n\n",
        b"POST /v3/echo HTTP/1.1\nContent-Length: 2\n\n{}",
        b"POST /v3/echo HTTP/1.1\nTransfer-Encoding: chunked\n\n" + CHUNKS,
    ]:
        assert statuses(server.connect(request + LAST)) == [200], request


def test_a_status_has_its_phrase(server):
    response = read_to_end(server.connect(b"GET /nothing HTTP/1.0\r\n\r\n"))
    assert response.startswith(b"HTTP/1.0 404 Not Found\r\n")
