"""Access that has ended stays ended: revocations in the cluster, used tokens, and restores."""

import json
import re
import shutil
import signal
from contextlib import contextmanager

import pytest

from documents import blocks, commands, document
from lib.certificates import client_context
from lib.client import Refused
from lib.cluster import environment, run
from lib.machines import add_user, form_cluster, killed_at, purge, refusal, set_up, stop, write
from lib.processes import start_process
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

pytestmark = needs_mounts

RECORDED = "The cluster has recorded that for all members"
TOO_LARGE = 18


def files_of(machine):
    return machine.home / ".config/raftkv"


def copy_of(machine, name="copy"):
    return shutil.copytree(files_of(machine), machine.directory / name)


def restart(*machines):
    for machine in machines:
        stop(machine)
        machine.launch(machine.name)


def await_health(member):
    wait_until("it is healthy", lambda: '"healthy"' in member.ctl("health").stdout)


def use(member, files, *words):
    return member.ctl("--config=none", "--endpoints=localhost:4711", *words, RAFTKV_TLS=str(files))


def assert_revoked(files, *members):
    for member in members:
        for words in ["list", "app/"], ["put", "app/x", "1"], ["list", "app/", "--stale"], ["whoami"]:
            result = use(member, files, *words)
            assert result.returncode != 0 and "revoked" in result.stderr, (member.name, words, result.stderr)


def invitation_of(member, machine):
    listed = member.ok("certificate", "list")["certificates"]
    [found] = [each for each in listed if each["host"] == machine.name and not each["revoked"]]
    return str(found["invitation"])


def revoke(member, *words):
    return refusal(member.ctl("certificate", "revoke", *words), 0)


@contextmanager
def running(machine, *command):
    """Yields the process, and the file with its output."""
    output = write(machine.directory / "output")
    process = start_process(command, output, environment(**machine.variables), machine.enter)
    try:
        yield process, output
    finally:
        process.kill()
        process.wait(LIMIT)


def curl(files, path, body):
    tls = ["--cacert", files / "ca.crt", "--cert", files / "tls.crt", "--key", files / "tls.key"]
    url = f"https://localhost:2379/v3/{path}"
    return ["curl", "-sN", "--noproxy", "*", *tls, url, "-d", json.dumps(body)]


def test_one_command_of_the_guide_locks_a_machine_out_of_all_members(network):
    members = first, second, third = form_cluster(network, 3)
    laptop, desktop = [add_user(network, first, "alice") for _ in range(2)]
    page = blocks(document("docs/guide/certificates.md#a-stolen-laptop"), "console")
    listing, one, everything, invite = [line.split()[1:] for each in page for _, line, _ in commands(each)]
    stolen, _ = second.ok(*listing)["certificates"]
    assert (stolen["host"], stolen["address"]) == (laptop.name, "192.0.2.14")
    stop(third)
    assert RECORDED in refusal(second.ctl(*one[:-1], str(stolen["invitation"])), 0)

    # Each of the following commands replaces the user's record.
    first.ok("role", "set", "other", "read-write:")
    first.ok("user", "set", "alice", "app")
    first.ok("user", "token", "alice")
    for roles in ["app"], ["other"]:
        assert second.ok("invite", "--user=alice", f"--role={roles[0]}")["roles"] == roles
        assert first.ok("invitation", "list")["invitations"][-1]["roles"] == roles
        assert json.loads(use(first, files_of(desktop), "whoami").stdout)["roles"] == ["app"]
    third.launch(third.name)
    late = network.add()
    set_up(late, "join", first.ok("invite", late.name)["token"])
    assert_revoked(files_of(laptop), *members, late)
    desktop.ok("put", "app/x", "1")
    assert [each["revoked"] for each in late.ok(*listing)["certificates"]] == [True, False]

    # A member can revoke without the CA's key. No fault is reported although only one member has the CRL.
    (late.etc / "authority/ca.key").unlink()
    message = refusal(late.ctl(*everything), 0)
    assert RECORDED in message and "Revoked the open invitation" in message
    desktop_before = copy_of(desktop)
    assert "not revoked" not in refusal(desktop.ctl("join", "--force", third.ok(*invite)["token"]), 0)
    assert_revoked(desktop_before, *members)
    desktop.ok("put", "app/x", "2")
    restart(second)
    await_health(first)
    first.ok("auth", "disable")
    assert_revoked(files_of(laptop), first)


