"""certificate rotate, on machines without systemd. docs/internals/interfaces.md#rotation-of-the-ca says
what must hold."""

import hashlib
import hmac
import itertools
import json
import os
import shutil
import signal
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from lib.certificates import client_context, openssl
from lib.client import Refused
from lib.cluster import environment, with_wrong_clock
from lib.machines import add_user, form_cluster, killed_at, losing_answers, refusal, set_up, write
from lib.processes import start_process
from lib.protocol import raftkv
from lib.small_disks import needs_mounts
from lib.tokens import proof_of
from lib.waiting import LIMIT, wait_until

pytestmark = needs_mounts

COMPARE_FAILED, TIMEOUT, UNAVAILABLE, PERMISSION_DENIED, UNSUPPORTED = 14, 17, 22, 24, 27
TRUST, RENEW, SWITCH, DROP, FINISHED = range(1, 6)
ROTATE = ["certificate", "rotate", "--yes"]


def authority(machine):
    return (machine.etc / "authority/ca.crt").read_text()


def key_of(machine):
    return machine.ok("certificate", "show", f"/etc/raftkv/{machine.name}/tls.crt")["certificates"][0]["key"]


def restart(machine):
    machine.stop(machine.name)
    machine.launch(machine.name)


def restart_in_sandbox(machine):
    enter, sandbox = machine.enter, 'mount --bind -o ro /etc/raftkv /etc/raftkv && exec "$@"'
    machine.enter = [*enter, "unshare", "--mount", "sh", "-c", sandbox, "sh"]
    restart(machine)
    machine.enter = enter


def revoke_only_in_crl(machine, *words, status=7):
    """Revokes while cut off from the cluster, which would otherwise enforce the revocation by itself."""
    cut_off = {"wrapper": ["unshare", "--net"], "DBUS_SYSTEM_BUS_ADDRESS": "unix:path=/run/no-bus"}
    message = refusal(machine.ctl("certificate", "revoke", *words, **cut_off), status)
    assert "has not recorded the revocation" in message
    return message


def create_dead_socket(machine):
    os.close(os.open(f"/proc/{machine.holder.pid}/root/run/raftkv-rotate.socket", os.O_CREAT))


@contextmanager
def traced(machine, *options, with_loop=True):
    """Yields a file with the node's system calls on paths. Each line starts with the thread's ID."""
    pid, calls = machine.nodes[machine.name].pid, write(machine.directory / "calls")
    threads = [each for each in os.listdir(f"/proc/{pid}/task") if with_loop or int(each) != pid]
    command = ["strace", "--trace=%file", f"--output={calls}", f"--attach={','.join(threads)}", *options]
    log = write(machine.directory / "strace")
    strace = start_process(command, log, environment(), machine.enter)
    try:
        wait_until("strace is attached", lambda: log.read_text().count("attached") == len(threads))
        yield calls
    finally:
        strace.kill()
        strace.wait(LIMIT)


def hanging(machine, path, **options):
    """Access to this file hangs until the end of the block."""
    return traced(machine, f"--trace-path={path}", "--inject=%file:delay_enter=1000s", **options)


def assert_replaced(members, old):
    new = authority(members[0])
    assert new != old
    for member in members:
        assert authority(member) == (member.etc / member.name / "ca.crt").read_text() == new
        assert member.ok("whoami")["administers"] and member.alarms() == {}
        assert not (member.etc / member.name / "rotation").exists(), "it holds the new key"


def assert_locked_out(user, member):
    """Checks that the member refuses the user, even if the user trusts the new CA."""
    write(user.home / ".config/raftkv/ca.crt", authority(member))
    assert "does not trust the CA of our certificate" in user.ctl("whoami", "--timeout=2").stderr


def files_of(machine):
    return machine.home / ".config/raftkv"


def begin_rotation(member, *options):
    """Kills "certificate rotate" after it has saved a rotation, but before it has sent it. Returns that
    rotation."""
    saved = member.etc / "authority/rotation"
    for number in itertools.count(1):
        assert killed_at(member, "fsync", number, *ROTATE, *options)
        if saved.exists():
            return raftkv.Rotation.FromString(saved.read_bytes())


