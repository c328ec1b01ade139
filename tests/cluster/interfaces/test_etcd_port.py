"""ListenEtcd= in the daemon: TLS, reloads, the connection limit and the stop."""

import json
import re
import socket
import ssl
from contextlib import suppress
from pathlib import Path

import pytest
from h2.events import ConnectionTerminated

from lib.certificates import Authority, client_context, openssl
from lib.cluster import free_port
from lib.http_clients import Http2, read_to_end
from lib.secured import reload, says
from lib.waiting import LIMIT, wait_until


@pytest.fixture
def port():
    return free_port()


def connect(port, context=None):
    connection = socket.create_connection(("127.0.0.1", port), LIMIT)
    return context.wrap_socket(connection, server_hostname="localhost") if context else connection


def probe(port, context=None):
    with connect(port, context) as connection:
        connection.sendall(b"GET /nothing HTTP/1.0\r\n\r\n")
        return read_to_end(connection)


def is_served(port, context=None):
    try:
        return b" 404 " in probe(port, context)
    except (ssl.SSLError, ConnectionError):
        return False


def open_grpc(port, context=None):
    client = Http2(connect(port, context))
    assert client.call("/nothing")["grpc-status"] == "12"
    return client


def change(node, *settings):
    node.settings = (*node.settings, *settings)
    node.write_configuration()
    return reload(node)


def issue(directory, file, algorithm, subject, *extensions):
    """Creates a key and its certificate. As with kubeadm and cfssl, the key is in PKCS #1 or SEC 1 format.
    The certificate has no key identifiers at all."""
    key = directory / f"{file}.key"
    if algorithm == "rsa":
        openssl("genrsa", "-traditional", "-out", key, 2048)
    else:
        openssl("ecparam", "-genkey", "-name", "prime256v1", "-out", key)
    words = [] if file == "ca" else ["-CA", directory / "ca.crt", "-CAkey", directory / "ca.key"]
    for extension in (*extensions, "subjectKeyIdentifier=none", "authorityKeyIdentifier=none"):
        words += ["-addext", extension]
    words += ["-out", key.with_suffix(".crt")]
    openssl("req", "-x509", "-config", "/dev/null", "-key", key, "-subj", subject, *words)


@pytest.mark.parametrize("algorithm", ["rsa", "ecdsa"])
def test_the_certificates_of_an_existing_etcd_keep_working(secured, directory, port, algorithm):
    usage = "keyUsage=critical,digitalSignature,keyEncipherment"
    server = [usage, "extendedKeyUsage=serverAuth", "subjectAltName=DNS:localhost"]
    user = "/O=system:masters/CN=kube-apiserver-etcd-client"
    issue(directory, "ca", algorithm, "/CN=etcd-ca", "basicConstraints=CA:TRUE", usage + ",keyCertSign")
    issue(directory, "server", algorithm, "/CN=etcd server", *server)
    issue(directory, "tls", algorithm, user, usage, "extendedKeyUsage=clientAuth")
    files = {"Certificate": "server.crt", "Key": "server.key", "Authority": "ca.crt"}
    settings = [f"Etcd{key}={directory / file}" for key, file in files.items()]
    secured.cluster.settings = [f"ListenEtcd=127.0.0.1:{port}", "[TLS]", *settings]
    node = secured.make_node(bootstrap=True)
    node.start()

    context = client_context(directory)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
        context.maximum_version = version
        context.set_alpn_protocols(["grpc-exp", "h2"])
        with open_grpc(port, context).socket as connection:
            assert connection.selected_alpn_protocol() == "h2"
        context.set_alpn_protocols(["http/1.1"])
        assert is_served(port, context)

    issue(directory, "server", algorithm, "/CN=renewed", *server)
    reload(node)
    (directory / "server.key").write_text("damaged")
    assert "keeps its current" in reload(node)
    with connect(port, context) as connection:
        assert "renewed" in str(connection.getpeercert()["subject"])

    context.load_verify_locations(secured.authority.certificate)
    assert not is_served(node.client_port, context)
    says(node, "client port: the certificate of the other side is from an untrusted CA")


