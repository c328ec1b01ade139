"""Invitations at the level of the protocol: tokens, guests, and what becomes of their secrets."""

import shutil
import ssl
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.bus import Bus
from lib.certificates import Authority, client_context, openssl
from lib.client import Client, Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, Cluster, run
from lib.protocol import raftkv
from lib.secured import Secured, ask, reload, says
from lib.tokens import proof_of
from lib.waiting import PATIENT, wait_until
from lib.watching import Ended

NODE, USER = raftkv.INVITATION_KIND_NODE, raftkv.INVITATION_KIND_USER
CONNECTIONS_MAX = 40
GUESTS_MAX = CONNECTIONS_MAX // 4


def make_signing(cluster):
    """Returns a Secured whose nodes have the CA's key."""
    authority = Authority(cluster.directory)
    directory = cluster.directory / "signing"
    directory.mkdir()
    shutil.copy(authority.certificate, directory / "ca.crt")
    shutil.copy(authority.key, directory / "ca.key")
    cluster.settings = [f"MaxConnections={CONNECTIONS_MAX}", *PATIENT]
    cluster.settings += ["[TLS]", f"SigningDirectory={directory}", "CertificateLifetimeSec=1d"]
    return Secured(cluster, authority)


@pytest.fixture(scope="module")
def site():
    """Three nodes with access control, where alice administers."""
    cluster = Cluster(Bus())
    try:
        secured = make_signing(cluster)
        secured.start(3)
        with cluster.leader().client() as client:
            client.call("set_user", user={"name": "alice", "roles": ["admin"], "account": 4711})
            client.call("set_role", role={"name": "admin", "administer": True})
            client.call("set_role", role={"name": "app", "permissions": [{"read": True, "write": True}]})
        yield secured
    finally:
        try:
            cluster.close()
        finally:
            cluster.bus.close()


def call(node, kind, /, **fields):
    with node.client() as client:
        request = raftkv.Request(id=1, **{kind: fields})
        client.send_frame(request.SerializeToString())
        response = client.receive()
    if response.HasField("error"):
        raise Refused(response.error)
    return getattr(response, response.WhichOneof("body"))


def invite(node, name, kind=USER, **fields):
    return proof_of(call(node, "create_invitation", kind=kind, name=name, **fields).token)


def guest(node):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(node.configuration.parent / "authority.crt")
    context.set_alpn_protocols(["raftkv-invitation"])
    return Client(node.client_port, tls=context)


class Key:
    """A key whose certificate request asks for the administrator's name."""

    def __init__(self, directory):
        self.directory = directory
        directory.mkdir(exist_ok=True)
        openssl(
            "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=alice",
            "-addext", "extendedKeyUsage=serverAuth,clientAuth",
            "-keyout", directory / "tls.key", "-out", directory / "request",
        )  # fmt: skip
        self.request = (directory / "request").read_text()

    def use(self, node, proof, **fields):
        with guest(node) as client:
            issued = client.call("use_invitation", proof=proof, certificate_request=self.request, **fields)
        (self.directory / "tls.crt").write_text(issued.certificate)
        (self.directory / "ca.crt").write_text(issued.authorities)
        return issued


@pytest.fixture
def key(directory):
    return Key(directory / "key")


def state_of(node, proof):
    (invitation,) = call(node, "invitations", id=proof["id"]).invitations
    return raftkv.InvitationState.Name(invitation.state).removeprefix("INVITATION_STATE_")


