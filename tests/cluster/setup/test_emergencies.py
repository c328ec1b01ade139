"""recover, init --restore, and a set-up that runs again, on machines without systemd.
tests/system/test_emergencies.py has them with units."""

import itertools
import os
import re
import shutil

import pytest

from lib.certificates import client_context
from lib.client import Refused
from lib.cluster import RAFTKVD, environment, run
from lib.damage import flip
from lib.machines import add_user, form_cluster, killed_at, purge, refusal, set_up, stop, write
from lib.processes import start_process
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

pytestmark = needs_mounts

USAGE, NOT_FOUND, ALREADY_EXISTS, COMPARE_FAILED, BUSY, UNAVAILABLE = 2, 12, 13, 14, 19, 22


def assert_old_data_is_sound(machine):
    [former] = (machine.data / machine.name / "former").iterdir()
    file = write(machine.directory / "former.conf", "[Node]", f"DataDirectory={former}")
    assert "is sound" in run(RAFTKVD, f"--config={file}", "--verify", machine.name).stdout


def interrupt(machine, *words):
    """Kills the command repeatedly. Each run is killed while it waits for a child process, one child later
    than the previous run."""
    for number in itertools.count(1):
        if not killed_at(machine, "wait4", number, *words):
            assert number > 3
            return


def finish(machine, *words):
    machine.launch(machine.name)
    result = machine.ok(*words)
    assert result["finished"]
    return result


def status_on_terminal(machine):
    with machine.terminal("status") as terminal:
        return terminal.wait()


def test_a_survivor_recovers_and_both_sides_report_the_return_of_the_others(network):
    first, second, third = form_cluster(network, 3)
    shop = add_user(network, first, "shop")
    shop.ok("put", "app/primary", "nobody")
    third.ok("get", "app/primary")
    assert "Use --yes" in refusal(third.ctl("recover", input=""), USAGE)
    assert "has the leader" in refusal(third.ctl("recover", "--yes", "--force"), ALREADY_EXISTS)

    stop(first, second)
    wait_until("status points to the guide", lambda: "recovery.md#lost-majority" in status_on_terminal(third))
    assert "recovery.md#lost-majority" in third.ctl("health", "--output=table", "--timeout=1").stderr
    with third.terminal("recover") as terminal:
        terminal.wait_for(r"(?s)db-1 is lost.*must stay off.*Continue")
        os.write(terminal.ours, b"n\n")
        terminal.wait_for("Nothing was changed")
    assert "Stop it" in refusal(third.ctl("recover", "--yes"), BUSY)
    stop(third)
    interrupt(third, "recover", "--yes")
    tokens = finish(third, "recover", "--yes")["tokens"]
    assert_old_data_is_sound(third)
    shop.ok("put", "--if-value=nobody", "app/primary", "new")
    assert third.alarms() == {}

    first.launch(first.name)
    assert "db-3 now belongs to another cluster" in refusal(first.ctl("recover", "--yes"), ALREADY_EXISTS)
    second.launch(second.name)
    wait_until("the new side reports it", lambda: third.alarms() == {"db-3": "other-cluster"})
    wait_until("the old side too", lambda: second.alarms() == dict.fromkeys(tokens, "other-cluster"))
    # Without a leader here, the put would try db-3, and learn that this cluster has been replaced.
    on_bus = "--bus=system", f"--node={second.name}"
    wait_until("the old side has a leader", lambda: second.ctl(*on_bus, "verify-leader").returncode == 0)
    second.ok("put", "--if-value=nobody", "app/primary", "old")
    assert "still has a majority" in refusal(second.ctl("join", tokens["db-2"]), ALREADY_EXISTS)

    stop(first)
    first.ok("join", tokens["db-1"])
    first.launch(first.name)
    journal = first.directory / "db-1.journal"
    wait_until("the old cluster has called it", lambda: "Refused a link" in journal.read_text())
    assert first.ok("join", tokens["db-1"])["finished"]
    stop(second)
    interrupt(second, "join", tokens["db-2"])
    finish(second, "join", tokens["db-2"])
    assert_old_data_is_sound(second)
    assert second.ok("get", "app/primary")["value"] == "new"
    wait_until("the alarm ends", lambda: third.ctl("health", "--strict").returncode == 0)
    assert any("last copy" in step for step in second.ok("leave", "--yes")["steps"])
    assert_old_data_is_sound(second)