def test_the_port_follows_the_tls_settings_of_the_node(secured, port):
    secured.cluster.settings = [f"ListenEtcd=127.0.0.1:{port}"]
    node = secured.make_node(bootstrap=True)
    node.start()
    anonymous = client_context(secured.user, shown=False)
    assert b"requires TLS" in probe(port)
    assert not is_served(port, anonymous)
    change(node, "[TLS]", "ClientCertificates=allow")
    assert is_served(port, anonymous)

    client = open_grpc(port, node.tls)
    crl = secured.authority.revoke(secured.user / "tls.crt")
    (secured.files(node) / "ca.crl").write_bytes(crl.read_bytes())
    reload(node)
    assert b"no longer trusts" in client.wait(ConnectionTerminated).additional_data
    assert not is_served(port, node.tls)


def test_only_the_etcd_port_may_have_tls_and_its_clients_another_ca(make_node, directory, authority, port):
    files = authority.sign(directory / "server", "etcd")
    clients = Authority(directory, "clients")
    settings = [f"ListenEtcd=127.0.0.1:{port}", "[TLS]", f"EtcdCertificate={files}/tls.crt"]
    node = make_node(bootstrap=True, settings=settings)
    assert "etcd.key is missing" in node.fails_to_start()[1]
    settings += [f"EtcdKey={files}/tls.key", f"EtcdAuthority={clients.certificate}"]
    node.write_configuration()
    node.start()
    context = clients.user(directory)
    context.load_verify_locations(authority.certificate)
    assert is_served(port, context) and not is_served(port, authority.user(directory))


def test_connections_are_limited_and_told_of_a_stop(make_node, port):
    node = make_node(bootstrap=True, settings=[f"ListenEtcd=127.0.0.1:{port}"])
    node.start()
    change(node, "MaxConnections=1")
    client = open_grpc(port)
    head, body = probe(port).split(b"\r\n\r\n")
    assert b" 503 " in head and json.loads(body)["code"] == 14
    with connect(port) as connection:
        assert Http2(connection).wait(ConnectionTerminated).last_stream_id == 0
    change(node, "MaxConnections=2")
    wait_until("there is capacity", lambda: is_served(port))
    node.stop()
    assert b"is stopping" in client.wait(ConnectionTerminated).additional_data


def polled_sockets(node):
    """The inode of each socket in the node's epoll sets, once for each entry; see proc_pid_fdinfo(5)."""
    inodes, targets = [], set()
    for file in Path(f"/proc/{node.process.pid}/fdinfo").iterdir():
        with suppress(FileNotFoundError):
            inodes += re.findall(r"^tfd:.* ino:(\w+)", file.read_text(), re.MULTILINE)
            targets.add(str((file.parent.with_name("fd") / file.name).readlink()))
    return [inode for inode in inodes if f"socket:[{int(inode, 16)}]" in targets]


def test_a_native_connection_on_the_etcd_port_is_polled_only_once(make_node):
    """With libuv 1.45 to 1.48, the connection's first descriptor can stay in epoll, and the loop spins."""
    node = make_node(bootstrap=True, settings=["ClientsOnEtcdPort=yes"])
    node.configuration.write_text(node.configuration.read_text().replace("ListenClients=", "ListenEtcd="))
    node.start()
    with node.client() as client:
        for _ in range(2):  # the second request arrives through the new descriptor
            client.status()
        sockets = polled_sockets(node)
    assert len(sockets) == len(set(sockets)) >= 3


def test_a_port_in_use_prevents_the_start(make_node):
    with socket.create_server(("127.0.0.1", 0)) as other:
        address = f"127.0.0.1:{other.getsockname()[1]}"
        node = make_node(bootstrap=True, settings=[f"ListenEtcd={address}"])
        assert f"Cannot listen on {address}" in node.fails_to_start()[1]
