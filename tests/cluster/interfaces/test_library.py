"""libraftkv with real nodes, through a program that uses it (library_user.c)."""

import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lib.cluster import BUILD, RAFTKVCTL, Cluster, Node, environment, free_port, run
from lib.documented import raftkvd
from lib.fake_node import FakeNode
from lib.protocol import raftkv
from lib.proxy import Proxy
from lib.waiting import PATIENT, SANITIZED, wait_until

USER = BUILD / "tests/lib/programs/library-user"
HOLDER = BUILD / "tests/lib/programs/library-holder"
PACED_CLOCK = BUILD / "tests/lib/programs/paced-clock.so"
LEADER = BUILD / "examples/c/leader"

MakeFake = Callable[[str], FakeNode]


def use(endpoints: str, *words: str, wrapper: tuple[str, ...] = ()) -> list[str]:
    """Runs the program, which must succeed, and returns the lines of its output."""
    result = run(*wrapper, USER, endpoints, *words)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout.splitlines()


def addresses(nodes: list[Node]) -> str:
    return ",".join(node.client_address for node in nodes)


def test_requests_that_are_waited_for(cluster: Cluster) -> None:
    for node in cluster.nodes:
        assert use(node.client_address, "calls") == ["ok"]


def test_history_compaction_and_progress_marks(cluster: Cluster) -> None:
    node = cluster.leader()
    for value in (b"1", b"2", b"3"):
        cluster.put(node, b"versioned", value)
    assert use(node.client_address, "history", "versioned") == ["3", "2", "1"]
    assert use(node.client_address, "history", "versioned") == ["3"]


def test_many_requests_at_a_time(cluster: Cluster) -> None:
    assert use(addresses(cluster.nodes), "many", "20000") == ["answered 20000, failed 0"]


@pytest.mark.skipif(SANITIZED or not shutil.which("valgrind"), reason="needs valgrind alone")
def test_valgrind_finds_nothing(cluster: Cluster) -> None:
    valgrind = ("valgrind", "--quiet", "--leak-check=full", "--show-leak-kinds=all", "--error-exitcode=9")
    endpoints = f"localhost:1,{addresses(cluster.nodes)}"
    assert use(endpoints, "everything", wrapper=valgrind)
    helgrind = ("valgrind", "--quiet", "--tool=helgrind", "--error-exitcode=9")
    assert use(endpoints, "threads", endpoints, wrapper=helgrind) == ["ok"]


# ---- endpoints and retries ----


@pytest.fixture
def fake() -> Iterator[MakeFake]:
    """Makes nodes that misbehave."""
    nodes = []

    def make(behaviour: str) -> FakeNode:
        nodes.append(FakeNode(behaviour))
        return nodes[-1]

    yield make
    for node in nodes:
        node.close()


def test_an_endpoint_that_refuses_connections_is_passed_over(cluster: Cluster) -> None:
    endpoints = f"127.0.0.1:{free_port()},{cluster.nodes[1].client_address}"
    assert use(endpoints, "put", "passed", "over")[0].startswith("ok ")
    assert use(endpoints, "get", "passed")[0].endswith(" over")


def test_without_a_node_a_request_fails_at_once(cluster: Cluster) -> None:
    port = free_port()
    (line,) = use(f"127.0.0.1:{port}", "put", "a", "b", "3600000")
    assert line == f"Unavailable: 127.0.0.1:{port}: Connection refused."


def test_a_write_that_was_sent_and_not_answered_is_not_sent_again(cluster: Cluster, fake: MakeFake) -> None:
    closing = fake("close")
    (line,) = use(f"{closing.address},{cluster.nodes[0].client_address}", "put", "unknown", "outcome")
    assert line.startswith(f"Unavailable unknown: {closing.address}")
    assert len(closing.requests) == 1


def test_a_read_that_was_not_answered_goes_to_the_next_node(cluster: Cluster, fake: MakeFake) -> None:
    use(cluster.nodes[0].client_address, "put", "next", "node")
    for behaviour in ("close", "garbage", "huge", "silent", "stalls", "no-leader"):
        endpoints = f"{fake(behaviour).address},{cluster.nodes[0].client_address}"
        assert use(endpoints, "get", "next")[0].endswith(" node"), behaviour


def test_what_a_node_refuses_without_doing_it_is_sent_again(cluster: Cluster, fake: MakeFake) -> None:
    assert use(fake("busy-once").address, "put", "busy", "once") == ["ok 1 "]
    endpoints = f"{fake('no-leader').address},{cluster.nodes[0].client_address}"
    assert use(endpoints, "put", "no", "leader")[0].startswith("ok ")


