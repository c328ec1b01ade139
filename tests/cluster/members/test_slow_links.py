"""Real daemons that are far apart, one of them behind a narrow link."""

import math
import os
import queue
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest

from lib.damage import FINISHED, lose_keys, lose_log, wait_until_flushed
from lib.lines import SATELLITE, Line, Quality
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


class BreakingLink(Proxy):
    """Breaks each connection before it has carried 1 MiB."""

    def _pump(self, source, sink, events):
        left = 900_000
        with suppress(OSError):
            while left > 0 and (data := source.recv(min(left, 1 << 16))):
                sink.sendall(data)
                left -= len(data)
        self._end(source, sink)


def has(node, key, value):
    with node.client() as client:
        return any(item.value == value for item in client.each_item(key, stale=True))


@pytest.mark.parametrize("source", ["log", "snapshot"])
def test_values_of_4_mib_cross_a_link_that_keeps_breaking(make_cluster, source):
    cluster = make_cluster(1, ["[Raft]", "TrailingEntries=1"] if source == "snapshot" else [])
    leader, distant = cluster.nodes[0], cluster.make_node()
    values = {b"large/%d" % number: os.urandom(4 * MIB) for number in range(3 if source == "snapshot" else 1)}
    for key, value in values.items():
        cluster.put(leader, key, value)
    if source == "snapshot":
        cluster.put(leader, b"small", b"value")
        wait_until("the log is cut", lambda: wait_until_flushed(leader) or leader.status().first_index > 1)
    with BreakingLink(distant.peer_port) as link:
        distant.settings = (f"AdvertisePeers={link.address}",)
        distant.write_configuration()
        distant.start()
        cluster.change("add_nonvoter", name=distant.name, peer_address=link.address)
        for key, value in values.items():
            wait_until(f"{key} has arrived", lambda key=key, value=value: has(distant, key, value))
    assert ("Sending the state" in leader.said()) == (source == "snapshot")


@pytest.mark.long
def test_a_member_behind_a_satellite_joins_is_repaired_and_learns_of_its_removal(secured):
    """With TLS, each question of one node to the other takes three round trips."""
    cluster, line = secured.cluster, Line(SATELLITE)
    near, far = secured.make_node(bootstrap=True), secured.make_node()
    with line.leading_out(near.peer_port) as to_near, line.leading_in(far.peer_port) as to_far:
        near.settings = (f"AdvertisePeers={to_near.address}", "AllowJoin=nonvoter")
        far.settings = (f"AdvertisePeers={to_far.address}", f"Join={to_near.address}")
        for node in near, far:
            node.write_configuration()
            node.start()
        cluster.nodes, cluster.outsiders = [near], [far]
        cluster.put(near, b"key", b"value")
        wait_until("it has joined", lambda: has(far, b"key", b"value"))

        for count, lose in enumerate([lose_keys, lose_log], 1):
            wait_until_flushed(far)
            far.stop()
            lose(far)
            far.launch()
            wait_until("it is repaired", lambda count=count: far.said().count(FINISHED) == count)
            wait_until("it has the key", lambda: has(far, b"key", b"value"))

        far.stop()
        cluster.change("remove_server", through=near, name=far.name)
        near.stop()  # so that it sends no more removal notices
        near.start()
        far.launch()
        far.wait_until_it_has_left()


def test_a_distant_member_awaits_the_answer_of_a_leader_that_has_handed_over(make_cluster):
    cluster, line = make_cluster(2), Line()
    far = cluster.make_node()

    def put():
        with far.client() as client:
            client.put(b"key", b"value")

    with line.leading_in(far.peer_port) as to_far, ThreadPoolExecutor(8) as pool:
        far.settings = (f"AdvertisePeers={to_far.address}",)
        far.write_configuration()
        far.start()
        cluster.change("add_nonvoter", name=far.name, peer_address=to_far.address)
        wait_until("it serves", lambda: put() is None)
        line.set(Quality(2 * SATELLITE.round_trip))  # only the messages to the far member cross the line
        put()
        put()
        lead(cluster, cluster.followers()[0])
        puts = []
        for _ in range(8):  # spread over the time that the news of the new leader is on its way
            puts.append(pool.submit(put))
            time.sleep(SATELLITE.round_trip / 8)
        assert [each.exception() for each in puts] == 8 * [None]


def test_the_status_learns_to_wait_for_a_distant_member(make_cluster):
    cluster, line = make_cluster(1), Line()
    near, far = cluster.nodes[0], cluster.make_node()

    def all_answer():
        with near.client() as client:
            return [member.answers for member in client.status(cluster=True).members] == 2 * [True]

    with line.leading_in(far.peer_port) as to_far:
        far.settings = (f"AdvertisePeers={to_far.address}",)
        far.write_configuration()
        far.start()
        cluster.change("add_nonvoter", name=far.name, peer_address=to_far.address)
        wait_until("all answer", all_answer)
        line.set(Quality(2 * 2.2))  # only the messages to the far member cross the line
        wait_until("all answer over the slow line", all_answer)
