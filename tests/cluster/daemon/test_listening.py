"""Several addresses in one Listen...= setting."""

import socket
from contextlib import ExitStack, closing
from urllib.request import ProxyHandler, build_opener

import pytest

from lib.client import Client, Refused
from lib.cluster import free_port
from lib.waiting import LIMIT, wait_until


def configure(node, *settings):
    node.settings = settings
    node.write_configuration()


def test_every_port_listens_on_all_of_its_addresses(make_node):
    node = make_node(bootstrap=True)
    second, metrics, etcd = free_port(), free_port(), free_port()
    clients = f"{node.client_address} localhost:{node.client_port} 127.0.0.1:{second}"
    configure(
        node,
        f"ListenClients={clients}",
        f"ListenPeers={node.peer_address},127.0.0.2:{node.peer_port}",
        f"ListenMetrics=127.0.0.1:{metrics} 127.0.0.2:{metrics}",
        f"ListenEtcd=127.0.0.1:{etcd} 127.0.0.2:{etcd}",
    )
    node.start()
    wait_until("the node is ready", lambda: f"is ready: clients on {clients}, peers" in node.said())
    with Client(second, LIMIT) as client:
        assert getattr(client.status(), "self").client_address == node.client_address
    for host in "127.0.0.1", "127.0.0.2":
        socket.create_connection((host, node.peer_port)).close()
        for port in metrics, etcd:
            with build_opener(ProxyHandler({})).open(f"http://{host}:{port}/metrics", timeout=LIMIT) as page:
                assert page.status == 200


def test_the_addresses_of_a_port_share_its_limit_on_connections(make_node):
    node, second = make_node(bootstrap=True), free_port()
    configure(node, f"ListenClients={node.client_address} 127.0.0.1:{second}", "MaxConnections=1")
    node.launch()
    wait_until("the node is ready", lambda: "is ready" in node.said())
    with ExitStack() as stack:
        stack.enter_context(node.client()).status()
        with pytest.raises(Refused, match="BUSY"):
            stack.enter_context(Client(second, LIMIT)).status()


def test_a_node_does_not_start_if_one_address_is_in_use(make_node):
    node, taken = make_node(), free_port()
    configure(node, f"ListenClients={node.client_address} 127.0.0.1:{taken}")
    with closing(socket.create_server(("127.0.0.1", taken))):
        status, said = node.fails_to_start()
    assert status == 1 and f"Cannot listen on 127.0.0.1:{taken}: Address already in use" in said
