"""While a majority serves, clients lose no lock and no event, whatever happens to the other nodes."""

import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from lib.client import Refused
from lib.cluster import BUILD, RAFTKVCTL, environment, free_port, run
from lib.contenders import Network
from lib.fake_node import BusyNode, FakeNode
from lib.lines import Line, Quality
from lib.locks import Program, queue, waits_for
from lib.proxy import Proxy
from lib.waiting import LIMIT, PATIENT, wait_until

USER = BUILD / "tests/lib/programs/library-user"


def start(directory, endpoint, *words):
    return Program(directory, words[0], RAFTKVCTL, f"--endpoints={endpoint}", *words)


def wait_for_renewal(node, holder):
    def remaining():
        assert holder.process.poll() is None, holder.said()
        with node.client() as client:
            (lease,) = client.call("leases").leases
        return lease.remaining_ms

    seen = [remaining()]
    wait_until("the lease is renewed", lambda: seen.append(remaining()) or seen[-1] > seen[-2])


@contextmanager
def writer(endpoint):
    """Yields a function that has a program put a key without a session, and returns the result."""

    def put():
        print(file=program.stdin, flush=True)
        return program.stdout.readline()

    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen([USER, endpoint, "prompted", "key"], env=environment(), **pipes) as program:
        assert put().startswith("ok ")
        yield put


@pytest.mark.parametrize("kind", ["off", "hung"])
def test_attempts_overlap(cluster, kind):
    with ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0)) for _ in range(12)]
        for listener in ports if kind == "off" else []:  # a full queue drops further packets
            stack.enter_context(socket.create_connection(listener.getsockname()))
        dead = ",".join("%s:%d" % listener.getsockname() for listener in ports)
        result = run(USER, f"{dead},{cluster.nodes[0].client_address}", "put", "key", "value", "15000")
    assert result.stdout.startswith("ok ")


def test_the_first_connection_gets_past_the_hung_backends_of_a_balancer(secured):
    secured.start(1)
    with Proxy(secured.cluster.nodes[0].client_port) as balancer:
        balancer.swallows = 5
        words = f"--endpoints={balancer.address}", "put", "key", "value"
        result = run(RAFTKVCTL, *words, variables={"RAFTKV_TLS": str(secured.user)})
    assert result.returncode == 0, result.stderr


def test_dials_overlap_when_a_balancer_forwards_packets_to_a_dead_machine(directory):
    full = socket.create_server(("127.0.0.1", 0), backlog=0)
    with full, socket.create_connection(full.getsockname()):
        port = full.getsockname()[1]
        syn_sent = f":{port:04X} 02 "
        with start(directory, f"127.0.0.1:{port}", "lock", "job", "--retry", "--", "true"):
            wait_until("three dials run", lambda: Path("/proc/net/tcp").read_text().count(syn_sent) >= 3)


def test_no_write_without_a_session_fails_while_its_node_grows_slow(make_cluster):
    """The client also knows the node's own address, which stays fast."""
    line, [node] = Line(), make_cluster(1).nodes
    with line.leading_out(node.client_port) as proxy, writer(proxy.address) as put:
        for round_trip in 0.8, 0.8, 0.8, 0.8, 1.7, 1.7, 1.7, 2.8, 2.8, 2.8:
            line.set(Quality(round_trip))
            assert put().startswith("ok ")


def test_the_next_node_is_asked_for_its_leader_without_a_further_round_trip(directory):
    with closing(FakeNode("stalls")) as first, closing(FakeNode("silent")) as second:
        with start(directory, f"{first.address},{second.address}", "watch", "key"):
            wait_until("it asks", lambda: any(one.HasField("verify_leader") for one in second.requests))


def test_a_lock_is_renewed_twice_within_a_third_of_its_ttl(make_cluster, directory):
    cluster = make_cluster(1)
    (node,) = cluster.nodes

    def renews_twice():
        time.sleep(1)  # half of the 2 s between renewals
        began = time.monotonic()
        wait_for_renewal(node, holder)
        wait_for_renewal(node, holder)
        return time.monotonic() - began < 3.8

    with start(directory, node.client_address, "lock", "job", "--ttl=12", "--", "sleep", "600") as holder:
        waits_for(cluster, "locks/job/", 1)
        wait_until("two renewals are that close", renews_twice)


@pytest.mark.parametrize("overtakes", [True, False], ids=["ahead", "behind"])
@pytest.mark.parametrize("is_created", [True, False], ids=["created", "still-empty"])
def test_a_watch_does_not_resume_in_a_new_store(make_cluster, directory, is_created, overtakes):
    old, new = make_cluster(1), make_cluster(1)
    node = new.nodes[0] if is_created else new.make_node()
    for _ in range(3):
        revision = old.put(old.nodes[0], b"watched", b"old").revision
    is_held, may_pass = threading.Event(), threading.Event()

    def hold():
        is_held.set()
        may_pass.wait()

    def overtake():
        while overtakes and new.put(node, b"other", b"").revision < revision + 10:
            pass

    overtake() if is_created else node.start()
    with (
        Proxy(old.nodes[0].client_port) as tunnel,
        start(directory, tunnel.address, "watch", "watched", f"--from-revision={revision}") as watch,
    ):
        watch.lines(1)
        tunnel.diallers = {"watched": SimpleNamespace(wait=hold)}
        tunnel.target = node.client_port
        old.nodes[0].kill()
        if not is_created:
            wait_until("it has found the node empty, and sends the watch", is_held.is_set)
            with node.client() as client:
                client.call("create_cluster")
            new.put(node, b"other", b"")
            overtake()
        may_pass.set()
        assert watch.wait() != 0 and "was restored or replaced" in watch.said()


