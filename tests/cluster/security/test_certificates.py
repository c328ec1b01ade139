"""raftkvctl certificate: what it makes, as OpenSSL sees it, and what it refuses."""

import json
import os
import re
import shlex

import pytest

from documents import blocks, commands, document
from lib.cluster import RAFTKVCTL, run

KEY = "-----BEGIN PRIVATE KEY-----"


def certificate(*words, status=0, **options):
    """Runs raftkvctl certificate and returns its output, which must never contain a private key."""
    result = run(RAFTKVCTL, "certificate", *words, **options)
    assert result.returncode == status, result.stderr
    assert KEY not in result.stdout + result.stderr
    return result.stdout if status == 0 else result.stderr


def openssl(*words):
    result = run("openssl", *words)
    assert result.returncode == 0, result.stderr
    return result.stdout


def verify(directory, *options):
    """Whether the directory's certificate is valid for this purpose under the directory's CAs."""
    where = ["-CAfile", directory / "ca.crt", "-untrusted", directory / "tls.crt"]
    return run("openssl", "verify", *where, *options, directory / "tls.crt").returncode == 0


def public_key(directory):
    key = openssl("pkey", "-pubout", "-in", directory / "tls.key")
    assert openssl("x509", "-pubkey", "-noout", "-in", directory / "tls.crt") == key
    return key


def shown(*paths):
    return json.loads(certificate("--output=json", "show", *paths))["certificates"]


@pytest.fixture
def authority(tmp_path):
    certificate("authority", "ours", f"--directory={tmp_path}/authority")
    return f"--authority={tmp_path}/authority"


@pytest.mark.parametrize("umask", [0o000, 0o077])
def test_three_commands_make_what_mutual_tls_needs(tmp_path, umask):
    authority, node, user = (tmp_path / name for name in ("authority", "nodeA", "alice"))
    by = f"--authority={authority}"
    certificate("authority", f"--directory={authority}", umask=umask)
    addresses = ["--address=db1.example,10.0.0.1", "--address=fe80::1"]
    certificate("node", "nodeA", *addresses, by, f"--directory={node}", umask=umask)
    certificate("user", "alice", by, umask=umask, variables={"RAFTKV_TLS": str(user)})

    for name in ("db1.example", "localhost"):
        assert verify(node, "-x509_strict", "-purpose", "sslserver", "-verify_hostname", name)
    for address in ("10.0.0.1", "fe80::1", "127.0.0.1", "::1"):
        assert verify(node, "-purpose", "sslclient", "-verify_ip", address)
    assert not verify(node, "-verify_hostname", "db2.example")
    assert verify(user, "-x509_strict", "-purpose", "sslclient")
    assert not verify(user, "-purpose", "sslserver")
    assert "CN=alice" in openssl("x509", "-noout", "-subject", "-nameopt", "RFC2253", "-in", user / "tls.crt")
    assert public_key(node) != public_key(user)

    modes = {str(path.relative_to(tmp_path)): path.stat().st_mode & 0o777 for path in tmp_path.glob("**/*")}
    assert modes.pop("nodeA/tls.key") in (0o600, 0o640)  # group-readable if the group raftkv exists
    assert modes == {
        "authority": 0o700, "authority/ca.crt": 0o644, "authority/ca.key": 0o600,
        "authority/issued.crt": 0o644,
        "nodeA": 0o755, "nodeA/ca.crt": 0o644, "nodeA/tls.crt": 0o644,
        "alice": 0o700, "alice/ca.crt": 0o644, "alice/tls.crt": 0o644, "alice/tls.key": 0o600,
    }  # fmt: skip


def test_nothing_is_replaced_without_force(tmp_path, authority):
    words = ["node", "nodeA", authority, f"--directory={tmp_path}/nodeA"]
    certificate(*words)
    before = public_key(tmp_path / "nodeA")
    assert "--force replaces it" in certificate(*words, status=13)
    assert "--force replaces it" in certificate("authority", f"--directory={tmp_path}/authority", status=13)
    assert public_key(tmp_path / "nodeA") == before
    certificate(*words, "--force")
    assert public_key(tmp_path / "nodeA") != before


@pytest.mark.parametrize("damaged", ["ca.crt", "ca.crl"])
def test_a_failed_replacement_keeps_the_working_key(tmp_path, authority, damaged):
    node = tmp_path / "nodeA"
    words = ["node", "nodeA", authority, f"--directory={node}"]
    certificate(*words)
    before = public_key(node)
    (node / damaged).write_text("-----BEGIN CERTIFICATE-----\nMIIB\n")
    assert damaged in certificate(*words, "--force", status=11)
    assert public_key(node) == before


def test_a_key_can_stay_where_it_was_made(tmp_path, authority):
    place = f"--directory={tmp_path}/nodeB"
    request = certificate("request", "node", "nodeB", "--address=db2", place)
    assert certificate("request", "node", "nodeB", place).startswith("-----BEGIN CERTIFICATE REQUEST-----")
    signed = certificate("sign", authority, input=request)
    certificate("install", place, input=signed)
    assert verify(tmp_path / "nodeB", "-purpose", "sslserver", "-verify_hostname", "db2")
    public_key(tmp_path / "nodeB")

    certificate("request", "user", "alice", f"--directory={tmp_path}/alice")
    assert "not belong" in certificate("install", f"--directory={tmp_path}/alice", input=signed, status=11)
    assert not (tmp_path / "alice/tls.crt").exists()
    assert "There is no request" in certificate("sign", authority, input=signed, status=11)


