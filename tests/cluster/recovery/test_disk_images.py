"""Machines are restored from disk images that were taken at different times."""

import re
import shlex
import shutil
import tempfile
from pathlib import Path

import pytest

from lib.cluster import RAFTKVD, run
from lib.ctl import ctl
from lib.damage import FINISHED, lose_keys, lose_log, wait_until_flushed
from lib.etcd_command import Member, initial_cluster
from lib.faults import FAILING_DISK, needs_preload
from lib.machines import form_cluster, stop
from lib.protocol import raftkv
from lib.secured import says
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

EXIT_STATUS_COPY = 4


def image_of(node):
    return node.data.with_name(f"image-of-{node.name}")


def take_image(node):
    shutil.copytree(node.data, image_of(node), ignore=shutil.ignore_patterns("ballast"))


def take_image_while_running(node):
    node.pause()
    take_image(node)
    node.resume()


def restore(cluster, nodes):
    cluster.kill_all_at_once()
    for node in nodes:
        shutil.rmtree(node.data)
        image_of(node).rename(node.data)


def start(*nodes):
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_it_answers()


def write(cluster, value, times=1):
    cluster.put_each(cluster.leader(), [(b"owner", value)] * times)
    cluster.wait_until_all_are_equal()


def read(node):
    with node.client() as client:
        return client.get(b"owner")


def assert_all_have(cluster, value):
    for node in cluster.nodes:
        assert wait_until(f"{node.name} serves", lambda node=node: read(node)) == value


def restore_with_one_later_image(cluster, elections=1, writes=5):
    """Restores all members from disk images. The last member's image has writes and terms that the others
    lack."""
    *older, newer = cluster.nodes
    write(cluster, b"first")
    for node in older:
        take_image_while_running(node)
    for _ in range(elections):
        cluster.change("transfer_leadership", name=cluster.followers()[0].name)
        write(cluster, b"lost", writes)
    wait_until_flushed(newer)
    take_image_while_running(newer)
    restore(cluster, cluster.nodes)
    return older, newer


def assert_the_majority_prevails(cluster, older, newer):
    start(*older)
    write(cluster, b"restored", 20)
    newer.launch()
    assert_all_have(cluster, b"restored")
    says(newer, "The repair has finished")
    assert "have different writes" in newer.said()
    assert not any("needs a repair" in node.said() for node in older)
    assert newer.contents() == older[0].contents()


@pytest.mark.parametrize("elections, writes", [(1, 5), (3, 15)], ids=["same term", "later and longer"])
def test_a_member_that_contradicts_the_majority_is_repaired(make_cluster, elections, writes):
    cluster = make_cluster()
    assert_the_majority_prevails(cluster, *restore_with_one_later_image(cluster, elections, writes))


def test_the_images_may_be_from_a_release_without_lineages(unpack_recording, make_cluster):
    cluster = unpack_recording("images", "d694d49f").cluster(make_cluster(0), 3)
    assert_the_majority_prevails(cluster, cluster.nodes[:2], cluster.nodes[2])


def test_raftkv_etcd_repairs_such_a_member_too(make_cluster):
    cluster = make_cluster(0)
    cluster.nodes += [Member(cluster.directory, f"etcd{number}") for number in (1, 2, 3)]
    for member in cluster.nodes:
        member.settings["initial-cluster"] = initial_cluster(cluster.nodes)
    cluster.start_all()
    assert_the_majority_prevails(cluster, *restore_with_one_later_image(cluster))


def test_without_repairs_it_exits_with_advice_that_works(make_cluster):
    cluster = make_cluster(settings=("Repair=no",))
    older, newer = restore_with_one_later_image(cluster)
    start(*older)
    write(cluster, b"restored", 20)
    newer.launch()
    assert newer.wait_for_exit() == EXIT_STATUS_COPY
    assert "Remove the member, and add it again with an empty directory" in newer.said()
    follow_salvage_advice(cluster, older[0], newer.said())
    cluster.change("remove_server", name=newer.name)
    newer.wipe()
    newer.start()
    cluster.add(newer)
    assert_all_have(cluster, b"lost")


def restore_images_of_stopped_members(cluster):
    for node in cluster.nodes:
        write(cluster, b"before " + node.name.encode())
        node.stop()
        take_image(node)
        node.start()
        cluster.wait_until_all_have_met()
    write(cluster, b"lost")
    restore(cluster, cluster.nodes)
    return cluster.nodes