def send(member, rotation, **changes):
    """Sends the rotation to the member. Returns the node's stage in that rotation, or the message of its
    refusal. Returns False if the node is busy, or is not in that rotation."""
    fields = {field.name: value for field, value in rotation.ListFields()} | changes
    try:
        with member.client(client_context(member.etc / member.name)) as client:
            answer = client.call("rotate_authority", rotation=fields)
    except Refused as refused:
        return refused.code != "BUSY" and refused.message
    return answer.new_certificate == rotation.new_certificate and answer.stage


def reach(member, rotation, *stages):
    for stage in stages:
        wait_until(f"it is in stage {stage}", lambda: send(member, rotation, stage=stage) == stage)


def reason_against(member, rotation, **changes):
    return wait_until("it is refused", lambda: send(member, rotation, **changes))


def test_nodes_and_applications_move_to_a_new_ca_without_a_failed_request(network):
    members = first, second, third = form_cluster(network, 3, with_bus=False)
    shop, old = add_user(network, first, "shop"), authority(first)
    token = first.ok("invite", "db-9")["token"]
    command = [shop.raftkvctl, "certificate", "renew", "--follow"]
    unit = start_process(command, shop.directory / "unit", environment(**shop.variables), shop.enter)
    with ThreadPoolExecutor() as pool:
        rotation = pool.submit(second.ok, *ROTATE)
        endpoints = itertools.cycle(f"--endpoints=192.0.2.{number}:4711" for number in (11, 12, 13))

        def has_ended():
            return shop.ok(next(endpoints), "put", "app/key", "x") and rotation.done()

        wait_until("it ends", has_ended, interval=0.2)
    assert "Keep a copy" in rotation.result()["steps"][-1]
    assert_replaced(members, old)
    trusted = shop.home / ".config/raftkv/ca.crt"
    wait_until("the application drops the old CA", lambda: trusted.read_text() == authority(first))
    unit.kill()
    unit.wait(LIMIT)
    assert [path.read_text() for path in second.etc.glob("authority.former-*/ca.crt")] == [old]
    assert {each["state"] for each in first.ok("invitation", "list")["invitations"]} == {"revoked"}
    assert shop.ctl("join", token).returncode != 0

    third.stop(third.name)
    shutil.rmtree(third.data / third.name)
    third.launch(third.name)
    wait_until("a member without its disk returns", lambda: first.ctl("health", "--strict").returncode == 0)
    add_user(network, third, "later").ok("get", "app/key")
    third.ok("leave", "--yes")
    assert [path.name for path in third.etc.iterdir()] == ["db-3.conf.d"]


def test_it_waits_for_members_and_users_and_can_go_on_without_them(network):
    members = first, second, third = form_cluster(network, 3)
    person, absent = add_user(network, first, "person"), add_user(network, first, "absent")
    administrator, old = add_user(network, first, "admin", "admin"), authority(first)
    token = first.ok("invite", "db-9")["token"]
    assert "users: absent, person." in refusal(first.ctl(*ROTATE, "--timeout=3"), TIMEOUT)

    restart(second)
    wait_until("all report it", lambda: list(first.alarms().values()) == ["old-ca-trusted"] * 3)
    assert "old-ca-trusted" in first.ctl("health", "--strict").stderr
    assert "suspended" in refusal(administrator.ctl("invite", "db-8"), PERMISSION_DENIED)
    assert "suspended" in refusal(absent.ctl("join", token), PERMISSION_DENIED)
    assert "needs a new invitation" in refusal(administrator.ctl("certificate", "renew"), PERMISSION_DENIED)

    third.stop(third.name)
    person.ok("whoami")
    message = refusal(first.ctl(*ROTATE, "--timeout=3"), TIMEOUT)
    assert "waiting for member db-3" in message and ". A member that misses" in message
    steps = first.ok(*ROTATE, "--timeout=3", "--force")["steps"]
    assert "Removed db-3" in steps[0] and steps[-2].endswith(": admin, absent.")
    assert person.ok("whoami")["user"] == "person"
    for user in absent, administrator:
        assert_locked_out(user, first)
    set_up(third, "join", first.ok("invite", third.name)["token"])
    assert_replaced(members, old)


