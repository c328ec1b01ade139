"""A client that has left a slow member keeps that connection. It renews its leases there too, and returns
to it if no other member answers first."""

import signal
import struct
from contextlib import ExitStack, contextmanager, suppress
from types import SimpleNamespace

import pytest
from google.protobuf.message import DecodeError

from lib import python_package
from lib.cluster import RAFTKVCTL, free_port
from lib.lines import Line, Quality
from lib.locks import Program
from lib.protocol import raftkv
from lib.waiting import LIMIT, SANITIZED, wait_until

pytestmark = pytest.mark.long


class Renewals:
    """Counts the renewals that a proxy passes on, and keeps all data."""

    def __init__(self, proxy):
        self.count, self.data = 0, b""
        proxy.on_passed = self.note

    def note(self, data):
        self.data += data
        with suppress(DecodeError, struct.error):
            while data:
                end = 4 + struct.unpack(">I", data[:4])[0]
                self.count += bool(raftkv.Request.FromString(data[4:end]).renew_leases.leases)
                data = data[end:]

    def wait_for(self, count, holder):
        enough = self.count + count
        wait_until("it renews", lambda: self.count >= enough or holder.poll() is not None)
        assert holder.poll() is None


@contextmanager
def two_ways(node, port):
    """The client is given the way that will grow slow, and learns the fast one from the members."""
    with (line := Line()).leading_out(node.client_port) as slow:
        with (fast_line := Line()).leading_out(node.client_port, listen=("127.0.0.1", port)) as fast:
            yield SimpleNamespace(
                node=node, line=line, slow=slow, at_slow=Renewals(slow),
                fast_line=fast_line, fast=fast, at_fast=Renewals(fast),
            )  # fmt: skip


def moves_by_comparison(ways, holder):
    """If the machine stalls, the client fails over before the line is slow enough for a comparison."""
    round_trip = 0
    while ways.at_fast.count == 0:
        assert holder.poll() is None
        round_trip = min(round_trip + 0.3, 2.7)
        ways.line.set(Quality(round_trip))
        before = ways.at_slow.count
        wait_until("it renews", lambda: ways.at_slow.count > before or ways.at_fast.count or holder.poll())
    return round_trip > 2