def test_images_of_members_that_were_stopped_in_turn_continue_with_the_newest(make_cluster):
    cluster = make_cluster()
    first, second, third = restore_images_of_stopped_members(cluster)
    start(first, second)
    says(second, f"Start {third.name}")
    wait_until("it serves nothing", lambda: "disk image" in ctl(first, "get", "--stale", "owner").stderr)
    third.launch()
    assert_all_have(cluster, b"before " + third.name.encode())
    wait_until("all are well", lambda: ctl(first, "health", "--strict").returncode == 0)


@needs_mounts
def test_if_one_of_these_images_is_lost_the_advice_works(network):
    first, second, _ = machines = form_cluster(network, 3)
    for machine in machines:
        machine.ok("put", "owner", f"before {machine.name}")
        stop(machine)
        assert run("cp", "-a", machine.data / machine.name, machine.directory / "image").returncode == 0
        machine.launch(machine.name)
        wait_until("it is back", lambda: first.ctl("health", "--strict").returncode == 0)
    stop(*machines)
    for machine in first, second:
        shutil.rmtree(machine.data / machine.name)
        shutil.move(machine.directory / "image", machine.data / machine.name)
        machine.launch(machine.name)
    journal = second.directory / f"{second.name}.journal"
    wait_until("it advises", lambda: 'newest log, and run "raftkvctl recover" there' in journal.read_text())
    stop(first)
    assert "Stop it" in second.ctl("recover", "--yes").stderr  # there is no systemd to do that
    stop(second)
    second.ok("recover", "--yes")
    second.launch(second.name)
    assert second.ok("recover", "--yes")["finished"]
    assert second.ok("get", "owner")["value"] == f"before {second.name}"


def restore_beside_the_others(*nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.data)
        image_of(node).rename(node.data)


def test_restored_members_do_not_outvote_a_running_one(make_cluster):
    cluster = make_cluster()
    *restored, survivor = cluster.nodes
    write(cluster, b"first")
    for node in restored:
        take_image_while_running(node)
        node.stop()
        node.start()
        cluster.wait_until_all_have_met()
    write(cluster, b"later")
    restore_beside_the_others(*restored)
    restored[0].start()
    wait_until("it is refused", lambda: "disk image" in ctl(restored[0], "get", "--stale", "owner").stderr)
    restored[1].launch()
    assert_all_have(cluster, b"later")
    assert "needs a repair" not in survivor.said()


def alarms(node):
    return {alarm.name: alarm.message for alarm in node.status().alarms}


def follow_salvage_advice(cluster, node, message):
    """Runs the commands as they are printed, and returns the directory that they name."""
    message = message.replace("lost.backup", str(cluster.directory / "lost.backup")).replace("KEY", "owner")
    salvage, diff, revert = map(shlex.split, re.findall(r'"raftkv\w+ ([^"]*lost.backup[^"]*)"', message))
    assert "Saved" in run(RAFTKVD, *salvage).stdout
    assert "owner" in ctl(node, *diff).stdout
    assert ctl(node, *revert, "--yes").returncode == 0
    return salvage[-1]


def bring_lost_writes_back(cluster, node):
    message = wait_until("the alarm is raised", lambda: alarms(node).get("writes-lost"))
    says(node, FINISHED)
    assert ctl(node, "health", "--strict").returncode != 0
    shutil.rmtree(follow_salvage_advice(cluster, node, message))
    wait_until("the alarm ends", lambda: "writes-lost" not in alarms(node))


def test_lost_writes_are_kept_even_from_another_file_system(make_cluster):
    cluster = make_cluster()
    device = cluster.directory.stat().st_dev
    places = [place for place in map(Path, ("/dev/shm", "/var/tmp")) if place.stat().st_dev != device]
    if not places:
        pytest.skip("needs a second file system")
    older, newer = restore_with_one_later_image(cluster)
    with tempfile.TemporaryDirectory(dir=places[0]) as elsewhere:
        (newer.data / "state").symlink_to(shutil.move(newer.data / "state", elsewhere))
        assert_the_majority_prevails(cluster, older, newer)
        bring_lost_writes_back(cluster, newer)
        assert_all_have(cluster, b"lost")
        newer.stop()


def lose_identity(node):
    (node.data / "identity").write_text("junk")


@pytest.mark.parametrize("damage", [lose_keys, lose_log, lose_identity])
def test_a_repair_of_damage_keeps_lost_writes_too(make_cluster, damage):
    cluster = make_cluster()
    older, newer = restore_with_one_later_image(cluster)
    start(*older)
    write(cluster, b"restored", 20)
    damage(newer)
    newer.launch()
    bring_lost_writes_back(cluster, newer)
    assert_all_have(cluster, b"lost")
    assert not (newer.data / "damaged").exists()