def test_a_user_gets_the_name_and_roles_of_the_invitation_through_followers(site, key, directory):
    first, second = site.cluster.followers()
    proof = invite(first, "shop", roles=["app"])
    # A reservation has no client address to hand out.
    reserved = call(first, "change_member", action="MEMBER_ACTION_RESERVE_VOTER", peer_address="127.0.0.1:1")
    site.cluster.wait_until_all_are_equal()
    issued = key.use(second, proof)
    call(first, "change_member", action="MEMBER_ACTION_REMOVE", id=reserved.members[-1].id)
    assert not issued.authority_key
    assert sorted(issued.client_addresses) == sorted(node.client_address for node in site.cluster.nodes)
    text = subprocess.check_output(["openssl", "x509", "-text", "-in", key.directory / "tls.crt"], text=True)
    assert "Server Authentication" not in text
    assert key.use(first, proof).certificate
    assert state_of(first, proof) == "USED"

    laptop = Key(directory / "laptop")
    laptop.use(first, invite(first, "shop"))
    for files in key.directory, laptop.directory:
        with Client(first.client_port, tls=client_context(files)) as client:
            who = client.call("who_am_i")
            assert (who.user, who.roles) == ("shop", ["app"])
            with pytest.raises(Refused, match="not an administrator"):
                client.call("invitations")
    says(site.cluster.leader(), f"alice: create invitation {proof['id']} for user shop with the roles app")
    says(second, f"Invitation {proof['id']} by alice was used from 127.0.0.1")


def test_a_node_joins_once_and_no_secret_is_stored(site, directory):
    cluster, through = site.cluster, site.cluster.followers()[0]
    with pytest.raises(Refused, match="ALREADY_EXISTS.*member remove nodeA"):
        invite(through, "nodeA", NODE)
    node = site.make_node()
    proof, key = invite(through, node.name, NODE), Key(site.files(node))

    def add():
        with guest(through) as client:
            return client.call("add_invited_voter", proof=proof)

    with pytest.raises(Refused, match="has obtained a certificate"):
        add()
    with pytest.raises(Refused, match="not a valid address"):
        key.use(through, proof, peer_address=node.peer_address, addresses=["*.example"])
    assert state_of(through, proof) == "OPEN"
    issued = key.use(through, proof, peer_address=node.peer_address, addresses=["new.example"])
    assert issued.authority_key == site.authority.key.read_text()
    node.start()
    assert add().configuration_index > proof["id"]
    assert cluster.member_roles()[node.name] == "voter" and state_of(through, proof) == "JOINED"
    add()
    cluster.change("remove_server", name=node.name)
    node.wait_until_it_has_left()
    wait_until("it is gone", lambda: len(call(through, "members", stale=True).members) == 3)
    with pytest.raises(Refused, match="its node has been removed"):
        add()
    with pytest.raises(Refused, match="has already been used"):
        key.use(through, proof, peer_address=node.peer_address)

    assert ask(through, site.user, "backup", directory / "backup").returncode == 0
    files = [directory / "backup", *cluster.directory.glob("*.journal"), *cluster.directory.glob("data/**/*")]
    for file in filter(lambda file: file.is_file() and file.name != "ballast", files):
        content = file.read_bytes()
        for secret in proof["secret"], b"raftkv_invite_", issued.authority_key.splitlines()[1].encode():
            assert secret not in content, file


def test_the_removal_of_a_member_ends_a_token_that_has_not_added_it(site):
    cluster, through = site.cluster, site.cluster.followers()[0]
    node = site.make_node()
    proof, key = invite(through, node.name, NODE), Key(site.files(node))
    key.use(through, proof, peer_address=node.peer_address)
    node.start()
    cluster.change("add_voter", name=node.name, peer_address=node.peer_address)
    with pytest.raises(Refused, match="is already a member"):
        key.use(cluster.leader(), proof, peer_address=node.peer_address)
    cluster.change("remove_server", name=node.name)
    node.wait_until_it_has_left()
    wait_until("the token is revoked", lambda: state_of(through, proof) == "REVOKED")
    with guest(through) as client, pytest.raises(Refused, match="has been revoked"):
        client.call("add_invited_voter", proof=proof)


def test_the_certificate_of_a_removed_user_is_not_valid_for_a_new_one_of_that_name(site, key, directory):
    def client_of(holder, node):
        return Client(node.client_port, tls=client_context(holder.directory))

    leader, successor = site.cluster.leader(), Key(directory / "successor")
    issued = key.use(leader, invite(leader, "reused", roles=["app"]))
    with client_of(key, leader) as client:
        renewed = client.call("renew_certificate", certificate=issued.certificate).certificate
    (key.directory / "tls.crt").write_text(renewed)
    call(leader, "remove_user", name="reused")
    successor.use(leader, invite(leader, "reused", roles=["app"]))
    for node in site.cluster.nodes:
        with client_of(successor, node) as client:
            client.put(b"key", b"value")
        for kind, fields in ("put", {"key": b"key"}), ("renew_certificate", {"certificate": renewed}):
            # The handshake fails once the node has updated its CRL.
            with pytest.raises((Refused, Ended, OSError)), client_of(key, node) as client:
                client.call(kind, **fields)


