"""A node that has lost its roles with its disk still has the CA's key."""

from contextlib import suppress

import pytest

from lib.certificates import client_context
from lib.client import Client, Refused
from lib.cluster import RAFTKVCTL, run
from lib.protocol import raftkv
from lib.secured import ask

INVITATIONS = [
    {"kind": raftkv.INVITATION_KIND_USER, "name": "admin"},
    {"kind": raftkv.INVITATION_KIND_NODE, "name": "other"},
]


@pytest.fixture
def wiped(secured):
    """A stopped node that had invited the user shop, whose certificate is in `shop`."""
    directory = secured.cluster.directory
    signing = secured.authority.copy_to(directory / "signing")
    secured.cluster.settings = ["[TLS]", f"SigningDirectory={signing}", "ClientCertificates=allow"]
    secured.start(1)
    (node,) = secured.cluster.nodes
    with node.client() as client:
        client.call("set_user", user={"name": "alice", "roles": ["admin"], "account": 4711})
        client.call("set_role", role={"name": "admin", "administer": True})
        client.call("set_role", role={"name": "app", "permissions": [{"read": True}]})
    token = ask(node, secured.user, "invite", "--user=shop", "--role=app").stdout.strip()
    node.shop = directory / "shop"
    joined = run(RAFTKVCTL, "join", f"--directory={node.shop}", token)
    assert joined.returncode == 0, joined.stderr
    node.stop()
    node.wipe()
    return node


def start(node, bootstrap):
    node.bootstrap = bootstrap
    node.write_configuration()
    node.start()


def assert_denied(client, request, **fields):
    client.send_frame(raftkv.Request(id=1, **{request: fields}).SerializeToString())
    error = client.receive().error
    assert error.code == raftkv.ERROR_CODE_PERMISSION_DENIED, (request, error)


def test_only_the_administrator_gives_orders_to_an_empty_node(secured, wiped):
    start(wiped, bootstrap=False)
    for files, shown in (wiped.shop, True), (secured.user, True), (wiped.shop, False):
        with Client(wiped.client_port, tls=client_context(files, shown=shown)) as client:
            for request in "create_cluster", "clients", "snapshot", "backup":
                assert_denied(client, request)
            assert not client.call("who_am_i").administers
    admin = secured.authority.sign(secured.cluster.directory / "admin", "admin")
    with Client(wiped.client_port, tls=client_context(admin)) as client:
        client.call("create_cluster")


def test_a_user_cannot_take_over_a_cluster_that_the_node_has_created_by_itself(secured, wiped):
    start(wiped, bootstrap=True)
    for files, shown in (wiped.shop, True), (secured.user, True), (wiped.shop, False):
        with Client(wiped.client_port, tls=client_context(files, shown=shown)) as client:
            for _ in range(2):
                for invitation in INVITATIONS:
                    assert_denied(client, "create_invitation", **invitation)
                assert_denied(client, "set_user", user={"name": "shop", "roles": ["admin"], "account": 4711})
                assert_denied(client, "add_voter", name="other", peer_address=wiped.peer_address)
                with suppress(Refused):
                    client.call("authenticate", user="admin", password="anything")
