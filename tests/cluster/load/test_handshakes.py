"""A node with a queue of TLS handshakes. The tests decide when each of its signatures completes."""

import socket
from contextlib import ExitStack

import pytest

from lib.cluster import BUILD, RAFTKVCTL, environment, free_port
from lib.processes import start_process
from lib.secured import client_hello
from lib.waiting import LIMIT, readable, wait_until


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

    def connect(self, hello=None):
        connection = self.enter_context(socket.create_connection(("127.0.0.1", self.port), LIMIT))
        connection.sendall(hello or client_hello(self.node.tls))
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


def hello_of_a_watcher(secured, directory):
    """The ClientHello that raftkvctl watch sends to its next endpoint when it has lost its node."""
    output, node = directory / "watch", secured.make_node(bootstrap=True)
    node.start()
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(LIMIT)
        endpoints = f"--endpoints=127.0.0.1:{node.client_port},127.0.0.1:{server.getsockname()[1]}"
        command = [RAFTKVCTL, endpoints, "watch", "key"]
        watch = start_process(command, output, environment(RAFTKV_TLS=str(secured.user)))
        try:
            with node.client() as client:
                wait_until("it watches", lambda: client.put(b"key", b"seen") and "seen" in output.read_text())
            while readable([server]):
                server.accept()[0].close()
            node.stop()
            with server.accept()[0] as connection:
                return connection.recv(65536)
        finally:
            watch.kill()
            watch.wait(LIMIT)


def test_watchers_let_others_go_first_but_do_not_starve(secured, directory):
    hello = hello_of_a_watcher(secured, directory)
    with Crowd(secured, directory, "native") as crowd:
        crowd.connect()
        crowd.wait_for_signature(1)
        others, watchers = zip(*[(crowd.connect(), crowd.connect(hello)) for _ in range(60)])
        crowd.allow(50)
        crowd.wait_for_signature(51)
        served = [len(readable(group)) for group in (watchers, others)]
        assert 1 < served[0] < 15 and served[1] > 30
