"""Time limits on D-Bus: a bus that hangs, and a node that does not know the timeout of its caller."""

import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from signal import SIGCONT, SIGSTOP

import pytest

from lib.bus import on_both_buses  # noqa: F401
from lib.cluster import RAFTKVCTL, run
from lib.locks import Program
from lib.processes import signal_process
from lib.waiting import LIMIT, wait_until

NODE_LIMIT = 20  # seconds after which a node fails a call
# More than a loaded machine needs to end a command, and less than the time limits of sd-bus.
PROMPT = 9


def over_bus(node):
    return [RAFTKVCTL, f"--bus={node.bus.address}", f"--node={node.name}"]


@contextmanager
def frozen(pid):
    signal_process(pid, SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, SIGCONT)


@pytest.mark.parametrize("what", ["node", "bus"])
def test_commands_end_in_time_when_nothing_answers(make_cluster, tmp_path, what):
    cluster = make_cluster(1)
    [node] = cluster.nodes
    (tmp_path / "large").write_bytes(bytes(4 << 20))
    commands = [
        "get k", f"put k --file={tmp_path}/large", "list", "watch k", "lease grant 5", "user list", "status",
        "health --strict", "add-voter new 127.0.0.1:1", "verify", f"backup --stale {tmp_path}/backup",
    ]  # fmt: skip
    revision = cluster.put(node, b"k", b"v").revision

    def status_of(command):
        return run(*over_bus(node), "--timeout=1", *command.split(), timeout=PROMPT).returncode

    def start_watch():
        """Returns None if the watch's timeout has passed before the first event, as on a busy machine."""
        words = [*over_bus(node), "--timeout=2", "watch", "k", f"--from-revision={revision}"]
        watch = watches.enter_context(Program(tmp_path, "watch", *words))
        if watch.lines(1)[0].startswith(f"{revision}\t"):
            return watch
        assert watch.wait() != 0
        return None

    with ExitStack() as watches:
        watch = wait_until("the watch prints its first event", start_watch)
        with frozen(node.process.pid if what == "node" else cluster.bus.pid()), ThreadPoolExecutor(4) as pool:
            statuses = pool.map(status_of, commands)
            assert watch.process.wait(PROMPT) != 0 and f"--from-revision={revision + 1}" in watch.said()
            assert dict(zip(commands, statuses)) == dict.fromkeys(commands, 17 if what == "node" else 1)


def test_a_node_starts_and_stops_while_the_bus_hangs_and_joins_it_later(make_cluster):
    cluster = make_cluster(1)
    bus, [node] = cluster.bus, cluster.nodes
    with frozen(bus.pid()):
        node.stop()
        node.start()
        cluster.put(node, b"k", b"v")
        assert "has not answered within 3 s" in node.said()
    wait_until("the node is on the bus", lambda: "Connected to the bus" in node.said())
    assert bus.call(node.name, "KV.Get", "s", "k")[0] == "v"


def test_commands_wait_longer_than_the_node_does(make_cluster, tmp_path):
    """One node has no leader, and another leads but cannot commit. One test covers both, to wait once."""
    alone, killed = make_cluster(2).nodes
    stuck, paused = make_cluster(2, ("[Raft]", "ElectionTimeoutSec=1min")).nodes
    killed.kill()
    paused.pause()
    wait_until("there is no leader", lambda: not alone.status().leader)
    (tmp_path / "export").write_text('{"items": [{"key": "imported", "value": "v"}]}')
    repeatable = [
        (alone, "put k v"), (alone, "list"), (alone, f"backup --keep=1 {tmp_path}/backups"),
        (stuck, f"import {tmp_path}/export"),
    ]  # fmt: skip

    def call(node, command, timeout=NODE_LIMIT + LIMIT):
        return run(*over_bus(node), f"--timeout={timeout}", *command.split(), timeout=timeout + PROMPT)

    with ThreadPoolExecutor(len(repeatable) + 2) as pool:
        results = [pool.submit(call, *arguments) for arguments in repeatable]
        unconfirmed = pool.submit(call, stuck, "put once v")
        refused = pool.submit(call, alone, "put refused v", NODE_LIMIT + 2)
        started = time.monotonic()
        assert call(alone, "get k", NODE_LIMIT + 2).returncode == 15
        assert time.monotonic() - started > NODE_LIMIT + 1
        assert refused.result().returncode == 15 and "unknown" not in refused.result().stderr
        assert unconfirmed.result().returncode == 17
        assert unconfirmed.result().stderr.count("outcome is unknown") == 1
        killed.start()
        paused.resume()
        assert [result.result().stderr for result in results] == [""] * len(results)
    assert b"k" in alone.contents() and b"imported" in stuck.contents()
    assert b"refused" not in alone.contents()
