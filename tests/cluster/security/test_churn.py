"""Clients of all protocols come and go during revocations, reloads and restarts. No node may crash or leak.

Such faults need two events in one turn of a node's loop, so the node is paused while both arrive.
They often show only under AddressSanitizer."""

import random
import shutil
import socket
import ssl
import struct
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from signal import SIGHUP, SIGTERM

import h2.events
import pytest

from lib.certificates import client_context
from lib.client import Client, Refused
from lib.dbus_wire import RawBus, method_call
from lib.http_clients import Http2, field, framed
from lib.scraping import listen
from lib.secured import client_hello
from lib.waiting import LIMIT, wait_until

KEY = b"key"
BUS_WATCH = struct.pack("<I4x I5s B3s3x I I4s", 28, 4, b"keys", 2, b"as", 8, 3, KEY)  # {"keys": <["key"]>}


def receive_until(connection, text):
    received = b""
    while text not in received:
        data = connection.recv(65536)
        assert data and b".Error." not in data, received + data
        received += data


class Visitors(ExitStack):
    """One user's connections to a node. A method that opens one returns its socket and a last request."""

    def __init__(self, node, files, choices):
        super().__init__()
        self.node, self.tls, self.choices = node, client_context(files), choices
        self.waiting = []
        kinds = self.native, self.watch, self.grpc, self.gateway, self.metrics, self.bus, self.handshake
        for kind in kinds:
            for way in "close", "reset", "shut down", "ask and close", "ask and stay":
                connection, ask = kind()
                self.waiting.append((self.enter_context(connection), ask, way))
        choices.shuffle(self.waiting)

    def connect(self, port, protocol=None):
        connection = socket.create_connection(("127.0.0.1", port), LIMIT)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if not protocol:
            return connection
        self.tls.set_alpn_protocols([protocol])
        return self.tls.wrap_socket(connection, server_hostname="127.0.0.1")

    def native(self):
        client = Client(self.node.client_port, tls=self.tls)
        client.status()
        return client.socket, lambda: client.send("put", key=KEY, value=b"last")

    def watch(self):
        client = Client(self.node.client_port, tls=self.tls)
        client.send("watch", keys=[KEY])
        client.receive()
        return client.socket, lambda: client.send("list")

    def grpc(self):
        client = Http2(self.connect(self.node.etcd_port, "h2"))
        stream = client.start("/etcdserverpb.Watch/Watch", framed(field(1, field(1, KEY))), end=False)
        client.wait(h2.events.DataReceived, stream)
        client.start("/etcdserverpb.KV/Put", framed(field(1, KEY)))
        return client.socket, client.flush

    def gateway(self):
        connection, body = self.connect(self.node.etcd_port, "http/1.1"), b'{"create_request":{"key":"a2V5"}}'
        chunk = b"%x\r\n%s\r\n" % (len(body), body)
        connection.sendall(b"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\n")
        connection.sendall(b"Transfer-Encoding: chunked\r\n\r\n" + chunk)
        receive_until(connection, b'"created":true')
        return connection, lambda: connection.sendall(chunk)

    def metrics(self):
        connection = self.connect(self.node.metrics_port)
        connection.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n")
        return connection, lambda: connection.sendall(b"\r\n")

    def bus(self):
        client, name = RawBus(self.node.bus, LIMIT), f"org.raftkv1.{self.node.name}".encode()
        call = name, b"/org/raftkv1", b"org.raftkv1.KV", b"Watch", b"a{sv}", BUS_WATCH
        client.send(method_call(2, *call))
        receive_until(client.socket, b"/org/raftkv1/")
        return client.socket, lambda: client.send(method_call(3, *call))

    def handshake(self):
        ports = self.node.client_port, self.node.etcd_port, self.node.peer_port
        connection = self.connect(self.choices.choice(ports))
        return connection, lambda: connection.sendall(client_hello(self.tls))

    @staticmethod
    def leave(visitors):
        for connection, ask, way in visitors:
            with suppress(OSError):  # on a slow machine, the node has closed an idle one
                if way.startswith("ask"):
                    ask()
                if way == "reset":
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                if way == "shut down":
                    connection.shutdown(socket.SHUT_WR)
                elif way != "ask and stay":
                    connection.close()

    @contextmanager
    def leaving(self):
        """Pauses the node. Half of the clients disconnect before the with block, and half after it, so the
        node sees all of that at once when it resumes."""
        with paused(self.node):
            self.leave(self.waiting[::2])
            yield
            self.leave(self.waiting[1::2])


