"""etcd's API on the client port."""

import socket
import ssl
from contextlib import ExitStack

import pytest
from h2.events import ConnectionTerminated

from lib.certificates import Authority, client_context
from lib.client import Client, Refused
from lib.http_clients import Http2, field, framed, read_to_end
from lib.local_proxy import Gateway, encoded
from lib.secured import reload, says
from lib.waiting import LIMIT, wait_until

PERMISSION_DENIED = 7
REQUEST = b"GET /version HTTP/1.1\r\nConnection: close\r\n\r\n"


def connect(node, context=None):
    connection = socket.create_connection(("127.0.0.1", node.client_port), LIMIT)
    return context.wrap_socket(connection, server_hostname="localhost") if context else connection


def start(secured, *settings):
    secured.cluster.settings = list(settings)
    secured.start(1)
    return secured.cluster.nodes[0]


def open_grpc(node, files):
    context = client_context(files)
    context.set_alpn_protocols(["h2"])
    client = Http2(connect(node, context))
    assert client.socket.selected_alpn_protocol() == "h2"
    assert client.call("/etcdserverpb.KV/Put", framed(field(1, b"app/grpc")))["grpc-status"] == "0"
    return client


def test_a_certificate_gets_grpc_and_json_with_the_rights_of_its_user(secured, directory):
    node, writes = start(secured), {"range": {"prefix": b"app/"}, "write": True}
    with node.client() as client:
        client.call("set_user", user={"name": "alice", "roles": ["admin"], "account": 4711})
        client.call("set_role", role={"name": "admin", "administer": True})
        client.call("set_role", role={"name": "app", "permissions": [writes]})
        client.call("set_user", user={"name": "shop", "roles": ["app"]})
    files = secured.authority.sign(directory / "shop", "shop", "clientAuth")
    grpc = open_grpc(node, files)
    with grpc.socket, Gateway(connect(node, client_context(files))) as gateway:
        gateway.put("app/json")
        assert gateway.call("kv/put", key=encoded("other"))["code"] == PERMISSION_DENIED
        assert [gateway.status_of(page) for page in ("/version", "/health", "/metrics")] == [200, 200, 404]
        [member] = gateway.call("cluster/member/list")["members"]
        assert member["clientURLs"] == [f"https://{node.client_address}"]
        assert set(node.contents()) == {b"app/grpc", b"app/json"}
        node.stop()
        assert b"is stopping" in grpc.wait(ConnectionTerminated).additional_data


def test_a_client_without_a_certificate_gets_no_http(secured):
    node = start(secured, "[TLS]", "ClientCertificates=allow", "AllowPlain=yes")
    for context in None, client_context(secured.user, shown=False):
        with Client(node.client_port, tls=context) as client:
            client.status()
        for request in REQUEST, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", b"+http://127.0.0.1:1\n":
            with connect(node, context) as connection:
                connection.sendall(request)
                answer = read_to_end(connection)
            assert answer[0] == 0 and b"the client has no certificate" in answer
    says(node, "client port: the other side speaks HTTP, but the client has no certificate")
    assert node.said().count("speaks HTTP") == 1


def test_the_client_port_still_requires_tls_1_3(secured):
    node, context = start(secured), client_context(secured.user)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(ssl.SSLError, match="PROTOCOL_VERSION"):
        connect(node, context)


def test_both_protocols_share_the_limit_of_connections(make_node):
    node = make_node(bootstrap=True, settings=["MaxConnections=2"])
    node.start()

    def served():
        gateway = Gateway(connect(node))
        try:
            return gateway.status_of("/version") == 200 and gateway
        except Exception:  # the limit is still reached, while an earlier connection closes
            return gateway.close()

    with wait_until("one is served", served), wait_until("two are served", served):
        with pytest.raises(Refused, match="limit of 2 client connections"), node.client() as client:
            client.status()
        assert not served()
    node.wait_until_it_answers()


def test_idle_http_connections_in_the_reserve_make_room_for_a_new_client(make_node):
    node = make_node(bootstrap=True, settings=["MaxConnections=10"])
    node.start()
    with ExitStack() as stack:
        greeted = []
        for _ in range(8 + 256 + 8):  # the unreserved slots, and more than the port keeps without a slot
            greeted.append(stack.enter_context(connect(node)))
            greeted[-1].sendall(b"+http://127.0.0.1:1\n")
            assert greeted[-1].recv(1) == b"+"
        assert read_to_end(greeted[10]) == b""
        node.status()


def test_a_reload_that_drops_a_ca_ends_its_http_clients(secured, directory):
    node, other = start(secured), Authority(directory, "other")
    files, trusted = other.sign(directory / "bob", "bob", "clientAuth"), secured.files(node) / "ca.crt"
    own = trusted.read_text()
    (files / "ca.crt").write_text(own)
    trusted.write_text(own + other.certificate.read_text())
    reload(node)
    grpc = open_grpc(node, files)
    with grpc.socket:
        trusted.write_text(own)
        reload(node)
        assert b"no longer trusts" in grpc.wait(ConnectionTerminated).additional_data


def test_a_greeting_may_come_in_pieces_but_is_limited(make_node):
    node = make_node(bootstrap=True)
    node.start()
    with Gateway(connect(node)) as gateway:
        gateway.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for piece in b"+", b"unix:///a", b" b\n":
            gateway.socket.sendall(piece)
            node.status()  # by its answer, the node has read the piece
        assert gateway.socket.recv(10) == b"+"
        [member] = wait_until("it has a member", lambda: gateway.call("cluster/member/list").get("members"))
        assert member["clientURLs"] == ["unix:///a b"]
    for wrong in b"+" + b"a" * 200, b"+\xff\n", b"+a\0b\n":
        with connect(node) as connection:
            connection.sendall(wrong)
            assert read_to_end(connection) == b""
