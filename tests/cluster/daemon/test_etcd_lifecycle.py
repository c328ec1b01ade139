"""raftkv-etcd: when a node accepts clients and reports readiness, and what it survives as etcd does."""

import os
import shutil
import socket
import threading
import time
from contextlib import suppress
from signal import SIGHUP

import pytest
from h2.events import DataReceived

from lib.certificates import Authority
from lib.cluster import RAFTKVCTL, run
from lib.etcd_command import READY, Member, initial_cluster
from lib.http_clients import Http2, answers_http2
from lib.protocol import raftkv
from lib.proxy import Proxy
from lib.real_etcd import PROGRAM as REAL_ETCD
from lib.waiting import LIMIT, wait_until

FAST = {"heartbeat-interval": 30, "election-timeout": 300}
NOBODY = 65534
HTTP1 = b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n"
HTTP2 = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])


@pytest.fixture
def cluster(make_cluster):
    """Three members that are not started yet."""
    cluster = make_cluster(0)
    cluster.nodes += [Member(cluster.directory, f"etcd{number}") for number in (1, 2, 3)]
    for member in cluster.nodes:
        member.settings |= FAST | {"initial-cluster": initial_cluster(cluster.nodes)}
    return cluster


def form(cluster):
    cluster.start_all()
    cluster.put(cluster.nodes[0], b"key", b"value")
    return cluster.nodes


def test_a_frame_may_continue_with_bytes_that_look_like_http(cluster):
    """The port serves both protocols, and only a connection's very first byte may choose between them."""
    member, *_ = form(cluster)
    status = raftkv.Request(id=1, status=raftkv.StatusRequest()).SerializeToString()
    put = raftkv.Request(id=2, put=raftkv.PutRequest(key=b"request", value=HTTP1)).SerializeToString()
    frames = b"".join(len(body).to_bytes(4, "big") + body for body in (status, put))
    with member.client() as client:
        client.send_bytes(frames.removesuffix(HTTP1))
        assert client.receive().id == 1
        client.send_bytes(HTTP1)
        assert client.receive().id == 2


def first_answer(member, request):
    """Sends `request` to the client port, which must be listening. Returns the first byte of the answer, None
    if the port stays silent, or b"" if it closes the connection."""
    with socket.create_connection(("127.0.0.1", member.client_port), 0.3) as probe:
        try:
            probe.sendall(request)
            return probe.recv(1)
        except TimeoutError:
            return None
        except ConnectionError:
            return b""


def answers(member):
    return any(first_answer(member, request) for request in (HTTP1, HTTP2))


def received(manager):
    messages = b""
    try:
        while True:
            messages += manager.recv(65536, socket.MSG_DONTWAIT)
    except BlockingIOError:
        return messages


def test_a_member_is_ready_only_with_a_leader(cluster):
    first, second, _ = cluster.nodes
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(cluster.directory / "notify"))
        first.launch(NOTIFY_SOCKET=manager.getsockname())
        wait_until("it waits", lambda: "Waiting for a majority" in first.said())
        first.send_signal(SIGHUP)
        wait_until("it has reloaded", lambda: "was read again" in first.said())
        assert b"READY=1" not in received(manager) and not first.is_ready() and not answers(first)
        with socket.create_connection(("127.0.0.1", first.client_port), LIMIT) as early:
            early.sendall(HTTP1)
            second.launch()
            assert early.recv(12) == b"HTTP/1.1 200"
        wait_until("it notifies systemd", lambda: b"READY=1" in received(manager))
    assert first.is_ready() and answers_http2(first.client_address)


def test_the_watchdog_is_fed_while_the_member_is_not_ready(cluster):
    first, *_ = cluster.nodes
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(cluster.directory / "notify"))
        first.launch(NOTIFY_SOCKET=manager.getsockname(), WATCHDOG_USEC="400000")
        for _ in range(3):
            wait_until("it feeds the watchdog", lambda: b"WATCHDOG=1" in received(manager))
    assert not first.is_ready()


def test_clients_avoid_a_member_that_listens_without_answering(cluster):
    silent, serving, _ = cluster.nodes
    silent.settings["initial-cluster"] = initial_cluster([silent, cluster.nodes[2]])
    serving.settings["initial-cluster"] = initial_cluster([serving])
    silent.launch_until_it_says("has started")
    serving.start()
    assert first_answer(silent, HTTP2) is None
    endpoints = f"--endpoints={silent.client_address},{serving.client_address}"
    for program in 4 * ["etcdctl"] + [RAFTKVCTL]:
        run(program, endpoints, "put", "key", "value", check=True)


