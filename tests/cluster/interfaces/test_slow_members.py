"""While any address answers promptly, a client leaves one that grows slow or freezes. The client is given
only a proxy, and learns the node's own address from the list of members."""

import ctypes
import itertools
import re
import signal
import socket
import struct
import time
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path

import pytest

from lib import python_package
from lib.cluster import RAFTKVCTL, free_port
from lib.fake_node import FakeNode
from lib.lines import MBIT, Line, Quality
from lib.locks import Program
from lib.protocol import raftkv
from lib.proxy import Proxy
from lib.waiting import LIMIT, SANITIZED, wait_until

pytestmark = pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")

LEADER_CHECK = raftkv.Request(verify_leader={}).SerializeToString()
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


@pytest.mark.parametrize("step", [0.15, 2.5], ids=["gradually", "at-once"])
def test_a_client_leaves_a_member_that_grows_slow(make_cluster, step):
    """If the node stalls during the first read, the client leaves too early, and the test starts again."""
    [node] = make_cluster(1).nodes

    def stays_and_then_leaves():
        with (line := Line()).leading_out(node.client_port) as proxy:
            with python_package.program(READER % 60, proxy.address) as reader:

                def has_left():
                    line.set(Quality(min(line.quality.round_trip + step, 2.5)))
                    before = line.carried["out"]
                    read(reader)
                    return line.carried["out"] == before

                read(reader)
                return proxy.sockets and wait_until("the client has left the slow line", has_left)

    assert any(stays_and_then_leaves() for _ in range(3))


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
@pytest.mark.parametrize("round_trips", [[1.7], [1, 2, 1.3, 2.4]], ids=["steady", "varying"])
def test_a_client_stops_searching_when_all_lines_are_slow(make_cluster, round_trips):
    """The handshakes of many clients that keep searching would fill a narrow line."""
    line, port, lengths = Line(), free_port(), itertools.cycle(round_trips)
    [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
    with line.leading_out(node.client_port, listen=("127.0.0.1", port)) as member:
        with line.leading_out(node.client_port) as given:
            with python_package.program(READER % 60, given.address) as reader:

                def reads_without_dialling():
                    before = given.connections + member.connections
                    for _ in range(24):
                        line.set(Quality(next(lengths)))
                        read(reader)
                    return given.connections + member.connections == before

                read(reader)
                assert any(reads_without_dialling() for _ in range(3))


def read_while_the_line_grows(reader, line, *round_trips):
    for round_trip in round_trips:
        line.set(Quality(round_trip))
        read(reader)


def test_a_line_that_has_grown_slow_carries_no_further_leader_checks(make_cluster):
    """They would lengthen the queue of a line that is slow because it is full."""
    passed = []
    line, [node] = Line(), make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"]).nodes
    with line.leading_out(node.client_port) as given:
        given.on_passed = passed.append
        with python_package.program(READER % 60, given.address) as reader:

            def has_checked(*round_trips):
                passed.clear()
                read_while_the_line_grows(reader, line, *round_trips)
                return any(data.endswith(LEADER_CHECK) for data in passed)

            assert has_checked(0, 0.8, 0.8, 0.8)
            assert not all(has_checked(0.8, 0.8) for _ in range(3))


TO_A_SATELLITE = 0, 0.8, 0.8, 0.8, 0.8, 1.7, 1.7, 1.7  # round trips
BEYOND_THE_GUIDE = *TO_A_SATELLITE, 2.4  # the last read measures the line, so the next one may be too slow


def connections_while_the_line_grows(make_cluster, settings, *round_trips):
    """Returns how many the proxy has accepted, and whether the client still uses it."""
    line, [node] = Line(), make_cluster(1, settings).nodes
    with node.client() as client:
        client.put(b"key", b"done")
    with line.leading_out(node.client_port) as proxy:
        with python_package.program(READER % 60, proxy.address) as reader:
            read_while_the_line_grows(reader, line, *round_trips)
            before = line.carried["out"]
            read(reader)
            return proxy.connections, line.carried["out"] > before


@pytest.mark.long
@pytest.mark.parametrize("then", [(), (2.4, 1.7)], ids=["steady", "one-late-answer"])
def test_a_client_stays_on_the_slowest_line_of_the_guide(make_cluster, then):
    """The faster member could be behind. If the member has frozen, a comparison could delay the failover."""
    results = (connections_while_the_line_grows(make_cluster, [], *TO_A_SATELLITE, *then) for _ in range(5))
    assert (1, True) in results


@pytest.mark.long
def test_a_client_whose_line_grows_slow_dials_a_balancer_once(make_cluster):
    unreachable, round_trips = [f"AdvertiseClients=127.0.0.1:{free_port()}"], (*BEYOND_THE_GUIDE, 2.8, 2.8)
    results = (connections_while_the_line_grows(make_cluster, unreachable, *round_trips) for _ in range(3))
    assert (2, True) in results


@pytest.mark.long
def test_a_comparison_without_a_winner_sends_the_member_nothing(make_cluster):
    """Any further request can delay the failover from a member that freezes just then."""

    def has_checked():
        line, [node] = Line(), make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"]).nodes
        with line.leading_out(node.client_port) as given:
            with python_package.program(READER % 60, given.address) as reader:
                read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE)
                passed = []
                given.on_passed, given.swallows = passed.append, 100
                read_while_the_line_grows(reader, line, 3.4, 3.4)
                return given.swallows == 100 or LEADER_CHECK in b"".join(passed)

    assert not all(has_checked() for _ in range(3))


