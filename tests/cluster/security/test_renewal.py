"""Certificates that renew themselves, and their revocation."""

import os
import shutil
import time
from contextlib import ExitStack, contextmanager
from functools import partial

import pytest

from lib.certificates import Authority, client_context
from lib.client import Client, Refused
from lib.cluster import BUILD, RAFTKVCTL, RAFTKVD, assert_no_complaint, environment, run
from lib.faults import needs_preload
from lib.lines import SATELLITE, Line
from lib.processes import start_process
from lib.secured import ask, reload, says, serial_number
from lib.waiting import LIMIT, SANITIZED, wait_until

DAY = 24 * 3600
NODE, USER = "serverAuth,clientAuth", "clientAuth"
NOBODY = 65534


def start(secured, size, *settings, ends=-DAY):
    """Starts nodes that each have a copy of the CA. By default their certificates have expired."""
    make_node = secured.make_node

    def make_signing_node(**options):
        node = make_node(**options)
        secured.authority.sign_renewable(secured.files(node), node.name, NODE, -2 * DAY, ends)
        node.authority = secured.authority.copy_to(secured.files(node) / "authority")
        node.settings = ["[TLS]", f"SigningDirectory={node.authority}", *settings]
        node.write_configuration()
        return node

    secured.make_node = make_signing_node
    secured.start(size)
    return secured.cluster.nodes


def add_user(secured, name, start=-60, end=DAY):
    """Returns the directory of a new user with a renewable certificate."""
    with secured.cluster.nodes[0].client() as client:
        client.call("set_user", user={"name": name})
    return secured.authority.sign_renewable(secured.cluster.directory / name, name, USER, start, end)


def enable_access_control(node):
    with node.client() as client:
        client.call("set_user", user={"name": "alice", "roles": ["admin"], "account": NOBODY})
        client.call("set_role", role={"name": "admin", "administer": True})


def renew(node, files, *words):
    return ask(node, files, "certificate", "renew", *words)


def certificate_of(files):
    return (files / "tls.crt").read_text()


def refusal(node, caller, files):
    with Client(node.client_port, tls=client_context(caller)) as client, pytest.raises(Refused) as error:
        client.call("renew_certificate", certificate=certificate_of(files))
    return str(error.value)


@contextmanager
def following(files, nodes, status=None):
    """Runs the command of raftkv-renew@.service, and yields its log. It must end with `status`, if any."""
    endpoints = ",".join(node.client_address for node in nodes)
    (files / "client.conf").write_text(f"[Client]\nEndpoints={endpoints}\n")
    variables = environment()
    del variables["RAFTKV_CONFIG"]
    variables["HOME"] = str(files)
    log = files.with_suffix(".log")
    command = [RAFTKVCTL, "certificate", "renew", "--follow", f"--directory={files}"]
    process = start_process(command, log, variables)
    try:
        yield log
        assert (process.wait(LIMIT) if status else process.poll()) == status, log.read_text()
    finally:
        process.kill()
        process.wait()
    assert_no_complaint(log.read_text())


def test_a_late_renewal_ends_the_warning_of_the_old_certificate(secured):
    [node] = start(secured, 1)
    shop = add_user(secured, "shop", start=-2 * DAY, end=3600)
    enable_access_control(node)

    def expiring():
        with node.client() as client:
            return client.status().self.expiring_clients

    with Client(node.client_port, tls=client_context(shop)) as client:
        client.status()
        wait_until("the old certificate is named", expiring)
    with following(shop, [node]) as log:
        wait_until("it is renewed", lambda: "Renewed" in log.read_text())
        wait_until("the warning ends", lambda: not expiring())


def test_short_certificates_are_renewed_under_load_and_after_the_loss_of_the_first_node(secured):
    lifetime = 10 if SANITIZED else 6
    first, *others = nodes = start(secured, 3, f"CertificateLifetimeSec={lifetime}")
    shop = add_user(secured, "shop", start=-DAY, end=600)
    with following(shop, nodes) as log:
        wait_until("the user's certificate is short", lambda: "Renewed" in log.read_text())
        with Client(others[0].client_port, tls=client_context(shop)) as lasting:
            expired = time.time() + lifetime + 0.5
            serials = {serial_number(node) for node in others}
            first.stop()

            def outlives_the_certificates():
                lasting.put(b"key", b"value")
                for node in others:
                    with Client(node.client_port, tls=client_context(shop)) as client:
                        assert client.get(b"key") == b"value"
                return time.time() > expired

            wait_until("the first certificates have expired", outlives_the_certificates)
    assert not serials & {serial_number(node) for node in others}
    for node in nodes:
        assert "expire" not in node.said() and "Renewed the link" not in node.said()
    assert not any(node.status().alarm for node in others)