def test_the_guides_on_users_and_certificates_work(network):
    [member] = form_cluster(network, 1)
    for block in blocks(
        document("docs/guide/users.md#manage-users") + document("docs/guide/certificates.md#check-and-renew"),
        "console",
    ):
        for line in block.splitlines():
            member.ok(*line.removeprefix("db-1# raftkvctl ").split())
    assert [user["name"] for user in member.ok("user", "list")["users"]] == ["admin"]


def test_a_revocation_ends_open_connections_on_both_ports(network):
    first, second = form_cluster(network, 2, with_bus=False)
    write(second.etc / "db-2.conf.d/etcd.conf", "[Node]", "ListenEtcd=127.0.0.1:2379")
    restart(second)
    user = add_user(network, first, "alice")
    files, key = files_of(user), {"key": "YXBwL3g="}
    login = {"name": "admin", "password": first.ok("user", "token", "admin")["token"]}
    token = json.loads(run(*second.enter, *curl(files, "auth/authenticate", login)).stdout)["token"]
    with (
        second.client(client_context(files)) as client,
        running(second, *curl(files, "watch", {"create_request": key})) as (etcd_watch, etcd_events),
        running(user, user.raftkvctl, "watch", "app/x", "--timeout=8") as (_, events),
    ):
        client.call("authenticate", user=login["name"], password=login["password"])
        for text, output in ("old", events), ("b2xk", etcd_events):
            wait_until("it watches", lambda: first.ok("put", "app/x", "old") and text in output.read_text())
        revoke(first, files / "tls.crt")
        first.ok("put", "app/x", "secret")
        assert client.is_closed_by_the_node()
        etcd_watch.wait(LIMIT)
        wait_until("the watch says why", lambda: "revoked" in events.read_text())
        assert "secret" not in events.read_text() and "c2VjcmV0" not in etcd_events.read_text()
    assert "authentication failed" in run(*second.enter, *curl(files, "auth/authenticate", login)).stdout
    for path in "kv/range", "kv/put":
        assert "permission denied" in run(*second.enter, *curl(files, path, key)).stdout
    with_token = run(*second.enter, *curl(files, "kv/put", key), "-H", f"Authorization: {token}")
    assert "invalid auth token" in with_token.stdout
    with second.client(client_context(files_of(first))) as client, pytest.raises(Refused, match="revoked"):
        client.call("renew_certificate", certificate=(files / "tls.crt").read_text())


def test_a_certificate_that_was_replaced_or_given_up_counts_nowhere(network):
    first, second, third = form_cluster(network, 3)
    stays, leaves = [add_user(network, first, "shop") for _ in range(2)]
    replaced, given_up, of_root = copy_of(stays), copy_of(leaves), copy_of(first)
    with running(stays, stays.raftkvctl, "watch", "app/x") as (_, events):
        wait_until("it watches", lambda: first.ok("put", "app/x", "old") and "old" in events.read_text())
        stays.ok("join", "--force", first.ok("invite", "--user=shop")["token"])
        first.ok("put", "app/x", "later")
        wait_until("it goes on with the new files", lambda: "later" in events.read_text())
    leaves.ok("leave", "--yes")
    first.ok("leave", "--yes")
    for files in replaced, given_up, of_root:
        assert_revoked(files, second, third)

    # A rotation waits for no revoked user, and needs no copy of this CRL.
    refusal(third.ctl("certificate", "update-crl"), 0)
    with running(stays, stays.raftkvctl, "certificate", "renew", "--follow"):
        second.ok("certificate", "rotate", "--yes")
    invitation = invitation_of(second, stays)
    stop(second, third)
    assert f"certificate revoke invitation {invitation}" in refusal(stays.ctl("leave", "--yes"), 7)


