"""TLS files from other CAs: what start, reload, --check-config and certificate install make of them."""

import json
import os
import re
import ssl

import pytest

from lib.certificates import Authority, openssl
from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.secured import ask, reload, says, serial_number


@pytest.fixture
def node(secured):
    """The only node of a cluster."""
    secured.start(1)
    return secured.cluster.nodes[0]


def check_config(node):
    return run(RAFTKVD, "--check-config", f"--config={node.configuration}", node.name)


def install(files, *parts):
    text = "".join(part.read_text() for part in parts)
    return run(RAFTKVCTL, "certificate", "install", "--force", f"--directory={files}", input=text)


def append(path, text):
    path.write_text(path.read_text() + text)


def edited(path, edit):
    return ssl.DER_cert_to_PEM_cert(edit(ssl.PEM_cert_to_DER_cert(path.read_text())))


def test_bad_files_get_one_message_and_the_node_keeps_working(node, secured, authority, directory):
    files, serial = secured.files(node), serial_number(node)
    own, trusted = files / "tls.crt", files / "ca.crt"
    middle = Authority(directory, "middle", authority)
    weak = Authority(directory, "weak", authority, options=["-sha1"])
    second = Authority(directory, "second").certificate
    text, forged = second.read_text(), edited(second, lambda der: der[:-8] + bytes(8))

    def set_month_13():
        own.write_text(edited(own, lambda der: re.sub(rb"(\x17\x0d\d\d)\d\d", rb"\g<1>13", der)))

    def omit_intermediate():
        middle.sign(files, node.name)
        trusted.write_text(authority.certificate.read_text())

    def expire():
        signer = ["-CA", authority.certificate, "-CAkey", authority.key]
        request, copy = directory / "request", ["-copy_extensions", "copy"]
        openssl("x509", "-x509toreq", "-in", own, "-key", files / "tls.key", *copy, "-out", request)
        openssl("x509", "-req", "-in", request, *copy, *signer, "-days", 0, "-out", own)

    for cause, status, spoil in (
        ("such as SHA-1", 78, lambda: append(own, weak.certificate.read_text())),
        ("invalid date", 78, set_month_13),
        ("expired at", 78, expire),
        ("key type", 78, lambda: authority.sign(files, node.name, curve="secp256k1")),
        ("larger than 32 KiB", 78, lambda: append(own, middle.certificate.read_text() * 100)),
        ("number 2 is damaged", 78, lambda: append(trusted, text[:200])),
        ("BEGIN line", 78, lambda: append(trusted, text[3:])),
        ("signature is invalid", 78, lambda: append(trusted, forged)),
        ("the issuer 'middle' is missing", 0, omit_intermediate),
    ):
        authority.sign(files, node.name)
        spoil()
        checked, installed = check_config(node), install(files, own)
        assert (checked.returncode, installed.returncode) == (status, 11), cause
        assert cause in checked.stderr and cause in installed.stderr and cause in reload(node)
        assert serial_number(node) == serial

    authority.sign(files, node.name, hosts="DNS:localhost")
    assert "lacks the address 127.0.0.1" in reload(node)
    authority.sign(files, node.name)
    reload(node)
    serial = serial_number(node)

    authority.sign(files, node.name, hosts="email:a@example.org")
    assert "no subject alternative name" in reload(node)
    own.unlink()
    os.mkfifo(own)
    assert "contains no certificate" in reload(node)
    own.unlink()
    assert serial_number(node) == serial


def test_a_node_may_have_a_certificate_from_a_ca_that_only_its_clients_trust(secured, authority, directory):
    node, servers = secured.make_node(bootstrap=True), Authority(directory, "servers")
    files = servers.sign(secured.files(node), node.name)
    (files / "ca.crt").write_text(authority.certificate.read_text())
    node.tls.load_verify_locations(servers.certificate)
    node.start()
    says(node, "the issuer 'servers' is missing")
    assert "was read again" in reload(node)
    assert serial_number(node)