class SlowGate(threading.Event):
    """Limits a Proxy to about 1 MB/s."""

    def wait(self):
        time.sleep(0.06)


def test_a_restarted_member_is_ready_only_when_it_has_caught_up(cluster):
    first, _, slow = cluster.nodes
    with Proxy(int(slow.peer_address.rpartition(":")[2])) as proxy:
        slow.peer_url = slow.settings["initial-advertise-peer-urls"] = f"http://{proxy.address}"
        for member in cluster.nodes:
            member.settings["initial-cluster"] = initial_cluster(cluster.nodes)
        form(cluster)
        slow.stop()
        for number in range(8):
            cluster.put(first, b"large%d" % number, os.urandom(250_000))
        committed = first.status().commit_index
        proxy.passes = SlowGate()
        proxy.cut()
        slow.launch_until_it_says(READY)
        assert slow.status().applied_index >= committed


def test_a_wiped_member_answers_no_client_of_etcd(cluster):
    *_, wiped = form(cluster)
    wiped.stop()
    wiped.remove_data()
    wiped.launch_until_it_says("belongs to member")
    assert not answers(wiped) and not wiped.is_ready()
    wait_until("clients need not wait", lambda: first_answer(wiped, HTTP1) == b"")
    assert wiped.status().not_ready == "the node is not a member of a cluster"


def test_a_removed_member_exits_with_0_and_serves_no_client_again(cluster):
    first, _, removed = form(cluster)
    removed.stop()
    cluster.change("remove_server", through=first, name=removed.name)
    removed.launch()

    def has_left():
        with suppress(ConnectionError):  # it has not started yet, or has left
            assert not answers(removed)
        return not removed.is_running()

    wait_until("it learns of its removal", has_left)
    removed.wait_until_it_has_left()
    removed.launch_until_it_says("has started")
    assert not answers(removed) and not removed.is_ready()
    assert "after etcdctl member add, start it with an empty data directory" in removed.said()


def test_the_survivor_of_a_lost_majority_opens_its_port_late_and_is_not_ready(cluster):
    survivor, *_ = form(cluster)
    cluster.kill_all_at_once()
    survivor.start()
    assert not survivor.is_ready() and "has started" in survivor.said()


def test_go_clients_write_elsewhere_while_a_restarted_member_reaches_no_peer(cluster):
    def etcdctl(members, *words):
        endpoints = ",".join(member.client_address for member in members)
        limits = f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s"
        return run("etcdctl", f"--endpoints={endpoints}", *limits, *words, check=True)

    def write_is_repeated():
        return "there is no connection available" in etcdctl([alone, serving], "put", "key", "new").stderr

    form(cluster)
    # Use a follower, because a leader's log could end with its successor's uncommitted entry.
    alone = cluster.followers()[0]
    etcdctl([alone], "put", "key", "old")
    cluster.wait_until_all_are_equal()
    alone.stop()
    cluster.kill_all_at_once()
    serving = Member(cluster.directory, "serving")  # stands for members that `alone` cannot reach
    cluster.outsiders.append(serving)
    serving.start()
    alone.start()
    wait_until("a write has met that member", write_is_repeated)
    assert "no leader" in etcdctl([alone], "endpoint", "status").stdout
    # The request of etcdctl 3.4. Later versions ask for a linearizable list, which needs a leader.
    with socket.create_connection(alone.client_address.split(":"), LIMIT) as connection:
        client = Http2(connection)
        stream = client.start("/etcdserverpb.Cluster/MemberList", headers=[("client-api-version", "3.4")])
        assert alone.name.encode() in client.wait(DataReceived, stream).data


def test_a_member_that_a_recovery_has_left_behind_answers_no_client_of_etcd(cluster):
    recovered, behind, _ = form(cluster)
    cluster.kill_all_at_once()
    recovered.settings["force-new-cluster"] = "true"
    recovered.start()
    behind.launch_until_it_says("belongs to cluster")
    # The survivor of a lost majority would open its port after ten election timeouts and 5 s. Wait longer
    # than that, to show that this member does not.
    deadline = time.monotonic() + 10 * FAST["election-timeout"] / 1000 + 5 + 1
    wait_until("that time is over", lambda: time.monotonic() > deadline or answers(behind))
    assert not answers(behind) and not behind.is_ready()


