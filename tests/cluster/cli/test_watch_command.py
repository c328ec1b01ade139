"""raftkvctl watch: with real nodes, and with stand-ins that break at the worst moment."""

import json
import socket
import struct
import subprocess
from signal import SIGINT, SIGTERM

import pytest

from lib.cluster import RAFTKVCTL, assert_no_complaint, environment, free_port, run
from lib.fake_node import FakeNode
from lib.locks import Program
from lib.processes import start_child
from lib.protocol import raftkv
from lib.waiting import LIMIT, wait_until


class Watching:
    """A context manager for a running watch. Its output is in files; its environment has the endpoints."""

    def __init__(self, directory, endpoints, *words):
        self.output, self.errors = directory / "watch.output", directory / "watch.errors"
        self.command = [str(RAFTKVCTL), f"--endpoints={','.join(endpoints)}", "watch", *map(str, words)]

    def __enter__(self):
        with self.output.open("w") as output, self.errors.open("w") as errors:
            self.process = start_child(
                self.command, stdin=subprocess.DEVNULL, stdout=output, stderr=errors, env=environment(),
            )  # fmt: skip
        return self

    def lines(self, count):
        """Waits for `count` lines."""
        wait_until(f"there are {count} lines", lambda: self.output.read_text().count("\n") >= count)
        return self.output.read_text().splitlines()

    def end(self, number=SIGTERM):
        """Ends the watch with a signal, and returns its exit status."""
        self.process.send_signal(number)
        return self.wait()

    def wait(self):
        status = self.process.wait(LIMIT)
        assert_no_complaint(self.errors.read_text())
        return status

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait(LIMIT)


def addresses(cluster):
    return [node.client_address for node in cluster.nodes]


def test_a_change_is_a_line_as_soon_as_it_comes(cluster, directory):
    with cluster.nodes[0].client() as client:
        first = client.put(b"watch/a", b"1").revision
        words = ["watch/a", "--prefix=watch/b", f"--from-revision={first}"]
        with Watching(directory, addresses(cluster), *words, "--previous") as watching:
            assert watching.lines(1) == [f"{first}\tput\twatch/a\t1\t"]
            client.put(b"watch/c", b"not wanted")
            second = client.put(b"watch/b\n", b"\xff").revision
            assert watching.lines(2)[1:] == [f"{second}\tput\twatch/b\\n\t\\xff\t"]
            third = client.delete(b"watch/a").revision
            assert watching.lines(3)[2:] == [f"{third}\tdelete\twatch/a\t\t1"]
            assert watching.end() == 0 and not watching.errors.read_text()
        with Watching(directory, addresses(cluster), *words, "-o", "json") as watching:
            one, two, three = map(json.loads, watching.lines(3))
            put = {"event": "put", "revision": first, "key": "watch/a", "value": "1"}
            assert one == {**put, "create_revision": first, "version": 1} and two["value_base64"] == "/w=="
            assert three == {"event": "delete", "revision": third, "key": "watch/a"}
            assert watching.end(SIGINT) == 0


def test_an_event_with_two_of_the_largest_values_is_printed(cluster, directory):
    sizes = [100_000, 4 << 20, 4 << 20, 1]
    with cluster.nodes[0].client() as client:
        first, *_ = [client.put(b"watch/large", b"v" * size).revision for size in sizes]
    words = ["watch/large", "--previous", f"--from-revision={first}"]
    with Watching(directory, addresses(cluster), *words) as watching:
        printed = [[len(value) for value in line.split("\t")[3:]] for line in watching.lines(4)]
    assert printed == [[size, previous] for size, previous in zip(sizes, [0, *sizes])]


def test_a_watch_ends_when_nobody_reads_it(cluster):
    with cluster.nodes[0].client() as client:
        revision = client.put(b"watch/read", b"").revision
    words = ["watch", "watch/read", f"--from-revision={revision}"]
    command = [RAFTKVCTL, f"--endpoints={addresses(cluster)[0]}", *words]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdout=pipe, stderr=pipe, env=environment()) as process:
        assert process.stdout.readline()
        process.stdout.close()  # the watch must end without a further change
        assert process.wait(LIMIT) == 0 and not process.stderr.read()