class NodeWithSlowRequests(FakeNode):
    def _reaction(self, request):
        if request.HasField("verify_leader"):
            return self._frame(raftkv.Response(id=request.id, verify_leader={}))
        answer = raftkv.Response(id=request.id, get={"item": {"value": b"done"}})
        return b"" if self.behaviour == "busy" else self._frame(answer)


def has_read(node):
    return any(request.HasField("get") for request in node.requests)


def test_a_slow_request_after_slow_answers_does_not_move_the_client():
    """A move would start the request again."""

    def stays():
        with closing(NodeWithSlowRequests("idle")) as node, closing(NodeWithSlowRequests("idle")) as other:
            with (line := Line()).leading_out(node.listener.getsockname()[1]) as given:
                with python_package.program(READER % 600, f"{given.address},{other.address}") as reader:
                    read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE)
                    line.set(Quality())
                    node.behaviour, enough = "busy", len(node.requests) + 8
                    start_read(reader)
                    wait_until("it keeps checking", lambda: len(node.requests) > enough or has_read(other))
                    return other.requests and not has_read(other)

    assert any(stays() for _ in range(3))


READER_THAT_GIVES_UP = """
    import contextlib, sys
    store = raftkv.Client(timeout=7)
    while sys.stdin.readline():
        with contextlib.suppress(raftkv.Error):
            store.get("key")
        print("done")
"""


@pytest.mark.long
def test_a_member_that_has_been_prompt_in_a_comparison_is_left_when_it_grows_slow():
    def stays_and_then_moves():
        with closing(NodeWithSlowRequests("idle")) as node, closing(NodeWithSlowRequests("idle")) as other:
            with (line := Line()).leading_out(node.listener.getsockname()[1]) as given:
                endpoints = f"{given.address},{other.address}"
                with python_package.program(READER_THAT_GIVES_UP, endpoints) as reader:
                    read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE)
                    node.behaviour = "busy"
                    read_while_the_line_grows(reader, line, 0)
                    has_stayed, node.behaviour = other.requests and not has_read(other), "idle"
                    read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE, 3.6, 3.6)
                    return has_stayed and has_read(other)

    assert any(stays_and_then_moves() for _ in range(3))