def test_after_a_theft_only_confirmed_keys_get_anything(network):
    members = first, second = form_cluster(network, 2)
    shop, old, key = add_user(network, first, "shop"), authority(first), key_of(second)
    assert "not among the arguments" in refusal(first.ctl(*ROTATE, "--stolen"), PERMISSION_DENIED)

    # The node at that address gets another key, with a valid certificate, after the list was shown.
    with first.terminal("certificate", "rotate", "--stolen", "--timeout=3", "--force") as terminal:
        terminal.wait_for(rf"(?s)db-2 .* {key}.*admin, shop.*Continue")
        second.ok("certificate", "node", second.name, "--force")
        restart(second)
        second.ok("put", "linked", "again")
        os.write(terminal.ours, b"y\n")
        terminal.wait_for("Still waiting for member db-2.*does not have the expected key.*does not remove it")
    assert "impostor" in refusal(first.ctl(*ROTATE, key), PERMISSION_DENIED)
    assert "impostor" in refusal(first.ctl(*ROTATE), PERMISSION_DENIED), "it remembers --stolen"
    assert not (second.etc / "db-2/rotation").exists()

    # At no stage of the rotation can a user exchange a certificate of the old CA for a new one.
    key = key_of(second)
    for number in itertools.count(12, 6):
        if not killed_at(first, "connect", number, *ROTATE, key):
            break
        shop.ctl("certificate", "renew", "--timeout=1")
    assert number > 15
    assert_replaced(members, old)
    assert_locked_out(shop, first)
    write(shop.home / ".config/raftkv/ca.crt", old)
    shop.ok("join", "--force", second.ok("invite", "--user=shop")["token"])
    assert shop.ok("whoami") and (shop.home / ".config/raftkv/ca.crt").read_text() == authority(first)


def test_a_ca_that_another_machine_has_begun_to_install_is_replaced_too(network):
    members = first, second = form_cluster(network, 2)
    add_user(network, first, "shop")
    old = authority(first)
    refusal(second.ctl(*ROTATE, "--timeout=3"), TIMEOUT)
    theirs = (first.etc / "db-1/ca.crt").read_text().removeprefix(old)
    first.ok(*ROTATE, "--stolen", key_of(second))
    assert theirs and authority(first) != old
    assert_replaced(members, theirs)


def test_a_rotation_that_only_another_member_knows_is_finished_there(network):
    members = first, second = form_cluster(network, 2)
    old = authority(first)
    reach(first, begin_rotation(first, "--stolen", key_of(second)), TRUST)
    message = second.ctl(*ROTATE).stderr
    assert "[other-rotation] db-1" in message and "Run this command there" in message
    first.ok(*ROTATE, key_of(second))
    assert_replaced(members, old)


def test_a_node_accepts_only_a_ca_that_its_own_has_endorsed(network):
    [first], [other] = form_cluster(network, 1), form_cluster(network, 1)
    old, genuine, foreign = authority(first), begin_rotation(first), begin_rotation(other)
    assert "does not sign with" in reason_against(first, foreign)
    for endorsement in b"", foreign.endorsement, genuine.endorsement:
        assert "not endorsed" in reason_against(first, foreign, old_certificate=old, endorsement=endorsement)
    assert "next stage is 1" in reason_against(first, genuine, stage=DROP)
    assert (first.etc / "db-1/ca.crt").read_text() == old
    reach(first, genuine, TRUST)