def test_a_silent_node_is_given_up_at_the_deadline(fake: MakeFake) -> None:
    silent, timeout_ms = fake("silent"), 250
    while not silent.requests:
        timeout_ms *= 2
        (line,) = use(silent.address, "put", "a", "b", str(timeout_ms))
    assert line == f"Timeout unknown: {silent.address} did not answer in time."


def test_requests_go_to_the_leader_when_that_is_wanted(cluster: Cluster) -> None:
    leader = cluster.leader()
    for node in cluster.nodes:
        assert use(node.client_address, "follow") == [leader.name]


# ---- watches ----


class Watching:
    """A program that prints events until it is killed."""

    def __init__(self, *words: str, program: Path = USER, variables: dict[str, str] | None = None) -> None:
        self.process = subprocess.Popen(
            [program, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env=variables or environment(),
        )  # fmt: skip

    def __enter__(self) -> "Watching":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()

    def prompt(self) -> str:
        print(file=self.process.stdin, flush=True)
        return self.line()

    def line(self) -> str:
        line = self.process.stdout.readline()
        assert line, "it has ended"
        return line.strip()

    def events(self, count: int) -> list[str]:
        """The next events, without progress lines."""
        events: list[str] = []
        while len(events) < count:
            line = self.line()
            if not line.startswith("at "):
                events.append(line)
        return events


def test_a_watch_survives_its_nodes(make_cluster: Callable[[], Cluster]) -> None:
    cluster = make_cluster()
    expected = []
    with Watching(addresses(cluster.nodes), "watch", "survives/") as watching:
        first = int(watching.line().removeprefix("at "))
        for number, node in enumerate(cluster.nodes):
            others = [other for other in cluster.nodes if other is not node]
            for where, when in ((node, "before"), (others[0], "after")):
                with where.client() as client:
                    for i in range(20):
                        revision = client.put(b"survives/%d" % i, b"%d-%s" % (number, when.encode())).revision
                        expected.append(f"put {revision} survives/{i} {number}-{when}")
                if when == "before":
                    node.kill()
                    cluster.leader()
            assert watching.events(40) == expected[-40:]
            node.start()
            cluster.wait_until_all_are_equal()
    with Watching(cluster.nodes[0].client_address, "watch", "survives/", str(first + 1)) as watching:
        assert watching.events(len(expected)) == expected


def test_a_watch_leaves_a_node_that_hangs(make_cluster: Callable[[], Cluster]) -> None:
    cluster = make_cluster()
    leader = cluster.leader()
    hanging, other = cluster.followers()
    with Watching(addresses([hanging, other]), "watch", "hangs/") as watching:
        watching.line()
        hanging.pause()
        with leader.client() as client:
            revision = client.put(b"hangs/a", b"b").revision
        assert watching.events(1) == [f"put {revision} hangs/a b"]


# ---- members ----


def test_a_program_outlives_the_node_that_it_was_given(make_cluster: Callable[[int], Cluster]) -> None:
    cluster = make_cluster(1)
    with Watching(cluster.nodes[0].client_address, "prompted", "key") as program:
        assert program.prompt().startswith("ok ")
        for _ in range(2):
            old, new = cluster.running()[0], cluster.make_node()
            new.start()
            cluster.add(new)
            due = time.monotonic() + 1  # the library asks for the members at most once a second
            wait_until("it may ask again", lambda: time.monotonic() > due)
            assert program.prompt().startswith("ok ")
            cluster.change("remove_server", through=new, name=old.name)
            old.wait_until_it_has_left()
            assert program.prompt().startswith("ok ")


def test_another_cluster_at_a_known_address_gets_no_request(make_cluster: Callable[[int], Cluster]) -> None:
    cluster = make_cluster(2)
    given, other = cluster.nodes
    with Watching(given.client_address, "prompted", "key") as program:
        assert program.prompt().startswith("ok ")
        cluster.kill_all_at_once()
        other.wipe()
        other.bootstrap = True
        other.write_configuration()
        other.start()
        cluster.leader()
        wait_until("it is refused", lambda: "not known to be in the same cluster" in program.prompt())
    assert other.contents() == {}


# ---- mirrors ----


def test_a_mirror_is_exact_while_others_write_and_nodes_fail(make_cluster: Callable[[], Cluster]) -> None:
    cluster = make_cluster()
    with cluster.nodes[0].client() as client:
        for start in range(0, 1280, 128):  # enough keys for two pages
            keys = [b"mirror/%d" % i for i in range(start, start + 128)]
            puts = [raftkv.PutRequest(key=key, value=b"before") for key in keys]
            client.call("transaction", operations=[raftkv.TransactionOperation(put=put) for put in puts])
    with Watching(addresses(cluster.nodes), "mirror", "mirror/", "mirror/end") as mirroring:
        for number, node in enumerate(cluster.nodes):
            others = [other for other in cluster.nodes if other is not node]
            if number == 1:
                assert mirroring.line().startswith("exact ")
                node.kill()
                cluster.leader()
            with others[0].client() as client:
                for i in range(0, 1300, 25):
                    client.put(b"mirror/%d" % i, b"%d" % number)
                    client.delete(b"mirror/%d" % (i + 1 + number))
            if number == 1:
                node.start()
                cluster.wait_until_all_are_equal()
        with cluster.nodes[0].client() as client:
            client.put(b"mirror/end", b"")
        expected = [
            f"{key.decode()} {value.decode()} {revision}"
            for key, (value, revision) in sorted(cluster.nodes[0].contents(b"mirror/").items())
        ]
        assert [mirroring.line() for _ in expected] == [line.strip() for line in expected]


def test_a_mirror_reloads_after_a_restore(make_cluster: Callable[[int], Cluster]) -> None:
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    backup = cluster.directory / "backup"
    cluster.put(node, b"mirror/a", b"saved")
    assert run(RAFTKVCTL, f"--endpoints={node.client_address}", "backup", backup).returncode == 0
    cluster.put(node, b"mirror/a", b"lost")
    cluster.put(node, b"mirror/b", b"lost")
    with Watching(node.client_address, "mirror", "mirror/", "mirror/end") as mirroring:
        assert mirroring.line().startswith("exact ")
        node.kill()
        node.wipe()
        raftkvd(node, f"--restore={backup}")
        node.start()
        cluster.put(node, b"mirror/end", b"new")
        copy = [mirroring.line().split()[:2] for _ in range(2)]
        assert copy == [["mirror/a", "saved"], ["mirror/end", "new"]]


def test_a_mirror_reloads_from_a_store_with_equal_revisions(make_cluster: Callable[[int], Cluster]) -> None:
    old, new = make_cluster(1), make_cluster(1)
    for cluster, value in (old, b"old"), (new, b"new"):
        while cluster.put(cluster.nodes[0], b"mirror/a", value).revision < 10:
            pass
    new.put(new.nodes[0], b"mirror/end", b"new")
    with Proxy(old.nodes[0].client_port) as tunnel:
        with Watching(tunnel.address, "mirror", "mirror/", "mirror/end") as mirroring:
            assert mirroring.line().startswith("exact ")
            tunnel.target = new.nodes[0].client_port
            old.nodes[0].kill()
            assert mirroring.line().split()[:2] == ["mirror/a", "new"]


# ---- leases and sessions ----


def test_requests_about_leases(cluster: Cluster) -> None:
    assert use(addresses(cluster.nodes), "leases") == ["ok"]


@pytest.mark.parametrize("leader_answers", [True, False])
def test_a_write_without_a_session_does_not_blame_a_lease(
    make_cluster: Callable[..., Cluster], leader_answers: bool
) -> None:
    cluster = make_cluster(2, ("[Raft]", "ElectionTimeoutSec=1min"))
    leader, [follower] = cluster.leader(), cluster.followers()
    follower.pause()  # the leader still accepts writes, but cannot commit them
    if not leader_answers:
        leader.pause()  # the client's own timer ends the request, as it can on a busy machine

    def error_of(words: str) -> str:
        options = [f"--endpoints={leader.client_address}", "--timeout=3"]
        result = run(RAFTKVCTL, *options, *words.split(), input="put k v" if words == "txn" else "")
        assert result.returncode != 0
        return result.stderr

    with ThreadPoolExecutor(5) as pool:
        library = pool.submit(use, leader.client_address, "early-writes", "3000")
        lock = pool.submit(error_of, "lock name -- true")
        errors = [*pool.map(error_of, ["put k v", "delete k", "txn"]), *library.result()]
    for kind, error in zip(["put", "delete", "transaction", "put", "delete"], errors, strict=True):
        assert f"The {kind} request was not sent." in error
    for error in [*errors, lock.result()]:
        assert "lease" not in error and "take effect" not in error and "unknown" not in error


def test_writes_of_a_session_take_effect_once_while_nodes_fail(make_cluster: Callable[[], Cluster]) -> None:
    cluster = make_cluster()
    with Watching(addresses(cluster.nodes), "count", "counted", "10000") as counting:
        assert counting.line() == "alive"
        node = cluster.nodes[0]  # the library's first choice
        node.kill()
        cluster.leader()
        node.start()
        lines = [counting.line()]
        while not lines[-1].startswith("version "):
            lines.append(counting.line())
        assert set(lines) <= {"unsure", "alive", "version 10000"}


# ---- locks ----


def test_locks(cluster: Cluster) -> None:
    assert use(addresses(cluster.nodes), "locks") == ["ok"]
    wait_until("what the program had is given back", lambda: not cluster.nodes[0].contents(b"locks/"))


def hold(cluster: Cluster, scenario: str) -> None:
    result = run(HOLDER, addresses(cluster.nodes), scenario)
    assert result.returncode == 0, result.stderr
    wait_until("the lock is released", lambda: not cluster.nodes[0].contents(f"{scenario}/".encode()))


@pytest.mark.parametrize("scenario", ["child-frees", "child-takes-over", "child-copies"])
def test_only_the_process_that_runs_the_client_releases_its_locks(cluster: Cluster, scenario: str) -> None:
    hold(cluster, scenario)


def test_a_registration_keeps_its_latest_value(cluster: Cluster) -> None:
    hold(cluster, "value-changes")


def test_locks_do_not_slow_down_the_loop(cluster: Cluster) -> None:
    hold(cluster, "many-locks")


@pytest.mark.skipif(SANITIZED or not shutil.which("strace"), reason="needs strace alone")
def test_a_blocking_call_only_sends_waits_and_receives(make_cluster: Callable[..., Cluster]) -> None:
    address = make_cluster(3, PATIENT).leader().client_address

    def system_calls(scenario: str) -> int:
        # Do not count clock_gettime(), which is a system call on machines whose vDSO lacks it. With the real
        # clock, the library's timers would add more system calls the slower the machine is.
        strace = ("strace", "--trace=!clock_gettime", f"--env=LD_PRELOAD={PACED_CLOCK}")
        result = run(*strace, HOLDER, address, scenario)
        assert result.returncode == 0 and "LD_PRELOAD" not in result.stderr, result.stderr
        return len(result.stderr.splitlines())

    assert system_calls("many-calls") - system_calls("one-call") < 3.5 * 300


def test_callbacks_may_free_anything(cluster: Cluster) -> None:
    hold(cluster, "callbacks-free")


def test_a_lock_is_kept_during_a_backlog(cluster: Cluster) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda scenario: hold(cluster, scenario), ["slow-watches", "slow-mirror"]))