def test_root_gives_up_its_certificate_if_leave_is_its_first_command_after_a_rotation(network):
    stays, leaves = form_cluster(network, 2, with_bus=False)
    [shown] = leaves.ok("certificate", "show", f"/etc/raftkv/{leaves.name}/tls.crt")["certificates"]
    stays.ok("certificate", "rotate", "--stolen", "--yes", shown["key"])
    assert "Revoked the old certificate of admin" in refusal(leaves.ctl("leave", "--yes"), 0)
    assert not (files_of(leaves) / "tls.key").exists()


def test_copies_stay_valid_if_the_certificate_is_deleted_first(network):
    [member] = form_cluster(network, 1)
    user = add_user(network, member, "shop")
    copy = copy_of(user)
    for name in "tls.crt", "tls.key":
        (files_of(user) / name).unlink()
    user.ok("join", "--force", member.ok("invite", "--user=shop")["token"])
    user.ok("put", "app/x", "1")
    assert use(member, copy, "get", "app/x").returncode == 0


def test_a_repeated_join_warns_of_the_certificate_that_it_can_no_longer_revoke(network):
    [member] = form_cluster(network, 1, with_bus=False)
    user = add_user(network, member, "shop")
    join = ["join", "--force", member.ok("invite", "--user=shop")["token"]]
    # The files are replaced in this order: the marker, ca.crt, tls.key and tls.crt.
    assert killed_at(user, "renameat", 4, *join)
    assert "may not have revoked the old certificate of shop" in refusal(user.ctl(*join), 7)
    user.ok("put", "app/x", "1")


def test_a_clone_does_not_lock_out_the_original(network):
    [member], clone = form_cluster(network, 1), network.add(with_bus=False)
    original, token = add_user(network, member, "shop"), member.ok("invite", "--user=shop")["token"]
    shutil.copytree(files_of(original), files_of(clone))
    assert "With --force, that certificate and all its copies are revoked" in clone.ctl("join", token).stderr
    for words in ["join", "--force", token], ["leave", "--yes"]:
        shutil.copytree(files_of(original), files_of(clone), dirs_exist_ok=True)
        message = refusal(clone.ctl(*words), 0)
        assert f"not revoked: It was issued to the host {original.name}" in message
        original.ok("put", "app/x", "1")
    [command] = re.findall('no other machine needs it, run "raftkvctl (.*)"', message)
    member.ok(*command.split())
    assert_revoked(files_of(original), member)


def test_a_certificate_whose_host_the_cluster_has_not_recorded_is_not_revoked(network, directory):
    [member], clone = form_cluster(network, 1), network.add(with_bus=False)
    member.ok("user", "set", "shop", "app")
    member.ok("backup", directory / "backup")
    original = add_user(network, member, "shop")
    stop(member)
    set_up(member, "init", f"--restore={directory}/backup", "--replace", "--force")
    shutil.copytree(files_of(original), files_of(clone))
    assert "has not recorded its host" in refusal(clone.ctl("leave", "--yes"), 0)
    original.ok("put", "app/x", "1")


def test_the_list_of_a_restored_cluster_says_how_to_revoke_what_it_lacks(network, directory):
    [member] = form_cluster(network, 1)
    laptop = add_user(network, member, "alice")
    member.ok("backup", directory / "backup")
    laptop.ok("join", "--force", member.ok("invite", "--user=alice")["token"])
    stop(member)
    set_up(member, "init", f"--restore={directory}/backup", "--replace", "--force")
    note = refusal(member.ctl("certificate", "list", "alice"), 0)
    assert "not listed" in note and note in revoke(member, "invitation", invitation_of(member, laptop))
    member.ok(*note.split('"')[1].split()[1:])
    assert_revoked(files_of(laptop), member)


@pytest.mark.parametrize("with_bus", [True, False])
def test_root_outlasts_a_revocation_of_admin_on_another_member(network, with_bus):
    first, second = form_cluster(network, 2, with_bus=with_bus)
    stolen = copy_of(first)
    assert RECORDED in revoke(second, "user", "admin")
    second.ok("put", "key", "value")
    # The message depends on whether the node has updated its CRL yet.
    assert re.search("Repeat the command|has been revoked", first.ctl("get", "key").stderr)
    first.ok("get", "key")
    assert_revoked(stolen, first, second)