def test_the_old_key_yields_neither_the_new_key_nor_a_new_certificate(network):
    """Whoever has the old CA's key can sign any user's certificate, and create invitations beforehand."""
    [first] = form_cluster(network, 1)
    users = add_user(network, first, "shop"), add_user(network, first, "admin", "admin")
    old, old_key = authority(first), (first.etc / "authority/ca.key").read_text()
    guest = client_context(first.etc / first.name, shown=False)
    guest.set_alpn_protocols(["raftkv-invitation"])
    proof = proof_of(first.ok("invite", "db-9")["token"])
    request = first.directory / "request"
    openssl("req", "-new", "-key", first.etc / "authority/ca.key", "-subj", "/CN=db-9", "-out", request)
    use = {"proof": proof, "certificate_request": request.read_text(), "peer_address": "192.0.2.19:4712"}
    with first.client(guest) as client:
        assert client.call("use_invitation", **use).authority_key == old_key
    rotation = begin_rotation(first, "--stolen")
    guest.load_verify_locations(cadata=rotation.new_certificate)

    def assert_gets_nothing(files, stage):
        write(files / "ca.crt", old, rotation.new_certificate)
        certificate = (files / "tls.crt").read_text()
        with first.client(client_context(files)) as client:
            assert b"PRIVATE KEY" not in client.call("rotate_authority").SerializeToString()
            with pytest.raises(Refused, match="PERMISSION_DENIED"):
                client.call("create_invitation", kind=raftkv.INVITATION_KIND_NODE, name="db-8")
            if stage == SWITCH:
                with pytest.raises(Refused, match="not issued by"):
                    client.call("renew_certificate", certificate=certificate)
                return
            renewed = client.call("renew_certificate", certificate=certificate).certificate
        openssl("verify", "-CAfile", write(files / "old", old), write(files / "renewed", renewed))

    for stage in TRUST, RENEW, SWITCH, DROP, FINISHED:
        assert "its private key" in reason_against(first, rotation, stage=stage, new_key=old_key)
        reach(first, rotation, stage)
        # The invitation must be refused although nothing has revoked it, as if it had been hidden from the
        # command.
        with first.client(guest) as client, pytest.raises(Refused, match="PERMISSION_DENIED"):
            client.call("use_invitation", **use)
        for user in users:
            if stage < DROP:
                assert_gets_nothing(files_of(user), stage)
            else:
                assert_locked_out(user, first)


def test_an_invitation_of_the_new_ca_cannot_be_computed_without_its_key(network, directory):
    [first] = form_cluster(network, 1)
    first.ok(*ROTATE, "--stolen")
    secret = proof_of(first.ok("invite", "db-9")["token"])["secret"]
    stored = b"".join(file.read_bytes() for file in first.data.glob("db-1/log/log.*"))
    openssl("ec", "-in", first.etc / "authority/ca.key", "-outform", "DER", "-out", directory / "key")
    private = (directory / "key").read_bytes()[7:39]  # RFC 5915
    key = hmac.digest(private, b"raftkv invitations\0", "sha256")
    assert hmac.digest(key, secret, "sha256") in stored and hashlib.sha256(secret).digest() not in stored


def test_a_user_who_misses_the_end_of_a_rotation_still_drops_its_old_ca(network, directory):
    [first] = form_cluster(network, 1)
    shop = add_user(network, first, "shop")
    shop.ok("certificate", "authority", f"--directory={directory}/unrelated")
    trusted, unrelated = files_of(shop) / "ca.crt", (directory / "unrelated/ca.crt").read_text()
    trusted.write_text(unrelated + authority(first))
    for _ in range(2):
        rotation = begin_rotation(first)
        reach(first, rotation, TRUST, RENEW)
        shop.ok("certificate", "renew")
        assert trusted.read_text() == unrelated + rotation.old_certificate + rotation.new_certificate
        reach(first, rotation, SWITCH)
        first.ok(*ROTATE)
    shop.ok("certificate", "renew")
    assert trusted.read_text() == unrelated + authority(first)
    assert not (files_of(shop) / "replaced.crt").exists()


def test_a_restored_cluster_finishes_the_rotation_that_was_saved_with_its_ca(network, directory):
    [first] = form_cluster(network, 1)
    shop = add_user(network, first, "shop")
    reach(first, begin_rotation(first), TRUST, RENEW)
    shop.ok("certificate", "renew")
    first.ok("backup", directory / "backup")
    first.stop(first.name)
    saved = (first.etc / "authority").rename(directory / "saved")
    shutil.rmtree(first.etc / first.name)
    restore = ["init", "--replace", f"--restore={directory}/backup", f"--authority={saved}", "--force"]
    first.ok(*restore)
    first.launch(first.name)
    assert any("certificate rotate" in step for step in first.ok(*restore)["steps"])
    with ThreadPoolExecutor() as pool:
        rotation = pool.submit(first.ok, *ROTATE)
        wait_until("it ends", lambda: shop.ctl("whoami", "--timeout=1") and rotation.done(), interval=0.3)
    assert rotation.result() and shop.ok("put", "app/key", "value")