def test_the_loss_of_a_lock_is_reported_during_a_backlog(cluster: Cluster) -> None:
    hold(cluster, "lost-in-backlog")


def test_one_instance_of_a_service_leads(cluster: Cluster) -> None:
    endpoints = {"RAFTKV_ENDPOINTS": addresses(cluster.nodes)}
    variables = environment(**endpoints)
    with Watching("a", "first", program=LEADER, variables=variables) as first:
        assert first.line() == "leads"
        assert run(RAFTKVCTL, "elect", "a", "--show", variables=endpoints).stdout == "first\n"
        with Watching("a", "second", program=LEADER, variables=variables) as second:
            first.process.terminate()
            assert second.line() == "leads"
            assert first.process.wait() == 0


# ---- requests that the program encodes ----


def encoded(cluster: Cluster, request: raftkv.Request) -> list[raftkv.Response]:
    lines = use(addresses(cluster.nodes), "encoded", request.SerializeToString().hex())
    return [raftkv.Response.FromString(bytes.fromhex(line)) for line in lines]


def test_any_request_of_the_protocol_can_be_sent(cluster: Cluster) -> None:
    (response,) = encoded(cluster, raftkv.Request(members=raftkv.MembersRequest()))
    assert {member.name for member in response.members.members} == {node.name for node in cluster.nodes}
    *progress, last = encoded(cluster, raftkv.Request(snapshot=raftkv.SnapshotRequest(), progress=True))
    assert progress and all(response.progress.request == "snapshot" for response in progress)
    assert last.snapshot.index > 0
