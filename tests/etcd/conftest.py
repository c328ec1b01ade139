"""Tests of the etcd port. They use the nodes, fixtures and hooks of the cluster tests."""

import pytest

import admin_client  # noqa: F401 (it defines the methods for users, members and maintenance)
from etcd_client import Grpc, Json
from lib.cluster import Node
from lib.real_etcd import RealEtcd

pytest_plugins = ["lib.fixtures"]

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