def test_root_catches_up_with_several_rotations_unless_it_was_revoked(network, directory):
    members = first, second = form_cluster(network, 2, with_bus=False)
    old, key, revoked = authority(first), key_of(second), directory / "revoked"
    second.ok("join", f"--directory={revoked}", first.ok("invite", "--user=admin")["token"])
    second.ok("certificate", "revoke", revoked / "tls.crt")
    certificate = (revoked / "tls.crt").read_text()
    for _ in range(2):
        first.ok(*ROTATE, "--stolen", key)
    assert_replaced(members, old)
    assert (files_of(second) / "ca.crt").read_text() == authority(first)
    assert second.ctl("certificate", "renew", f"--directory={revoked}", "--timeout=1").returncode != 0
    assert (revoked / "tls.crt").read_text() == certificate
    restart(second)
    assert "CRL" not in (second.directory / "db-2.journal").read_text()


def test_root_keeps_its_lock_on_a_member(network):
    first, second = form_cluster(network, 2)
    with second.terminal("lock", "job", "--", "sh", "-c", "echo held; read line") as holder:
        holder.wait_for("held")
        first.ok(*ROTATE)
        os.write(holder.ours, b"\n")
        holder.wait()
    assert first.ok("list")["items"] == [], "it has released the lock"


def test_a_cluster_that_cannot_rotate_is_left_alone(network):
    first, second = form_cluster(network, 2)
    write(second.etc / "db-2.conf.d/own.conf", "[TLS]", "SigningDirectory=")
    restart(second)
    assert "db-2 does not have SigningDirectory=" in refusal(first.ctl(*ROTATE), UNSUPPORTED)
    assert "external" in refusal(second.ctl(*ROTATE), UNSUPPORTED)
    assert not list(first.etc.rglob("rotation"))


def test_health_reports_an_old_ca_that_was_forgotten(network, directory):
    network.add().ok("certificate", "authority", f"--directory={directory}/earlier")
    [first] = form_cluster(network, 1)
    write(first.etc / first.name / "ca.crt", authority(first), (directory / "earlier/ca.crt").read_text())
    restart(first)
    assert first.alarms() == {first.name: "old-ca-trusted"}


def test_it_waits_for_each_machine_of_a_user_but_not_for_users_without_a_certificate(network):
    [first] = form_cluster(network, 1)
    moving, idle, unused = (add_user(network, first, "shop") for _ in range(3))
    copy = network.add(with_bus=False)
    shutil.copytree(files_of(moving), files_of(copy), ignore=shutil.ignore_patterns("client.conf"))
    endpoint = "--endpoints=192.0.2.11:4711"
    first.ok("user", "set", "bare", "app")
    first.ok("invite", "--user=invited", "--role=app")
    for machine in copy, idle:
        machine.ok(endpoint, "put", "app/key", "x")
    reach(first, begin_rotation(first), TRUST, RENEW)
    moving.ok("certificate", "renew")
    for machine, place in (copy, "at 192.0.2.15"), (idle, "at 192.0.2.13"), (unused, "from invitation"):
        assert f"users: shop ({place}" in refusal(first.ctl(*ROTATE, "--timeout=3"), TIMEOUT)
        machine.ok(endpoint, "certificate", "renew")
    result = first.ctl(*ROTATE)
    assert result.returncode == 0 and "not waited for: bare, invited." in result.stderr, result.stderr
    for machine in moving, copy, idle, unused:
        machine.ok(endpoint, "put", "app/key", "x")


def test_a_node_deletes_the_key_in_a_rotation_that_an_earlier_release_has_left(network):
    [first] = form_cluster(network, 1)
    rotation, record = begin_rotation(first, "--stolen"), first.etc / "db-1/rotation"
    reach(first, rotation, TRUST, RENEW, SWITCH, DROP, FINISHED)
    restart(first)
    first.ok(*ROTATE)
    assert authority(first) == rotation.new_certificate, "the command has recognized its rotation"
    rotation.stage = FINISHED
    record.write_bytes(rotation.SerializeToString())
    shutil.rmtree(first.etc / "authority")
    write(first.etc / "db-1.conf.d/own.conf", "[TLS]", "SigningDirectory=")
    restart(first)
    wait_until("it is deleted", lambda: not record.exists())