def thread_states(node):
    threads = Path(f"/proc/{node.process.pid}/task").glob("*/stat")
    return {stat.read_text().rpartition(") ")[2][0] for stat in threads}


@contextmanager
def paused(node):
    node.pause()
    try:
        wait_until("the node has stopped", lambda: thread_states(node) <= {"T", "Z"})
        yield
    finally:
        node.resume()


def wait_while_alive(node, what, condition):
    def holds():
        assert node.is_running(), node.said()[-6000:]
        return condition()

    wait_until(what, holds)


def is_refused(node, files):
    try:
        with Client(node.client_port, tls=client_context(files)) as client:
            client.list()
    except (Refused, ssl.SSLError) as error:
        return "revoked" in str(error).lower()
    return False


def call(node, kind, **fields):
    """Repeats the request until it succeeds, because the leader can change on a slow machine."""

    def succeeds():
        with node.client() as client:
            return client.call(kind, **fields) is not None

    wait_while_alive(node, f"{kind} succeeds", succeeds)


def wait_until_stored(node, before):
    """Waits until the node has synced an entry that the status `before` lacks, or the leadership has
    changed."""

    def has_moved_on():
        now = node.status()
        return now.last_index > before.last_index or (now.leader, now.term) != (before.name, before.term)

    wait_while_alive(node, "it has the entry", has_moved_on)
    wait_while_alive(node, "it is idle", lambda: thread_states(node) == {"S"})


def revoke_in_the_cluster(secured, visitors, files):
    """Revokes the user. The follower's reply that commits the revocation reaches the node together with the
    clients' disconnections."""
    node, revocation = visitors.node, {"user": files.name, "revoke_until": 1}
    [other] = set(secured.cluster.nodes) - {node}
    with node.client() as client, paused(other):
        before = node.status()
        client.send("update_certificates", **revocation)
        wait_until_stored(node, before)
        with visitors.leaving():
            other.resume()
            wait_until_stored(other, before)
    call(node, "update_certificates", **revocation)
    wait_while_alive(node, "the user is refused", lambda: is_refused(node, files))


def reload_with_a_crl(secured, visitors, files):
    shutil.copy(secured.authority.revoke(files / "tls.crt"), secured.files(visitors.node) / "ca.crl")
    with visitors.leaving():
        visitors.node.send_signal(SIGHUP)
    wait_while_alive(visitors.node, "the user is refused", lambda: is_refused(visitors.node, files))


def restart(secured, visitors, files):
    with visitors.leaving():
        visitors.node.send_signal(SIGTERM)
    visitors.node.wait_for_clean_exit()
    visitors.node.start()


def lose_the_other_node(secured, visitors, files):
    [other] = set(secured.cluster.nodes) - {visitors.node}
    with visitors.leaving():
        other.kill()
    other.start()


def start_two_nodes(secured):
    make_node = secured.make_node

    def make_node_with_all_ports(**options):
        node = make_node(**options)
        node.etcd_port, node.metrics_port = listen(node, "ListenEtcd"), listen(node)
        return node

    secured.make_node = make_node_with_all_ports
    secured.start(2)


@pytest.mark.parametrize("rounds", [2, pytest.param(20, marks=pytest.mark.long)])
def test_nodes_survive_clients_that_leave_during_revocations_reloads_and_restarts(secured, directory, rounds):
    cluster, choices = secured.cluster, random.Random(rounds)
    start_two_nodes(secured)
    events = [revoke_in_the_cluster, reload_with_a_crl, revoke_in_the_cluster, restart, lose_the_other_node]
    for number, event in enumerate(events * rounds):
        files = directory / f"user{number}"
        secured.authority.sign_renewable(files, files.name, "clientAuth", -60, 86400)
        node = cluster.leader() if event is revoke_in_the_cluster or number % 2 else cluster.followers()[0]
        call(node, "set_user", user={"name": files.name})
        wait_until("it is on the bus", lambda: f"org.raftkv1.{node.name}" in node.bus.busctl("list").stdout)
        with Visitors(node, files, choices) as visitors:
            event(secured, visitors, files)
            for each in cluster.nodes:
                call(each, "put", key=KEY, value=b"for the remaining watches")