@pytest.fixture
def moved(make_cluster):
    """Returns a function. It starts a holder, and returns it and its ways once it has left the slow one."""
    with ExitStack() as stack:

        def move(start):
            for _ in range(3):
                port = free_port()
                [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
                ways = stack.enter_context(two_ways(node, port))
                holder = start(stack, ways.slow.address)
                if moves_by_comparison(ways, holder):
                    return holder, ways
            pytest.fail("the client always left too early")

        yield move


@pytest.fixture
def command(directory):
    def start(stack, address):
        words = f"--endpoints={address}", "lock", "job", "--", "sh", "-c", "echo; exec sleep 600"
        holder = stack.enter_context(Program(directory, "lock", RAFTKVCTL, *words))
        holder.lines(1)
        return holder.process

    return start


def lose_the_fast_way(ways, fault):
    """No new connection gets through either."""
    ways.slow.swallows = ways.fast.swallows = 1000
    if fault == "hangs":
        ways.fast.passes.clear()
    elif fault == "closes":
        ways.fast.cut()
    else:
        ways.fast_line.set(Quality(0.2, gap=7), first_gap=0)


@pytest.mark.parametrize("fault", ["hangs", "closes", "gaps"])
def test_a_lock_outlasts_a_fault_of_the_faster_member(moved, command, fault):
    """Eight renewals take longer than the TTL."""
    holder, ways = moved(command)
    lose_the_fast_way(ways, fault)
    ways.at_slow.wait_for(8, holder)


def test_a_client_stays_on_the_old_connection_long_enough_to_be_served(moved, command):
    """The faster member may pass its trial, but refuse the watch that reports a broken lock."""

    def dials_during_three_renewals():
        holder, ways = moved(command)
        ways.at_slow.wait_for(2, holder)
        ways.at_slow.data = b""
        lose_the_fast_way(ways, "closes")
        wait_until("it watches its key over the old connection", lambda: b"locks/job" in ways.at_slow.data)
        before = ways.fast.swallows
        ways.at_slow.wait_for(3, holder)
        return before - ways.fast.swallows

    assert any(dials_during_three_renewals() == 0 for _ in range(2))


def test_a_client_leaves_the_old_connection_again_when_the_faster_member_returns(moved, command):
    holder, ways = moved(command)
    lose_the_fast_way(ways, "closes")
    ways.at_slow.wait_for(10, holder)
    ways.fast.swallows, before = 0, ways.at_fast.count
    wait_until("it renews at the faster member", lambda: ways.at_fast.count > before + 2)


def test_a_second_move_keeps_the_first_connection(moved, command):
    port = free_port()
    holder, ways = moved(lambda stack, address: command(stack, f"{address},127.0.0.1:{port}"))
    with Line().leading_out(ways.node.client_port, listen=("127.0.0.1", port)) as third:
        onward = SimpleNamespace(line=ways.fast_line, at_slow=ways.at_fast, at_fast=Renewals(third))
        moves_by_comparison(onward, holder)
        ways.slow.swallows = ways.fast.swallows = 1000
        ways.fast.cut()
    ways.at_slow.wait_for(8, holder)


@pytest.mark.parametrize("fault", ["hangs", "closes"])
def test_a_lock_outlasts_a_fault_of_the_slow_member(moved, command, fault):
    holder, ways = moved(command)
    if fault == "hangs":
        ways.slow.passes.clear()
    else:
        ways.slow.cut()
    ways.at_fast.wait_for(16, holder)
    holder.send_signal(signal.SIGTERM)
    assert holder.wait(LIMIT) == 128 + signal.SIGTERM


def test_a_slow_member_that_recovers_gets_no_more_renewals_than_the_other(moved, command):
    holder, ways = moved(command)
    ways.line.set(Quality())
    ways.at_fast.wait_for(3, holder)
    before = ways.at_slow.count
    ways.at_fast.wait_for(5, holder)
    assert ways.at_slow.count - before < 10


@pytest.mark.parametrize("loss", ["lease", "key"])
@pytest.mark.parametrize("fault", ["hangs", "closes"])
def test_a_holder_with_only_the_old_connection_learns_of_its_loss(moved, command, fault, loss):
    holder, ways = moved(command)
    lose_the_fast_way(ways, fault)
    with ways.node.client() as client:
        [item] = client.list(b"").items
        if loss == "lease":
            client.call("revoke_lease", lease=item.lease)
        else:
            client.delete(item.key)
    wait_until("the holder has given up", lambda: holder.poll() is not None)


HOLDER_WITH_A_WATCH = """
    import sys
    store = raftkv.Client(timeout=60)
    with store.watch("news") as watch:
        with store.lock("job", ttl=12):
            print("held")
            next(iter(watch))
    print("released")
    while sys.stdin.readline():
        print(store.get("news"))
"""


@pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")
@pytest.mark.parametrize("fault", ["hangs", "closes"])
def test_the_slow_member_serves_a_client_only_when_no_other_does(moved, fault):
    def start(stack, address):
        program = stack.enter_context(python_package.program(HOLDER_WITH_A_WATCH, address))
        assert program.stdout.readline() == "held\n"
        return program

    def read():
        print(file=holder.stdin, flush=True)
        assert holder.stdout.readline() == "the news\n"

    holder, ways = moved(start)
    ways.at_slow.wait_for(3, holder)
    with ways.node.client() as client:
        client.put(b"news", b"the news")
    assert holder.stdout.readline() == "released\n"
    ways.fast.cut()
    read()
    assert b"the news" in ways.at_fast.data and b"the news" not in ways.at_slow.data
    lose_the_fast_way(ways, fault)
    read()
