"""A pytest fixture. Import it in a test module, or in conftest.py."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import IO

import pytest

from ._client import Client
from ._errors import PermissionDenied

# Our ends of the pipes to the guards. A forked child must not keep them open.
_lifelines: list[IO[bytes]] = []


def _close_lifelines() -> None:
    for lifeline in _lifelines:
        lifeline.close()


os.register_at_fork(after_in_child=_close_lifelines)


@contextmanager
def _guarded_group() -> Iterator[int]:
    """A process group that gets SIGTERM when the block or this process ends, even by SIGKILL."""
    script = "trap '' HUP; read -r _; kill 0"
    with subprocess.Popen(["/bin/sh", "-c", script], stdin=subprocess.PIPE, process_group=0) as guard:
        assert guard.stdin
        _lifelines.append(guard.stdin)
        try:
            yield guard.pid
        finally:
            _lifelines.remove(guard.stdin)


@contextmanager
def _node(monkeypatch: pytest.MonkeyPatch, *options: str) -> Iterator[Client]:
    program = shutil.which("raftkvd", path=os.pathsep.join([*os.get_exec_path(), "/usr/sbin"]))
    if not program:
        pytest.fail("raftkvd is neither in PATH nor in /usr/sbin. Install the package raftkv.")
    words = [program, "--temporary", *options]
    with (
        _guarded_group() as group,
        subprocess.Popen(words, stdout=subprocess.PIPE, text=True, process_group=group) as node,
    ):
        try:
            name, _, address = node.stdout.readline().strip().partition("=") if node.stdout else ("", "", "")
            if name != "RAFTKV_ENDPOINTS":
                pytest.fail("raftkvd --temporary has not started.")
            for name, value in {"ENDPOINTS": address, "CONFIG": "none", "TLS": "no", "USER": ""}.items():
                monkeypatch.setenv(f"RAFTKV_{name}", value)
            monkeypatch.delenv("RAFTKV_CLUSTER", raising=False)
            with Client() as client:
                yield client
        finally:
            node.terminate()


@pytest.fixture
def store(monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    """A client of a new, empty node. Clients and programs that the test starts use that node too."""
    with ExitStack() as stack:
        client = stack.enter_context(_node(monkeypatch))
        try:
            client.count()
        except PermissionDenied:
            # The kernel does not tell the node that the connection belongs to its own account.
            stack.close()
            client = stack.enter_context(_node(monkeypatch, "--set=AllowPlain=yes"))
        yield client