def test_a_voter_with_a_damaged_state_is_not_outvoted(make_cluster):
    cluster = make_cluster()
    older, newer = restore_with_one_later_image(cluster)
    lose_keys(newer)
    start(newer)
    start(*older)
    says(newer, FINISHED)
    assert_all_have(cluster, b"lost")
    assert "writes-lost" not in alarms(newer)


def crash_after_one_write(cluster, flushes=False):
    """Restores all members but the last from images, so that only the last member has one write. That write
    is from the same term as the images. The write is only in that member's log or, with `flushes`, also in
    its state's files."""
    *older, newer = cluster.nodes
    write(cluster, b"first")
    for node in older:
        take_image_while_running(node)
    write(cluster, b"lost")
    index, synced = newer.status().commit_index, newer.data / "log/synced"
    wait_until("the index is saved", lambda: int.from_bytes(synced.read_bytes()[24:32], "little") >= index)
    if flushes:
        newer.stop()
    restore(cluster, older)
    return older, newer


def lose_nothing(node):
    pass


def lose_manifest(node):
    [manifest] = node.data.glob("state/*/manifest")
    manifest.write_text("junk")


@pytest.mark.parametrize("damage", [lose_nothing, lose_manifest, lose_identity])
def test_a_crashed_member_keeps_its_last_write(make_cluster, damage):
    cluster = make_cluster()
    older, newer = crash_after_one_write(cluster)
    start(*older)
    write(cluster, b"restored")
    damage(newer)
    newer.launch()
    bring_lost_writes_back(cluster, newer)
    assert_all_have(cluster, b"lost")


@pytest.mark.parametrize("damage", [lose_nothing, lose_manifest])
def test_a_crashed_voter_is_not_outvoted(make_cluster, damage):
    cluster = make_cluster()
    older, newer = crash_after_one_write(cluster)
    damage(newer)
    start(newer)
    start(*older)
    if damage is lose_manifest:
        says(newer, FINISHED)
    assert_all_have(cluster, b"lost")


def test_a_member_that_was_removed_meanwhile_exits_with_advice_that_works(make_cluster):
    cluster = make_cluster()
    older, newer = crash_after_one_write(cluster)
    start(*older)
    cluster.change("remove_server", name=newer.name)
    newer.launch()
    newer.wait_until_it_has_left()
    assert "start it with an empty data directory" in newer.said()
    follow_salvage_advice(cluster, older[0], newer.said())
    newer.wipe()
    newer.start()
    cluster.add(newer)
    assert_all_have(cluster, b"lost")


def test_one_that_is_also_damaged_is_told_to_keep_its_directory(make_cluster):
    cluster = make_cluster()
    older, newer = crash_after_one_write(cluster)
    start(*older)
    cluster.change("remove_server", name=newer.name)
    lose_identity(newer)
    newer.launch()
    says(newer, "keep the old one for raftkvd --salvage")
    newer.stop()
    backup = cluster.directory / "lost.backup"
    assert "Saved" in run(RAFTKVD, f"--salvage={backup}", newer.data).stdout
    ctl(older[0], "revert", "--yes", f"--source={backup}", "owner")
    assert read(older[0]) == b"lost"


def return_with_read_errors(cluster, older, newer, *kinds):
    start(*older)
    write(cluster, b"restored")
    switch = cluster.directory / "outage"
    switch.touch()
    newer.launch(LD_PRELOAD=FAILING_DISK, **{f"UNREADABLE_{kind}": switch for kind in kinds})
    says(newer, "Waiting until the files can be read")
    return switch


@needs_preload
@pytest.mark.parametrize("kind", ["LOG", "SYNCED"])
def test_files_that_cannot_be_read_are_not_replaced(make_cluster, kind):
    cluster = make_cluster()
    older, newer = crash_after_one_write(cluster)
    return_with_read_errors(cluster, older, newer, kind).unlink()
    bring_lost_writes_back(cluster, newer)
    assert_all_have(cluster, b"lost")


@needs_preload
def test_without_a_saved_commit_index_the_repair_waits_for_the_manifest(make_cluster):
    cluster = make_cluster()
    older, newer = crash_after_one_write(cluster, flushes=True)
    synced = newer.data / "log/synced"
    synced.write_bytes(2 * synced.read_bytes()[:12].ljust(256, b"\0"))  # the format of 0.5.0
    return_with_read_errors(cluster, older, newer, "MANIFEST").unlink()
    bring_lost_writes_back(cluster, newer)
    assert_all_have(cluster, b"lost")