def test_a_dead_socket_is_named(network):
    [first] = form_cluster(network, 1)
    restart_in_sandbox(first)
    for status in UNSUPPORTED, TIMEOUT:
        message = refusal(first.ctl(*ROTATE, "--timeout=4"), status)
        assert "systemctl restart raftkv-rotate.socket" in message and "disk" not in message
        create_dead_socket(first)


def test_revoke_confirms_only_a_name_that_the_cluster_knows(network):
    [first] = form_cluster(network, 1, with_bus=False)
    add_user(network, first, "removed")
    first.ok("user", "remove", "removed")
    first.ok("user", "set", "alice", "app")
    for name in "alice", "removed":
        assert "Revoked all" in refusal(first.ctl("certificate", "revoke", "user", name), 0)
    for kind, name in ("user", "alcie"), ("node", "alice"), ("user", "db-1"):
        before = (first.etc / "authority/ca.crl").read_text()
        assert "The cluster has no" in refusal(first.ctl("certificate", "revoke", kind, name), 12)
        assert (first.etc / "authority/ca.crl").read_text() == before
    first.stop(first.name)
    assert "not in force yet" in refusal(first.ctl("certificate", "revoke", "user", "alice"), 7)


def test_a_revocation_during_a_rotation_lasts_and_reaches_all_members(network):
    members = first, second = form_cluster(network, 2)
    users = moved, _, by_file = [add_user(network, first, name) for name in ("shop", "shop", "mail")]
    rotation = begin_rotation(first)
    for member in members:
        reach(member, rotation, TRUST, RENEW)
    for user in moved, by_file:
        user.ok("certificate", "renew")
    revoke_only_in_crl(second, "user", "shop")
    revoke_only_in_crl(second, files_of(by_file) / "tls.crt")
    restart(second)
    for user in users:
        wait_until("the cluster has it", lambda user=user: "revoked" in user.ctl("whoami").stderr)
    reach(first, rotation, SWITCH)
    assert "old CA work until" in revoke_only_in_crl(first, "user", "shop", status=UNAVAILABLE)
    restart(first)
    first.ok(*ROTATE)
    for user in moved, by_file:
        assert "revoked" in user.ctl("whoami").stderr
    wait_until("it is healthy", lambda: json.loads(first.ctl("health").stdout).get("state") == "healthy")
    assert "Revoked all" in refusal(first.ctl("certificate", "revoke", "user", "shop"), 0)


def test_a_crl_that_was_never_loaded_is_found_before_anything_changes(network):
    members = first, second = form_cluster(network, 2)
    shop, old = add_user(network, first, "shop"), authority(first)

    def all_files():
        return {path: path.is_file() and path.read_bytes() for m in members for path in m.etc.rglob("*")}

    def assert_refused(member, reason, status):
        before = all_files()
        message = refusal(member.ctl(*ROTATE), status)
        assert reason in message and "nothing was changed" in message and all_files() == before

    with first.terminal("certificate", "rotate") as terminal:
        terminal.wait_for("Continue")
        revoke_only_in_crl(second, "user", "shop")
        before = all_files()
        os.write(terminal.ours, b"y\n")
        terminal.wait_for(r"(?s)\[different-crls\].*nothing was changed")
    assert all_files() == before
    for member in members:
        assert_refused(member, "[different-crls]", COMPARE_FAILED)
    write(first.etc / "authority/ca.crl", "damaged")
    assert_refused(second, "db-1 cannot load its TLS files", UNSUPPORTED)

    # Equal files on the members are enough, even if only some members have loaded them.
    shutil.copy(second.etc / "authority/ca.crl", first.etc / "authority")
    restart(second)
    wait_until("both serve", lambda: first.ctl("put", "key", "value").returncode == 0)
    first.ok(*ROTATE)
    assert_replaced(members, old)
    assert_locked_out(shop, first)


