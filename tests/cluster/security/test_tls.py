"""TLS on both ports: accepted and refused connections, new certificates, and enabling TLS in a cluster."""

import resource
import socket
import ssl
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from signal import SIGCONT, SIGHUP, SIGSTOP

import pytest

from lib.certificates import Authority, client_context
from lib.client import Client
from lib.cluster import BUILD, RAFTKVCTL, RAFTKVD, run
from lib.fake_member import checked_frame
from lib.processes import AS_UNITS
from lib.protocol import peer
from lib.secured import ask, client_hello, reload, says, serial_number
from lib.waiting import LIMIT, PATIENT, SANITIZED, wait_until
from lib.writers import Writers, assert_nothing_is_lost

USER = BUILD / "tests/lib/programs/library-user"


@pytest.fixture
def node(secured):
    """A cluster's only node."""
    secured.start(1)
    return secured.cluster.nodes[0]


def swallow(port, data):
    """Sends the data, and reads until the connection closes."""
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(data)
        while connection.recv(1000):
            pass


# Accepted and refused connections


def test_who_is_refused_hears_why(node, secured, authority, directory):
    foreign = Authority(directory, "foreign")
    bare = authority.sign(directory / "bare", "bare", "clientAuth")
    (bare / "tls.crt").unlink()
    stranger = foreign.sign(directory / "stranger", "stranger", "clientAuth")
    (stranger / "ca.crt").write_bytes(authority.certificate.read_bytes())
    distrustful = authority.sign(directory / "distrustful", "distrustful", "clientAuth")
    (distrustful / "ca.crt").write_bytes(foreign.certificate.read_bytes())
    server = authority.sign(directory / "server", "server", "serverAuth")
    for files, hears, journal in (
        (
            "no",
            "The connection is plain, and this port requires TLS",
            "the connection is plain, and this port requires TLS",
        ),
        (
            bare,
            "the other side requires a certificate",
            "the other side sent no certificate, but one is required",
        ),
        (
            stranger,
            "the other side does not trust the CA of our certificate",
            "the certificate of the other side is from an untrusted CA",
        ),
        (
            distrustful,
            "the certificate of the other side is from an untrusted CA",
            "the other side does not trust the CA of our certificate",
        ),
        (
            server,
            "the other side rejected our certificate",
            "the certificate of the other side is not for clients (clientAuth)",
        ),
    ):
        result = ask(node, files, "put", "key", "value")
        assert result.returncode == (23 if files == "no" else 1)
        assert hears in result.stderr and "outcome" not in result.stderr
        says(node, f"to the client port: {journal}.")

    old = client_context(secured.user)
    old.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(OSError):
        Client(node.client_port, tls=old)
    says(node, "the other side does not support TLS 1.3, which is required.")
    swallow(node.client_port, b"\x16\x03\x01\x00\x04nope")
    assert ask(node, secured.user, "get", "key").returncode == 12

    node.settings = ("[TLS]", "ClientCertificates=no")
    node.write_configuration()
    node.send_signal(SIGHUP)
    wait_until("it asks for no certificate", lambda: ask(node, bare, "get", "key").returncode == 12)


def hello(port, files, name):
    """The node's response to a peer with this name and these TLS files."""
    identity = peer.Identity(
        cluster_id=0, member_id=9, incarnation=1, name=name,
        peer_address="127.0.0.1:1", client_address="127.0.0.1:1", protocol_min=1, protocol_max=100,
    )  # fmt: skip
    frame = peer.LinkFrame(hello=peer.Hello(identity=identity, purpose=peer.LINK_PURPOSE_IDENTIFY))
    with socket.create_connection(("127.0.0.1", port)) as connection:
        with client_context(files).wrap_socket(connection, server_hostname="127.0.0.1") as secure:
            secure.sendall(checked_frame(frame.SerializeToString()))
            return secure.recv(10000)


