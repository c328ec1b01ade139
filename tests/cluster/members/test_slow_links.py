"""Real daemons that are far apart, one of them behind a narrow link."""

import math
import os
import queue
import socket
import threading
import time
from contextlib import ExitStack, suppress

from lib.proxy import Proxy
from lib.values import MIB
from lib.waiting import PATIENT, wait_until

DELAY = 0.12  # seconds, each way: an election lasts for several heartbeats
NARROW = 200_000  # bytes a second


class SlowLink(Proxy):
    """Delays all data, and limits each connection to `rate`."""

    rate = math.inf

    def _pump(self, source, sink, events):
        in_flight = queue.SimpleQueue()
        threading.Thread(target=self._deliver, args=[in_flight, sink], daemon=True).start()
        with suppress(OSError):
            while data := source.recv(4096):
                time.sleep(len(data) / self.rate)
                in_flight.put((time.monotonic() + DELAY, data))
        in_flight.put(None)

    def _deliver(self, in_flight, sink):
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for due, data in iter(in_flight.get, None):
                time.sleep(max(due - time.monotonic(), 0))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


def lead(cluster, node):
    def transfer():
        with node.client() as client:
            return client.call("transfer_leadership", name=node.name) is not None

    wait_until(f"{node.name} leads", transfer)


def read(node, key):
    with node.client() as client:
        return client.get(key)


def test_a_follower_that_is_receiving_a_large_value_follows_the_next_leader(make_cluster):
    cluster = make_cluster(0)
    nodes = [cluster.make_node() for _ in range(3)]
    cluster.nodes, cluster.outsiders = nodes, []
    with ExitStack() as stack:
        links = {node: stack.enter_context(SlowLink(node.peer_port)) for node in nodes}
        members = " ".join(f"{node.name}={link.address}" for node, link in links.items())
        for node, link in links.items():
            node.settings = (f"AdvertisePeers={link.address}", f"InitialCluster={members}", *PATIENT)
            node.write_configuration()
        cluster.start_all()
        wait_until("all are voters", lambda: list(cluster.member_roles().values()) == 3 * ["voter"])
        cluster.wait_until_all_have_met()
        leader, (successor, distant) = cluster.leader(), cluster.followers()

        for _ in range(2):
            value = os.urandom(2 * MIB)
            links[distant].rate = NARROW
            cluster.put(leader, b"large", value)
            lead(cluster, successor)
            links[distant].rate = math.inf
            wait_until("it serves the value", lambda: read(distant, b"large") == value)
            cluster.put(distant, b"small", b"value")
            leader, successor = successor, leader
