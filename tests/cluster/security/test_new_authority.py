"""certificate rotate, on machines without systemd. docs/internals/rotation.md says what must hold."""

import itertools
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.cluster import environment
from lib.machines import Network, add_user, form_cluster, killed_at, refusal, set_up, write
from lib.processes import start_process
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

pytestmark = needs_mounts

TIMEOUT, PERMISSION_DENIED, UNSUPPORTED = 17, 24, 27
ROTATE = ["certificate", "rotate", "--yes"]


@pytest.fixture
def network(directory):
    made = Network(directory)
    yield made
    made.close()


def authority(machine):
    return (machine.etc / "authority/ca.crt").read_text()


def key_of(machine):
    return machine.ok("certificate", "show", f"/etc/raftkv/{machine.name}/tls.crt")["certificates"][0]["key"]


def restart(machine):
    machine.stop(machine.name)
    machine.launch(machine.name)


def assert_replaced(members, old):
    new = authority(members[0])
    assert new != old
    for member in members:
        assert authority(member) == (member.etc / member.name / "ca.crt").read_text() == new
        assert member.ok("whoami")["administers"] and member.alarms() == {}


def assert_locked_out(user, member):
    """Even if it trusts the new CA."""
    write(user.home / ".config/raftkv/ca.crt", authority(member))
    assert "does not trust the CA of our certificate" in user.ctl("whoami", "--timeout=2").stderr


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
    person.ok("whoami")

    third.stop(third.name)
    assert "waiting for member db-3" in refusal(first.ctl(*ROTATE, "--timeout=3"), TIMEOUT)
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
    with first.terminal("certificate", "rotate", "--stolen", "--timeout=3") as terminal:
        terminal.wait_for(rf"(?s)db-2 .* {key}.*admin, shop.*Continue")
        second.ok("certificate", "node", second.name, "--force")
        restart(second)
        os.write(terminal.ours, b"y\n")
        terminal.wait_for("Still waiting for member db-2.*does not have the expected key")
    assert "impostor" in refusal(first.ctl(*ROTATE, key), PERMISSION_DENIED)
    assert "impostor" in refusal(first.ctl(*ROTATE), PERMISSION_DENIED), "it remembers --stolen"
    assert not (second.etc / "db-2/rotation").exists()

    # In no stage is a certificate of the old CA exchanged.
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