@pytest.mark.parametrize("name", ["leaver", "root"])
def test_the_open_tokens_of_a_former_administrator_end(site, key, directory, name):
    node, own = site.cluster.leader(), Key(directory / "own")
    own.use(node, invite(node, name, roles=["admin"]))
    with Client(node.client_port, tls=client_context(own.directory)) as client:
        request = raftkv.Request(id=1, create_invitation={"kind": NODE, "name": "kept"})
        client.send_frame(request.SerializeToString())
        proof = proof_of(client.receive().create_invitation.token)
    assert state_of(node, proof) == "OPEN"
    call(node, "set_user", user={"name": name, "roles": ["app"]})
    assert state_of(node, proof) == "REVOKED"
    call(node, "remove_user", name=name)
    call(node, "set_user", user={"name": name, "roles": ["admin"]})
    with pytest.raises(Refused, match="has been revoked"):
        key.use(node, proof, peer_address="127.0.0.1:1")


def test_a_new_token_works_at_once_after_a_revocation_and_ends_with_its_ca(make_cluster, key, directory):
    secured = make_signing(make_cluster(0))
    secured.start(1)
    (node,), signing = secured.cluster.nodes, secured.cluster.directory / "signing"
    (signing / "ca.key").chmod(0o640)
    # Each revocation is dated later than the one before. Repeat it, so that the last date is not in the past
    # even on a slow machine.
    for _ in range(10):
        revoked = run(RAFTKVCTL, "certificate", "revoke", "user", "shop", f"--authority={signing}")
        assert revoked.returncode == 7, revoked.stderr
    reload(node)
    spent, unused = invite(node, "shop"), invite(node, "other", NODE)
    key.use(node, spent)
    with Client(node.client_port, tls=client_context(key.directory)) as client:
        client.call("who_am_i")

    new = directory / "new"
    assert run(RAFTKVCTL, "certificate", "authority", f"--directory={new}").returncode == 0
    with open(secured.files(node) / "ca.crt", "a") as trusted:
        trusted.write((new / "ca.crt").read_text())
    shutil.copy(signing / "ca.crl", secured.files(node))
    shutil.rmtree(signing)
    shutil.copytree(new, signing)
    reload(node)
    with pytest.raises(Refused, match="is for an earlier CA"):
        key.use(node, spent)
    with pytest.raises(Refused, match="is for an earlier CA"):
        key.use(node, unused, peer_address="127.0.0.1:1")
    assert key.use(node, invite(node, "shop")).authority_certificate == (new / "ca.crt").read_text()


def test_of_simultaneous_uses_exactly_one_wins(site, directory):
    nodes = site.cluster.nodes
    keys = [Key(directory / node.name) for node in nodes]
    for _ in range(5):
        proof = invite(nodes[0], "racer")
        guests = [guest(node) for node in nodes]
        for client, key in zip(guests, keys):
            client.send("use_invitation", proof=proof, certificate_request=key.request)
        errors = sorted(client.receive().error.message[:31] for client in guests)
        assert errors == ["", *2 * ["The token has already been used"]]
        for client in guests:
            client.close()