@pytest.mark.long
def test_a_slow_dial_gets_no_handshake_until_the_member_has_failed(make_cluster):
    """A full queue drops the first two SYNs, so the dial takes at least two seconds."""

    def bytes_after_a_slow_dial():
        with socket.create_server(("127.0.0.1", 0), backlog=0) as other, ExitStack() as stack:
            other.settimeout(LIMIT)
            line, port = Line(), other.getsockname()[1]
            [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
            stack.enter_context(socket.create_connection(other.getsockname()))
            given = stack.enter_context(line.leading_out(node.client_port))
            reader = stack.enter_context(python_package.program(READER % 60, given.address))
            read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE)
            given.passes.clear()
            start_read(reader)
            repeated_syn = re.compile(rf":{port:04X} 02 \S+ \S+ 0*[1-9]")
            wait_until("it dials", lambda: repeated_syn.search(Path("/proc/net/tcp").read_text()))
            _, slow, later = (stack.enter_context(other.accept()[0]) for _ in range(3))
            assert later.recv(1)
            return slow.recv(1)

    assert not all(bytes_after_a_slow_dial() for _ in range(3))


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


READER_WITH_A_PASSWORD = (READER % 60).replace("Client(", "Client(user='alice', password='secret', ")


class NodeWithPasswords(NodeWithSlowRequests):
    def _reaction(self, request):
        if request.HasField("verify_leader") and self.behaviour == "hides-its-leader":
            error = {"code": raftkv.ERROR_CODE_UNAUTHENTICATED}
            return self._frame(raftkv.Response(id=request.id, error=error))
        if self.behaviour == "no-leader":
            return self._frame(self._answer(request))
        if request.HasField("authenticate"):
            return self._frame(raftkv.Response(id=request.id, authenticate={}))
        return super()._reaction(request)


@pytest.mark.long
@pytest.mark.parametrize("obstacle", [None, "plain-password", "hides-its-leader"])
def test_a_client_stays_if_the_faster_member_may_not_serve_it(obstacle):
    """By default, only the local node accepts a password without TLS. With EtcdAccessRules=, a node
    answers a leader check with Unauthenticated even if it has no leader."""
    text = READER_WITH_A_PASSWORD if obstacle == "plain-password" else READER % 60

    def moves():
        with ExitStack() as stack:
            node, other = (stack.enter_context(closing(NodeWithPasswords(way))) for way in ("idle", obstacle))
            given = stack.enter_context((line := Line()).leading_out(node.listener.getsockname()[1]))
            reader = stack.enter_context(python_package.program(text, f"{given.address},{other.address}"))
            read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE, 3.6, 3.6)
            assert other.requests
            return has_read(other)

    assert any(moves() == (obstacle is None) for _ in range(3))


@pytest.mark.long
def test_a_client_that_has_tried_the_others_still_prefers_them_to_a_member_without_a_leader():
    """On a slow line, a return to that member takes long enough to lose a lock."""

    def dials_its_member_again():
        with ExitStack() as stack:
            node, other = (stack.enter_context(closing(NodeWithPasswords("idle"))) for _ in range(2))
            given = stack.enter_context((line := Line()).leading_out(node.listener.getsockname()[1]))
            endpoints = f"{given.address},{other.address}"
            reader = stack.enter_context(python_package.program(READER_WITH_A_PASSWORD, endpoints))
            read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE, 3.6, 3.6)
            assert other.requests
            node.behaviour, before = "no-leader", given.connections
            read(reader)
            return given.connections > before

    assert not all(dials_its_member_again() for _ in range(3))


