"""Watches over D-Bus, with real nodes."""

import json
import os
import pwd
from signal import SIGCONT, SIGSTOP

import pytest
from documents import REPOSITORY

from lib.bus import ALLOW_ALL, CONFIGURATION, on_both_buses  # noqa: F401
from lib.cluster import RAFTKVCTL, environment, run
from lib.locks import Program
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until


class Watching:
    """A context manager for a running watch on this node, with its output in a file."""

    def __init__(self, directory, cluster, node, *words):
        directory.mkdir(exist_ok=True)
        self.output = directory / "output"
        where = [f"--bus={cluster.bus.address}", f"--node={node.name}"]
        self.command = [str(RAFTKVCTL), *where, "watch", *words]

    def __enter__(self):
        with self.output.open("w") as output:
            self.process = start_child(self.command, stdout=output, env=environment())
        return self

    def lines(self, count):
        wait_until(f"there are {count} lines", lambda: self.output.read_text().count("\n") >= count)
        return self.output.read_text().splitlines()

    def __exit__(self, *_):
        self.process.terminate()
        assert self.process.wait(LIMIT) == 0


def test_changes_come_over_the_bus(cluster, directory):
    with cluster.nodes[0].client() as client:
        first = client.put(b"a", b"1").revision
        words = ["a", "--prefix=b", f"--from-revision={first}", "--previous"]
        with Watching(directory, cluster, cluster.nodes[1], *words) as watching:
            assert watching.lines(1) == [f"{first}\tput\ta\t1\t"]
            client.put(b"c", b"not wanted")
            second = client.put(b"b\n", b"\xff").revision
            third = client.delete(b"a").revision
            assert watching.lines(3)[1:] == [f"{second}\tput\tb\\n\t\\xff\t", f"{third}\tdelete\ta\t\t1"]


def test_the_lease_of_a_key_comes_over_the_bus(cluster, directory):
    with cluster.nodes[0].client() as client:
        lease = client.call("grant_lease", ttl_ms=60000).lease
        first = client.put(b"leased", b"1", lease=lease).revision
        client.call("revoke_lease", lease=lease)
    words = ["leased", f"--from-revision={first}", "--output=json"]
    with Watching(directory, cluster, cluster.nodes[1], *words) as watching:
        put, deleted = map(json.loads, watching.lines(2))
    assert put["lease"] == deleted["ended_lease"] == lease


def test_a_watch_over_the_bus_goes_on_when_its_node_is_back(make_cluster, directory):
    cluster = make_cluster()
    node, other = cluster.nodes[:2]
    with other.client() as client:
        revisions = [client.put(b"back", b"").revision]
        words = ["back", f"--from-revision={revisions[0]}", f"--timeout={LIMIT}"]
        with Watching(directory, cluster, node, *words) as watching:
            watching.lines(1)
            node.kill()
            revisions += [client.put(b"back", b"").revision for _ in range(3)]
            node.start()
            revisions += [client.put(b"back", b"").revision]
            assert [int(line.split("\t")[0]) for line in watching.lines(len(revisions))] == revisions


def system_rules(bus_program, with_queries):
    """The system bus's rules and the shipped policy, in which the tests' user stands for raftkv."""
    user = pwd.getpwuid(os.getuid()).pw_name
    shipped = (REPOSITORY / "dbus/org.raftkv1.conf").read_text().replace('user="raftkv"', f'user="{user}"')
    if not with_queries:
        shipped = shipped.replace("Debug.Stats", "Other")
    rules = """
        <policy context="default">
          <allow user="*"/> <allow receive_sender="*"/> <allow send_type="signal"/>
          <allow send_type="method_return"/> <allow send_type="error"/>
          <allow send_destination="org.freedesktop.DBus" send_interface="org.freedesktop.DBus"/>
        </policy>"""
    if bus_program == "dbus-broker":  # with this limit, the broker queues 32 MiB for a user, not 512
        rules += '<limit name="max_connections_per_user">4</limit>'
    return rules + shipped.partition("<busconfig>")[2].partition("</busconfig>")[0]


@pytest.mark.parametrize("with_queries", [True, False], ids=["shipped policy", "policy without queries"])
def test_a_paused_reader_costs_no_watch_a_change(make_cluster, bus_program, directory, with_queries):
    """If the bus's policy denies the node's queries, the node ends each watch after some MiB, and raftkvctl
    resumes it."""
    cluster = make_cluster(1, bus_rules=system_rules(bus_program, with_queries))
    [node] = cluster.nodes
    revisions = [cluster.put(node, b"k", b"").revision]
    words = [cluster, node, "k", "--previous", f"--from-revision={revisions[0]}", f"--timeout={LIMIT}"]

    def seen_by(watching):
        wait_until("all is shown", lambda: "\tlast\t" in run("tail", "-c20", watching.output).stdout)
        return [int(line.partition("\t")[0]) for line in watching.lines(1)]

    with Watching(directory / "paused", *words) as paused, Watching(directory / "other", *words) as other:
        paused.lines(1)
        other.lines(1)
        connection = cluster.bus.unique_name(paused.process)
        paused.process.send_signal(SIGSTOP)
        try:
            revisions += [cluster.put(node, b"k", b"x" * (1 << 20)).revision for _ in range(20)]
            revisions += [cluster.put(node, b"k", value).revision for value in (b"small", b"last")]
            assert seen_by(other) == revisions
        finally:
            paused.process.send_signal(SIGCONT)
        assert seen_by(paused) == revisions
        assert cluster.bus.has_name(connection) == with_queries