def test_old_data_on_another_mount_is_synced_in_its_new_place_before_it_is_removed(network, directory):
    [first] = form_cluster(network, 1)
    first.ok("backup", directory / "backup")
    stop(first)
    log = first.data / first.name / "log"
    log.symlink_to(log.rename(directory / "log"))
    trace = directory / "programs"
    strace = ["strace", "--follow-forks", "--successful-only", "-s999", "--trace=execve", f"--output={trace}"]
    restore = ["init", "--replace", "--force", f"--restore={directory / 'backup'}"]
    first.ctl(*restore, wrapper=strace, ASAN_OPTIONS="detect_leaks=0")
    assert re.findall(r'\["(cp|mv|sync|rm)",.*/log[/"]', trace.read_text()) == ["cp", "sync", "rm", "sync"]
    assert_old_data_is_sound(first)


def reports_its_cluster(machine):
    try:
        with machine.client(client_context(machine.etc / machine.name)) as client:
            return client.call("status").self.cluster_id != 0
    except (OSError, EOFError, Refused):
        return False


def damage(machine):
    files = list(machine.data.glob(f"{machine.name}/state/*/*.keys"))
    assert files
    for file in files:
        flip(file, 100)


def test_recover_notices_a_majority_that_returns_while_it_asks(network):
    first, second = form_cluster(network, 2)
    stop(first)
    with second.terminal("recover") as terminal:
        terminal.wait_for("Continue")
        first.launch(first.name)
        second.ok("put", "key", "value")
        os.write(terminal.ours, b"y\n")
        terminal.wait_for("needs no recovery")
    assert not list(second.etc.rglob("unfinished"))


def test_a_removed_node_does_not_recover_beside_its_cluster(network):
    first, second = form_cluster(network, 2)
    first.ok("member", "remove", second.name)
    second.wait_until_it_has_left()
    second.launch(second.name)
    assert "was removed" in refusal(second.ctl("recover", "--yes"), UNAVAILABLE)
    assert not list(second.etc.rglob("unfinished"))


@pytest.mark.long
def test_a_node_whose_repair_is_blocked_learns_how_to_leave(network):
    first, second = form_cluster(network, 2)
    first.ok("demote-voter", second.name)
    second.ok("snapshot")
    stop(second)
    damage(second)
    first.ok("member", "remove", second.name)
    second.launch(second.name)
    assert "use --force here" in second.ctl("leave", "--yes").stderr


def test_a_restore_and_a_join_follow_a_recovery_that_has_failed(network, directory):
    members = first, second = form_cluster(network, 2)
    first.ok("put", "key", "value")
    first.ok("backup", directory / "backup")
    for member in members:
        member.ok("snapshot")
    stop(*members)
    for member in members:
        damage(member)
        assert "--salvage" in refusal(member.ctl("recover", "--yes", "--force"), 1)
    set_up(first, "init", "--replace", f"--restore={directory}/backup", "--force")
    set_up(second, "join", first.ok("invite", second.name)["token"])
    assert second.ok("get", "key")["value"] == "value"
    for member in members:
        assert len(list(member.data.glob("*/former/*/identity"))) == 2


@pytest.mark.parametrize("options", [[], ["--force"]])
def test_what_is_salvaged_can_be_restored(network, directory, options):
    first, second = form_cluster(network, 2)
    first.ok("put", "key", "value")
    first.ok("snapshot")
    stop(first, second)
    damage(first)
    if not options:
        first.launch(first.name)
        wait_until("it reports the damage", lambda: "[damaged]" in first.ctl("recover", "--yes").stderr)
    advice = first.ctl("recover", "--yes", *options).stderr.replace("FILE", str(directory / "salvaged"))
    salvage, restore = re.search('"raftkvd (--salvage.*?)" on its.*"raftkvctl (.*?)"', advice).groups()
    if not options:
        stop(first)
    run(*first.enter, RAFTKVD, *salvage.split(), variables=first.variables, check=True)
    set_up(first, *restore.split())
    assert first.ok("get", "key")["value"] == "value"