def test_a_command_runs_for_each_change(cluster, directory):
    script = 'echo "$RAFTKV_EVENT $RAFTKV_KEY$RAFTKV_KEY_BASE64 ${RAFTKV_VALUE-none} $(wc -c)$*"; exit 3'
    with cluster.nodes[0].client() as client:
        first = client.put(b"run/a", b"1 2").revision
        client.put(b"run/a", b"\0" * 100000)
        client.put(b"run/\0", b"")
        client.delete(b"run/a")
        words = ["--prefix=run/", f"--from-revision={first}", "--", "sh", "-c", script]
        with Watching(directory, addresses(cluster), *words) as watching:
            assert watching.lines(4) == [
                "put run/a 1 2 3", "put run/a none 100000", "put cnVuLwA=  0", "delete run/a none 0",
            ]  # fmt: skip
            said = f"raftkvctl: sh ended with status 3, at revision {first}."
            wait_until("the failure is reported", lambda: said in watching.errors.read_text())
            assert watching.end() == 0
        with Watching(directory, addresses(cluster), *words[:3], "no such command") as watching:
            assert watching.wait() == 1 and "no such command" in watching.errors.read_text()


def test_no_change_is_lost_or_repeated_when_nodes_die(make_cluster, directory):
    cluster = make_cluster()
    leader = cluster.leader()
    watched, other = [node for node in cluster.nodes if node is not leader]
    endpoints = [node.client_address for node in (watched, other, leader)]
    with leader.client() as client:
        revisions = [client.put(b"dies", b"").revision]
        with Watching(directory, endpoints, "dies", f"--from-revision={revisions[0]}") as watching:
            watching.lines(1)
            revisions += [client.put(b"dies", b"").revision for _ in range(10)]
            watched.kill()
            revisions += [client.put(b"dies", b"").revision for _ in range(10)]
            lines = watching.lines(len(revisions))
            assert [int(line.split("\t")[0]) for line in lines] == revisions
            assert watching.end() == 0


def test_a_watch_reports_that_its_node_has_no_leader_and_continues(make_cluster, directory):
    cluster = make_cluster(2)
    leader, (node,) = cluster.leader(), cluster.followers()
    with leader.client() as client:
        words = ["alone", f"--from-revision={client.put(b'alone', b'1').revision}"]
        client.put(b"elections/alone/1", b"elected")
    watches = []
    for name in ("tcp", "bus", "elect"):
        (directory / name).mkdir()
        watches.append(Watching(directory / name, [node.client_address], *words))
    watches[2].command[2:] = ["elect", "alone", "--follow"]
    watches[1].command[1:2] = [f"--bus={cluster.bus.address}", f"--node={node.name}"]

    def all_report(text):
        wait_until(f"all report: {text}", lambda: all(text in each.errors.read_text() for each in watches))

    with watches[0], watches[1], watches[2]:
        assert all(each.lines(1) for each in watches)
        leader.kill()
        all_report("the node has no leader")
        leader.start()
        all_report("a leader is available again")
        cluster.put(node, b"alone", b"2")
        assert all(each.lines(2)[1].endswith("alone\t2") for each in watches[:2])


# Stand-ins


HANG = object()


class Scripted(FakeNode):
    """Answers each watch with the next list of responses, then closes the connection, or hangs at HANG."""

    def __init__(self, *lists):
        self.lists = list(lists)
        super().__init__("scripted")

    def _serve(self, connection):
        stream, hangs = connection.makefile("rb"), False
        try:
            while head := stream.read(4):
                request = raftkv.Request.FromString(stream.read(*struct.unpack(">I", head)))
                kind = request.WhichOneof("body")
                if kind in ("members", "verify_leader") and not hangs:
                    connection.sendall(self._frame(raftkv.Response(id=request.id, **{kind: {}})))
                elif kind != "members":
                    self.requests.append(request)
                if kind != "watch":
                    continue
                for answer in [*self.lists.pop(0), None] if self.lists else [None]:
                    if answer is HANG:
                        hangs = True
                        break
                    if not answer:
                        connection.shutdown(socket.SHUT_RDWR)
                        return
                    response = raftkv.Response(id=request.id, **answer).SerializeToString()
                    connection.sendall(struct.pack(">I", len(response)) + response)
        except (OSError, ValueError):
            pass  # the client, or close(), closed the connection