@pytest.mark.long
def test_a_client_does_not_fall_back_on_a_slow_member_without_a_leader():
    """That would end the search, although the faster member may be back in a moment."""

    def only_asks_for_the_leader():
        with ExitStack() as stack:
            node, other = (stack.enter_context(closing(NodeWithPasswords("idle"))) for _ in range(2))
            given = stack.enter_context((line := Line()).leading_out(node.listener.getsockname()[1]))
            fast = stack.enter_context(Proxy(other.listener.getsockname()[1]))
            endpoints = f"{given.address},{fast.address}"
            reader = stack.enter_context(python_package.program(READER % 600, endpoints))
            read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE, 3.6, 3.6, 0.5)
            if not given.sockets or not has_read(other):
                return False
            node.behaviour, node.requests, given.swallows, fast.swallows = "no-leader", [], 1000, 1000
            fast.cut()
            start_read(reader)
            wait_until("it keeps asking", lambda: len(node.requests) > 5 or has_read(node))
            return not has_read(node)

    assert any(only_asks_for_the_leader() for _ in range(3))


UPLOADER = """
    import sys
    store = raftkv.Client(timeout=60)
    store.put("key", "done")
    while sys.stdin.readline() == "\\n":
        print(store.get("key"))
    store.put("large", "x" * 1_000_000)
    print("done")
"""


@pytest.mark.long
def test_a_gap_in_a_large_request_does_not_move_the_client(make_cluster):
    """A move would send the request again from its start."""

    def bytes_to_the_other():
        line, fast, port = Line(), Line(), free_port()
        [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
        with ExitStack() as stack:
            other = stack.enter_context(fast.leading_out(node.client_port, listen=("127.0.0.1", port)))
            given = stack.enter_context(line.leading_out(node.client_port))
            program = stack.enter_context(python_package.program(UPLOADER, given.address))
            read_while_the_line_grows(program, line, *BEYOND_THE_GUIDE)
            line.set(Quality(1.7, MBIT / 10))
            given.passes.clear()
            print("upload", file=program.stdin, flush=True)
            wait_until("it has tried the other", lambda: fast.carried["in"])
            line.set(Quality())
            given.passes.set()
            assert program.stdout.readline() == "done\n" and other.connections
            return fast.carried["out"]

    assert any(bytes_to_the_other() < 1000 for _ in range(3))


@contextmanager
def dropping_packets(one):
    """The kernel acknowledges nothing that arrives at this socket meanwhile."""
    attach_filter, detach_filter, return_constant = 26, 27, 6
    program = ctypes.create_string_buffer(struct.pack("HBBI", return_constant, 0, 0, 0))
    one.setsockopt(socket.SOL_SOCKET, attach_filter, struct.pack("HP", 1, ctypes.addressof(program)))
    yield
    one.setsockopt(socket.SOL_SOCKET, detach_filter, 0)


@pytest.mark.long
def test_a_comparison_does_not_give_a_frozen_member_a_second_leader_check(make_cluster):
    """The request is acknowledged by TCP after the comparison has started, but before a check is due."""

    def checks_until_it_searches():
        line, [node] = Line(), make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"]).nodes
        with line.leading_out(node.client_port) as given:
            with python_package.program(READER % 60, given.address) as reader:
                read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE)
                node.pause()
                passed = []
                given.on_passed, given.swallows = passed.append, 100
                with dropping_packets(given.sockets[0]):
                    start_read(reader)
                    wait_until("the comparison has started", lambda: given.swallows < 100)
                wait_until("it dials again after the comparison", lambda: given.swallows < 99)
                node.resume()
                return b"".join(passed).count(LEADER_CHECK)

    assert any(checks_until_it_searches() == 1 for _ in range(3))


