"""EtcdRules=, ClientsOnEtcdPort= and the schemes of listen addresses."""

import os
import socket
import ssl

import pytest

from lib.certificates import Authority, client_context, openssl
from lib.client import Client, Refused
from lib.cluster import RAFTKVCTL, Node, free_port, run
from lib.fake_member import checked_frame, receive_checked_frame
from lib.http_clients import read_to_end
from lib.protocol import peer
from lib.rights import needs_namespaces
from lib.secured import reload, says, serial_number
from lib.waiting import LIMIT, wait_until


class Replacement(Node):
    """A node as raftkv-etcd configures it."""

    schemes = ("https", "https")  # for clients and for peers

    def write_configuration(self):
        lines = [
            "[Node]",
            "ClientsOnEtcdPort=yes",
            f"ListenEtcd={self.schemes[0]}://{self.client_address}",
            f"ListenPeers={self.schemes[1]}://{self.peer_address}",
            f"DataDirectory={self.data}",
            f"Bootstrap={'yes' if self.bootstrap else 'no'}",
            "[TLS]",
            "EtcdRules=yes",
            *self.settings,
        ]
        self.configuration.write_text("\n".join(lines) + "\n")


def files(directory, prefix=""):
    names = {"Certificate": "tls.crt", "Key": "tls.key", "Authority": "ca.crt"}
    return [f"{prefix}{key}={directory / name}" for key, name in names.items()]


class Site:
    """Peers and clients have different CAs. As Pigsty's, the certificates have no extended key usage."""

    def __init__(self, directory):
        self.directory, self.nodes = directory, []
        self.peer_ca, self.client_ca = Authority(directory, "peers"), Authority(directory, "clients")
        self.peer = self.peer_ca.sign(directory / "peer", "Any Name", usage=None)
        self.server = self.client_ca.sign(directory / "server", "etcd server", usage=None)
        self.user = self.client_ca.sign(directory / "user", "alice", "clientAuth")
        (self.peer / "tls.key").chmod(0o644)

    def make(self, *settings, schemes=Replacement.schemes):
        node = Replacement(self.directory, f"etcd-{len(self.nodes) + 1}", bootstrap=not self.nodes)
        node.schemes = schemes
        node.settings = [
            *(files(self.server, "Etcd") if schemes[0] == "https" else []),
            *(files(self.peer) if schemes[1] == "https" else []),
            *settings,
        ]
        node.tls = client_context(self.user) if schemes[0] == "https" else None
        node.write_configuration()
        self.nodes.append(node)
        return node

    def start(self, *settings, **options):
        node = self.make(*settings, **options)
        node.start()
        return node

    def ctl(self, node, *words):
        names = {"cacert": "ca.crt", "cert": "tls.crt", "key": "tls.key"}
        options = [f"--{option}={self.user / name}" for option, name in names.items()] if node.tls else []
        return run(RAFTKVCTL, f"--endpoints={node.client_address}", *options, *words)

    def add(self, node):
        wait_until("there is a leader", lambda: self.nodes[0].status().leader)
        return self.ctl(self.nodes[0], "add-voter", node.name, node.peer_address)

    def caller(self, name="caller", **options):
        return client_context(self.peer_ca.sign(self.directory / name, name, **options))


@pytest.fixture
def site(directory):
    made = Site(directory)
    yield made
    for node in made.nodes:
        if node.is_running():
            node.stop()


def serves_http(port, context=None):
    try:
        with Client(port, tls=context) as client:
            client.send_bytes(b"GET /livez HTTP/1.0\r\n\r\n")
            return b" 200 " in read_to_end(client.socket)
    except (ssl.SSLError, ConnectionError):
        return False


def serves_native(port, context=None):
    try:
        with Client(port, tls=context) as client:
            return bool(client.status())
    except (ssl.SSLError, ConnectionError, EOFError, Refused):
        return False


def serves(port, context=None):
    """Whether the port serves this client. The native protocol and HTTP must always agree."""
    native = serves_native(port, context)
    assert native == serves_http(port, context)
    return native


def send_hello(node, context):
    identity = peer.Identity(
        member_id=7, incarnation=1, name="other", peer_address="127.0.0.1:1", client_address="127.0.0.1:2",
        protocol_min=1, protocol_max=100,
    )  # fmt: skip
    hello = peer.Hello(identity=identity, purpose=peer.LINK_PURPOSE_IDENTIFY)
    link = Client(node.peer_port, tls=context)
    link.send_bytes(checked_frame(peer.LinkFrame(hello=hello).SerializeToString()))
    return link