def test_users_revoke_only_their_own_certificate_and_mistakes_are_refused(network):
    [member] = form_cluster(network, 1)
    one, other = [add_user(network, member, "shop") for _ in range(2)]
    own, foreign = [{"invitation": int(invitation_of(member, each)), "revoked": 1} for each in (one, other)]
    with member.client(client_context(files_of(one))) as client:
        for error, user, fields in (
            ("PERMISSION_DENIED", "shop", {"certificate": foreign}),
            ("PERMISSION_DENIED", "shop", {"revoke_until": 1}),
            ("PERMISSION_DENIED", "admin", {"certificate": own}),
            ("PERMISSION_DENIED", "shop", {"certificate": own | {"revoked": 0}}),
            ("INVALID_ARGUMENT", "shop", {}),
            ("INVALID_ARGUMENT", "shop", {"revoke_until": 1 << 40}),
            ("INVALID_ARGUMENT", "shop", {"certificate": own | {"serial": b"short"}}),
            ("TOO_LARGE", "shop", {"certificate": own | {"host": "x" * 65}}),
        ):
            with pytest.raises(Refused, match=error):
                client.call("update_certificates", user=user, **fields)
    unused = str(member.ok("invite", "--user=shop")["id"])
    for word, reason in (unused, "has not been used"), ("99999", "knows no certificate"), ("x", "not the ID"):
        result = member.ctl("certificate", "revoke", "invitation", word)
        assert result.returncode != 0 and reason in result.stderr

    # When the user's list of certificates is full, valid ones are dropped from it, but revoked ones never
    # are.
    with member.client(client_context(files_of(member))) as client:
        for number in range(1000):
            certificate = foreign | {"invitation": foreign["invitation"] + number}
            client.call("update_certificates", user="shop", certificate=certificate)
        with pytest.raises(Refused, match="maximum of 1000"):
            client.call("update_certificates", user="shop", certificate=own)
        client.call("update_certificates", user="shop", certificate=foreign | {"revoked": 0})
    assert_revoked(files_of(other), member)
    late = network.add(with_bus=False)
    late.ok("join", member.ok("invite", "--user=shop")["token"])
    for user in one, late:
        user.ok("put", "app/x", "1")


def test_a_revocation_beyond_the_limit_fails_with_remedies_that_spare_the_other_machines(network):
    [member] = form_cluster(network, 1)
    kept = add_user(network, member, "shop")
    with member.client(client_context(files_of(member))) as client:
        for number in range(1000):
            certificate = {"invitation": 10**6 + number, "issued": 1, "revoked": 2}
            client.call("update_certificates", user="shop", certificate=certificate)
    stolen, lost = network.add(with_bus=False), network.add(with_bus=False)
    stolen.ok("join", member.ok("invite", "--user=shop")["token"])
    invitation = member.ok("invite", "--user=shop")
    lost.ok("join", invitation["token"])

    message = refusal(member.ctl("certificate", "revoke", files_of(stolen) / "tls.crt"), 7)
    assert "maximum of 1000" in message and "leader" not in message and "reload the nodes" in message
    member.nodes[member.name].send_signal(signal.SIGHUP)
    wait_until("the CRL is in force", lambda: stolen.ctl("put", "app/x", "1").returncode != 0)
    for machine in kept, lost:
        machine.ok("put", "app/x", "1")

    message = refusal(member.ctl("certificate", "revoke", "invitation", str(invitation["id"])), TOO_LARGE)
    assert message.index("new user") < message.index("certificate revoke user shop")
    kept.ok("join", "--force", member.ok("invite", "--user=shop2", "--role=app")["token"])
    member.ok("certificate", "revoke", "user", "shop")
    assert_revoked(files_of(lost), member)
    kept.ok("put", "app/x", "1")


def test_no_recorded_serial_number_damages_the_crl(network):
    [member] = form_cluster(network, 1)
    stolen = files_of(add_user(network, member, "shop"))
    with member.client(client_context(files_of(member))) as client:
        for serial in bytes(20), bytes(19) + b"\1", b"\xff" * 20:
            client.call("update_certificates", user="shop", certificate={"serial": serial, "revoked": 2})
    assert RECORDED in revoke(member, "user", "shop")
    restart(member)
    assert_revoked(stolen, member)