@pytest.mark.long
@pytest.mark.parametrize("fault", ["freezes", "closes"])
def test_the_winner_of_a_comparison_takes_over_as_soon_as_the_member_has_failed(make_cluster, fault):
    """The winner's first answer takes 4 s, so a member that is only slow would get 8.4 s to beat it."""

    def seconds_after_the_win():
        line, other, port, passed = Line(), Line(Quality(2)), free_port(), []
        [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
        with ExitStack() as stack:
            stack.enter_context(other.leading_out(node.client_port, listen=("127.0.0.1", port)))
            member = stack.enter_context(Proxy(node.client_port))
            given = stack.enter_context(line.leading_out(member.listener.getsockname()[1]))
            reader = stack.enter_context(python_package.program(READER % 60, given.address))
            read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE)
            member.passes.clear()
            line.set(Quality())
            given.on_passed, given.swallows = passed.append, 100
            start_read(reader)
            wait_until("the win adds a second check", lambda: b"".join(passed).count(LEADER_CHECK) > 1)
            won = time.monotonic()
            other.set(Quality())
            if fault == "closes":
                given.cut()
            assert reader.stdout.readline() == "done\n"
            return time.monotonic() - won

    assert any(seconds_after_the_win() < 6.5 for _ in range(3))


def unacknowledged_bytes(port):
    sizes = re.findall(rf":{port:04X} 01 (\w+):", Path("/proc/net/tcp").read_text())
    return sum(int(size, 16) for size in sizes)


@pytest.mark.long
def test_the_leader_check_of_a_comparison_does_not_delay_the_failover_if_the_winner_fails(make_cluster):
    """TCP acknowledges that check only after the regular one has started. That is no sign of progress."""

    def checks_until_it_searches():
        line, port, passed = Line(), free_port(), []
        [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
        with ExitStack() as stack:
            winner = Line(Quality(0.9)).leading_out(node.client_port, listen=("127.0.0.1", port))
            stack.enter_context(winner)
            member = stack.enter_context(Proxy(node.client_port))
            given = stack.enter_context(line.leading_out(member.listener.getsockname()[1]))
            reader = stack.enter_context(python_package.program(READER % 60, given.address))
            read_while_the_line_grows(reader, line, *BEYOND_THE_GUIDE)
            member.passes.clear()
            line.set(Quality())
            given.on_passed, given.swallows = passed.append, 100
            backlog = partial(unacknowledged_bytes, given.listener.getsockname()[1])
            start_read(reader)
            wait_until("the comparison has started", lambda: winner.connections and given.swallows < 100)
            with dropping_packets(given.sockets[0]):
                wait_until("the member gets the check of the comparison", backlog)
                first, winner.swallows = backlog(), 100
                winner.cut()
                wait_until("it gets the regular check", lambda: backlog() > first)
            wait_until("it keeps dialling", lambda: given.swallows < 98)
            return b"".join(passed).count(LEADER_CHECK)

    assert any(checks_until_it_searches() == 3 for _ in range(3))  # the third is the connection's new trial


TRANSFERRER = """
    import sys
    store = raftkv.Client(timeout=60)
    store.put("key", "done")
    store.put("large", "x" * 40_000)
    while sys.stdin.readline() == "\\n":
        print(store.get("key"))
    store.%s
    print("done")
"""


@pytest.mark.long
@pytest.mark.parametrize("call", ['get("large")', 'put("large", "x" * 40_000)'], ids=["response", "request"])
def test_a_transfer_that_shows_progress_during_a_comparison_does_not_move_the_client(make_cluster, call):
    """A move would repeat the transfer. The request fits into the socket, so only receipts show that."""

    def bytes_through_the_other():
        line, fast, port = Line(), Line(Quality(0.6)), free_port()
        [node] = make_cluster(1, [f"AdvertiseClients=127.0.0.1:{port}"]).nodes
        with ExitStack() as stack:
            other = stack.enter_context(fast.leading_out(node.client_port, listen=("127.0.0.1", port)))
            given = stack.enter_context(line.leading_out(node.client_port))
            program = stack.enter_context(python_package.program(TRANSFERRER % call, given.address))
            read_while_the_line_grows(program, line, *TO_A_SATELLITE)
            line.set(Quality(2.4, 5000))
            read(program)
            given.swallows = 100
            print("transfer", file=program.stdin, flush=True)
            assert program.stdout.readline() == "done\n" and other.connections
            return sum(fast.carried.values())

    assert any(bytes_through_the_other() < 5000 for _ in range(3))
