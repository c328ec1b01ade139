"""Other projects' programs against real nodes, with the fixtures and hooks of the cluster tests."""

import runpy
import sys
from pathlib import Path

import pytest

sys.dont_write_bytecode = True
CLUSTER_TESTS = Path(__file__).resolve().parents[1] / "cluster"
sys.path.append(str(CLUSTER_TESTS))
_shared = runpy.run_path(CLUSTER_TESTS / "conftest.py")
globals().update({name: value for name, value in _shared.items() if not name.startswith("__")})

from cluster import Node  # noqa: E402
from programs import Programs  # noqa: E402


@pytest.fixture
def etcd_ports(monkeypatch):
    """The nodes that the test creates have an etcd port."""
    monkeypatch.setattr(Node, "serves_etcd", True)


@pytest.fixture
def programs(etcd_ports, make_cluster, directory):
    """Starts clients of the etcd port, and kills them before the nodes stop."""
    started = Programs(directory)
    yield started
    started.close()