def test_a_crl_may_be_deleted_while_a_command_looks_for_it(network):
    """A rotation deletes the CRL. To simulate that, this test lets access() find the file, but makes open()
    and stat() fail."""

    def losing(path):
        fault = "--inject=openat,%lstat,%fstat:error=ENOENT"
        strace = ["strace", "-qq", "--output=/dev/null", f"--trace-path={path}", fault]
        return {"wrapper": strace, "ASAN_OPTIONS": "detect_leaks=0"}

    first, second = form_cluster(network, 2)
    shop = add_user(network, first, "shop")
    revoke_only_in_crl(second, "user", "shop")
    result = second.ctl(*ROTATE, **losing("/etc/raftkv/authority/ca.crl"))
    assert "[different-crls]" in refusal(result, COMPARE_FAILED)

    [trusted] = shop.directory.rglob("ca.crt")
    shutil.copy(second.etc / "authority/ca.crl", trusted.parent)
    assert shop.ok("whoami", **losing(trusted.with_name("ca.crl")))["user"] == "shop"


def test_a_member_whose_crl_cannot_be_compared_stops_the_command(network):
    first, second = form_cluster(network, 2)
    for reason, cause in (
        ("db-2 cannot load its TLS files", lambda: write(second.etc / "authority/ca.crl", "damaged")),
        ("Still waiting for member db-2", lambda: second.stop(second.name)),
    ):
        (second.etc / "authority/ca.crl").unlink(missing_ok=True)
        with first.terminal("certificate", "rotate", "--timeout=3") as terminal:
            terminal.wait_for("Continue")
            cause()
            os.write(terminal.ours, b"y\n")
            terminal.wait_for(rf"(?s){reason}.*nothing was changed")
            assert terminal.process.wait(LIMIT) != 0
        assert not list(first.etc.rglob("rotation"))


def test_a_damaged_crl_is_reported_with_the_name_of_its_machine(network):
    members = form_cluster(network, 2)
    for damaged, intact in itertools.permutations(members):
        for folder in "authority", damaged.name:
            crl = write(damaged.etc / folder / "ca.crl", "damaged")
            for member in members:
                result = member.ctl(*ROTATE)
                assert result.returncode != 0 and damaged.name in result.stderr
                assert intact.name not in result.stderr
            crl.unlink()


def test_no_request_makes_the_event_loop_access_the_tls_files(network):
    [first] = form_cluster(network, 1)
    with traced(first) as calls:
        add_user(network, first, "shop").ok("certificate", "renew")
        first.ok("health")
        first.ok(*ROTATE, "--stolen")
    threads = {int(line.split()[0]) for line in calls.read_text().splitlines() if "/etc/raftkv" in line}
    assert threads and first.nodes[first.name].pid not in threads


def test_requests_make_a_node_parse_its_files_once_for_each_change(network):
    [first] = form_cluster(network, 1)
    crl = first.etc / "authority/ca.crl"
    changes = [lambda: write(crl, "damaged"), crl.unlink, lambda: crl.symlink_to("missing"), crl.unlink]
    with first.client(client_context(first.etc / first.name)) as client:
        with traced(first, "--trace=openat") as calls:
            for count, change in enumerate(changes, 1):
                change()
                for _ in range(3):
                    assert ("cannot load" in client.call("rotate_authority").obstacle) == os.path.lexists(crl)
                # Count the attempts to load the files. Each reads either the bad CRL or ca.crt.
                assert sum(map(calls.read_text().count, ["authority/ca.crl", "db-1/ca.crt"])) == count


def test_a_node_serves_while_its_tls_files_hang(network):
    [first] = form_cluster(network, 1)
    first.ok("user", "set", "alice")
    tls = client_context(first.etc / first.name)
    with first.client(tls) as early, first.client(tls) as late:
        # The node looks for this file after it has read the CRLs.
        with hanging(first, "/etc/raftkv/authority/ca.key") as calls:
            early.send("rotate_authority", int(LIMIT * 1000))
            wait_until("it hangs", lambda: "ca.key" in calls.read_text())
            first.ok("put", "key", "value")
            first.ok("certificate", "revoke", "user", "alice")
            late.send("rotate_authority", int(LIMIT * 1000))
            with first.client(tls) as client, pytest.raises(Refused, match="TIMEOUT.*TLS files"):
                client.call("rotate_authority", 100)
        assert early.receive().rotate_authority.stored_revocations == "none"
        assert "1 entry" in late.receive().rotate_authority.stored_revocations


