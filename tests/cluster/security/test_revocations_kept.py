"""No restore, recovery or join loses a revocation, and a cluster works with as many as it allows."""

import json
import random
import shutil
import signal
import time

import pytest

from lib.certificates import client_context, openssl
from lib.cluster import BUILD, environment, run
from lib.machines import add_user, form_cluster, refusal, set_up, stop
from lib.processes import start_child
from lib.small_disks import needs_mounts
from lib.waiting import SANITIZED, wait_until

pytestmark = needs_mounts

LIMIT, INCOMPLETE, TOO_LARGE = 30000, 7, 18


def count_entries(crl):
    return openssl("crl", "-in", crl, "-noout", "-text").count(b"Serial Number:") if crl.exists() else 0


def crl_of_node(member):
    return member.data / member.name / "ca.crl"


def add_revocations(member, count):
    """Has the effect of removing that many users."""
    numbers, now = random.Random(count), int(time.time())
    entries = [{"serial": b"rk\3" + numbers.randbytes(17), "revoked": now} for _ in range(count)]
    with member.client(client_context(member.home / ".config/raftkv")) as client:
        for start in range(0, count, 10000):
            client.call("update_certificates", revocations=entries[start:][:10000])


def assert_refused(member, laptop):
    files = str(laptop.home / ".config/raftkv")
    words = "--config=none", "--endpoints=localhost:4711", "get", "app/key"
    wait_until("it is refused", lambda: "revoked" in member.ctl(*words, RAFTKV_TLS=files).stderr)


def restore(machine, backup, authority):
    command = "init", f"--restore={backup}", f"--authority={authority}", "--replace", "--force"
    machine.ok(*command)
    machine.launch(machine.name)
    assert machine.ok(*command)["finished"]
    return machine


@pytest.mark.parametrize("place", ["data", "authority"])
def test_an_old_member_brings_its_revocations_to_a_restored_cluster(network, directory, place):
    first, second = form_cluster(network, 2)
    alice, bob = add_user(network, first, "alice"), add_user(network, first, "bob")
    first.ok("backup", directory / "backup")
    saved = shutil.copytree(first.etc / "authority", directory / "saved")
    first.ok("user", "remove", "alice")
    wait_until("the other member knows that", crl_of_node(second).exists)
    stop(first, second)
    if place == "authority":
        shutil.move(crl_of_node(second), second.etc / "authority")

    restored = restore(network.add(), directory / "backup", saved)
    add_revocations(restored, 5)  # so that its CRL has a higher number than the old member's
    alice_files = str(alice.home / ".config/raftkv")
    restored.ok("--config=none", "--endpoints=localhost:4711", "whoami", RAFTKV_TLS=alice_files)
    set_up(second, "join", "--force", restored.ok("invite", second.name)["token"])
    for member in second, restored:
        assert_refused(member, alice)
    bob.ok("--endpoints=192.0.2.12:4711", "put", "app/key", "1")


def test_a_member_brings_no_revocation_to_an_unrelated_cluster(network):
    [old], [other] = form_cluster(network, 1), form_cluster(network, 1)
    other.ok("certificate", "user", "alice", f"--directory={other.directory}/alice")
    for member in old, other:
        member.ok("user", "set", "alice", "app")
    old.ok("certificate", "revoke", "user", "alice")
    stop(old)
    set_up(old, "join", "--force", other.ok("invite", old.name)["token"])
    assert count_entries(old.etc / "authority/ca.crl") == 0
    old.ok("--config=none", "--endpoints=localhost:4711", "whoami", RAFTKV_TLS=f"{other.directory}/alice")


@pytest.mark.long
def test_a_restore_with_an_earlier_ca_keeps_the_revocations_of_the_later_one(network, directory):
    [member] = form_cluster(network, 1)
    alice = add_user(network, member, "alice")
    member.ok("backup", directory / "backup")
    saved = shutil.copytree(member.etc / "authority", directory / "saved")
    member.ok("user", "remove", "alice")
    wait_until("the member knows that", crl_of_node(member).exists)
    before = crl_of_node(member).read_text()
    member.ok("certificate", "rotate", "--yes")
    wait_until("the new CA has signed the CRL", lambda: crl_of_node(member).read_text() != before)
    stop(member)
    shutil.rmtree(member.etc / "authority")
    restore(member, directory / "backup", saved)
    assert_refused(member, alice)


def test_a_recovery_keeps_revocations_that_the_data_lacks(network, directory):
    first, second = form_cluster(network, 2)
    alice = add_user(network, first, "alice")
    first.ok("barrier")
    stop(first)
    image = shutil.copytree(first.data / first.name, directory / "image")
    first.launch(first.name)
    first.ok("user", "remove", "alice")
    wait_until("the member knows that", crl_of_node(first).exists)
    stop(first, second)
    shutil.move(crl_of_node(first), image)
    shutil.rmtree(first.data / first.name)
    shutil.move(image, first.data / first.name)
    set_up(first, "recover", "--yes", "--force")
    assert_refused(first, alice)


def restore_by_hand(member, *options):
    return run(*member.enter, member.raftkvd, *options, member.name, variables=member.variables)