WATCHERS = {
    "raftkvctl": lambda bus: [RAFTKVCTL, f"--bus={bus.address}", "--node=nodeA", "watch", "--prefix=forged/"],
    "example": lambda _: [REPOSITORY / "examples/python/dbus_watch.py", "org.raftkv1.nodeA", "forged/"],
}


@pytest.mark.parametrize("program", WATCHERS)
def test_signals_from_another_connection_do_not_affect_a_watch(cluster, bus, directory, program):
    node = cluster.nodes[0]

    def wait_for(key):
        wait_until(f"{key} is shown", lambda: cluster.put(node, key.encode(), b"") and key in watcher.said())

    with Program(directory, program, *WATCHERS[program](bus), DBUS_SYSTEM_BUS_ADDRESS=bus.address) as watcher:
        wait_for("forged/before")
        own, of_node = bus.unique_name(watcher.process), bus.unique_name(node.process)
        for destination, name, owner in [
            (of_node, own, own), (own, of_node, of_node), (own, "org.raftkv1.nodeA", of_node),
        ]:  # fmt: skip
            signal = "org.freedesktop.DBus.NameOwnerChanged"
            bus.send_signal(destination, "/org/freedesktop/DBus", signal, "sss", name, owner, "")
        for number in range(1, 9):  # more than the watches that this node has had
            at = f"/org/raftkv1/watch/{number}"
            bus.send_signal(own, at, "org.raftkv1.Watch.Ended", "sst", "org.raftkv1.Error.Compacted", "", "0")
        wait_for("forged/after")
        assert bus.unique_name(watcher.process) == own


def drop_signals(bus, drops):
    """Makes the bus drop watch signals, or stop dropping them. It uses a policy, because the broker drops a
    denied signal just as silently as one that exceeds a quota."""
    deny = '<policy context="mandatory"><deny send_interface="org.raftkv1.Watch" send_type="signal"/>'
    deny += "</policy>"
    new, driver = bus.directory / "new", "org.freedesktop.DBus"
    new.write_text(CONFIGURATION.format(directory=bus.directory, rules=ALLOW_ALL + (deny if drops else "")))
    new.rename(bus.directory / "bus.conf")
    result = bus.busctl("call", driver, "/org/freedesktop/DBus", driver, "ReloadConfig")
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("bus_program", ["dbus-broker"])
@pytest.mark.parametrize("recovers", [True, False], ids=["one signal", "all signals"])
def test_a_watch_resumes_or_fails_when_the_bus_drops_signals(make_cluster, directory, recovers):
    cluster = make_cluster(1)
    bus, [node] = cluster.bus, cluster.nodes

    def start(program, *options):
        words = [*WATCHERS[program](bus), *options]
        return Program(directory, program, *words, DBUS_SYSTEM_BUS_ADDRESS=bus.address)

    def put(key):
        """The node sends the signals of a change before it answers a later call."""
        revision = cluster.put(node, f"forged/{key}".encode(), b"").revision
        bus.call(node.name, "KV.Put", "ss", "other", "")
        return revision

    with start("raftkvctl", f"--timeout={LIMIT if recovers else 5}") as command, start("example") as example:
        both = command, example
        wait_until("both watch", lambda: put("first") and all("/first" in each.said() for each in both))
        drop_signals(bus, True)
        dropped = put("dropped")
        if recovers:
            drop_signals(bus, False)
            last = put("last")
            wait_until("all is shown", lambda: "/last" in command.said())
            *shown, one, other = [int(line.partition("\t")[0]) for line in command.lines(3)]
            assert [one, other] == [dropped, last] and dropped not in shown
        else:
            assert command.wait() != 0 and "The bus drops the signals" in command.said()
            assert int(command.said().rpartition("--from-revision=")[2].rstrip(".\n")) <= dropped
        assert example.wait() == 1 and "dropped a signal" in example.said() and "/last" not in example.said()


def test_a_watch_resumes_after_the_changes_of_other_keys_were_compacted(make_cluster, directory):
    cluster = make_cluster(1)
    [node] = cluster.nodes
    first = cluster.put(node, b"k", b"").revision
    words = ["k", f"--from-revision={first}", f"--timeout={LIMIT}"]
    with Watching(directory, cluster, node, *words) as watching:
        watching.lines(1)
        others = [cluster.put(node, b"other", b"").revision for _ in range(3)]
        result = run(RAFTKVCTL, f"--endpoints={node.client_address}", "compact", str(others[-1]))
        assert result.returncode == 0, result.stderr
        node.stop()
        node.start()
        last = cluster.put(node, b"k", b"").revision
        assert [int(line.partition("\t")[0]) for line in watching.lines(2)] == [first, last]
