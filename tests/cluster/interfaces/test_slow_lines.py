"""A client does not take a slow line for a dead node, and names the line if it is too slow."""

import os
import socket
import sys
import threading
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pytest

from lib.cluster import RAFTKVCTL, free_port, run
from lib.fake_node import FakeNode
from lib.lines import GOOD, MBIT, SATELLITE, Line, Quality
from lib.locks import Program, waits_for
from lib.protocol import raftkv
from lib.python_package import VARIABLES
from lib.relay import messages
from lib.values import MIB
from lib.waiting import SANITIZED, wait_until


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(1, [f"AdvertiseClients=127.0.0.1:{free_port()}"])  # no way around the line


@contextmanager
def line_to(cluster, quality):
    line = Line(quality)
    with line.leading_out(cluster.nodes[0].client_port) as proxy:
        yield line, proxy.address


def wait_for_renewals(cluster, program, count):
    def remaining():
        assert program.process.poll() is None, program.said()
        with cluster.nodes[0].client() as client:
            leases = client.call("leases").leases
        assert leases, program.said()
        return min(lease.remaining_ms for lease in leases)

    seen = [remaining()]

    def is_renewed():
        seen.append(remaining())
        return sum(later > earlier for earlier, later in zip(seen, seen[1:])) >= count

    wait_until(f"the lease is renewed {count} times", is_renewed, interval=0.1)


def test_a_lock_stays_held_when_the_line_becomes_slow(cluster, directory):
    with line_to(cluster, GOOD) as (line, address):
        words = RAFTKVCTL, f"--endpoints={address}", "lock", "job", "--", "sh", "-c", "echo; exec sleep 600"
        with Program(directory, "lock", *words) as holder:
            holder.lines(1)
            line.set(SATELLITE)
            wait_for_renewals(cluster, holder, 5)


class LateNode(FakeNode):
    """Answers only the first get, and only after the client has begun to test the connection again."""

    def _serve(self, connection):
        with suppress(OSError, ValueError):
            for request in messages(connection, raftkv.Request):
                if request.HasField("get") and not self.requests:
                    self.requests.append(request)
                    self.asked, self.has_been_checked = connection, False
                elif self.requests and connection is self.asked and request.HasField("verify_leader"):
                    self.has_been_checked = True
                elif self.requests and connection is self.asked and self.has_been_checked:
                    connection.sendall(self._frame(raftkv.Response(id=self.requests[0].id, **self.behaviour)))


@pytest.mark.parametrize(
    "answer, status",
    [
        ({"get": {"item": {"key": b"key", "value": b"late"}}}, 0),
        ({"error": {"code": raftkv.ERROR_CODE_NOT_FOUND, "message": "late"}}, 12),
    ],
    ids=["value", "not-found"],
)
def test_the_answer_of_a_node_that_was_given_up_counts(answer, status):
    with closing(LateNode(answer)) as node:
        result = run(RAFTKVCTL, f"--endpoints={node.address}", "get", "key")
    assert result.returncode == status, result.stderr


def test_a_connection_may_take_longer_than_two_seconds():
    """The listener's full queue drops the client's SYNs at first."""

    def dials():
        rows = [row.split() for row in Path("/proc/net/tcp").read_text().splitlines()]
        return {row[1] for row in rows if row[2].endswith(f":{port:04X}") and row[3] == "02"}

    def has_given_up_a_dial():
        current = dials()
        seen.update(current)
        return seen - current

    def accept():
        wait_until("a dial has timed out", has_given_up_a_dial)
        full.listen(8)
        with suppress(OSError):
            full.accept()
            connection = full.accept()[0]
            for request in messages(connection, raftkv.Request):
                body = {"members": {}} if request.HasField("members") else {"get": {"item": {"key": b"key"}}}
                connection.sendall(FakeNode._frame(raftkv.Response(id=request.id, **body)))

    seen, full = set(), socket.create_server(("127.0.0.1", 0), backlog=0)
    with full, socket.create_connection(full.getsockname()):
        port = full.getsockname()[1]
        threading.Thread(target=accept, daemon=True).start()
        result = run(RAFTKVCTL, f"--endpoints=127.0.0.1:{port}", "get", "key")
    assert result.returncode == 0, result.stderr


def test_a_given_timeout_holds_and_its_error_names_the_line(cluster):
    cluster.put(cluster.nodes[0], b"large", os.urandom(4 * MIB))
    with line_to(cluster, Quality(rate=MBIT)) as (_, address):
        command = run(RAFTKVCTL, f"--endpoints={address}", "--timeout=3", "get", "large")
    assert command.returncode == 17 and "the line is slow" in command.stderr


def test_a_default_timeout_allows_for_the_round_trips_of_a_new_connection(secured):
    secured.start(1)
    with line_to(secured.cluster, SATELLITE) as (_, address):
        words = RAFTKVCTL, f"--endpoints={address}", "health"
        result = run(*words, variables={"RAFTKV_TLS": str(secured.user)})
    assert result.returncode == 0, result.stderr


@pytest.mark.long
def test_a_lock_whose_ttl_is_too_short_for_the_line_says_so(cluster):
    with line_to(cluster, SATELLITE) as (_, address):
        result = run(RAFTKVCTL, f"--endpoints={address}", "lock", "job", "--ttl=3", "--", "true")
    assert result.returncode == 17 and "The line is too slow for the lock's TTL" in result.stderr


@pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")
def test_a_renewal_does_not_wait_behind_a_slow_download(cluster, directory):
    cluster.put(cluster.nodes[0], b"large", os.urandom(4 * MIB))
    script = 'import raftkv\nc = raftkv.Client("%s", timeout=600)\n'
    script += 'with c.lock("job", on_lost=raftkv.END_PROCESS): c.get_bytes("large")'
    with line_to(cluster, Quality(rate=MBIT / 10)) as (_, address):
        with Program(directory, "program", sys.executable, "-Pc", script % address, **VARIABLES) as program:
            waits_for(cluster, "locks/job/", 1)
            wait_for_renewals(cluster, program, 4)  # longer than the TTL


def test_a_lock_that_is_lost_in_a_gap_names_the_line(cluster, directory):
    with line_to(cluster, GOOD) as (line, address):
        words = f"--endpoints={address}", "lock", "job", "--", "sh", "-c", "echo; exec sleep 600"
        with Program(directory, "lock", RAFTKVCTL, *words) as holder:
            holder.lines(1)
            line.set(Quality(gap=14), first_gap=0.001)
            assert holder.wait() == 4 and "the line has gaps" in holder.said()


@pytest.mark.long
@pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")
def test_a_waiter_behind_a_slow_line_learns_that_there_is_another_holder(cluster):
    cluster.put(cluster.nodes[0], b"locks/job/other", b"")
    script = 'import raftkv\nwith raftkv.Client("%s").lock("job", timeout=12, on_lost=print): pass'
    with line_to(cluster, SATELLITE) as (_, address):
        result = run(sys.executable, "-Pc", script % address, variables=VARIABLES)
    assert "it has another holder" in result.stderr