def test_only_a_node_gets_in_at_the_peer_port_and_only_by_its_own_name(node, authority, secured, directory):
    files = authority.sign(directory / "nodeX", "nodeX")
    assert b"nodeA" in hello(node.peer_port, files, "nodeX")
    assert b"presented a certificate for another name" in hello(node.peer_port, files, "nodeB")
    says(node, "'nodeB' presented a certificate for another name.")
    with pytest.raises(OSError):
        hello(node.peer_port, secured.user, "alice")
    says(node, "the certificate of the other side is not a node certificate (serverAuth).")
    with pytest.raises(OSError):
        hello(node.peer_port, authority.sign(directory / "bob", "bob", usage=None), "bob")
    swallow(node.peer_port, bytes(12))
    says(node, "Refused a link from 127.0.0.1: the connection is plain, and this port requires TLS.")


def test_the_name_in_the_certificate_is_that_of_the_user(node, secured, authority, directory):
    bob = authority.sign(directory / "bob", "bob", "clientAuth")
    for words in (
        ("user", "set", "alice", "admin", "--account=4711"),
        ("role", "set", "admin", "administer"),
        ("role", "set", "reader", "read:"),
    ):
        assert ask(node, secured.user, *words).returncode == 0
    result = ask(node, bob, "get", "key")
    assert result.returncode == 23 and "There is no user bob." in result.stderr
    assert ask(node, secured.user, "user", "set", "bob", "reader").returncode == 0
    assert ask(node, bob, "get", "key").returncode == 12
    assert ask(node, bob, "put", "key", "value").returncode == 24


def test_handshakes_that_hang_keep_nobody_out(node):
    """The test uses the peer port, which allows fewer unfinished handshakes."""
    hanging = []

    def too_many():
        hanging.append(socket.create_connection(("127.0.0.1", node.peer_port)))
        hanging[-1].sendall(b"\x16\x03\x01\x02\x00\x01")
        return "too many TLS handshakes are in progress, and this is the oldest." in node.said()

    with node.client() as client:
        for _ in range(128):
            too_many()
            hanging.append(socket.create_connection(("127.0.0.1", node.client_port)))
        client.put(b"key", b"value")
        wait_until("the oldest of them have to go", too_many, interval=0.02)
        assert client.get(b"key") == b"value"
        assert b"nodeA" in hello(node.peer_port, node.configuration.parent / node.name, node.name)
    assert node.status().name == node.name
    for connection in hanging:
        connection.close()