def welcomes(node, context):
    try:
        with send_hello(node, context) as link:
            return peer.LinkFrame.FromString(receive_checked_frame(link)).HasField("welcome")
    except (ssl.SSLError, ConnectionError, EOFError):
        return False


def listening_ports(node):
    sockets = {os.readlink(entry) for entry in os.scandir(f"/proc/{node.process.pid}/fd")}
    with open(f"/proc/{node.process.pid}/net/tcp") as table:
        rows = [line.split() for line in table]
    return {int(row[1][-4:], 16) for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets}


# ---- clients ----


def test_raftkvctl_administers_a_cluster_through_the_etcd_port(site):
    first, second = site.start(), site.start()
    assert listening_ports(first) == {first.client_port, first.peer_port}
    assert site.add(second).returncode == 0
    assert site.ctl(second, "put", "key", "x" * 100000).returncode == 0
    assert first.client_address in site.ctl(second, "members").stdout
    inner = site.ctl(first, "lock", "name", "--", RAFTKVCTL, "get", "key")
    assert "x" * 100000 in inner.stdout, inner.stderr

    plain = run(RAFTKVCTL, f"--endpoints={first.client_address}", "get", "key")
    assert "this port requires TLS" in plain.stderr
    assert "together" in run(RAFTKVCTL, f"--endpoints={first.client_address}", "--cert=a", "status").stderr


def test_clients_are_refused_as_etcd_would_refuse_them(site):
    def sign(name, authority=site.client_ca, usage="clientAuth", hosts="DNS:*.apps.example"):
        directory = authority.sign(site.directory / name, name, usage, hosts=hosts)
        (directory / "ca.crt").write_bytes(site.client_ca.certificate.read_bytes())
        return client_context(directory)

    revoked = sign("revoked")
    crl = site.client_ca.revoke(site.directory / "revoked/tls.crt")
    port = site.start("AllowedClientHosts=localhost, a.apps.example", f"EtcdRevocationList={crl}").client_port

    assert serves(port, sign("good"))
    assert serves(port, sign("without-usage", usage=None))
    assert not serves(port)
    assert not serves(port, client_context(site.user, shown=False))
    assert not serves(port, revoked)
    assert not serves(port, sign("of-peers", site.peer_ca))
    assert not serves(port, sign("of-a-server", usage="serverAuth"))
    assert not serves(port, sign("partial", hosts="DNS:a*.apps.example"))
    assert not serves(port, sign("localhost", hosts="DNS:other.example"))


def test_the_common_names_of_clients_can_be_restricted(site):
    node = site.start("AllowedClientNames=alice,bob")
    assert serves(node.client_port, site.client_ca.user(site.directory, "bob"))
    assert not serves(node.client_port, site.client_ca.user(site.directory, "Bob"))


@pytest.mark.parametrize("setting, user", [("yes", "alice"), ("no", "")])
def test_a_common_name_is_a_user_only_if_that_is_enabled(site, setting, user):
    node = site.start(f"CertificateUsers={setting}")
    wait_until("the user exists", lambda: site.ctl(node, "user", "set", "alice").returncode == 0)
    with node.client() as client:
        assert client.call("who_am_i").user == user


def test_under_etcds_access_rules_a_certificate_names_no_user_in_json(site):
    node = site.start("[Node]", "EtcdAccessRules=yes")
    wait_until("the user exists", lambda: site.ctl(node, "user", "set", "alice", "admin").returncode == 0)
    assert site.ctl(node, "user", "token", "alice").returncode == 0
    assert site.ctl(node, "role", "set", "admin", "administer").returncode == 0
    assert site.ctl(node, "put", "key", "value").returncode == 0
    with node.client() as client:
        client.send_bytes(b'POST /v3/kv/range HTTP/1.0\r\nContent-Length: 14\r\n\r\n{"key":"a2V5"}')
        assert b"user name is empty" in read_to_end(client.socket)


def test_each_address_has_its_own_scheme(site):
    secure, plain, both, metrics, open_metrics = (free_port() for _ in range(5))
    node = site.make(
        "[Node]",
        f"ListenEtcd=https://127.0.0.1:{secure} http://127.0.0.1:{plain} "
        f"http://127.0.0.1:{both} https://127.0.0.1:{both}",
        f"ListenMetrics=https://127.0.0.1:{metrics} 127.0.0.1:{open_metrics}",
        schemes=("https", "http"),
    )
    node.client_port = secure
    node.start()
    assert [serves(port) for port in (secure, plain, both)] == [False, True, True]
    assert [serves(port, node.tls) for port in (secure, plain, both)] == [True, False, True]
    assert [serves_http(port) for port in (metrics, open_metrics)] == [False, True]
    assert serves_http(metrics, node.tls) and not serves_native(metrics, node.tls)
    assert not serves_http(metrics, client_context(site.user, shown=False))
    assert welcomes(node, None)