def test_a_revoked_user_stays_out_after_its_removal(network):
    first, second = form_cluster(network, 2)
    stolen = files_of(add_user(network, first, "alice"))
    add_user(network, first, "shop").ok("leave", "--yes")
    assert refusal(first.ctl("user", "remove", "shop"), 0) == ""
    assert RECORDED in revoke(first, "user", "alice")
    first.ok("user", "remove", "alice")
    first.ok("auth", "disable")
    restart(first, second)
    assert_revoked(stolen, first, second)


def test_a_revoked_token_shows_that_it_was_used(network):
    member, joined = form_cluster(network, 2)
    thief, user = network.add(with_bus=False), add_user(network, member, "alice")
    thief.ok("join", member.ok("invite", thief.name)["token"])
    member.ok("invite", "unused")
    assert refusal(member.ctl("invitation", "revoke", "unused"), 0) == ""
    assert "CA's key" in refusal(member.ctl("invitation", "revoke", thief.name), 7)
    assert "CA's key" in member.ctl("invitation", "revoke", joined.name).stderr
    hint = f"certificate revoke invitation {invitation_of(member, user)}"
    assert hint in refusal(member.ctl("invitation", "revoke", "alice"), 7)
    member.ok(*hint.split())
    assert_revoked(files_of(user), member)
    table = run(*member.enter, member.raftkvctl, "invitation", "list", variables=member.variables).stdout
    assert [line.split()[3] for line in table.splitlines()[-3:]] == ["revoked-after-use"] * 2 + ["revoked"]
    assert ["used" in each for each in member.ok("invitation", "list")["invitations"]] == [True] * 3 + [False]
    member.ok("invite", "--user=alice")
    assert "Revoked the open invitation" in revoke(member, "user", "alice")
    assert member.ok("invitation", "list")["invitations"][-1]["state"] == "revoked"


def test_a_restore_keeps_earlier_revocations_and_names_the_access_that_returns(network, directory):
    [member] = form_cluster(network, 1)
    archive, saved = directory / "archive", shutil.copytree(member.etc / "authority", directory / "saved")
    early, late, removed, _ = [add_user(network, member, name) for name in ("early", "late", "gone", "same")]
    member.ok("user", "set", "demoted", "app")
    member.ok("user", "token", "demoted")
    revoke(member, "user", "early")
    member.ok("backup", directory / "backup")

    with running(member, member.raftkvctl, "archive", archive):
        wait_until("it has begun", lambda: member.ctl("check", archive).returncode == 0)
        until = member.ok("put", "app/x", "1")["revision"]
        revoke(member, "invitation", invitation_of(member, late))
        for words in ["remove", "gone"], ["token", "demoted"], ["set", "demoted"]:
            member.ok("user", *words)
        last = member.ok("role", "set", "app", "read:app/")["revision"]
        wait_until("it has all", lambda: member.ok("check", archive)["spans"][-1]["last_revision"] >= last)
    member.ok("auth", "disable")
    member.ok("backup", directory / "open")
    stop(member)

    def begin_restore(*words):
        purge(member)
        write(member.etc / "db-1.conf.d/allow.conf", "[TLS]", "ClientCertificates=allow")
        return member.ctl("init", "--replace", f"--authority={saved}", *words)

    assert "[open-port]" in begin_restore(f"--restore={directory}/open").stderr
    message = refusal(begin_restore(f"--restore={directory}/backup"), 0)
    assert re.search("Later removals .* undone.* admin, demoted, early, gone, late, same", message)
    source = f"--restore={archive}", f"--until={until}"
    warnings = "".join(re.findall("warning: The restore .*\n", refusal(begin_restore(*source), 0)))
    assert all(text in warnings for text in ("password of demoted", "app back to demoted", "of the role app"))
    assert "same" not in warnings and "early" not in warnings
    member.launch(member.name)
    assert member.ok("init", f"--authority={saved}", *source)["finished"]
    assert_revoked(files_of(early), member)
    for command in re.findall('"raftkvctl (.*)"', warnings):
        member.ok(*command.split())
    assert_revoked(files_of(late), member)
    assert_revoked(files_of(removed), member)