def test_an_intermediate_trust_anchor_excludes_its_siblings(node, secured, authority, directory):
    ours, sibling = (Authority(directory, name, authority) for name in ("ours", "sibling"))
    files = ours.sign(secured.files(node), node.name)
    assert install(files, files / "tls.crt", ours.certificate, authority.certificate).returncode == 0
    assert "was read again" in reload(node)
    assert ask(node, ours.sign(directory / "bob", "bob", "clientAuth"), "status").returncode == 0

    other = sibling.sign(directory / "other", "bob", "clientAuth")
    append(other / "tls.crt", sibling.certificate.read_text() + authority.certificate.read_text())
    append(other / "ca.crt", ours.certificate.read_text())
    for user in (other, secured.user):
        assert "does not trust the CA" in ask(node, user, "status").stderr


def test_a_client_sends_an_intermediate_ca_that_only_its_ca_file_has(node, authority, directory):
    files = Authority(directory, "middle", authority).sign(directory / "bob", "bob", "clientAuth")
    append(files / "ca.crt", authority.certificate.read_text())
    assert ask(node, files, "status").returncode == 0


@pytest.mark.parametrize("short", ["root", "middle", None])
def test_expiry_warnings_cover_the_chain_and_follow_the_lifetime(node, secured, authority, directory, short):
    root = Authority(directory, "root", days=1 if short == "root" else 365)
    middle = Authority(directory, "middle", root, days=1 if short == "middle" else 365)
    files = middle.sign(secured.files(node), node.name, days=30 if short else 2)
    append(files / "ca.crt", root.certificate.read_text() + authority.certificate.read_text())
    node.tls.load_verify_locations(root.certificate)
    reload(node)
    assert node.status().alarm == ("certificate-ends" if short else "")
    if short:
        says(node, f"The certificate of the issuing CA '{short}' expires at")


@pytest.mark.parametrize(("name", "host"), [("db_1_example_org", "db-1.example.org"), ("db-2.example",) * 2])
def test_nodes_can_have_certificates_for_their_host_names(node, secured, authority, name, host):
    other = secured.make_node(name)
    files = authority.sign(secured.files(other), host)
    assert install(files, files / "tls.crt").returncode == 0
    other.start()
    secured.cluster.add(other)
    assert ask(other, secured.user, "put", "key", "value").returncode == 0
    authority.sign(files, "db-1.example.com")
    assert "Only a node named db-1.example.com or db_1_example_com can use it." in check_config(other).stderr


def test_a_user_certificate_that_nodes_cannot_use_is_not_installed(authority, directory):
    files = authority.sign(directory / "two", "Users/CN=alice", "clientAuth")
    refused = install(files, files / "tls.crt")
    assert refused.returncode == 11 and "exactly one common name" in refused.stderr

    servers = Authority(directory, "servers", authority, options=["-addext", "extendedKeyUsage=serverAuth"])
    files = servers.sign(directory / "alice", "alice", "clientAuth")
    for anchor in (servers, authority):
        (files / "ca.crt").write_text(anchor.certificate.read_text())
        refused = install(files, files / "tls.crt", servers.certificate)
        assert refused.returncode == 11 and "CA 'servers' is not valid for users" in refused.stderr


@pytest.mark.parametrize(
    ("setting", "missing"),
    [
        ("AdvertiseClients=192.0.2.1:4711", "192.0.2.1"),
        ("AdvertiseClients=[2001:db8::2]:4711", "2001:db8::2"),
        ("AdvertiseClients=[2001:db8:0::1]:4711", None),
        ("AdvertiseClients=db.example.org:4711", None),
        ("AdvertiseClients=nodeA:4711", "nodeA"),
        ("AdvertisePeers=192.0.2.1:4712", None),
        ("AdvertiseEtcd=https://example.org:2379", "example.org"),
        ("AdvertiseEtcd=http://example.org:2379", None),
    ],
)
def test_check_config_warns_of_an_address_that_the_certificate_lacks(secured, authority, setting, missing):
    node = secured.make_node()
    append(node.configuration, f"ListenEtcd=127.0.0.1:2379\n{setting}\n")
    authority.sign(secured.files(node), node.name, hosts="IP:127.0.0.1,IP:2001:db8::1,DNS:*.example.org")
    checked = check_config(node)
    assert checked.returncode == 0
    assert re.findall(r"lacks the address (\S+),", checked.stderr) == ([missing] if missing else [])


def test_show_reads_standard_input(authority):
    result = run(RAFTKVCTL, "--output=json", "certificate", "show", input=authority.certificate.read_text())
    assert json.loads(result.stdout)["certificates"][0]["name"] == "authority"