def test_recover_names_the_survivor_with_newer_data(network):
    first, second, third = form_cluster(network, 3)
    first.ok("demote-voter", third.name)
    third.ok("list")
    stop(third)
    assert "does not answer" in refusal(third.ctl("recover", "--yes"), UNAVAILABLE)
    first.ok("put", "key", "value")
    second.ok("snapshot")
    stop(first)
    wait_until("no leader is left", lambda: not any(m["leader"] for m in second.ok("status")["members"]))
    third.launch(third.name)
    assert "db-2 has newer data" in refusal(third.ctl("recover", "--yes"), COMPARE_FAILED)
    assert "Stop it" in refusal(second.ctl("recover", "--yes"), BUSY)

    stop(second)
    damage(second)
    second.launch(second.name)
    # The damaged node first runs an empty stand-in. It does not answer for a moment while it replaces the
    # stand-in.
    wait_until("it votes with its log", lambda: reports_its_cluster(second))
    assert "--salvage=FILE db-2" in refusal(third.ctl("recover", "--yes"), COMPARE_FAILED)
    assert "db-2 may have newer writes" in refusal(third.ctl("recover", "--yes", "--force"), BUSY)

    stop(second)
    shutil.rmtree(second.data / second.name)
    second.launch(second.name)
    wait_until("it waits for a repair", second.alarms)
    assert "Stop it" in refusal(third.ctl("recover", "--yes"), BUSY), "an empty node has nothing to salvage"


def test_a_cluster_is_rebuilt_from_a_backup_with_or_without_its_ca(network, directory):
    first, second = form_cluster(network, 2)
    shop, revoked = add_user(network, first, "shop"), add_user(network, first, "revoked")
    shop.ok("put", "app/colour", "blue")
    first.ok("certificate", "revoke", "user", "revoked")
    assert "No backup" in status_on_terminal(second)
    first.ok("backup", directory / "backup")
    saved = shutil.copytree(first.etc / "authority", directory / "saved")
    wait_until("the other member has recorded it", (second.data / "db-2/last-backup").exists)
    stop(first, second)
    second.launch(second.name)
    assert "last backup or archived point is" in status_on_terminal(second)
    stop(second)

    restore = ["init", "--replace", f"--restore={directory}/backup"]
    assert "--force" in refusal(first.ctl(*restore), ALREADY_EXISTS)
    purge(first)
    (directory / "cut").write_bytes((directory / "backup").read_bytes()[:-9])
    assert first.ctl("init", "--replace", f"--restore={directory}/cut").returncode != 0
    assert "no ca.key" in refusal(first.ctl(*restore, f"--authority={directory}"), NOT_FOUND)
    assert "require --restore" in refusal(first.ctl("init", f"--authority={saved}"), USAGE)
    assert list(first.etc.iterdir()) == []
    words = [*restore, f"--authority={saved}"]
    for number in itertools.count(3, 2):
        if not killed_at(first, "fsync", number, *words):
            break
        assert "not finished" in refusal(first.ctl("init"), ALREADY_EXISTS)
    assert number > 8 and finish(first, *words)
    assert shop.ok("get", "app/colour")["value"] == "blue"
    assert "revoked" in revoked.ctl("--endpoints=192.0.2.11:4711", "whoami").stderr
    set_up(second, "join", first.ok("invite", second.name)["token"])
    assert "No backup" in status_on_terminal(second)

    stop(first, second)
    purge(first)
    assert any(step.endswith(": revoked, shop.") for step in set_up(first, *restore)["steps"])
    shop.ok("join", "--force", first.ok("invite", "--user=shop")["token"])
    assert shop.ok("get", "app/colour")["value"] == "blue"


