"""The progress line of raftkvctl. The commands of a test run side by side, as each takes two seconds."""

import contextlib
import json
import os
import re
import shlex
import threading

import pytest

from lib.cluster import RAFTKVCTL
from lib.fake_node import FakeNode
from lib.protocol import raftkv
from lib.terminal import Terminal

ERASE = "\r\033[K"


@pytest.fixture
def start():
    """Yields a function that runs raftkvctl on a terminal. Its argument `shell` is a shell command, in which
    {} stands for the raftkvctl command."""
    with contextlib.ExitStack() as stack:

        def on_terminal(*words, shell="exec {}"):
            command = shell.format(shlex.join(map(str, [RAFTKVCTL, *words])))
            return stack.enter_context(Terminal("sh", "-c", command))

        yield on_terminal


def screen(terminal):
    """The lines that are visible after the command has ended."""
    return [line.rpartition(ERASE)[2] for line in terminal.wait().split("\r\n")]


def interfaces(node):
    return [f"--endpoints={node.client_address}"], [f"--bus={node.bus.address}", f"--node={node.name}"]


class SlowNode(FakeNode):
    """A fake node that delays all responses, except for the member list and the first page of a list."""

    def __init__(self):
        self.resume = threading.Event()
        super().__init__("slow")

    def _answer(self, request):
        kind, response = request.WhichOneof("body"), raftkv.Response(id=request.id)
        getattr(response, kind).SetInParent()
        if kind == "status":
            response.status.protocol, response.status.self.leader = 5, "nodeA"
        elif kind == "list" and not request.list.continuation:
            response.list.continuation, response.list.count = b"more", 2
            response.list.items.extend(raftkv.KeyValue(key=key) for key in (b"a", b"b"))
        elif kind != "members":
            self.resume.wait()
        if kind == "usage":
            response.usage.total.SetInParent()
        return response


def test_slow_commands_show_progress_apart_from_their_output(start, tmp_path):
    shown = {
        "list --keys-only": "2 keys  listing",
        "list --count": "2 keys  counting",
        "delete --prefix=a": "deleting keys",
        "usage": "measuring usage",
        "verify": "comparing the members' data",
    }
    with contextlib.closing(SlowNode()) as node:
        where = f"--endpoints={node.address}"
        redirected = start(where, "list", "--count", shell=f"exec {{}} 2> {tmp_path}/errors")
        documents = [start(where, "list", "-ojson", shell=shell) for shell in ("exec {}", "{} | cat")]
        narrow = start(where, "verify", shell="stty cols 10; exec {}")
        terminals = [start(where, *command.split()) for command in shown]
        for terminal, text in zip(terminals, shown.values()):
            terminal.wait_for(rf"{text} \(\d+ s\)")
        narrow.wait_for("Kcomparing\r")
        node.resume.set()
        for terminal in terminals:
            assert not re.search(r"\d s\)", "".join(screen(terminal)))
        assert [line.split(" ")[0] for line in screen(terminals[0])[-3:]] == ["a", "b", ""]
        for document in documents:
            assert len(json.loads("".join(screen(document)))["items"]) == 2
        assert redirected.wait() == "2\r\n" and not (tmp_path / "errors").read_text()


def test_an_import_from_a_pipe_shows_the_keys_written(cluster, start, tmp_path):
    export = json.dumps({"items": [{"key": f"piped/{number}", "value": ""} for number in range(300)]})
    terminals = []
    with contextlib.ExitStack() as pipes:
        for number, where in enumerate(interfaces(cluster.nodes[0])):
            path = tmp_path / str(number)
            os.mkfifo(path)
            terminals.append(start(*where, "import", path))
            print(export, file=pipes.enter_context(path.open("w")), flush=True)
        for terminal in terminals:
            terminal.wait_for("256 keys  importing")
    assert [screen(terminal) for terminal in terminals] == [["imported 300 keys", ""]] * 2


def test_a_waiter_sees_the_holder(cluster, start):
    where, _ = interfaces(cluster.nodes[0])
    holders, waiters = [], []
    for words in (["lock", "shown"], ["elect", "shown", "--value=web\033[1"]):
        holders.append(start(*where, *words, "--", "sh", "-c", "echo held; read line"))
        holders[-1].wait_for("held\r\n")
        waiters.append(start(*where, *words, "--", "echo", "mine"))
    waiters[0].wait_for(rf'locks/shown, held by "\S+ {holders[0].process.pid} sh", 1 waiting')
    waiters[1].wait_for(re.escape(r'elections/shown, held by "web\x1b[1"'))
    for holder, waiter in zip(holders, waiters):
        os.write(holder.ours, b"\n")
        assert screen(waiter) == ["mine", ""] and screen(holder) == ["held", "", ""]


def test_waiting_for_a_leader_is_shown(make_cluster, start):
    cluster = make_cluster(2)
    leader, [follower] = cluster.leader(), cluster.followers()
    leader.kill()
    terminals = [start(*where, "--timeout=300", "list", "--count") for where in interfaces(follower)]
    for terminal in terminals:
        terminal.wait_for("waiting for a leader")
    leader.start()
    assert [screen(terminal) for terminal in terminals] == [["0", ""]] * 2