@pytest.fixture
def scripted():
    nodes = []

    def start(*answers):
        nodes.append(Scripted(*answers))
        return nodes[-1]

    yield start
    for node in nodes:
        node.close()


def changes(revision, *keys, up_to=0, more=False):
    events = [raftkv.Event(item=raftkv.KeyValue(key=key, modify_revision=revision)) for key in keys]
    return {"watch": raftkv.WatchResponse(events=events, revision=up_to or revision, more=more)}


def refusal(code, resume_revision=0):
    return {"error": raftkv.Error(code=code, message="As the test says.", resume_revision=resume_revision)}


COMPACTED = refusal(raftkv.ERROR_CODE_COMPACTED)


def watch(*nodes, options=()):
    endpoints = ",".join(node if isinstance(node, str) else node.address for node in nodes)
    return run(RAFTKVCTL, f"--endpoints={endpoints}", "watch", "--prefix=", "--keys-only", *options)


def test_a_revision_that_came_in_part_is_completed_by_another_node(scripted):
    first = scripted([changes(5), changes(7, b"a", b"b", up_to=6, more=True)], [COMPACTED])
    end = refusal(raftkv.ERROR_CODE_UNAVAILABLE, resume_revision=12)
    second = scripted([changes(7, b"a", b"b", b"c"), changes(9, b"a"), end])
    result = watch(first, second, scripted([COMPACTED]))
    assert result.stdout == "7\tput\ta\n7\tput\tb\n7\tput\tc\n9\tput\ta\n"
    assert [request.watch.from_revision for request in second.requests] == [7]
    assert result.returncode == 21 and "Compacted" in result.stderr
    assert [request.watch.from_revision for request in first.requests] == [0, 12]


def test_a_node_that_hangs_is_left(scripted):
    hangs, other = scripted([changes(5), HANG], [COMPACTED]), scripted([changes(6, b"a"), COMPACTED])
    result = watch(hangs, other)
    assert result.stdout == "6\tput\ta\n" and result.returncode == 21
    kinds = [request.WhichOneof("body") for request in hangs.requests]
    # The silent connection is kept ready, in case its node was only busy.
    assert kinds == ["watch", "verify_leader", "unwatch", "verify_leader", "watch"]


def test_a_node_that_reports_no_leader_is_left(scripted):
    no_leader = {"watch": raftkv.WatchResponse(revision=5, no_leader=True)}
    result = watch(scripted([no_leader, HANG], [COMPACTED]), scripted([changes(6, b"a"), COMPACTED]))
    assert result.stdout == "6\tput\ta\n"
    assert "has no leader" in result.stderr and "available again" in result.stderr


def test_a_watch_that_no_node_serves_fails_at_once(scripted):
    dead = f"127.0.0.1:{free_port()}"
    assert watch(dead, dead).returncode == 1
    result = watch(dead, scripted([refusal(raftkv.ERROR_CODE_UNSUPPORTED)]))
    assert result.returncode == 27 and "As the test says." in result.stderr
    assert watch(scripted([COMPACTED]), dead).returncode == 21


def test_a_watch_that_gives_up_says_where_it_can_go_on(scripted):
    result = watch(scripted([changes(5, b"a", up_to=8)]), options=["--timeout=1"])
    assert result.returncode == 22 and result.stdout == "5\tput\ta\n"
    assert "use --from-revision=9." in result.stderr