def test_a_node_that_works_through_a_backlog_keeps_its_writes():
    with closing(BusyNode()) as first, closing(BusyNode()) as second:
        result = run(USER, f"{first.address},{second.address}", "many", "50")
    assert result.stdout == "answered 50, failed 0\n"


def test_the_most_telling_error_is_reported():
    broken = FakeNode("garbage")
    result = run(USER, f"{broken.address},127.0.0.1:{free_port()}", "get", "key")
    broken.close()
    assert "sent an invalid response" in result.stdout


def test_clients_of_one_node_survive_two_hung_nodes_of_five(make_cluster, directory):
    cluster = make_cluster(5, PATIENT)
    first, second, _, _, last = cluster.nodes
    cluster.change("transfer_leadership", name=last.name)
    revision = cluster.put(last, b"watched", b"before").revision
    with (
        start(directory, first.client_address, "lock", "job", "--", "sleep", "600") as holder,
        start(directory, first.client_address, "watch", "watched", f"--from-revision={revision}") as watch,
        writer(first.client_address) as put,
    ):
        waits_for(cluster, "locks/job/", 1)
        watch.lines(1)
        first.pause()
        second.pause()
        with last.client() as client:
            client.put(b"watched", b"after")
        began = time.monotonic()
        assert put().startswith("Timeout unknown")
        assert put().startswith("ok ") and time.monotonic() - began < 15, "its timeout is 20 s"
        assert watch.lines(2)[1].endswith("after")
        wait_for_renewal(last, holder)


def test_a_lock_outlasts_its_tunnel_leading_to_another_cluster(make_cluster, directory):
    ours, other = make_cluster(1), make_cluster(1)
    with (
        Proxy(ours.nodes[0].client_port) as tunnel,
        start(directory, tunnel.address, "lock", "job", "--", "sleep", "600") as holder,
    ):
        waits_for(ours, "locks/job/", 1)
        tunnel.target = other.nodes[0].client_port
        tunnel.cut()
        wait_for_renewal(ours.nodes[0], holder)
        assert len(queue(ours, "locks/job/")) == 1


def test_a_forwarded_write_ends_soon_when_its_answer_is_lost_with_the_leaders_connection(make_cluster):
    cluster = make_cluster(2, PATIENT)
    leader, follower = cluster.leader(), cluster.make_node()
    with Proxy(follower.peer_port) as proxy:
        follower.settings = (f"AdvertisePeers={proxy.address}", *PATIENT)
        follower.write_configuration()
        follower.start()
        cluster.change("add_voter", name=follower.name, peer_address=proxy.address)
        with follower.client() as client, ThreadPoolExecutor() as pool:
            client.put(b"first", b"")
            proxy.passes.clear()
            put = pool.submit(client.put, b"second", b"")
            wait_until("the leader has answered", lambda: b"second" in leader.contents())
            proxy.cut()
            proxy.passes.set()
            with pytest.raises(Refused, match="lost before it answered"):
                put.result()


@pytest.mark.parametrize("catches_up", [True, False], ids=["catches-up", "stays-behind"])
def test_a_stale_list_does_not_end_early_on_a_node_that_is_behind(make_cluster, catches_up):
    """The node dies before the second page of the list has arrived."""
    cluster = make_cluster(0)
    with closing(Network(cluster, hidden=True)) as network:
        first, behind = cluster.followers()
        network.cut_off(behind)
        cluster.put_each(first, [(b"prefix/%d" % number, b"x" * 600_000) for number in range(3)])
        wait_until("it has all keys", lambda: len(first.contents()) == 3)
        with Proxy(first.client_port) as given, Proxy(behind.client_port) as other:
            words = f"--endpoints={given.address},{other.address}", "list", "prefix/", "--stale"
            command = [RAFTKVCTL, *words, f"--timeout={LIMIT if catches_up else 5}"]
            passed = []
            given.allowance, other.on_passed = 900_000, passed.append
            other.passes.clear()
            with subprocess.Popen(command, env=environment(), stdout=subprocess.PIPE) as lister:
                wait_until("the second page is stuck", lambda: not given.passes.is_set())
                first.kill()
                other.passes.set()
                if catches_up:
                    wait_until("it has asked", lambda: any(b"prefix/" in data for data in passed))
                    network.heal()
                lines = lister.stdout.readlines()
            assert (len(lines), lister.returncode == 0) == ((4, True) if catches_up else (2, False))