def test_a_cluster_is_set_back_to_a_point_of_its_archive(network, directory):
    [first] = form_cluster(network, 1)
    archive = directory / "archive"
    command = [first.raftkvctl, "archive", archive]
    archiver = start_process(command, directory / "archiver", environment(**first.variables), first.enter)
    wait_until("there is a base", lambda: list(archive.glob("*.base")))
    good = first.ok("put", "key", "good")["revision"]
    first.ok("put", "key", "bad")
    archiver.terminate()
    archiver.wait(LIMIT)
    stop(first)
    words = ["init", "--replace", f"--restore={archive}", f"--until={good}", "--force"]
    interrupt(first, *words)
    assert f"--until={good}." in refusal(first.ctl(*words[:3], "--force"), ALREADY_EXISTS)
    finish(first, *words)
    assert first.ok("get", "key")["value"] == "good"
    assert_old_data_is_sound(first)


def test_an_unfinished_restore_never_passes_for_that_of_another_backup(network, directory):
    [first] = form_cluster(network, 1)
    for name in "early", "late":
        first.ok("put", "key", name)
        first.ok("backup", directory / name)
    stop(first)
    early, late = (
        ["init", "--replace", "--force", f"--restore={directory / name}"] for name in ("early", "late")
    )
    assert killed_at(first, "wait4", 1, *late)
    first.ok(*early)
    first.ok(*early)
    assert "restored other data" in refusal(first.ctl(*late), ALREADY_EXISTS)
    shutil.copy(directory / "late", directory / "early")
    assert "delete /etc/raftkv/db-1/unfinished" in refusal(first.ctl(*early), ALREADY_EXISTS)
    (first.etc / "db-1/unfinished").unlink()
    first.ok(*late)
    (directory / "late").unlink()
    finish(first, *late)
    assert first.ok("get", "key")["value"] == "late"


def test_a_restore_does_not_replace_the_ca_of_the_machine(network, directory):
    [first] = form_cluster(network, 1)
    first.ok("backup", directory / "backup")
    saved = shutil.copytree(first.etc / "authority", directory / "saved")
    first.ok("certificate", "rotate", "--yes", "--stolen")
    stop(first)
    restore = ["init", "--replace", f"--restore={directory}/backup", "--force"]
    assert "holds another CA" in refusal(first.ctl(*restore, f"--authority={saved}"), ALREADY_EXISTS)
    assert "last copy" in refusal(first.ctl("certificate", "authority"), ALREADY_EXISTS)
    (first.etc / "authority/ca.crt").unlink()
    assert "key but no ca.crt" in refusal(first.ctl(*restore), ALREADY_EXISTS)
    (first.etc / "authority").rename(directory / "moved")
    first.ok(*restore, f"--authority={saved}")
    finish(first, *restore, f"--authority={saved}")
    assert first.ok("whoami")["administers"]


def test_a_set_up_that_runs_again_on_a_reinstalled_machine_destroys_nothing(network):
    first, second, _ = form_cluster(network, 3)
    first.ok("put", "orders/1", "paid")
    first.ok("backup", first.directory / "nightly")
    stop(first)
    purge(first)
    assert "member remove db-1" in refusal(first.ctl("init"), ALREADY_EXISTS)
    assert list(first.etc.iterdir()) == []

    set_up(first, "init", "--force")
    first.ok("backup", first.directory / "nightly")
    [kept] = first.directory.glob("nightly.*")
    assert b"orders/1" in kept.read_bytes()
    advice = refusal(second.ctl("join", first.ok("invite", second.name)["token"]), ALREADY_EXISTS)
    assert "for another cluster" in advice and not {"remove", "delete", "discard"} & set(advice.split())

    second.ok("member", "remove", first.name)
    stop(first)
    set_up(first, "join", "--force", second.ok("invite", first.name)["token"])
    assert second.ok("--endpoints=192.0.2.11:4711", "get", "orders/1")["value"] == "paid"
    stop(first)  # root must not rely on the member list of the cluster that it has left
    assert first.ok("get", "orders/1")["value"] == "paid"
    assert list(first.etc.glob("authority.former-*/ca.key"))


def test_init_works_after_a_purge(network):
    [first] = form_cluster(network, 1)
    key = (first.home / ".config/raftkv/tls.key").read_text()
    stop(first)
    purge(first)
    set_up(first, "init")
    assert first.ok("whoami")["user"] == "admin"
    assert [path.read_text() for path in first.home.glob(".config/raftkv.former-*/tls.key")] == [key]