def test_a_flood_of_bad_tokens_gets_clear_refusals_and_disturbs_nobody(site, key, directory):
    leader, node = site.cluster.leader(), site.cluster.followers()[0]
    expired = invite(node, "late", ttl_ms=1000)
    good, used, revoked, orphan = (invite(node, name) for name in ("good", "used", "revoked", "orphan"))
    Key(directory / "other").use(node, used)
    call(node, "revoke_invitation", id=revoked["id"])
    call(node, "remove_user", name="orphan")
    call(node, "set_user", user={"name": "orphan"})
    wait_until("it has expired", lambda: state_of(node, expired) == "EXPIRED")
    cases = [
        (used, "has already been used"),
        (expired, "has expired"),
        (revoked, "has been revoked"),
        (orphan, "has been revoked"),
        ({**good, "secret": bytes(16)}, "is not known"),
        ({**good, "id": 1 << 60}, "is not known"),
        ({**good, "cluster_id": 1}, "is for another cluster"),
    ]

    def present(case):
        with pytest.raises(Refused, match=f"PERMISSION_DENIED: The token {case[1]}"):
            key.use(node, case[0])

    index, said = leader.status().last_index, len(node.said())
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(present, 15 * cases))
    assert leader.status().last_index == index
    assert 0 < node.said()[said:].count("Refused a token") <= len(cases)

    idle = [guest(node) for _ in range(2 * CONNECTIONS_MAX)]
    assert key.use(node, good).certificate
    call(node, "put", key=b"key", value=b"value")
    for client in idle[:-GUESTS_MAX]:
        assert client.is_closed_by_the_node()
    for client in idle:
        client.close()


def test_a_guest_can_only_present_a_token(site, key):
    node = site.cluster.leader()
    proof = invite(node, "visitor")
    for kind, fields in ("status", {}), ("watch", {"keys": [b"k"]}), ("authenticate", {"user": "alice"}):
        with guest(node) as client, pytest.raises(Refused, match="can only present one token"):
            client.call(kind, **fields)
    with guest(node) as client:
        client.send_bytes(struct.pack(">I", 8193))
        assert "at most 8192" in client.receive().error.message
    with guest(node) as client:
        with pytest.raises(Refused, match="INVALID_ARGUMENT.*no certificate request"):
            client.call("use_invitation", proof=proof, certificate_request="junk")
        assert client.is_closed_by_the_node()
    with pytest.raises(Refused, match="only on a TLS connection with the ALPN"):
        call(node, "use_invitation", proof=proof, certificate_request=key.request)
    assert state_of(node, proof) == "OPEN"


def test_invitations_over_the_bus(site, key):
    bus, node = site.cluster.bus, site.cluster.followers()[0]
    options = [2, "roles", "as", 1, "app", "ttl_ms", "t", 60000]
    (results,) = bus.call(node.name, "Cluster.CreateInvitation", "ssa{sv}", "user", "bus", *options)
    proof = proof_of(results["token"]["data"])
    (results,) = bus.call(node.name, "Cluster.RevokeInvitation", "ta{sv}", proof["id"], 0)
    (results,) = bus.call(node.name, "Cluster.ListInvitations", "a{sv}", 0)
    listed = {name: value["data"] for name, value in results["invitations"]["data"][-1].items()}
    assert (listed["id"], listed["kind"], listed["state"]) == (proof["id"], "user", "revoked")
    with pytest.raises(Refused, match="NOT_FOUND: The role typo does not exist"):
        invite(node, "bus", roles=["app", "typo"])
    with pytest.raises(Refused, match="without an administrator"):
        invite(node, "alice", roles=["app"])


def test_a_restore_ends_all_invitations_and_a_node_without_the_key_admits_no_guest(make_cluster, key):
    secured = make_signing(make_cluster(0))
    secured.start(1)
    (node,), backup = secured.cluster.nodes, secured.cluster.directory / "backup"
    proof = invite(node, "shop")
    assert ask(node, secured.user, "backup", backup).returncode == 0
    node.stop()
    node.wipe()
    assert run(RAFTKVD, node.name, f"--config={node.configuration}", f"--restore={backup}").returncode == 0
    node.start()
    assert not call(node, "invitations").invitations
    with pytest.raises(Refused, match="Restoring or recovering"):
        key.use(node, proof)

    node.stop()
    node.settings = []
    node.write_configuration()
    node.start()
    with pytest.raises(Refused, match="UNSUPPORTED.*cannot sign"):
        invite(node, "shop")
    with pytest.raises(ssl.SSLError, match="certificate required"), guest(node) as client:
        client.receive()


def test_a_guest_gets_no_http(site):
    node = site.cluster.leader()
    invite(node, "uses-http")
    for request in b"GET /version HTTP/1.1\r\n\r\n", b"+http://127.0.0.1:1\n":
        with guest(node) as client:
            client.socket.sendall(request)
            assert "does not serve etcd's API" in client.receive().error.message