@needs_preload
def test_if_they_stay_unreadable_the_advice_works(make_cluster):
    cluster = make_cluster()
    older, newer = crash_after_one_write(cluster)
    return_with_read_errors(cluster, older, newer, "LOG", "MANIFEST")
    assert "remove this member, and add it again with an empty data directory" in newer.said()
    cluster.change("remove_server", name=newer.name)
    newer.stop()
    newer.wipe()
    newer.start()
    cluster.add(newer)
    assert_all_have(cluster, b"restored")


def test_the_others_advise_if_a_damaged_voter_cannot_pass_its_writes_on(make_cluster):
    cluster = make_cluster(settings=("[Raft]", "TrailingEntries=1"))
    *older, newer = cluster.nodes
    write(cluster, b"first")
    for node in older:
        take_image_while_running(node)
    write(cluster, bytes(1_000_000), 10)  # more than one file of the log
    write(cluster, b"lost")
    wait_until_flushed(newer)
    wait_until("the log is compacted", lambda: not (newer.data / "log/log.0000000001").exists())
    restore(cluster, older)
    lose_keys(newer)
    start(newer)
    start(*older)
    wait_until("both advise", lambda: all("repair-blocked" in alarms(node) for node in older))
    term = older[0].status().term

    def has_led_meanwhile():
        assert f"stop {newer.name} until" in alarms(older[0]).get("repair-blocked", "")
        return older[0].status().term >= term + 2

    wait_until("the damaged voter has led for a term", has_led_meanwhile)
    assert "remove it" not in ctl(older[0], "status").stderr
    newer.stop()
    write(cluster, b"meanwhile")
    newer.launch()
    says(newer, FINISHED)
    assert "writes-lost" in alarms(newer)


def test_a_demoted_member_whose_writes_were_given_up_does_not_stop_the_others(make_cluster):
    cluster = make_cluster()
    write(cluster, b"first")
    demoted = cluster.followers()[0]
    voters = [node for node in cluster.nodes if node is not demoted]
    for node in voters:
        take_image_while_running(node)
    assert ctl(voters[0], "demote-voter", demoted.name).returncode == 0
    write(cluster, b"lost")
    restore_beside_the_others(*voters)
    start(*voters)
    assert f"stop {demoted.name}" in wait_until("it advises", lambda: alarms(voters[0]).get("repair-blocked"))
    assert voters[0].status().repair_reason == raftkv.REPAIR_REASON_LATER_WRITES
    demoted.stop()
    write(cluster, b"meanwhile")
    wait_until("the alarm ends", lambda: "repair-blocked" not in alarms(voters[0]))
    demoted.launch()
    assert_all_have(cluster, b"meanwhile")
    bring_lost_writes_back(cluster, demoted)
    assert not any("stopped serving" in node.said() for node in voters)


def restore_to_before_the_growth(make_cluster, size):
    """Restores an image in which the first member is alone. It takes a write, and then the others start."""
    cluster = make_cluster(1)
    [first] = cluster.nodes
    write(cluster, b"first")
    take_image_while_running(first)
    for _ in range(size - 1):
        node = cluster.make_node()
        node.start()
        cluster.add(node)
    write(cluster, b"grown")
    wait_until_flushed(node)
    restore(cluster, [first])
    first.start()
    cluster.put(first, b"owner", b"alone")
    start(*cluster.nodes[1:])
    says(first, "has a later member list")
    return cluster


def test_a_member_from_before_the_growth_rejoins(make_cluster):
    cluster = restore_to_before_the_growth(make_cluster, 3)
    assert_all_have(cluster, b"grown")
    bring_lost_writes_back(cluster, cluster.nodes[0])
    assert_all_have(cluster, b"alone")


def test_if_it_cannot_rejoin_it_serves_nothing_and_both_hints_work(make_cluster):
    first, second = restore_to_before_the_growth(make_cluster, 2).nodes
    for command in ("get", "--stale", "owner"), ("get", "owner"), ("put", "owner", "refused"):
        assert "disk image" in ctl(first, *command).stderr
    assert f'"raftkvctl recover" on {second.name}' in alarms(first)["other-cluster"]
    second.stop()
    first.stop()
    first.start()
    assert read(first) == b"alone"
    first.stop()
    assert run(RAFTKVD, f"--config={second.configuration}", "--recover", "--yes", second.name).returncode == 0
    second.start()
    assert read(second) == b"grown"
