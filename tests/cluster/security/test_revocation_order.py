"""A revocation by name covers what was signed before it, and nothing later, whatever the clocks show."""

import shutil

import pytest

from lib.clocks import Clock
from lib.machines import form_cluster, refusal, set_up, stop
from lib.releases import LATEST, build_release
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts
AHEAD = 1800  # a certificate from such a clock is valid at once
UNASKED = "could not be asked for the last revocation"


def run_with_clock(machine, error, *words, **options):
    """Runs a command that must succeed."""
    result = machine.ctl(*words, wrapper=Clock(machine.directory / "clock", error).wrapper, **options)
    assert result.returncode == 0, result.stderr
    return result


def sign(machine, label, error=0, warning=None):
    """Returns the directory with a new certificate for alice."""
    place = machine.directory / label
    said = run_with_clock(machine, error, "certificate", "user", "alice", f"--directory={place}").stderr
    assert warning in said if warning else "warning" not in said
    return place


def revoke(machine, error=0, holder=("user", "alice")):
    return run_with_clock(machine, error, "certificate", "revoke", *holder).stderr


def write_with(member, place):
    return member.ctl("--endpoints=192.0.2.11:4711", "put", "app/key", "value", RAFTKV_TLS=str(place))


def assert_admitted(member, place):
    refusal(write_with(member, place), 0)


def assert_revoked(member, *places):
    for place in places:
        wait_until(f"{place.name} is revoked", lambda: "revoked" in write_with(member, place).stderr)


def launch(*members):
    for member in members:
        member.launch(member.name)
    for member in members:
        route = "--bus=system", f"--node={member.name}"
        wait_until("it serves", lambda: member.ctl(*route, "user", "list").returncode == 0)


@pytest.fixture
def pair(network):
    members = form_cluster(network, 2)
    members[0].ok("user", "set", "alice", "app")
    return members


def test_another_member_revokes_what_was_signed_with_the_clock_ahead(pair):
    first, second = pair
    created, requested = sign(second, "created", AHEAD), second.directory / "requested"
    request = run_with_clock(second, 0, "certificate", "request", "user", "alice", f"--directory={requested}")
    signed = run_with_clock(second, AHEAD, "certificate", "sign", input=request.stdout)
    second.ok("certificate", "install", f"--directory={requested}", input=signed.stdout)
    renewed = sign(second, "renewed", AHEAD)
    run_with_clock(second, AHEAD, "certificate", "renew", "--days=30", f"--directory={renewed}")
    for place in created, requested, renewed:
        assert_admitted(first, place)
    revoke(first)
    assert_revoked(first, created, requested, renewed)
    second.ok("certificate", "renew", "--days=60", f"--directory={renewed}")
    assert_revoked(first, renewed)

    run_with_clock(second, AHEAD, "certificate", "node", second.name, "--address=192.0.2.12", "--force")
    second.stop(second.name)
    launch(second)
    first.ctl("certificate", "revoke", "node", second.name, "--force")  # which ends the majority
    place = sign(first, "with the CRL", warning=UNASKED)
    said = first.ctl("--endpoints=192.0.2.12:4711", "whoami", RAFTKV_TLS=str(place)).stderr
    assert "of the other side has been revoked" in said


def test_a_new_certificate_follows_a_revocation_that_its_machine_has_not_seen(pair):
    first, second = pair
    for revoker, signer, error in (first, second, AHEAD), (second, first, 0), (first, second, -AHEAD):
        revoke(revoker, error)
        place = sign(signer, f"after {error}", -AHEAD)
        assert_admitted(first, place)
        revoke(revoker, -AHEAD)
        assert_revoked(first, place)


def test_signing_without_the_cluster_warns_and_escapes_no_revocation(pair):
    first, second = pair
    stop(first, second)
    early = sign(second, "early", AHEAD, UNASKED)
    launch(first, second)
    assert_admitted(first, early)
    revoke(first)
    assert_revoked(first, early)
    stop(first, second)
    late = sign(second, "late", AHEAD, UNASKED)
    launch(first, second)
    assert_revoked(first, late)
    assert_admitted(first, sign(second, "again"))


