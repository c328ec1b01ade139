"""A node with a queue of TLS handshakes. The tests decide when each of its signatures completes."""

import socket
from contextlib import ExitStack

import pytest

from lib.cluster import BUILD, free_port
from lib.secured import client_hello
from lib.waiting import LIMIT, wait_until


class Crowd(ExitStack):
    def __init__(self, secured, directory, kind):
        super().__init__()
        self.begun, self.allowed, etcd_port = directory / "begun", directory / "allowed", free_port()
        secured.cluster.settings = [f"ListenEtcd=127.0.0.1:{etcd_port}"]
        self.node = secured.make_node(bootstrap=True)
        self.node.start(
            LD_PRELOAD=BUILD / "tests/lib/programs/held-signatures.so",
            SIGNATURES_BEGUN=self.begun,
            SIGNATURES_ALLOWED=self.allowed,
        )
        self.port = etcd_port if kind == "etcd" else self.node.client_port
        self.established = self.enter_context(self.node.client())
        self.established.status()
        self.allow(0)
        self.callback(self.allowed.unlink)
        self.begun.touch()

    def connect(self):
        connection = self.enter_context(socket.create_connection(("127.0.0.1", self.port), LIMIT))
        connection.sendall(client_hello(self.node.tls))
        return connection

    def allow(self, count):
        self.allowed.write_bytes(bytes(count))

    def signatures(self):
        return self.begun.stat().st_size

    def wait_for_signature(self, number):
        wait_until(f"signature {number} has begun", lambda: self.signatures() == number)


@pytest.fixture(params=["native", "etcd"])
def crowd(request, secured, directory):
    with Crowd(secured, directory, request.param) as crowd:
        yield crowd


def test_an_established_client_is_answered_before_the_next_signature(crowd):
    for _ in range(10):
        crowd.connect()
    for number in range(1, 10):
        crowd.wait_for_signature(number)
        crowd.established.send("status")
        crowd.allow(number)
        assert crowd.established.receive().HasField("status")


def test_no_signature_is_spent_on_a_client_that_has_gone(crowd):
    crowd.connect()
    crowd.wait_for_signature(1)
    queued = [crowd.connect() for _ in range(10)]
    crowd.allow(1)
    crowd.wait_for_signature(2)
    for connection in queued + [crowd.connect() for _ in range(10)]:
        connection.close()
    last = crowd.connect()
    crowd.allow(100)
    assert last.recv(1) and crowd.signatures() == 3