def test_another_authority_can_sign_the_requests(tmp_path):
    """A root CA signs an intermediate CA, which signs the node's certificate."""
    root, between, signed = (tmp_path / name for name in ("root.crt", "between.crt", "signed.crt"))
    make = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-batch"]
    openssl(*make, "-subj", "/CN=root", "-keyout", tmp_path / "root.key", "-out", root)
    by_root = ["-CA", root, "-CAkey", tmp_path / "root.key", "-addext", "basicConstraints=critical,CA:TRUE"]
    openssl(*make, *by_root, "-subj", "/CN=between", "-keyout", tmp_path / "between.key", "-out", between)

    place = f"--directory={tmp_path}/nodeA"
    (tmp_path / "nodeA.csr").write_text(certificate("request", "node", "nodeA", "--address=db1", place))
    sign = ["x509", "-req", "-copy_extensions", "copy", "-CA", between, "-CAkey", tmp_path / "between.key"]
    openssl(*sign, "-in", tmp_path / "nodeA.csr", "-out", signed)
    chain = signed.read_text() + between.read_text()
    assert "does not lead to a CA" in certificate("install", place, signed, status=11)
    certificate("install", place, input=chain)
    assert [item["name"] for item in shown(tmp_path / "nodeA/ca.crt")] == ["between"]
    (tmp_path / "nodeA/ca.crt").unlink()
    certificate("install", place, "--force", input=chain + root.read_text())
    assert verify(tmp_path / "nodeA", "-purpose", "sslserver", "-verify_hostname", "db1", "-partial_chain")
    assert [item["name"] for item in shown(tmp_path / "nodeA/ca.crt")] == ["between"]


def test_a_new_certificate_has_the_same_key_and_names(tmp_path, authority):
    node = tmp_path / "nodeA"
    certificate("node", "nodeA", "--address=db1", "--days=10", authority, f"--directory={node}")
    key, (old,) = public_key(node), shown(node / "tls.crt")
    certificate("authority", "next", f"--directory={tmp_path}/next")
    certificate("renew", "nodeA", f"--authority={tmp_path}/next", f"--directory={node}")
    (new,) = shown(node / "tls.crt")
    assert public_key(node) == key
    assert (old["issuer"], new["issuer"]) == ("ours", "next")
    assert new["until"] > old["until"]
    assert (new["name"], new["addresses"]) == (old["name"], old["addresses"])
    assert [item["name"] for item in shown(node / "ca.crt")] == ["ours", "next"]
    assert verify(node)


@pytest.mark.parametrize(
    "words, status, said",
    [
        ("node node/a", 11, "letters, digits and _"),
        ("node authority", 11, "choose another name"),
        ("node nodeA --address=db1:4711", 11, "without a port"),
        ("user ../alice", 11, "letters, digits and . _ @ + -"),
        ("user alice --address=db1", 2, "--address cannot be used"),
        ("user alice --days=40000", 2, "1 to 36500"),
        ("request alice nodeA", 11, "for a node or a user"),
        ("renew nodeA --directory=nowhere", 12, "no certificate"),
        ("node", 2, "Usage: raftkvctl certificate node NAME"),
        ("sing", 2, "sign"),
        ("show /dev/null", 11, "no certificate and no request"),
        ("show /nowhere", 1, "No such file"),
    ],
)
def test_what_is_wrong_is_said(tmp_path, words, status, said):
    assert said in certificate(*words.split(), status=status, cwd=tmp_path)
    assert not list(tmp_path.iterdir())


def moved(command, place):
    """The command, with the files of the nodes and the CA in another directory than /etc/raftkv."""
    node = re.search(r"\b(?:node|renew) (node\w)", command)

    def options(match):
        added = ""
        if match[1] in ("node", "user", "sign", "renew", "revoke"):
            added += f" --authority={place}/authority"
        if match[1] == "authority":
            added += f" --directory={place}/authority"
        elif node and match[1] != "sign":
            added += f" --directory={place}/{node[1]}"
        return match[0] + added

    return re.sub(r"raftkvctl certificate (\w+)", options, command).replace("/etc/raftkv", str(place))


def test_the_documented_commands_work(tmp_path):
    place = tmp_path / "etc"
    nearby = 'ssh() { shift; "$@"; }; scp() { test -f "$1"; }; systemctl() { :; }; set -eo pipefail; '
    path = f"{RAFTKVCTL.parent}:{os.environ['PATH']}"
    text = document("docs/reference/by-hand.md#certificates")
    for block in blocks(text, "console"):
        for prompt, command, _ in commands(block):
            own = tmp_path / ("root" if prompt == "#" else "alice")
            result = run(
                "bash", "-c", nearby + moved(command, shlex.quote(str(place))), cwd=tmp_path,
                variables={"PATH": path, "RAFTKV_TLS": str(own)},
            )  # fmt: skip
            assert result.returncode == 0, f"{command}: {result.stderr}"
    for directory in (place / "nodeA", tmp_path / "root", tmp_path / "alice"):
        assert verify(directory), directory
    assert len(shown(place / "nodeA/ca.crt")) == 1
