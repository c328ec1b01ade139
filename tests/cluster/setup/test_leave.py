"""leave on machines without systemd. tests/system/test_install.py has it with units."""

import itertools
import os
import pty
import shutil
import signal

import pytest

from lib.cluster import make_directory, run
from lib.machines import Network, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

USAGE, NOT_FOUND = 2, 12


@pytest.fixture(scope="module")
def network():
    made = Network(make_directory())
    yield made
    made.close()


@pytest.fixture(scope="module")
def first(network):
    return set_up(network.add(), "init")


def set_up(machine, *command):
    name = machine.ok(*command)["name"]
    machine.launch(name)
    assert machine.ok(*command)["finished"]
    return machine


def join(first, machine):
    return set_up(machine, "join", first.ok("invite", machine.name)["token"])


def names(machine):
    return [member["name"] for member in machine.ok("members")["members"]]


def remains(machine):
    """All files but the drop-in that the tests have written."""
    found = [path for place in (machine.etc, machine.data, machine.home) for path in place.rglob("*")]
    return sorted(path.name for path in found if path.is_file() and path.name != "patient.conf")


def refusal(machine, *options):
    result = machine.ctl("leave", "--yes", *options)
    assert result.returncode != 0 and (machine.etc / "authority/ca.key").exists(), result.stderr
    return result.stderr


def answering(machine, answer):
    master, terminal = pty.openpty()
    try:
        os.write(master, answer)
        return machine.ctl("leave", wrapper=["sh", "-c", f'exec "$@" < {os.ttyname(terminal)}', "sh"])
    finally:
        os.close(master)
        os.close(terminal)


@pytest.mark.parametrize("with_bus", [True, False])
def test_a_member_leaves_after_asking_and_can_join_again(network, first, with_bus):
    machine = join(first, network.add(with_bus=with_bus))
    assert machine.ctl("leave", input="y\n").returncode == USAGE
    declined = answering(machine, b"n\n")
    assert declined.returncode == 1 and "the CA in /etc/raftkv/authority" in declined.stderr
    assert machine.name in names(first)

    assert answering(machine, b"y\n").returncode == 0
    assert names(first) == ["db-1"] and remains(machine) == []
    assert machine.ctl("leave", "--yes").returncode == NOT_FOUND
    former = write(machine.etc / "authority.former-2026/ca.key")
    left = join(first, machine).ctl("leave", "--yes", RAFTKV_USER="bob")
    assert left.returncode == 0 and "authority.former-2026 still holds" in left.stderr and former.exists()


def test_the_first_machine_leaves_as_leader_and_the_last_only_by_force(network):
    old = set_up(network.add(), "init")
    new = join(old, network.add())
    old.ok("put", "key", "value")
    old.ok("leave", "--yes")
    assert remains(old) == [] and names(new) == [new.name] and new.ok("get", "key")["value"] == "value"

    observer = join(new, network.add())
    new.ok("demote-voter", observer.name)
    assert "is the only voter" in refusal(new)
    observer.stop(observer.name)
    kept = write(new.data / new.name / "backups/state")
    assert "is still running" in refusal(new, "--force")
    new.stop(new.name)
    new.ok("leave", "--yes", "--force")
    assert remains(new) == ["state"]
    shutil.rmtree(kept.parent)
    set_up(new, "init")


def test_member_remove_says_what_remains_and_leave_ends_that(network, first):
    machine = join(first, network.add())
    machine.ok("join", first.ok("invite", "--user=admin")["token"])
    advice = first.ctl("member", "remove", machine.name).stderr
    assert "certificate rotate" in advice and "raftkvctl leave" in advice
    machine.wait_until_it_has_left()
    assert "raftkvctl leave" in (machine.directory / f"{machine.name}.journal").read_text()
    refused = machine.ctl("whoami").stderr
    assert "has been revoked" in refused and "If that member was removed" in refused

    # Kill the command repeatedly. Each run may delete one file more than the one before.
    for count in itertools.count():
        kill = f"--inject=unlink,unlinkat:signal=KILL:when={1 + count}"
        strace = ["strace", "-qq", "--output=/dev/null", "--trace=unlink,unlinkat", kill]
        result = machine.ctl("leave", "--yes", wrapper=strace, ASAN_OPTIONS="detect_leaks=0")
        if result.returncode != -signal.SIGKILL:
            break
    assert result.returncode == 0, result.stderr
    assert count > 5 and remains(machine) == []


def test_a_stopped_member_needs_force_even_if_it_was_once_removed(network, first):
    machine = join(first, network.add())
    (address,) = [each["peer_address"] for each in first.ok("members", machine.name)["members"]]
    first.ok("member", "remove", machine.name)
    machine.wait_until_it_has_left()
    for words in ("whoami",), ("invite", "--user=admin"):
        result = machine.ctl(*words)
        assert result.returncode != 0 and "was removed from its cluster" in result.stderr
    machine.launch(machine.name)
    first.ok("member", "add", "--nonvoter", machine.name, address)
    identity = machine.data / machine.name / "identity"
    wait_until("it knows that it is back", lambda: "removed=" not in identity.read_text())
    machine.stop(machine.name)
    assert "does not answer" in refusal(machine)
    assert "member remove" in machine.ok("leave", "--yes", "--force")["steps"][-1]
    assert remains(machine) == []
    first.ok("member", "remove", machine.name)