@pytest.mark.parametrize("way", ["options", "RAFTKV_KEY", "RAFTKV_KEY_FILE"])
def test_the_changed_key_does_not_replace_the_private_key(secured, directory, way):
    secured.start(1)
    (node,), files = secured.cluster.nodes, secured.user
    variables, options = {"RAFTKV_TLS": "", "RAFTKV_ENDPOINTS": node.client_address}, []
    if way == "options":
        options = [f"--cacert={files}/ca.crt", f"--cert={files}/tls.crt", f"--key={files}/tls.key"]
    else:
        variables |= {"RAFTKV_CACERT": f"{files}/ca.crt", "RAFTKV_CERT": f"{files}/tls.crt"}
        variables[way] = f"{files}/tls.key"
    first = secured.cluster.put(node, b"key", b"one").revision
    command = ["sh", "-c", f'echo "$RAFTKV_KEY $("{RAFTKVCTL}" get "$RAFTKV_KEY")"']
    words = [*options, "watch", "key", f"--from-revision={first}", "--", *command]
    with Program(directory, "watch", RAFTKVCTL, *words, **variables) as watch:
        assert watch.lines(1) == ["key one"]
        node.stop()
        node.start()
        secured.cluster.put(node, b"key", b"two")
        wait_until("the watch has resumed", lambda: "key two" in watch.said())


@pytest.mark.parametrize("over", ["tcp", "bus"])
def test_a_command_runs_at_the_start_and_once_for_a_burst_until_it_succeeds(cluster, directory, over):
    node, broken = cluster.nodes[0], directory / "broken"
    script = f'echo "$RAFTKV_EVENT $RAFTKV_REVISION$RAFTKV_KEY$(cat)"; ! rm {broken} 2> /dev/null'
    words = ["--prefix=burst/", "--initial", "--batch=200ms", "--", "sh", "-c", script]
    watching = Watching(directory, [node.client_address], *words)
    if over == "bus":
        watching.command[1:2] = [f"--bus={cluster.bus.address}", f"--node={node.name}"]
    with node.client() as client:
        for number in range(8):
            client.put(b"burst/%d" % number, b"value")
        broken.touch()
        with watching:
            failed, repeated = watching.lines(2)
            assert failed == repeated and failed.startswith("initial ")
            delete = [f"--endpoints={node.client_address}", "--output=json", "delete", "--prefix=burst/"]
            deleted = json.loads(run(RAFTKVCTL, *delete).stdout)["revision"]
            watching.lines(3)
            put = client.put(b"burst/last", b"value").revision
            assert watching.lines(4)[2:] == [f"batch {deleted}", f"batch {put}"]
            assert watching.end() == 0


def test_a_slow_command_does_not_use_up_the_time_for_reconnecting(make_cluster, directory):
    """The watch's command fails and is repeated until the node has stopped. Its next run then takes longer
    than the watch's timeout."""
    cluster = make_cluster(1)
    [node] = cluster.nodes
    slow = "echo slow; sleep 6; until [ -e started ]; do sleep 0.1; done"
    script = f"echo $RAFTKV_EVENT; [ -e stopped ] || exit 1; [ -e started ] || {{ {slow}; }}"
    words = ["watch", "key", "--timeout=6", "--initial", "--", "sh", "-c", script]
    over_bus = [f"--bus={cluster.bus.address}", f"--node={node.name}"]
    with (
        Program(directory, "tcp", RAFTKVCTL, f"--endpoints={node.client_address}", *words) as tcp,
        Program(directory, "bus", RAFTKVCTL, *over_bus, *words) as bus,
    ):
        wait_until("both have failed", lambda: all("status 1" in each.said() for each in (tcp, bus)))
        node.kill()
        (directory / "stopped").touch()
        wait_until("both are slow", lambda: all("slow" in each.said() for each in (tcp, bus)))
        node.start()
        cluster.put(node, b"key", b"value")
        (directory / "started").touch()
        for each in tcp, bus:
            wait_until("it has resumed or ended", lambda: "put\n" in each.said() or each.process.poll())
            assert each.end() == 0, each.said()