@pytest.mark.parametrize("by_hand", [True, False])
def test_a_restore_keeps_the_revocations_of_a_renamed_data_directory(network, directory, by_hand):
    [member] = form_cluster(network, 1)
    alice, bob = add_user(network, member, "alice"), add_user(network, member, "bob")
    member.ok("backup", directory / "backup")
    member.ok("user", "remove", "alice")
    wait_until("the member knows that", crl_of_node(member).exists)
    stop(member)
    (member.data / member.name).rename(member.data / f"{member.name}.old")
    if by_hand:
        refusal(restore_by_hand(member, f"--restore={directory}/backup"), 0)
        member.launch(member.name)
    else:
        set_up(member, "init", f"--restore={directory}/backup", "--replace", "--force")
    assert_refused(member, alice)
    bob.ok("put", "app/key", "1")


def test_a_restore_by_hand_keeps_the_later_revocations_of_an_archive(network, directory):
    [member] = form_cluster(network, 1)
    alice, archive = add_user(network, member, "alice"), directory / "archive"

    def has_archived(revision):
        result = member.ctl("check", archive)
        return result.returncode == 0 and json.loads(result.stdout)["spans"][-1]["last_revision"] >= revision

    command = [*member.enter, member.raftkvctl, "archive", archive]
    with start_child(command, env=environment(**member.variables)) as archiver:
        try:
            wait_until("it has a base", lambda: has_archived(0))
            point = member.ok("put", "app/key", "1")["revision"]
            member.ok("user", "remove", "alice")
            last = member.ok("put", "app/key", "2")["revision"]
            wait_until("it has the removal", lambda: has_archived(last))
        finally:
            archiver.terminate()
    stop(member)

    def restore_point(revision):
        shutil.rmtree(member.data / member.name)
        return restore_by_hand(member, f"--restore={archive}", f"--until={revision}")

    key = (member.etc / "authority/ca.key").rename(directory / "ca.key")
    refusal(restore_point(last), 0)
    assert "will work again" in refusal(restore_point(point), INCOMPLETE)
    key.rename(member.etc / "authority/ca.key")
    refusal(restore_point(point), 0)
    member.launch(member.name)
    assert_refused(member, alice)


def start_measured(network):
    """Returns the only member of a cluster. Its node records the longest turn of its event loop."""
    [member] = form_cluster(network, 1)
    stop(member)
    record, usual = member.directory / "turns", member.variables
    if not SANITIZED:
        preload = str(BUILD / "bench/loop-turns.so")
        member.variables = usual | {"LD_PRELOAD": preload, "LOOP_TURNS": str(record)}
    member.launch(member.name)
    member.variables = usual
    return member


def assert_spares_the_loop(member, action):
    """Limits CPU time, which does not include the time that other processes take."""
    record = member.directory / "turns"
    record.write_text("")
    action()
    member.ok("barrier")  # so that the action's last turn has ended
    milliseconds = max(map(int, record.read_text().split()), default=0) / 1e6
    print(f"The longest turn took {milliseconds:.0f} ms.")
    assert 0 < milliseconds < 100 or SANITIZED


def fill(member, count):
    add_revocations(member, count)
    wait_until("the CRL has them", lambda: count_entries(crl_of_node(member)) == count, interval=1)


def reload(member):
    def count():
        return (member.directory / f"{member.name}.journal").read_text().count("was read again")

    before = count()
    member.nodes[member.name].send_signal(signal.SIGHUP)
    wait_until("it is reloaded", lambda: count() > before)
    member.ok("--bus=system", f"--node={member.name}", "barrier")


def test_a_node_stays_responsive_at_the_limit(network):
    member = start_measured(network)
    alice = add_user(network, member, "alice")
    member.ok("user", "set", "bob", "app")
    fill(member, LIMIT - 1)
    member.ok("user", "remove", "alice")
    assert_refused(member, alice)
    assert "certificate rotate" in refusal(member.ctl("user", "remove", "bob"), TOO_LARGE)
    assert len(member.ok("user", "list")["users"]) == 2
    assert_spares_the_loop(member, lambda: reload(member))
    member.ok("certificate", "revoke", "user", "bob")
    assert count_entries(member.etc / "authority/ca.crl") > LIMIT
    assert_spares_the_loop(member, lambda: reload(member))


@pytest.mark.long
def test_commands_work_at_the_limit_and_a_rotation_makes_room(network, directory):
    member = start_measured(network)
    removed = add_user(network, member, "removed")
    member.ok("user", "set", "late", "app")
    fill(member, LIMIT - 1)

    def remove():
        member.ok("user", "set", "removed", "app")
        member.ok("user", "remove", "removed")

    assert_spares_the_loop(member, remove)
    for route in [], ["--bus=system", f"--node={member.name}"]:
        assert_spares_the_loop(member, lambda: member.ok(*route, "user", "list"))
    member.ok("certificate", "revoke", "node", "gone", "--force")
    joined = add_user(network, member, "joined")
    joined.ok("certificate", "renew")
    joined.ok("leave", "--yes")

    remedy = refusal(member.ctl("user", "remove", "late"), TOO_LARGE).split('"raftkvctl ')[1].split('"')[0]
    member.ok(*remedy.split(), "--yes", "--force")
    member.ok("user", "remove", "late")
    member.ok("user", "set", "removed", "app")
    assert removed.ctl("whoami").returncode != 0

    member.ok("backup", directory / "backup")
    stop(member)
    set_up(member, "init", f"--restore={directory}/backup", "--replace", "--force")
    other = network.add()
    set_up(other, "join", member.ok("invite", other.name)["token"])
    assert len(other.ok("user", "list")["users"]) == 3
