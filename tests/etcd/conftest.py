"""Tests of the etcd port. They use the nodes, fixtures and hooks of the cluster tests."""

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
from etcd_client import Grpc, Json  # noqa: E402
from real_etcd import RealEtcd  # noqa: E402

Node.serves_etcd = True


@pytest.fixture
def connect():
    """Opens clients of a node or a RealEtcd, and closes them after the test."""
    clients = []

    def open_client(server, transport=Grpc, **metadata):
        clients.append(transport(server.etcd_address, **metadata))
        return clients[-1]

    yield open_client
    for client in clients:
        client.close()


@pytest.fixture(params=[Grpc, Json], ids=["grpc", "json"])
def transport(request):
    return request.param


@pytest.fixture
def etcd(cluster, connect):
    """A gRPC client of a follower of the shared cluster."""
    return connect(cluster.followers()[0])


@pytest.fixture
def real_etcd(directory):
    with RealEtcd(directory) as server:
        yield server
