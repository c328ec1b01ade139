"""Other projects' programs against real nodes, with the fixtures and hooks of the cluster tests."""

import pytest

from lib.cluster import Node
from programs import Programs

pytest_plugins = ["lib.fixtures"]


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