def test_thousands_of_unfinished_handshakes_leave_the_node_serving(node):
    """A third of the clients send nothing, a third part of their first message, and a third all of it."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    whole = client_hello(node.tls)
    with node.client() as client, ExitStack() as hanging:
        for number in range(3000):
            connection = hanging.enter_context(socket.create_connection(("127.0.0.1", node.client_port)))
            with suppress(ConnectionError):
                connection.sendall((b"", whole[:20], whole)[number % 3])
            if number % 50 == 0:
                client.put(b"key", b"%d" % number)
                assert client.get(b"key") == b"%d" % number
        wait_until("a new client gets in", node.status)


@pytest.mark.long
def test_a_handshake_does_not_time_out_while_it_waits_for_the_node(node):
    hello = client_hello(node.tls)
    with ExitStack() as stack:
        stack.callback(node.send_signal, SIGCONT)
        node.send_signal(SIGSTOP)
        address = ("127.0.0.1", node.client_port)
        clients = [stack.enter_context(socket.create_connection(address, LIMIT)) for _ in range(500)]
        for client in clients:
            client.sendall(hello)
        node.send_signal(SIGCONT)
        assert clients[0].recv(1)
        node.send_signal(SIGSTOP)
        time.sleep(11)  # longer than a handshake may take
        node.send_signal(SIGCONT)
        answered = sum(client.recv(1) != b"" for client in clients)
        assert answered > 450  # a few handshakes had just left the queue


def test_a_client_turns_from_a_node_that_answers_no_handshake(node, secured):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        endpoints = f"--endpoints=127.0.0.1:{silent.getsockname()[1]},{node.client_address}"
        variables = {"RAFTKV_TLS": str(secured.user)}
        run(RAFTKVCTL, endpoints, "put", "key", "value", variables=variables, check=True)


@pytest.mark.skipif(AS_UNITS, reason="the packages do not have the tests' program")
def test_programs_with_libraftkv_speak_tls(node, secured, directory):
    def use(*words, tls):
        return run(USER, node.client_address, *words, variables={"RAFTKV_TLS": str(tls)}).stdout

    authority, certificate, key = (secured.user / name for name in ("ca.crt", "tls.crt", "tls.key"))
    assert use("calls", tls=secured.user) == "ok\n"
    assert use("many", "20000", tls=secured.user) == "answered 20000, failed 0\n"
    assert use("tls", authority, certificate, key, tls="no").startswith("ok ")
    said = use("tls", authority, certificate, directory / "missing", tls="no")
    assert said.startswith("InvalidArgument: ") and f"{directory}/missing" in said
    assert "requires TLS" in use("put", "key", "value", tls="no")


# Files


def test_files_that_are_wrong_end_the_start(secured, authority, directory):
    node = secured.make_node(bootstrap=True)
    files = secured.files(node)

    def fails(sentence):
        result = run(RAFTKVD, "--check-config", f"--config={node.configuration}", node.name)
        assert result.returncode == 78 and sentence in result.stderr

    (files / "tls.key").chmod(0o604)
    fails(f"{files}/tls.key holds a key that every user can read")
    (files / "tls.key").unlink()
    fails(f"{files}/tls.key is missing.")
    other = authority.sign(directory / "other", "nodeB")
    (other / "tls.key").rename(files / "tls.key")
    fails(f"The key in {files}/tls.key does not belong to the certificate in {files}/tls.crt.")
    authority.sign(files, "nodeA", "clientAuth")
    fails("its extended key usage must include serverAuth.")
    authority.sign(files, "nodeB")
    sentence = f"{files}/tls.crt is the certificate of 'nodeB', and this node is nodeA."
    fails(sentence)
    status, said = node.fails_to_start()
    assert status == 1 and sentence in said


def test_the_example_configuration_needs_a_certificate(authority, directory):
    file = directory / "nodeA.conf"
    file.write_text((Path(__file__).parents[3] / "systemd/raftkv.conf.example").read_text())
    check = (RAFTKVD, "--check-config", f"--config={file}", "nodeA")
    result = run(*check)
    assert result.returncode == 78 and "tls.crt is missing, and TLS is required" in result.stderr
    authority.sign(directory / "nodeA", "nodeA")
    assert run(*check).returncode == 0


def test_a_cluster_takes_over_new_certificates_without_losing_a_connection(secured, authority):
    secured.start(3)
    cluster = secured.cluster
    node, other = cluster.nodes[:2]
    files = secured.files(node)
    value = cluster.directory / "value"
    value.write_bytes(b"x" * (4 << 20))
    assert ask(node, secured.user, "put", "large", f"--file={value}").returncode == 0
    assert len(ask(other, secured.user, "get", "large").stdout) >= 4 << 20

    before = serial_number(node)
    writers = Writers(cluster.nodes, count=3, writes=100000).start()
    (files / "tls.key").write_text("no key")
    node.send_signal(SIGHUP)
    says(node, f"{files}/tls.key: The file contains no valid private key in PEM format. The node keeps")
    assert serial_number(node) == before
    for each in cluster.nodes:
        authority.sign(secured.files(each), each.name, days=3650)  # far longer than the CA lasts
        each.send_signal(SIGHUP)
        says(each, "Replace it and reload the node.")
    assert serial_number(node) != before
    assert "certificate-ends" in ask(node, secured.user, "status").stdout
    assert cluster.bus.property(node.name, "Alarm") == "certificate-ends"
    writers.stop()
    assert writers.acknowledged and not writers.unanswered
    assert_nothing_is_lost(cluster, writers)


def test_the_authority_is_replaced_under_load(secured, authority, directory):
    secured.cluster.settings = PATIENT  # an election would leave writes with an unknown outcome
    secured.start(3)
    cluster, new = secured.cluster, Authority(directory, "new")
    old_user = authority.sign(directory / "old", "old", "clientAuth")
    holders = [(secured.files(node), node.name, "serverAuth,clientAuth") for node in cluster.nodes]
    holders.append((secured.user, "alice", "clientAuth"))
    writers = Writers(cluster.nodes, count=3, writes=100000).start()
    idle = [node.client() for node in cluster.nodes]
    both = [authority, new]
    for step, (signer, trusted) in enumerate([(authority, both), (new, both), (new, [new])]):
        for files, name, usage in holders:
            signer.sign(files, name, usage)
            (files / "ca.crt").write_bytes(b"".join(each.certificate.read_bytes() for each in trusted))
        for node in cluster.nodes:
            node.tls = client_context(secured.user)
            before = serial_number(node)
            node.send_signal(SIGHUP)
            wait_until("it has reloaded", lambda node=node, before=before: serial_number(node) != before)
            assert ask(node, secured.user, "put", "step", step).returncode == 0
        for node in cluster.nodes:
            wait_until("links are renewed", lambda: node.said().count("Renewed the link") >= 2 * (step + 1))
    for node, client in zip(cluster.nodes, idle):
        with client:
            assert client.receive().error.nothing_happened
        assert "Closed the link" not in node.said()
    done = len(writers.acknowledged)
    wait_until("the writers have reconnected", lambda: len(writers.acknowledged) > done + 20)
    writers.stop()
    assert writers.acknowledged
    assert SANITIZED or not writers.unknown  # a follower awaits answers for 750 ms after a renewal
    assert_nothing_is_lost(cluster, writers)

    (old_user / "ca.crt").write_bytes(new.certificate.read_bytes())
    assert "does not trust the CA" in ask(cluster.nodes[0], old_user, "status").stderr
    # New links need the new certificates.
    cluster.nodes[1].stop()
    cluster.nodes[1].start()
    cluster.wait_until_all_have_met()
    cluster.assert_serves()


def test_a_link_keeps_the_old_certificate_until_the_peer_accepts_the_new_one(secured, authority, directory):
    secured.start(2)
    (node, other), new = secured.cluster.nodes, Authority(directory, "new")
    both = authority.certificate.read_text() + new.certificate.read_text()
    (new.sign(secured.files(node), node.name) / "ca.crt").write_text(both)
    reload(node)
    says(node, "still uses the previous certificate")
    assert ask(other, secured.user, "put", "key", "value").returncode == 0
    (secured.files(other) / "ca.crt").write_text(both)
    reload(other)
    says(node, "Renewed the link")


def test_a_handshake_that_spans_a_reload_is_judged_by_the_new_files(node, secured, authority):
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    session = node.tls.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    with socket.create_connection(("127.0.0.1", node.client_port)) as connection:
        while not session.version():
            try:
                session.do_handshake()
            except ssl.SSLWantReadError:
                connection.sendall(outgoing.read())
                incoming.write(connection.recv(1 << 16))
        authority.revoke(secured.user / "tls.crt").rename(secured.files(node) / "ca.crl")
        reload(node)
        connection.sendall(outgoing.read())
        connection.settimeout(LIMIT)
        while data := connection.recv(1 << 16):
            incoming.write(data)
    assert b"no longer trusts this connection" in session.read()


# Moving to TLS


def test_a_running_cluster_moves_to_tls_node_by_node(make_cluster, authority):
    cluster = make_cluster()
    user = authority.sign(cluster.directory / "alice", "alice", "clientAuth")
    result = ask(cluster.nodes[0], user, "status")
    assert result.returncode == 1 and "no TLS: the data from the other side is not TLS." in result.stderr
    says(cluster.nodes[0], "the other side speaks TLS, and this node has no certificate.")

    writers = Writers(cluster.nodes, count=3, writes=100000).start()
    for plain in ("yes", "no"):
        for node in cluster.nodes:
            files = authority.sign(cluster.directory / f"files-{node.name}", node.name)
            node.settings = (
                "[TLS]", f"Certificate={files}/tls.crt", f"Key={files}/tls.key", f"Authority={files}/ca.crt",
                f"AllowPlain={plain}",
            )  # fmt: skip
            node.write_configuration()
            node.stop()
            node.start()
            cluster.wait_until_all_have_met()
        for node in cluster.nodes:
            node.tls = client_context(user)
    cluster.assert_serves()
    writers.stop()
    assert writers.acknowledged
    assert_nothing_is_lost(cluster, writers)