def test_a_client_of_the_metrics_port_must_come_from_a_host_in_its_certificate(site):
    def caller(hosts):
        return client_context(site.client_ca.sign(site.directory / "c", "c", "clientAuth", hosts=hosts))

    metrics = free_port()
    node = site.start("[Node]", f"ListenMetrics=https://127.0.0.1:{metrics}")
    for _ in range(2):
        assert serves_http(metrics, caller("IP:127.0.0.1")) and serves_http(metrics, caller("DNS:localhost"))
        assert not serves_http(metrics, caller("IP:127.0.0.2"))
        assert serves_http(node.client_port, caller("IP:127.0.0.2"))
        reload(node)
    says(node, "its certificate is not valid for that address")


def test_a_scheme_that_cannot_be_honoured_prevents_the_start(site):
    node = site.make("EtcdCertificate=", "EtcdKey=")
    assert "ListenEtcd= has an https:// address" in node.fails_to_start()[1]
    port = free_port()
    node = site.make("[Node]", f"ListenEtcd=http://127.0.0.1:{port} https://0.0.0.0:{port}")
    assert "Cannot listen on" in node.fails_to_start()[1]


def test_versions_and_cipher_suites_are_restricted(site):
    def limited(version, ciphers="DEFAULT"):
        context = client_context(site.user)
        context.minimum_version = context.maximum_version = version
        context.set_ciphers(ciphers)
        return context

    old, new = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3
    suites = "CipherSuites=TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_RSA_WITH_RC4_128_SHA"
    first, second = site.start("MaxVersion=1.2", suites), site.start()
    assert serves(first.client_port, limited(old, "CHACHA20"))
    assert not serves(first.client_port, limited(old, "AESGCM"))
    assert not serves(first.client_port, limited(new))
    assert site.add(second).returncode == 0
    port = site.start("MinVersion=1.3").client_port
    assert serves(port, limited(new)) and not serves(port, limited(old))


# ---- peers ----


def test_peers_that_connect_are_refused_as_etcd_would_refuse_them(site):
    revoked = site.caller("revoked")
    crl = site.peer_ca.revoke(site.directory / "revoked/tls.crt")
    node = site.start("AllowedPeerNames=caller,revoked", f"RevocationList={crl}", schemes=("http", "https"))
    stranger = client_context(site.client_ca.sign(site.directory / "stranger", "caller"))
    stranger.load_verify_locations(site.peer_ca.certificate)

    assert welcomes(node, site.caller(usage="clientAuth", hosts="IP:127.0.0.1"))
    assert welcomes(node, site.caller(hosts="email:no-host@example.org"))
    assert not welcomes(node, site.caller(hosts="IP:127.0.0.2"))
    says(node, "The certificate is not valid for 127.0.0.1")
    assert not welcomes(node, site.caller(usage="serverAuth"))
    assert not welcomes(node, site.caller("Caller"))
    assert not welcomes(node, revoked)
    assert not welcomes(node, stranger)
    assert not welcomes(node, client_context(site.peer, shown=False))
    assert not welcomes(node, None)


def test_the_checks_of_peers_can_be_changed(site):
    node = site.start("CheckPeerAddress=no", "AllowedPeerHosts=127.0.0.2")
    assert welcomes(node, site.caller(hosts="IP:127.0.0.2"))
    assert not welcomes(node, site.caller(hosts="IP:127.0.0.1"))
    assert welcomes(site.start("PeerCertificates=no"), client_context(site.peer, shown=False))


def start_with_hosts(site):
    (site.directory / "nsswitch.conf").write_text("hosts: files\n")
    script = 'mount --bind "$0/hosts" /etc/hosts; mount --bind "$0/nsswitch.conf" /etc/nsswitch.conf'
    node = site.make()
    node.launch(["unshare", "--mount", "sh", "-ec", script + '; exec "$@"', site.directory])
    node.wait_until_it_answers()
    return node


