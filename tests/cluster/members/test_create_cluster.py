"""CreateCluster over TCP: who may send it, and to which nodes."""

import pytest

from lib.certificates import client_context
from lib.client import Client, Refused
from lib.cluster import free_port
from lib.protocol import raftkv


def refusal(client):
    with client, pytest.raises(Refused) as caught:
        client.call("create_cluster")
    return caught.value.code


def test_the_cluster_survives_a_kill_and_a_repeat_changes_nothing(make_cluster):
    cluster = make_cluster(0)
    node, other = cluster.make_node(), cluster.make_node()
    other.launch()
    node.start()
    with node.client() as client:
        for _ in range(2):
            client.send("create_cluster")
        first, second = client.receive(), client.receive()
    node.kill()
    created = first.create_cluster.cluster_id
    assert created != 0
    assert second.create_cluster == first.create_cluster or (
        second.error.code == raftkv.ERROR_CODE_ALREADY_EXISTS
    )
    node.start()
    with node.client() as client:
        client.put(b"key", b"value")
    other.wait_until_it_answers()
    cluster.change("add_voter", through=node, name=other.name, peer_address=other.peer_address)
    for member in node, other:
        assert refusal(member.client()) == "ALREADY_EXISTS"
        assert member.status().cluster_id == created
    assert b"key" in other.contents()


def test_a_node_that_asks_to_join_refuses(make_node):
    node = make_node(settings=[f"Join=127.0.0.1:{free_port()}"])
    node.start()
    assert refusal(node.client()) == "CONFIGURATION_CONFLICT"


def test_with_tls_the_caller_needs_a_certificate(secured):
    secured.cluster.settings = ["[TLS]", "ClientCertificates=allow"]
    node = secured.make_node()
    node.start()
    anonymous = Client(node.client_port, tls=client_context(secured.user, shown=False))
    assert refusal(anonymous) == "PERMISSION_DENIED"
    with node.client() as client:
        client.call("create_cluster")
        client.put(b"key", b"value")
    assert "Refused request create-cluster by nobody" in node.said()
    assert "Request by alice: create-cluster nodeA." in node.said()