def test_signing_with_a_private_copy_of_the_ca_warns_on_another_machine(network, directory):
    [member], other = form_cluster(network, 1), network.add()
    saved = shutil.copytree(member.etc / "authority", directory / "saved")
    (saved / "ca.key").chmod(0o600)
    words = "certificate", "user", "alice", f"--authority={saved}", f"--directory={directory}/alice"
    assert UNASKED in run_with_clock(other, 0, *words).stderr


def test_a_ca_that_replaces_the_first_by_hand_follows_the_revocations(network):
    [member] = form_cluster(network, 1)
    member.ok("user", "set", "alice", "app")
    revoke(member)
    new, trusted = member.etc / "authority.new", member.etc / member.name / "ca.crt"
    member.ok("certificate", "authority", f"--directory={new}")
    both = trusted.read_text() + (new / "ca.crt").read_text()
    trusted.write_text(both)
    for label in "before the node", "after the node":
        member.stop(member.name)
        launch(member)
        place = member.directory / label
        member.ok("certificate", "user", "alice", f"--authority={new}", f"--directory={place}")
        (place / "ca.crt").write_text(both)
        assert_admitted(member, place)
        by_hand = "node", member.name, "--address=192.0.2.11", f"--authority={new}", "--force"
        member.ok("certificate", *by_hand)
        trusted.write_text(both)


def test_a_restored_node_follows_a_revocation_that_the_saved_ca_has_missed(network, directory):
    [old], new = form_cluster(network, 1), network.add()
    old.ok("user", "set", "alice", "app")
    saved = shutil.copytree(old.etc / "authority", directory / "saved")
    old.ok("invite", new.name)
    revoke(old, -60, ("node", new.name))
    place = sign(old, "with the CRL")
    old.ok("backup", directory / "backup")
    stop(old)
    restore = "init", f"--restore={directory}/backup", "--replace", f"--authority={saved}"
    new.ok(*restore)
    new.launch(new.name)
    assert new.ok(*restore)["finished"]
    refusal(old.ctl("--endpoints=192.0.2.12:4711", "whoami", RAFTKV_TLS=str(place)), 0)


def test_a_certificate_that_follows_a_revocation_in_one_crl_is_revoked_elsewhere(pair):
    first, second = pair
    first.ok("user", "remove", "alice")
    assert "has recorded that" in revoke(second, AHEAD)
    unrecorded = sign(second, "unrecorded")
    first.ok("user", "set", "alice", "app")
    recorded = sign(second, "recorded")
    assert_admitted(first, recorded)
    revoke(first)
    assert_revoked(first, recorded, unrecorded)


def test_root_of_a_new_member_follows_a_revocation_of_admin(network):
    [first], second = form_cluster(network, 1), network.add(with_bus=False)
    revoke(first, AHEAD, ("user", "admin"))
    set_up(second, "join", first.ok("invite", second.name)["token"])
    assert_admitted(first, second.home / ".config/raftkv")
    revoke(first, 0, ("user", "admin"))
    assert_revoked(first, second.home / ".config/raftkv")


def test_revocations_hold_across_releases(pair):
    first, second = pair
    current, released = first.raftkvd.parents[1], build_release(LATEST) / "src"

    def switch(programs, *members):
        stop(*members)
        for member in members:
            member.use_programs(programs)
        launch(*members)

    counted, later = sign(second, "counted", AHEAD), []
    switch(released, first)
    dated = sign(first, "dated")
    for place in counted, dated:
        assert_admitted(first, place)
    revoke(first)
    assert_revoked(first, counted, dated)
    later += sign(first, "dated again"), sign(second, "counted again", AHEAD)
    switch(current, first)
    for place in later:
        assert_admitted(first, place)
    revoke(second)
    switch(released, first, second)
    assert_revoked(first, counted, dated, *later)