def test_a_node_keeps_its_renewed_certificate_until_another_is_installed(secured):
    (node,) = start(secured, 1, "CertificateLifetimeSec=20d")
    says(node, "Renewed the node's certificate")
    serial = serial_number(node)
    checked = run(RAFTKVD, f"--config={node.configuration}", "--check-config", node.name)
    assert checked.returncode == 0, checked.stderr
    assert "was read again" in reload(node) and serial_number(node) == serial

    node.stop()
    (node.authority / "ca.key").rename(node.authority / "away")
    node.start()
    assert serial_number(node) == serial and "this node signs nothing" in node.said()
    assert "cannot sign certificates" in renew(node, add_user(secured, "bob")).stderr

    secured.authority.sign_renewable(secured.files(node), node.name, NODE, -2 * DAY, DAY)
    reload(node)
    says(node, "Cannot renew the node's certificate, trying again in 1 s")
    installed = serial_number(node)
    assert installed != serial

    (node.data / "tls.crt").unlink()
    (node.data / "tls.crt").mkdir()
    (node.authority / "away").rename(node.authority / "ca.key")
    reload(node)
    says(node, "Cannot save the renewed certificate")
    assert serial_number(node) != installed
    (node.data / "tls.crt").rmdir()
    wait_until("the certificate is saved", (node.data / "tls.crt").is_file)


def test_no_certificate_outlasts_the_ca(secured):
    (node,) = start(secured, 1)
    bob = add_user(secured, "bob")
    assert renew(node, bob).returncode == 0
    assert "cannot outlast its CA" in renew(node, bob).stderr


def test_a_user_renews_only_their_own_valid_certificate(secured, directory):
    (node,) = start(secured, 1, "CertificateLifetimeSec=20d")
    bob, due = add_user(secured, "bob"), add_user(secured, "due", start=-2 * DAY)
    expired = add_user(secured, "expired", start=-2 * DAY, end=-DAY)
    foreign = Authority(directory, "foreign").sign_renewable(directory / "other", "bob", USER, -60, DAY)
    enable_access_control(node)

    before = {files: certificate_of(files) for files in (bob, due)}

    def is_renewed_by_a_command(files):
        assert ask(node, files, "whoami").returncode == 0
        return certificate_of(files) != before[files]

    wait_until("a command renews what is due", lambda: is_renewed_by_a_command(due))
    assert not is_renewed_by_a_command(bob)
    assert ask(node, due, "whoami").returncode == 0

    assert "Only due or an administrator" in refusal(node, bob, due)
    assert "has expired" in refusal(node, bob, expired)
    assert "was not issued by" in refusal(node, bob, foreign)
    for unrenewable in (secured.user, secured.files(node)):
        assert "renew only user certificates" in refusal(node, secured.user, unrenewable)
    over_bus = [f"--bus={node.bus.address}", f"--node={node.name}", f"--directory={expired}"]
    assert run(RAFTKVCTL, "certificate", "renew", *over_bus).returncode == 0
    assert ask(node, expired, "whoami").returncode == 0

    with node.client() as client:
        client.call("remove_user", name="bob")
    wait_until(
        "the CRL has it", lambda: "our certificate has been revoked" in ask(node, bob, "status").stderr
    )
    assert "has been revoked" in refusal(node, secured.user, bob)


@needs_preload
def test_a_certificate_from_a_node_whose_clock_is_ahead_is_not_installed(secured, directory):
    [node] = start(secured, 1, ends=30 * DAY)
    files = add_user(secured, "bob")
    before = certificate_of(files)
    node.stop()
    (directory / "clock").write_text("7200")
    node.start(LD_PRELOAD=BUILD / "tests/lib/programs/wrong-clock.so", WRONG_CLOCK=directory / "clock")
    result = renew(node, files)
    assert result.returncode != 0 and "The new certificate is not valid yet" in result.stderr
    assert certificate_of(files) == before
    (directory / "clock").unlink()
    assert renew(node, files).returncode == 0 and certificate_of(files) != before


def test_a_flood_of_renewals_leaves_turns_for_other_users(secured):
    (node,) = start(secured, 1, "CertificateLifetimeSec=20d")
    bob, carol = add_user(secured, "bob"), add_user(secured, "carol")
    with Client(node.client_port, tls=client_context(bob)) as client:
        for _ in range(100):
            client.send("renew_certificate", certificate=certificate_of(bob))
        errors = [client.receive().error.message for _ in range(100)]
    assert any("Too many" in error for error in errors)
    assert renew(node, carol).returncode == 0


