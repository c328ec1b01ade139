"""Runs rpc_server.c, and speaks HTTP at a level where a test decides each byte or frame."""

import http.client
import json
import re
import socket
from contextlib import ExitStack

import h2.config
import h2.connection
import h2.events

from lib.cluster import BUILD, environment, free_port
from lib.processes import start_child
from lib.protocol import varint
from lib.values import MIB
from lib.waiting import LIMIT, wait_until

GRPC = "application/grpc"
LAST = b"GET /counts HTTP/1.1\r\nConnection: close\r\n\r\n"


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def framed(message):
    return b"\0" + len(message).to_bytes(4, "big") + message


def read_to_end(connection):
    return b"".join(iter(lambda: connection.recv(MIB), b""))


def post(name, body=b"{}", headers=b""):
    return b"POST /v3/%s HTTP/1.1\r\n%sContent-Length: %d\r\n\r\n%s" % (name, headers, len(body), body)


def statuses(connection):
    return [int(status) for status in re.findall(rb"HTTP/1\.[01] (\d+)", read_to_end(connection))]


def refusal(connection):
    """The HTTP status and the gRPC code in the JSON body."""
    head, _, body = read_to_end(connection).partition(b"\r\n\r\n")
    return int(head.split()[1]), json.loads(body)["code"]


class Http2:
    """An HTTP/2 client that opens a flow control window only when the test does."""

    def __init__(self, connection):
        self.socket = connection
        self.h2 = h2.connection.H2Connection(h2.config.H2Configuration(header_encoding="utf-8"))
        self.h2.initiate_connection()
        self.h2.increment_flow_control_window(1 << 30)
        self.events = []

    def flush(self):
        self.socket.sendall(self.h2.data_to_send())

    def start(self, path, body=framed(b""), end=True, headers=(), method="POST", host="test", kind=GRPC):
        stream = self.h2.get_next_available_stream_id()
        pseudo = [(":method", method), (":scheme", "http"), (":authority", host), (":path", path)]
        self.h2.send_headers(stream, [*pseudo, ("content-type", kind), *headers])
        self.h2.send_data(stream, body, end_stream=end)
        return stream

    def wait(self, kind, stream=None):
        self.flush()
        while True:
            for index, event in enumerate(self.events):
                if isinstance(event, kind) and stream in (None, getattr(event, "stream_id", None)):
                    return self.events.pop(index)
            data = self.socket.recv(MIB)
            assert data, f"closed after {self.events[-3:]}"
            self.events += self.h2.receive_data(data)

    def outcome(self, stream):
        """Waits for the response on a stream, and returns its headers and trailers."""
        response = self.wait(h2.events.ResponseReceived, stream)
        headers = dict(response.headers)
        if not response.stream_ended and headers["content-type"] == GRPC:
            headers.update(self.wait(h2.events.TrailersReceived, stream).headers)
        return headers

    def call(self, *arguments, **options):
        return self.outcome(self.start(*arguments, **options))


class Server(ExitStack):
    def __init__(self, variables=(), **settings):
        super().__init__()
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        words = [f"{name}={value}" for name, value in settings.items()]
        self.process = start_child(
            [BUILD / "tests/lib/programs/rpc-server", self.address, *words],
            env=environment(**dict(variables)),
        )
        self.callback(self.stop)
        wait_until("the server answers", self.counts)

    def stop(self):
        self.process.terminate()
        assert self.process.wait(LIMIT) == 0

    def connect(self, data=b""):
        connection = self.enter_context(socket.create_connection(("127.0.0.1", self.port), LIMIT))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(data)
        return connection

    def request(self, method, path, body=None, headers=()):
        connection = http.client.HTTPConnection(self.address, timeout=LIMIT)
        try:
            connection.request(method, path, body, dict(headers))
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def post(self, name, body, headers=()):
        text = body if isinstance(body, str) else json.dumps(body)
        status, answer = self.request("POST", f"/v3/{name}", text.encode(), headers)
        return status, json.loads(answer)

    def counts(self):
        return json.loads(self.request("GET", "/counts")[1])

    def wait_for_calls(self, count):
        wait_until(f"{count} calls are open", lambda: self.counts()["calls"] == count)


def answers_http2(address):
    with socket.create_connection(address.split(":"), LIMIT) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0]))
        return connection.recv(1) != b""