def test_a_stage_does_not_undo_a_simultaneous_reload(network):
    [first] = form_cluster(network, 1)
    write(first.etc / "db-1.conf.d/etcd.conf", "[Node]", "ListenEtcd=127.0.0.1:2379")
    restart(first)
    shop, rotation = add_user(network, first, "shop"), begin_rotation(first)
    # The node looks for this file after it has read the CRLs.
    with hanging(first, "/etc/raftkv/db-1/etcd.crt", with_loop=False) as calls:
        send(first, rotation, stage=TRUST)
        wait_until("it hangs", lambda: "etcd.crt" in calls.read_text())
        revoke_only_in_crl(first, "user", "shop")
        first.nodes[first.name].send_signal(signal.SIGHUP)
        wait_until("it has reloaded", lambda: "revoked" in shop.ctl("whoami").stderr)
    wait_until("the stage ends", lambda: "Replacing the CA" in (first.directory / "db-1.journal").read_text())
    assert "revoked" in shop.ctl("whoami").stderr


def test_a_repeated_rotation_that_stops_does_not_deny_its_changes(network):
    first, second = form_cluster(network, 2)
    begin_rotation(first)
    create_dead_socket(second)
    restart_in_sandbox(second)
    wait_until("both serve", lambda: first.ctl("put", "key", "value").returncode == 0)
    message = refusal(first.ctl(*ROTATE, "--timeout=3"), TIMEOUT)
    assert "Still waiting for member" in message and "its changes so far remain" in message


def test_a_revoked_member_does_not_get_the_new_key(network):
    first, second, _ = form_cluster(network, 3)
    first.ok("certificate", "revoke", "node", second.name)
    assert second.name in refusal(first.ctl(*ROTATE, "--timeout=3"), TIMEOUT)
    assert (second.etc / "authority/ca.key").read_text() == (first.etc / "authority/ca.key").read_text()


def test_root_on_the_members_replaces_an_expired_ca(network, directory):
    members = first, second, third = form_cluster(network, 3)
    shop, old = add_user(network, first, "shop"), authority(first)
    shop.ok("put", "app/key", "kept")
    expired = client_context(files_of(shop))
    expired.check_hostname, expired.verify_mode = False, ssl.CERT_NONE
    clock = directory / "clock"
    for machine in *members, shop:
        machine.enter = [*machine.enter, *with_wrong_clock(clock)]
    for days, problem in (3640, "expires soon"), (3660, "has expired"):
        write(clock, days * 86400)
        for member in members:
            restart(member)
        assert f'the CA {problem}: run "raftkvctl certificate rotate"' in dict(
            first.bus.property(first.name, "Alarms")
        )["certificate-ends"]
        assert "Renew it" not in (first.directory / "db-1.journal").read_text()
    assert "certificate rotate" in shop.ctl("whoami").stderr

    assert killed_at(first, "fsync", 3, *ROTATE)
    for member, left in (first, "db-2 db-3"), (second, "db-3"):
        assert member.ok(*ROTATE)["start"] == f"raftkvd {member.name}"
        restart(member)
        assert f"expired CA: {left}." in refusal(member.ctl(*ROTATE, "--force"), UNAVAILABLE)
    assert first.ok("get", "app/key")["value"] == "kept"
    with pytest.raises(OSError, match="expired"), first.client(expired) as client:
        client.receive()
    third.stop(third.name)
    assert set_up(third, *ROTATE)["steps"][-2].endswith(": admin, shop.")
    assert_replaced(members, old)
    shop.ok("join", "--force", second.ok("invite", "--user=shop")["token"])
    assert shop.ok("get", "app/key")["value"] == "kept"


def test_a_rotation_whose_answers_are_lost_does_not_deny_its_changes(network):
    (member,) = form_cluster(network, 1, with_bus=False)
    old = authority(member)
    rotation = begin_rotation(member)  # so that the next command changes nothing before its requests
    for seconds in 1, 4, 16, LIMIT:  # on a slow machine, it may time out before it sends the rotation
        result = losing_answers(member, b"BEGIN CERTIFICATE", 1000, f"--timeout={seconds}", *ROTATE)
        if "lost an answer" in result.stderr:
            break
    assert "stopped partway" in refusal(result, TIMEOUT) and "nothing was changed" not in result.stderr
    member.ok(*ROTATE)
    assert_replaced([member], old)
    assert authority(member) == rotation.new_certificate