def test_an_old_machine_warns_that_its_name_may_be_that_of_its_replacement(network, first):
    old, new = join(first, network.add()), network.add()
    old.stop(old.name)
    first.ok("member", "remove", old.name)
    set_up(new, "join", first.ok("invite", old.name)["token"])
    assert "no replacement has joined" in first.ctl("invite", old.name).stderr
    assert "if a replacement has the same name, use only --force" in refusal(old)
    assert "if a replacement has the same name" in old.ok("leave", "--yes", "--force")["steps"][-1]
    assert old.name in names(new)
    new.ok("leave", "--yes")


def test_deleting_the_copied_node_of_a_clone_does_not_remove_the_original(network, first):
    """The clone's own node answers at the loopback address of the copied one."""
    original, clone = (join(first, network.add(with_bus=False)) for _ in range(2))
    name = original.name
    original.stop(name)
    run("cp", "-a", original.etc / name, original.etc / f"{name}.conf", clone.etc, check=True)
    run("cp", "-a", original.data / name, clone.data, check=True)
    original.launch(name)
    assert "On a cloned machine" in refusal(clone, f"--name={name}")
    clone.ok("leave", f"--name={name}", "--yes", "--force")
    assert name in names(original) and not (clone.etc / f"{name}.conf").exists()
    for machine in clone, original:
        machine.ok("leave", "--yes")


def test_a_node_that_has_lost_its_configuration_file_is_found(network, first):
    machine = join(first, network.add(with_bus=False))
    first.ok("demote-voter", machine.name)
    machine.stop(machine.name)
    (machine.etc / f"{machine.name}.conf").unlink()
    files = remains(machine)
    assert f"{machine.name}.conf is missing" in refusal(machine)
    moved = (machine.etc / machine.name).rename(machine.directory / "moved")
    assert "The node has data" in refusal(machine)
    moved.rename(machine.etc / machine.name)
    assert remains(machine) == files

    first.ok("member", "remove", machine.name)
    assert machine.ok("leave", "--yes", "--force")["kind"] == "node" and remains(machine) == []


def test_only_what_init_or_join_has_created_for_this_cluster_is_deleted(network, first):
    machine = network.add()
    machine.ok("join", first.ok("invite", "--user=shop")["token"])
    user_files = remains(machine)
    assert "with --directory=" in machine.ctl("init").stderr
    machine.ok("init", f"--directory={machine.home}/admin")
    write(machine.etc / "other.conf", "# mine")
    assert "Choose one with --name=" in refusal(machine)
    assert "not written by init or join" in refusal(machine, "--name=other")
    (machine.etc / "other.conf").unlink()

    unrevoked = machine.ctl("leave", "--yes", f"--directory={machine.home}/admin")
    assert unrevoked.returncode == 7 and "was not revoked" in unrevoked.stderr
    assert machine.ok("leave", "--yes")["kind"] == "node"
    assert remains(machine) == user_files and machine.ok("whoami")["user"] == "shop"
    assert machine.ok("leave", "--yes")["kind"] == "user" and remains(machine) == []

    machine.ok("certificate", "authority")
    machine.ok("certificate", "user", "alice")
    assert "no user's certificate from init or join" in refusal(machine)


def test_another_node_of_the_machine_keeps_the_ca_and_the_administrator(first):
    token = first.ok("invite", "second")["token"]
    set_up(first, "join", "--port=4721", token)
    first.ok("leave", "--yes", "--name=second")
    assert names(first) == ["db-1"] and first.ok("whoami")["user"] == "admin"
    assert run("ls", first.etc).stdout.split() == ["authority", "db-1", "db-1.conf", "db-1.conf.d"]


@pytest.mark.parametrize("cluster", ["runs", "is lost", "is restored from older data"])
def test_a_removed_machine_deletes_its_backups_only_if_its_cluster_answers(network, cluster):
    other = set_up(network.add(), "init")
    other.ok("backup", other.directory / "older")
    machine = join(other, network.add())
    place = f"/var/backups/raftkv/{machine.name}"
    script = f"mount -t tmpfs tmpfs /var/backups; mkdir -p {place}"
    run(*machine.enter, "sh", "-ec", script, check=True)
    write(machine.etc / machine.name / "default-backups")  # as join does under systemd
    machine.ok("backup", "--keep=7", place)
    other.ok("member", "remove", machine.name)
    machine.wait_until_it_has_left()
    if cluster != "runs":
        other.stop(other.name)
    if cluster == "is lost":
        (machine.etc / "authority/ca.key").unlink()  # so that leave looks for no other copy of it
    elif cluster != "runs":
        set_up(other, "init", f"--restore={other.directory}/older", "--replace", "--force")
    result = machine.ctl("leave", "--yes")
    assert "Deleted the data" in result.stdout, result.stderr
    is_kept = ".backup" in run(*machine.enter, "ls", place).stdout
    assert is_kept == (cluster != "runs") == ("may be the last copy" in result.stdout)