@needs_namespaces
def test_the_host_names_of_a_peer_are_looked_up_in_both_directions(site):
    hosts = site.directory / "hosts"
    hosts.write_text("127.0.0.1 a.db.example\n127.0.0.1 alias\n127.0.0.2 elsewhere\n")
    node = start_with_hosts(site)
    unknown = ",".join(f"DNS:unknown{number}" for number in range(10))
    assert welcomes(node, site.caller(hosts=f"IP:127.0.0.2,{unknown},DNS:alias"))
    assert welcomes(node, site.caller(hosts="DNS:*.db.example"))
    assert not welcomes(node, site.caller(hosts=f"DNS:elsewhere,DNS:*.b.example,DNS:db.example,{unknown}"))


@needs_namespaces
def test_a_lookup_that_hangs_admits_no_peer_and_blocks_nothing(site):
    os.mkfifo(site.directory / "hosts")
    node = start_with_hosts(site)
    with send_hello(node, site.caller(hosts="DNS:hangs")) as link:
        assert welcomes(node, site.caller())
        assert serves(node.client_port, node.tls)
        node.stop()
        with pytest.raises((OSError, EOFError)):
            receive_checked_frame(link)


def test_a_peer_that_is_dialled_must_be_valid_for_that_host(site):
    def serving(name, **options):
        directory = site.peer_ca.sign(site.directory / name, name, **options)
        return site.start(*files(directory), *files(outgoing, "Outgoing")[:2])

    outgoing = site.peer_ca.sign(site.directory / "outgoing", "outgoing", "clientAuth")
    site.start("AllowedPeerNames=127.0.0.1,outgoing,good")
    assert "does not match the host" in site.add(serving("127.0.0.1", hosts="IP:127.0.0.2")).stderr
    assert "none of the allowed names" in site.add(serving("other")).stderr
    assert site.add(serving("good", usage="serverAuth")).returncode == 0


def test_self_signed_certificates_only_encrypt(site):
    unverified = ssl._create_unverified_context()
    for _ in range(2):
        node = site.make()
        node.settings = ["SelfSignedPeers=yes", "PeerCertificates=no", "SelfSignedEtcd=yes"]
        node.settings.append("ClientCertificates=no")
        node.write_configuration()
        node.tls = unverified
        node.start()
    wait_until("there is a leader", lambda: site.nodes[0].status().leader)
    with site.nodes[0].client() as client:
        client.call("add_voter", name=node.name, peer_address=node.peer_address)
    assert not serves(node.client_port) and not welcomes(node, None)
    assert "untrusted CA" in site.ctl(node, "status").stderr


# ---- renewal ----


def test_changed_files_are_used_without_a_reload_but_a_changed_ca_is_not(site):
    old_user = site.client_ca.sign(site.directory / "old", "old", "clientAuth")
    site.client_ca.sign(site.directory / "unused", "unused")
    crl = site.client_ca.revoke(site.directory / "unused/tls.crt")
    first, second = site.start(f"EtcdRevocationList={crl}"), site.start()
    assert site.add(second).returncode == 0
    before = serial_number(first)

    openssl("ecparam", "-genkey", "-name", "prime256v1", "-out", site.server / "tls.key")
    says(first, "The node keeps its current TLS files for clients")
    assert serial_number(first) == before
    site.client_ca.sign(site.server, "renewed")
    (site.server / "ca.crt").write_bytes(site.peer_ca.certificate.read_bytes())
    site.peer_ca.sign(site.peer, "renewed")
    wait_until("it is renewed", lambda: serial_number(first) != before)
    says(first, "The TLS files for peers have changed")
    with socket.create_connection(("127.0.0.1", first.peer_port), LIMIT) as raw:
        with client_context(site.peer).wrap_socket(raw, server_hostname="localhost") as link:
            assert "renewed" in str(link.getpeercert()["subject"])

    with Client(first.client_port, tls=client_context(old_user)) as client:
        client.status()
        site.client_ca.revoke(old_user / "tls.crt")
        says(first, "has been revoked")
        with pytest.raises((Refused, OSError, EOFError)):
            client.status()
    assert not serves(first.client_port, client_context(old_user))
    assert site.ctl(first, "put", "key", "value").returncode == 0

    assert "read again" in reload(first)
    assert not serves(first.client_port, first.tls)


def test_without_a_ca_file_the_cas_of_the_system_apply(site):
    node = site.make("EtcdAuthority=")
    node.start(SSL_CERT_FILE=str(site.client_ca.certificate))
    stranger = client_context(site.peer)
    stranger.load_verify_locations(site.client_ca.certificate)
    assert not serves(node.client_port, stranger)
