"""While any address answers promptly, a client does not stay with a slow or frozen one. The client is given
only a proxy, and learns the node's own address from the list of members."""

import math
import signal
import time

import pytest

from lib import python_package
from lib.cluster import RAFTKVCTL, free_port
from lib.lines import MBIT, Line, Quality
from lib.locks import Program
from lib.proxy import Proxy
from lib.waiting import SANITIZED, wait_until

pytestmark = pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")

READER = """
    import sys
    store = raftkv.Client(timeout=%d)
    while sys.stdin.readline():
        print(store.get("key") or "done")
"""


def start_read(reader):
    print(file=reader.stdin, flush=True)


def read(reader):
    start_read(reader)
    assert reader.stdout.readline() == "done\n"


def read_until_it_has_left(reader, proxy, before_each=lambda: None):
    def has_left():
        before_each()
        read(reader)
        return not proxy.sockets

    wait_until("the client has left the slow line", has_left)


@pytest.mark.parametrize("step", [0.15, 2.5], ids=["gradually", "at-once"])
def test_a_client_leaves_a_member_that_grows_slow(make_cluster, step):
    line, [node] = Line(), make_cluster(1).nodes
    with line.leading_out(node.client_port) as proxy:
        with python_package.program(READER % 60, proxy.address) as reader:
            read(reader)
            assert proxy.sockets
            read_until_it_has_left(
                reader, proxy, lambda: line.set(Quality(min(line.quality.round_trip + step, 2.5)))
            )


def test_a_client_leaves_a_member_that_was_slow_before_it_knew_the_others(secured):
    secured.start(1)
    with Line(Quality(2)).leading_out(secured.cluster.nodes[0].client_port) as proxy:
        with python_package.program(READER % 60, proxy.address, RAFTKV_TLS=str(secured.user)) as reader:
            read_until_it_has_left(reader, proxy)


def test_a_client_leaves_a_slow_member_once_another_is_back(make_cluster):
    port = free_port()
    [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
    with Line(Quality(2)).leading_out(node.client_port) as proxy:
        with python_package.program(READER % 60, f"{proxy.address},127.0.0.1:{port}") as reader:
            read(reader)
            read(reader)
            with Proxy(node.client_port, listen=("127.0.0.1", port)):
                read_until_it_has_left(reader, proxy)


BURST = """
    import asyncio
    async def main():
        async with raftkv.AsyncClient(timeout=60) as store:
            await store.put("key", "")
            await asyncio.gather(*(store.put(f"key/{i}", "x" * 1000) for i in range(600)))
    asyncio.run(main())
    print("done")
"""


def test_a_client_stays_with_a_member_that_works_through_its_burst(make_cluster):
    """The leader check waits for seconds behind the requests. A move would send them all again."""
    given, other, port = Line(Quality(0.35, MBIT)), Line(Quality(0.1, MBIT)), free_port()
    [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
    with other.leading_out(node.client_port, listen=("127.0.0.1", port)):
        with given.leading_out(node.client_port) as proxy:
            with python_package.program(BURST, proxy.address) as program:
                assert program.stdout.readline() == "done\n"
    assert other.carried["out"] < 1000


@pytest.mark.long
def test_a_lock_outlives_a_frozen_member_when_all_lines_are_slow(make_cluster, directory):
    """A renewal has 12 s. It needs 9 s, and 14 s if the client first waits out the leader check."""
    [node], line = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"]).nodes, Line(Quality(2))
    with line.leading_out(node.client_port) as one, line.leading_out(node.client_port) as other:
        words = f"--endpoints={one.address},{other.address}", "lock", "job", "--ttl=24", "--"
        with Program(directory, "lock", RAFTKVCTL, *words, "sh", "-c", "echo; exec sleep 600") as holder:
            holder.lines(1)
            used = []
            for proxy in one, other:
                proxy.on_passed = lambda _, proxy=proxy: used.append(proxy)
            wait_until("one member is in use", lambda: len(used) > 12 and len(set(used[-6:])) == 1)
            frozen = used[-1]
            frozen.passes.clear()
            used.clear()
            wait_until("it goes on", lambda: len(used) > 16 or holder.process.poll() is not None)
            assert holder.process.poll() is None, holder.said()


STREAM = """
    import asyncio, sys, time
    async def main():
        async with raftkv.AsyncClient(timeout=60) as store:
            async def read(started):
                await store.get("key")
                print(started)
            await store.get("key")
            reads = []
            while True:
                reads.append(asyncio.create_task(read(time.time())))
                await asyncio.sleep(0.25)
    asyncio.run(main())
"""


@pytest.mark.long
def test_a_busy_client_leaves_a_frozen_member_when_all_lines_are_slow(make_cluster):
    """Answers that were on their way arrive after the leader check has begun, and prove nothing. The move
    needs 8.5 s, and 12.5 s if the client first waits out that check."""
    [node], line = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"]).nodes, Line(Quality(2))
    with line.leading_out(node.client_port) as one, line.leading_out(node.client_port) as other:
        with python_package.program(STREAM, f"{one.address},{other.address}") as reader:
            used = []
            for proxy in one, other:
                proxy.on_passed = lambda _, proxy=proxy: used.append(proxy)
            wait_until("one member is in use", lambda: len(used) > 40 and len(set(used[-20:])) == 1)
            used[-1].passes.clear()
            frozen_at = time.time()
            while float(reader.stdout.readline()) < frozen_at:
                pass
            assert time.time() - frozen_at < 11


@pytest.mark.long
def test_attempts_that_led_nowhere_on_a_slow_line_do_not_delay_a_later_failover(make_cluster):
    line, port = Line(Quality(2)), free_port()
    [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
    with line.leading_out(node.client_port, listen=("127.0.0.1", port)) as member:
        with line.leading_out(node.client_port) as given:
            member.swallows = 100
            with python_package.program(READER % 13, given.address) as reader:
                wait_until("it tries the member", lambda: read(reader) or member.swallows < 100)
                read(reader)
                member.swallows, given.swallows = 0, math.inf
                given.cut()
                read(reader)


@pytest.mark.long
def test_a_client_on_a_slow_line_gets_past_more_dead_connections_than_it_keeps(make_cluster):
    [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"]).nodes
    with Line(Quality(3)).leading_out(node.client_port) as balancer:
        with python_package.program(READER % 90, balancer.address) as reader:
            read(reader)
            balancer.swallows = 10
            balancer.cut()
            read(reader)


def test_the_busy_time_of_a_program_does_not_delay_its_failover(make_cluster):
    [node] = make_cluster(1).nodes
    with Proxy(node.client_port) as proxy, python_package.program(READER % 13, proxy.address) as reader:
        read(reader)
        time.sleep(1)  # after that, the client asks for the members along with its next request
        proxy.allow(0)
        start_read(reader)
        wait_until("the request is sent", lambda: not proxy.passes.is_set(), interval=0.001)
        reader.send_signal(signal.SIGSTOP)
        proxy.allow()
        time.sleep(5)  # the program is busy, and its answers wait
        reader.send_signal(signal.SIGCONT)
        assert reader.stdout.readline() == "done\n"
        proxy.passes.clear()
        read(reader)
