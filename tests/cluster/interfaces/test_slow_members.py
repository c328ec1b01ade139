"""Slow members on real sockets. The simulator of libraftkv has the many other cases."""

import signal
import socket
import time
from contextlib import ExitStack, suppress

import pytest

from lib import python_package
from lib.cluster import RAFTKVCTL, free_port
from lib.ctl import ctl
from lib.lines import MBIT, Line, Quality
from lib.locks import Program
from lib.proxy import Proxy
from lib.waiting import LIMIT, SANITIZED, wait_until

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

    def bytes_to_the_other():
        given, other, port = Line(Quality(0.35, MBIT)), Line(Quality(0.1, MBIT)), free_port()
        [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
        with other.leading_out(node.client_port, listen=("127.0.0.1", port)):
            with given.leading_out(node.client_port) as proxy:
                with python_package.program(BURST, proxy.address) as program:
                    assert program.stdout.readline() == "done\n"
        return other.carried["out"]

    assert any(bytes_to_the_other() < 1000 for _ in range(3))


@pytest.mark.long
def test_a_lock_stays_held_when_all_lines_grow_slow(make_cluster, directory):
    """The renewals must go on while the client tries the other member."""
    line, port = Line(), free_port()
    [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
    with line.leading_out(node.client_port, listen=("127.0.0.1", port)) as member:
        with line.leading_out(node.client_port) as given:
            words = f"--endpoints={given.address}", "lock", "job", "--", "sh", "-c", "echo; exec sleep 600"
            with Program(directory, "lock", RAFTKVCTL, *words) as holder:
                holder.lines(1)
                passed = []
                given.on_passed = member.on_passed = passed.append
                for round_trip, count in (0.6, 8), (1.2, 16), (2.8, 48):
                    line.set(Quality(round_trip))
                    passed.clear()
                    wait_until("it renews", lambda: len(passed) > count or holder.process.poll() is not None)
                assert holder.process.poll() is None, holder.said()


@pytest.mark.long
def test_a_client_on_a_slow_line_gets_past_more_dead_connections_than_it_keeps(make_cluster):
    [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"]).nodes
    with Line(Quality(3)).leading_out(node.client_port) as balancer:
        with python_package.program(READER % 90, balancer.address) as reader:
            read(reader)
            balancer.swallows = 13
            balancer.cut()
            read(reader)


@pytest.mark.long
def test_the_seven_oldest_attempts_keep_their_places_in_a_queue(directory):
    def is_open(attempt):
        with suppress(BlockingIOError):
            while attempt.recv(4096, socket.MSG_DONTWAIT):
                pass
            return False
        return True

    with socket.create_server(("127.0.0.1", 0)) as balancer, ExitStack() as stack:
        balancer.settimeout(LIMIT)
        endpoints = f"--endpoints=127.0.0.1:{balancer.getsockname()[1]},127.0.0.1:{free_port()}"
        with Program(directory, "lock", RAFTKVCTL, endpoints, "lock", "job", "--retry", "--", "true"):
            attempts = [stack.enter_context(balancer.accept()[0]) for _ in range(13)]
            assert all(map(is_open, attempts[:7]))
            wait_until("it keeps only eleven", lambda: sum(map(is_open, attempts)) <= 11)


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


def test_a_lock_stays_held_beside_a_member_that_grows_slow(make_cluster, directory):
    """The client is given only the slow line, and learns the node's own address."""
    line, [node] = Line(), make_cluster(1).nodes
    with line.leading_out(node.client_port) as given:
        words = f"--endpoints={given.address}", "lock", "job", "--", "sh", "-c", "echo; exec sleep 600"
        with Program(directory, "lock", RAFTKVCTL, *words) as holder:
            holder.lines(1)
            for round_trip in 0.6, 1.2, 2.4, 4:
                line.set(Quality(round_trip))
                assert ctl(node, "lock", "job", "--timeout=6", "--", "true").returncode == 5, holder.said()
            assert holder.process.poll() is None, holder.said()
