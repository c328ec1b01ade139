"""A pytest fixture. Import it in a test module, or in conftest.py."""

import os
import shutil
import subprocess
from collections.abc import Iterator

import pytest

from ._client import Client


@pytest.fixture
def store(monkeypatch: pytest.MonkeyPatch) -> Iterator[Client]:
    """A client of a new, empty node. Clients and programs that the test starts use that node too."""
    program = shutil.which("raftkvd", path=os.pathsep.join([*os.get_exec_path(), "/usr/sbin"]))
    if not program:
        pytest.fail("raftkvd is neither in PATH nor in /usr/sbin. Install the package raftkv.")
    with subprocess.Popen([program, "--temporary"], stdout=subprocess.PIPE, text=True) as node:
        try:
            name, _, address = node.stdout.readline().strip().partition("=") if node.stdout else ("", "", "")
            if name != "RAFTKV_ENDPOINTS":
                pytest.fail("raftkvd --temporary has not started.")
            for name, value in {"ENDPOINTS": address, "CONFIG": "none", "TLS": "no", "USER": ""}.items():
                monkeypatch.setenv(f"RAFTKV_{name}", value)
            with Client() as client:
                yield client
        finally:
            node.terminate()