def test_revoking_a_name_reaches_what_other_nodes_have_renewed(secured):
    first, second = nodes = start(secured, 2, "CertificateLifetimeSec=20d")
    bob, carol, dave = (add_user(secured, name) for name in ("bob", "carol", "dave"))
    original = shutil.copy(carol / "tls.crt", carol / "original.crt")

    def revoke(*words):
        result = run(RAFTKVCTL, "certificate", "revoke", *words, f"--authority={first.authority}")
        assert result.returncode == 7, result.stderr

    def distribute():
        shutil.copy(first.authority / "ca.crl", second.authority)
        for node in nodes:
            assert "was read again" in reload(node)

    revoke("user", "bob")
    revoke(original)
    for files in (bob, carol):  # the renewing node does not have the CRL yet
        assert renew(second, files).returncode == 0
    distribute()
    for files in (bob, carol):
        assert "our certificate has been revoked" in ask(second, files, "status").stderr
        assert "has been revoked" in refusal(second, secured.user, files)
    assert renew(second, dave).returncode == 0 and (dave / "ca.crl").exists()
    words = ["user", "bob", "--force", f"--directory={bob}", f"--authority={second.authority}"]
    run(RAFTKVCTL, "certificate", *words, check=True)
    assert ask(first, bob, "status").returncode == 0

    revoke("node", second.name)
    distribute()
    says(first, "the certificate of the other side has been revoked")


@pytest.mark.long
def test_an_ordinary_command_renews_over_a_slow_line(secured):
    (node,) = start(secured, 1)
    bob = add_user(secured, "bob", start=-2 * DAY)
    before = certificate_of(bob)
    with Line(SATELLITE).leading_out(node.client_port) as line:
        result = run(RAFTKVCTL, f"--endpoints={line.address}", "whoami", variables={"RAFTKV_TLS": str(bob)})
    assert result.returncode == 0 and certificate_of(bob) != before, result.stderr


def test_a_removed_node_renews_no_certificate_of_a_user(secured):
    first, removed = start(secured, 2, "CertificateLifetimeSec=20d")
    bob = add_user(secured, "bob")
    secured.cluster.change("remove_server", name=removed.name)
    removed.wait_until_it_has_left()
    assert f"the CA's key in {removed.authority}" in removed.said()
    removed.start()
    before = certificate_of(bob)
    assert renew(removed, bob, "--timeout=200ms").returncode != 0 and certificate_of(bob) == before
    with first.client() as client:
        assert [member.name for member in client.status(cluster=True).members] == [first.name]


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_renews_as_the_owner_of_the_directory_and_retries(secured):
    (node,) = start(secured, 1)
    shop = add_user(secured, "shop", start=-2 * DAY)
    for path in (shop, shop / "tls.key"):
        os.chown(path, NOBODY, NOBODY)
    node.stop()
    with following(shop, [node]) as log:
        wait_until("it fails", lambda: "Cannot renew the certificate, trying again" in log.read_text())
        node.start()
        wait_until("it succeeds", lambda: "Renewed the certificate" in log.read_text())
    assert (shop / "tls.crt").stat().st_uid == NOBODY


def give_to(account, files):
    for path in (*files.iterdir(), files):
        os.chown(path, account, account)


def replace_with_a_copy(files):
    shutil.copytree(files.rename(files.with_suffix(".old")), files)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_renewal_ends_when_its_directory_changes_hands_and_the_next_one_works(secured):
    (node,) = start(secured, 1, "CertificateLifetimeSec=20d")
    changes = {
        "of-root": (0, partial(give_to, NOBODY), "has a new owner"),
        "of-account": (NOBODY - 1, partial(give_to, NOBODY), "has a new owner"),
        "replaced": (0, replace_with_a_copy, "has been replaced"),
    }
    with ExitStack() as stack:
        for name, (account, change, _) in changes.items():
            files = add_user(secured, name, start=-2 * DAY)
            files.chmod(0o700)
            give_to(account, files)
            log = stack.enter_context(following(files, [node], status=1))
            wait_until("it works", lambda: "Renewed" in log.read_text())
            change(files)
    for name, (_, _, message) in changes.items():
        files = secured.cluster.directory / name
        assert message in files.with_suffix(".log").read_text()
        before = certificate_of(files)
        assert renew(node, files, f"--directory={files}").returncode == 0 and certificate_of(files) != before
        assert (files / "tls.crt").stat().st_uid == files.stat().st_uid