def test_a_member_that_is_left_behind_while_it_runs_refuses_grpc(cluster):
    recovered, behind, lost = form(cluster)
    lost.kill()
    recovered.kill()
    assert answers_http2(behind.client_address)
    recovered.settings["force-new-cluster"] = "true"
    recovered.start()
    wait_until("gRPC clients get no connection", lambda: not answers_http2(behind.client_address))


def test_a_new_token_replaces_the_cluster_once_its_members_are_gone(cluster):
    first, second, last = form(cluster)
    for member in first, second:
        member.kill()
        member.remove_data()
        member.settings["initial-cluster-token"] = "second"
        member.launch_until_it_says("has another InitialClusterToken=")
    assert not answers(first) and not answers(second)
    last.kill()
    for member in first, second:
        wait_until("it is ready", member.is_ready)
    assert first.contents() == {}

    last.remove_data()
    last.settings |= {"initial-cluster-token": "second"}
    last.start()
    cluster.assert_serves()


def test_a_renamed_member_is_recovered_and_listed_under_its_new_name(cluster):
    first, *_ = form(cluster)
    cluster.wait_until_all_are_equal()
    cluster.kill_all_at_once()
    first.settings |= {"name": "renamed", "force-new-cluster": "true"}
    first.start()
    assert first.contents()[b"key"][0] == b"value" and first.status().name == "etcd1"
    listed = run("etcdctl", f"--endpoints={first.client_address}", "member", "list", check=True).stdout
    assert [line.split(", ")[2] for line in listed.splitlines()] == ["renamed"]


@pytest.fixture
def alone(make_cluster):
    cluster = make_cluster(0)
    cluster.nodes.append(Member(cluster.directory, "default"))
    return cluster.nodes[0]


def test_etcd_fails_on_the_directory(alone):
    alone.settings["initial-cluster"] = initial_cluster([alone])

    def etcd_fails():
        result = run(REAL_ETCD, *alone.command()[1:], variables={"ETCD_UNSUPPORTED_ARCH": "arm64"})
        return result.returncode != 0 and "proxy" in result.stderr

    alone.start()
    with alone.client() as client:
        client.put(b"key", b"value")
    alone.stop()
    assert etcd_fails()
    # The directory "member" must not exist, or kubespray would run a backup for etcd's v2 API.
    assert not (alone.data / "member").exists()

    (alone.data / "proxy").unlink()  # 0.3.0 does not create this file
    (alone.data / "member/wal").mkdir(parents=True)
    status, said = alone.fails_to_start()
    assert status == 78 and "move `member` out" in said and "restore" not in said
    shutil.rmtree(alone.data / "member")
    (alone.data / "proxy.new").mkdir()  # the file's text cannot be written, as on a full disk
    alone.start()
    assert alone.contents()[b"key"][0] == b"value"
    alone.stop()
    assert etcd_fails()


@pytest.mark.skipif(os.getuid() != 0, reason="needs root")
def test_root_reads_its_keys_whoever_owns_the_data(alone):
    def owners():
        return {path.stat().st_uid for path in (alone.data / "raftkv").rglob("*")}

    authority, private = Authority(alone.data.parent), alone.data.parent / "private"
    private.mkdir(mode=0o700)
    authority.sign(private, "peer")
    alone.peer_url = f"https://{alone.peer_address}"
    alone.settings |= {"listen-peer-urls": alone.peer_url, "initial-advertise-peer-urls": alone.peer_url}
    alone.settings |= {"peer-cert-file": private / "tls.crt", "peer-key-file": private / "tls.key"}
    alone.start()
    alone.stop()

    run("chown", "-R", f"{NOBODY}:{NOBODY}", alone.data, check=True)
    alone.start(ASAN_OPTIONS="detect_leaks=0")  # the leak check cannot trace a process with two user IDs
    authority.sign(private, "renewed")
    wait_until("it uses the new key", lambda: "for peers have changed, and are now in use" in alone.said())
    alone.stop()
    assert owners() == {NOBODY}

    os.chown(alone.data / "raftkv/lock", 0, 0)
    alone.start()
