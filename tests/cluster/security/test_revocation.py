"""Revoked certificates: CRLs of raftkvctl and of openssl, for new and for open connections."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.certificates import Authority, client_context, openssl
from lib.client import Client
from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.secured import ask, reload, says
from lib.watching import Ended, Watch

REVOKED = "our certificate has been revoked"


@pytest.fixture
def node(secured):
    """The only node of a cluster."""
    secured.start(1)
    return secured.cluster.nodes[0]


@pytest.fixture
def certificate(authority, directory):
    """Runs raftkvctl certificate with the cluster's CA, which it keeps in `directory`/ca."""
    (directory / "ca").mkdir()
    shutil.copy(authority.certificate, directory / "ca/ca.crt")
    shutil.copy(authority.key, directory / "ca/ca.key")

    def call(*words, status=None, **options):
        if status is None:
            status = 7 if words[0] == "revoke" else 0  # the CRL has yet to be copied
        result = run(RAFTKVCTL, "certificate", *words, f"--authority={directory}/ca", **options)
        assert result.returncode == status, result.stderr
        return result

    return call


def test_a_revoked_user_loses_open_watches_and_cannot_return(node, secured, certificate, directory):
    bob, stolen = directory / "bob", directory / "stolen"
    certificate("user", "bob", f"--directory={bob}")
    shutil.copytree(bob, stolen)
    certificate("renew", f"--directory={bob}")
    assert "same key is not revoked" in certificate("revoke", bob / "tls.crt").stderr
    revoked = certificate("revoke", "user", "bob", "--output=json")
    assert len(json.loads(revoked.stdout)["certificates"]) == 2
    shutil.copy(directory / "ca/ca.crl", secured.files(node))

    thief = Client(node.client_port, tls=client_context(stolen))
    with Watch(thief, [b"key"]) as lost, Watch(node.client(), [b"key"]) as kept:
        reload(node)
        with pytest.raises(Ended, match="no longer trusts"):
            lost.until(1 << 60)
        with node.client() as client:
            assert kept.until(client.put(b"key", b"secret").revision)
    assert REVOKED in ask(node, stolen, "status").stderr
    assert "has been revoked" in certificate("renew", f"--directory={bob}", status=11).stderr
    certificate("user", "bob", "--force", f"--directory={bob}")
    assert ask(node, bob, "status").returncode == 0


def test_a_revoked_node_is_shut_out_by_nodes_and_clients(secured, certificate, directory):
    secured.start(3)
    *others, revoked = secured.cluster.nodes
    certificate("revoke", secured.files(revoked) / "tls.crt")
    for node in secured.cluster.nodes:
        shutil.copy(directory / "ca/ca.crl", secured.files(node))
        assert "was read again" in reload(node)
    for node in others:
        says(node, "Closed the link from 127.0.0.1: the certificate of the other side has been revoked.")
        says(node, f":{revoked.peer_port} failed: the certificate of the other side has been revoked.")
    assert ask(others[0], secured.user, "put", "key", "value").returncode == 0
    assert ask(revoked, secured.user, "get", "--stale", "key").returncode == 12
    shutil.copy(directory / "ca/ca.crl", secured.user)
    assert "other side has been revoked" in ask(revoked, secured.user, "status").stderr


def test_crls_of_other_cas_apply_whatever_their_format_and_age(node, secured, authority, directory):
    files, second = secured.files(node), Authority(directory, "second")
    middle = Authority(directory, "middle", second)
    bob = authority.sign(directory / "bob", "bob", "clientAuth")
    carol = middle.sign(directory / "carol", "carol", "clientAuth")
    trusted = "".join(ca.certificate.read_text() for ca in (authority, second, middle))
    for place in (files, carol):
        (place / "ca.crt").write_text(trusted)

    def refused():
        return [user for user in (secured.user, bob, carol) if ask(node, user, "status").returncode != 0]

    expired = authority.revoke(bob / "tls.crt", "-crl_nextupdate", "20200101000000Z")
    openssl("crl", "-in", expired, "-outform", "DER", "-out", files / "ca.crl")
    der = (files / "ca.crl").read_bytes()
    reload(node)
    says(node, "The CRL of 'authority' expired at 2020-01-01")
    assert refused() == [bob]

    of_second = second.revoke(middle.certificate).read_bytes()
    for contents, message in (
        (expired.read_bytes() + of_second, "was read again"),
        (b"", "contains no CRL"),
        (of_second + expired.read_bytes()[:99], "CRL number 2 is damaged"),
        (of_second + der, "unreadable data"),
        (der[:-8] + bytes(8), "signature that does not match"),
    ):
        (files / "ca.crl").write_bytes(contents)
        assert message in reload(node)
        assert refused() == [bob, carol]

    (files / "ca.crl").unlink()
    (files / "ca.crt").write_bytes((files / "ca.crt").read_bytes() + of_second)
    reload(node)
    assert refused() == [bob, carol], "a reload loses no revocation"


def test_every_crl_that_a_node_finds_applies(authority, directory):
    files = authority.sign(directory / "nodeA", "nodeA")
    credentials, file = directory / "credentials", directory / "nodeA.conf"
    credentials.mkdir()
    places = [directory / "site.crl", credentials / "ca.crl", files / "ca.crl"]
    file.write_text(f"[TLS]\nRevocationList={places[0]}\n")
    harmless = authority.revoke(authority.sign(directory / "bob", "bob") / "tls.crt").read_text()
    revoking = authority.revoke(files / "tls.crt").read_text()

    def check():
        variables = {"CREDENTIALS_DIRECTORY": str(credentials)}
        return run(RAFTKVD, "--check-config", f"--config={file}", "nodeA", variables=variables).stderr

    assert f"Cannot read {places[0]}" in check()
    for chosen in (None, *places):
        for place in places:
            place.write_text(revoking if place == chosen else harmless)
        assert ("certificate revoked" in check()) == bool(chosen)


def test_simultaneous_revocations_reach_new_nodes_in_a_standard_crl(certificate, directory):
    names = [f"user{number}" for number in range(4)]
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(lambda name: certificate("user", name, f"--directory={directory / name}"), names))
        list(pool.map(lambda name: certificate("revoke", "user", name), names))
    files = directory / "nodeB"
    request = run(RAFTKVCTL, "certificate", "request", "node", "nodeB", f"--directory={files}").stdout
    signed = certificate("sign", input=request).stdout
    run(RAFTKVCTL, "certificate", "install", f"--directory={files}", input=signed, check=True)
    verify = ["verify", "-crl_check", "-CAfile", files / "ca.crt", "-CRLfile", files / "ca.crl"]
    openssl(*verify, files / "tls.crt")
    for name in names:
        assert "certificate revoked" in run("openssl", *verify, directory / name / "tls.crt").stderr


def test_revoke_refuses_what_it_cannot_revoke(certificate, authority, directory):
    foreign = Authority(directory, "foreign").sign(directory / "bob", "bob")
    assert "was not issued by" in certificate("revoke", foreign / "tls.crt", status=11).stderr
    assert "cannot revoke itself" in certificate("revoke", authority.certificate, status=11).stderr
    assert "no record" in certificate("revoke", "user", "bob", status=12).stderr
    assert not (directory / "ca/ca.crl").exists()
