"""A damaged member repairs itself from a healthy majority, and otherwise changes nothing."""

import json
import re
import shutil

import pytest

from lib.client import Refused
from lib.ctl import ctl
from lib.damage import FINISHED, FRAGILE, PAGE, damage_unnoticed, flip, largest, lose_keys, lose_log
from lib.damage import wait_until_flushed
from lib.documented import raftkvd
from lib.faults import damaged_member_behind_proxy, needs_preload, restart_with_fault
from lib.protocol import raftkv
from lib.scraping import metrics_of, numbers
from lib.secured import says
from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB, random_value
from lib.waiting import PATIENT, wait_until
from lib.writers import Writers, assert_nothing_is_lost


def alarms(node):
    try:
        return {alarm.name: alarm.message for alarm in node.status().alarms}
    except (OSError, EOFError, Refused):  # it is opening its directory again
        return {}


def wait_until_repaired(node, times=1):
    wait_until(f"{node.name} is repaired", lambda: node.said().count(FINISHED) == times)
    wait_until("only the warning is left", lambda: list(alarms(node)) == ["repaired"])


def wait_until_blocked(node, reason):
    wait_until(f"{node.name} reports: {reason}", lambda: reason in alarms(node).get("repair-blocked", ""))


def wait_until_shown(other, reason):
    for command in "status", "health":
        wait_until(f"{command} shows: {reason}", lambda: reason in ctl(other, "-o", "json", command).stdout)


def configure(node, *settings):
    node.settings, node.bootstrap = settings, False
    node.write_configuration()


def fill(cluster):
    pairs = ((b"key/%03d" % number, b"%03d" % number * 30) for number in range(40))
    cluster.put_each(cluster.leader(), pairs)
    cluster.wait_until_all_are_equal()
    for node in cluster.running():
        wait_until_flushed(node)
    return cluster


def stop_a_follower(cluster):
    node = fill(cluster).followers()[-1]
    node.stop()
    return node


def files_of(directory):
    found = [*directory.glob("log/log.*"), *directory.glob("state/*/*")]
    return {file.relative_to(directory): file.read_bytes() for file in found}


def damage_log(node):
    flip(node.data / "log/log.0000000001", 500)


def damage_identity(node):
    flip(node.data / "identity", 3)


def lose_identity(node):
    (node.data / "identity").unlink()


def empty_log_and_state(node):
    for name in "log", "state":
        shutil.rmtree(node.data / name)
        (node.data / name).mkdir()


@pytest.mark.parametrize(
    "harm", [lose_keys, lose_log, damage_log, damage_identity, lose_identity, empty_log_and_state]
)
def test_damage_at_the_start_is_repaired_under_load(make_cluster, harm):
    cluster = fill(make_cluster())
    node, roles = cluster.nodes[0], cluster.member_roles()  # this node has Bootstrap=yes
    before = node.status().id
    node.stop()
    harm(node)
    files = files_of(node.data)
    writers = Writers(cluster.nodes, 2, 10**9).start()
    node.launch()
    wait_until_repaired(node)
    assert_nothing_is_lost(cluster, writers.stop())
    assert (node.status().id == before) == (harm is lose_keys) and cluster.member_roles() == roles
    assert len(node.contents(b"key/")) == 40
    kept = {name: data for name, data in files.items() if harm is not lose_keys or name.parts[0] == "state"}
    assert files_of(node.data / "damaged") == kept
    node.stop()
    raftkvd(node, "--verify")


@pytest.mark.parametrize(
    "harm, cause", [(damage_log, "log.0000000001 is damaged"), (lose_identity, "identity is")]
)
def test_a_running_leader_hands_over_and_reports_its_repair(make_cluster, harm, cause):
    cluster = fill(make_cluster(3, ["ScrubSec=200ms", *PATIENT]))
    node = cluster.leader()
    writers = Writers(cluster.nodes, 2, 10**9).start()
    harm(node)
    wait_until_repaired(node)
    assert_nothing_is_lost(cluster, writers.stop())
    assert cluster.leader() is not node
    cluster.wait_until_all_have_met()
    health = json.loads(ctl(node, "-o", "json", "status").stdout)["health"]
    assert health["state"] == "healthy" and cause in health["warnings"][0]
    assert "yes: repaired" in ctl(node, "status").stdout and numbers(node)["repair.recent"] == 1


def test_a_read_of_a_damaged_page_leads_to_a_repair(make_cluster):
    cluster = make_cluster(3, ["ScrubSec=0"])
    Writers(cluster.nodes, 4, 80, prefix=b"a", repeat=6).start().join()
    node = stop_a_follower(cluster)
    flip(largest(node, ".keys"), PAGE + 100)
    node.launch()
    wait_until("a read meets it", lambda: ctl(node, "list", "--stale") and "is damaged" in node.said())
    wait_until_repaired(node)
    assert node.contents() == cluster.leader().contents()


def test_data_that_differs_is_replaced_by_that_of_the_majority(make_cluster):
    cluster = make_cluster()
    cluster.put(cluster.leader(), b"key", FRAGILE)
    node = stop_a_follower(cluster)
    damage_unnoticed(node)
    node.start()
    cluster.wait_until_all_have_met()
    before = node.status().id
    assert "differs" in ctl(cluster.leader(), "verify").stdout
    wait_until_repaired(node)
    assert node.contents()[b"key"][0] == FRAGILE and node.status().id == before
    assert ctl(cluster.leader(), "verify").returncode == 0


def test_nothing_is_replaced_if_all_members_differ(make_cluster):
    cluster = make_cluster()
    for node in cluster.nodes:
        cluster.put(node, node.name.encode(), node.name.encode() + FRAGILE)
    for node in fill(cluster).nodes:
        node.stop()
        damage_unnoticed(node, node.name.encode())
    cluster.start_all()
    cluster.wait_until_all_have_met()
    cluster.wait_until_all_are_equal()
    before = [(node.status().id, node.contents(b"node")) for node in cluster.nodes]
    assert ctl(cluster.leader(), "verify").returncode == 6
    for node in cluster.nodes:
        wait_until_blocked(node, "only 0 of 3 voters")
    cluster.assert_serves()
    assert [(node.status().id, node.contents(b"node")) for node in cluster.nodes] == before
    assert not any((node.data / "damaged").exists() for node in cluster.nodes)


@pytest.mark.parametrize("harm, lost", [(lose_keys, "state"), (lose_log, "log")])
def test_the_progress_is_shown(make_cluster, harm, lost):
    def percent():
        return int(metrics_of(node)[f'repair_progress_percent{{lost="{lost}"}}'])

    with damaged_member_behind_proxy(make_cluster(1), harm) as (node, proxy):
        assert percent() == 0
        proxy.allow(10 * MIB)
        wait_until("a part has arrived", lambda: not proxy.passes.is_set() and 0 < percent() < 99)
        wait_until("status agrees", lambda: f"Received {percent()}%" in ctl(node, "status").stdout)
        wait_until("it misses the leader", lambda: "Waiting for a leader" in alarms(node)["repairing"])
        proxy.allow()
        wait_until_repaired(node)
        assert percent() == 100


@needs_mounts
@pytest.mark.parametrize(
    "lost, free", [("state/*/*.keys", 40 * MIB), ("log/floor", 40 * MIB), ("log/floor", 0)]
)
def test_a_repair_that_lacks_space_deletes_the_damaged_files(make_cluster, lost, free):
    cluster = make_cluster(2, ["ReserveBytes=32M", *PATIENT])
    node = cluster.make_node()
    with own_disk(node) as disk:
        node.start()
        cluster.add(node)
        disk.wait_for_ballast()
        pairs = ((b"large/%d" % number, random_value(MIB)) for number in range(80))
        cluster.put_each(cluster.nodes[0], pairs)
        cluster.wait_until_all_are_equal()
        node.stop()
        for file in disk.path.glob(lost):
            file.unlink()
        disk.fill(leave=free)
        node.launch()
        says(node, "damaged to free disk space")
        assert not (disk.path / "damaged").exists()
        if not free:
            disk.empty()
        says(node, FINISHED)
        assert len(node.contents(b"large/")) == 80


def test_a_non_voter_keeps_its_role(make_cluster):
    cluster = make_cluster(2)
    cluster.change("demote_voter", name="nodeB")
    roles, node = cluster.member_roles(), stop_a_follower(cluster)
    lose_log(node)
    node.launch()
    wait_until_repaired(node)
    assert cluster.member_roles() == roles


def test_a_directory_that_was_rolled_back_is_replaced(make_cluster):
    cluster = make_cluster()
    node = stop_a_follower(cluster)
    image = shutil.copytree(node.data, cluster.directory / "image")
    node.start()
    cluster.assert_serves()
    before = node.status().id
    node.stop()
    node.wipe()
    image.rename(node.data)
    node.launch()
    wait_until_repaired(node)
    assert node.status().id != before and "out of date" in alarms(node)["repaired"]
    said = node.said() + alarms(node)["repaired"]
    assert [advice for advice in ("hardware", "Check the disk", "damaged files") if advice in said] == []


def test_an_empty_directory_is_replaced_only_with_the_setting(secured):
    secured.start(3)
    node = stop_a_follower(secured.cluster)
    node.wipe()
    configure(node)
    node.start()
    says(node, "it has a different data directory")
    assert node.status().cluster_id == 0 and not alarms(node)
    node.stop()
    configure(node, "Repair=empty")
    node.launch()
    wait_until_repaired(node)
    assert len(node.contents(b"key/")) == 40


def test_an_empty_directory_needs_a_certificate(make_cluster):
    cluster = make_cluster()
    node = stop_a_follower(cluster)
    others = cluster.running()
    node.wipe()
    configure(node, "Repair=empty")
    node.start()
    wait_until_blocked(node, "a certificate for its name")
    assert node.status().repair_reason == raftkv.REPAIR_REASON_EMPTY_DIRECTORY
    for other in others:
        wait_until_shown(other, "a certificate for its name")


def test_two_damaged_members_of_three_change_nothing_until_one_is_intact(make_cluster):
    cluster = fill(make_cluster())
    intact, first, second = cluster.nodes
    for node in first, second:
        node.stop()
        damage_log(node)
    files = [files_of(node.data) for node in (first, second)]
    for node in first, second:
        node.start()
    for node in first, second:
        wait_until_blocked(node, "Waiting for a leader")
    wait_until("it has the cause", lambda: ctl(intact, "status").stdout.count("for a repair: log/") == 2)
    own = ctl(first, "status").stdout
    assert "Start the other members" in own and "raftkvctl init" not in own
    assert "run raftkvctl recover." in own
    assert first.status().repair_reason == raftkv.REPAIR_REASON_DAMAGE
    assert "is in repair" in ctl(first, "--timeout=1", "get", "key/000").stderr
    with first.client() as client, pytest.raises(Refused):
        client.call("create_cluster")
    assert [files_of(node.data) for node in (first, second)] == files
    second.stop()
    damage_log(second)  # flips the same bit back
    second.start()
    wait_until_repaired(first)


@pytest.mark.parametrize("has_begun", [False, True])
def test_a_member_without_its_roles_does_not_take_everybody_for_an_administrator(make_cluster, has_begun):
    cluster = fill(make_cluster())
    for node in cluster.nodes:
        node.stop()
    shutil.rmtree(node.data / "state")
    if has_begun:
        (node.data / "state").mkdir()
        record_unfinished_repair(node)
    node.start()
    kinds = "clients", "snapshot", "create_cluster"
    with node.client() as client:
        for kind in kinds:
            client.send(kind)
        for _ in kinds:
            assert "cannot check permissions" in client.receive().error.message
        with pytest.raises(Refused, match="is in repair"):
            client.get(b"key/001", stale=True)
    assert alarms(node) and "repair.recent" in numbers(node)


def leave_a_dead_successor(cluster):
    node = stop_a_follower(cluster)
    lose_log(node)
    (node.data / "repair").mkdir()  # the stand-in cannot write this file
    assert "Cannot repair" in node.fails_to_start()[1]
    (node.data / "repair").rmdir()
    assert [each.name for each in cluster.members().members if each.promoting] == [node.name]
    return node


def test_a_dead_successor_blocks_neither_changes_nor_repairs_and_may_return(make_cluster):
    cluster = make_cluster(5)
    dead = leave_a_dead_successor(cluster)
    node = stop_a_follower(cluster)
    lose_log(node)
    node.launch()
    wait_until_repaired(node)
    newcomer = cluster.make_node()
    newcomer.start()
    cluster.add(newcomer)
    dead.launch()
    wait_until_repaired(dead)
    assert list(cluster.member_roles().values()) == ["voter"] * 6
    assert numbers(dead)["repair.recent"] == 1


def test_a_dead_successor_does_not_lower_the_majority_for_a_repair(make_cluster):
    cluster = make_cluster(4)
    leave_a_dead_successor(cluster)
    node = stop_a_follower(cluster)
    lose_log(node)
    node.start()
    wait_until_blocked(node, "only 2 of 4 voters")


def test_auto_promote_fills_the_place_of_a_dead_successor(make_cluster):
    cluster = make_cluster(3, ["[Raft]", "AutoPromote=3", "AutoPromoteAfterSec=8s"])
    leave_a_dead_successor(cluster)
    spare = cluster.make_node()
    spare.start()
    cluster.change("add_nonvoter", name=spare.name, peer_address=spare.peer_address)
    wait_until("the spare votes", lambda: cluster.member_roles()[spare.name] == "voter")
    wait_until("the other is demoted", lambda: not any(each.promoting for each in cluster.members().members))


def test_a_member_of_a_cluster_that_was_recovered_without_it_changes_nothing(make_cluster):
    cluster = fill(make_cluster())
    survivor, _, node = cluster.nodes
    for each in cluster.nodes:
        each.stop()
    damage_log(node)
    files = files_of(node.data)
    raftkvd(survivor, "--recover", "--yes")
    survivor.start()
    node.start()
    cluster.change("add_nonvoter", through=survivor, name=node.name, peer_address=node.peer_address)
    wait_until_blocked(node, "belongs to another cluster")
    assert files_of(node.data) == files


def test_a_removed_member_stays_removed(make_cluster):
    cluster = make_cluster(3, ["AllowJoin=voter"])
    node = stop_a_follower(cluster)
    lose_log(node)
    cluster.change("remove_server", name=node.name)
    configure(node, f"Join={cluster.leader().peer_address}")
    node.start()
    wait_until_blocked(node, "again with an empty data directory")
    assert len(cluster.member_roles()) == 2 and not (node.data / "damaged").exists()
    node.stop()
    node.wipe()
    node.start()
    wait_until("the advice has worked", lambda: cluster.member_roles().get(node.name) == "voter")


def test_a_disk_that_keeps_failing_ends_in_an_alarm(make_cluster):
    cluster = make_cluster()
    node = stop_a_follower(cluster)
    others = cluster.running()
    for times in 1, 2, 3:
        lose_keys(node)
        node.launch()
        wait_until_repaired(node, times)
        node.stop()
    lose_keys(node)
    node.start()
    wait_until_blocked(node, "repaired 3 times in a row")
    for other in others:
        wait_until_shown(other, "repaired 3 times in a row")
    node.stop()
    cluster.change("remove_server", name=node.name)
    node.wipe()
    node.bootstrap = False
    node.write_configuration()
    node.start()
    cluster.add(node)


def test_lost_disks_are_counted_across_restarts_of_all_members(secured):
    secured.start(3)
    cluster = secured.cluster
    node = stop_a_follower(cluster)
    configure(node, "Repair=empty")
    for times in 1, 2, 3:
        node.wipe()
        node.launch()
        wait_until_repaired(node, times)
        assert numbers(node)["repair.recent"] == times
        node.stop()
        for other in cluster.running():
            other.stop()
            other.start()
    node.wipe()
    node.start()
    wait_until_blocked(node, "repaired 3 times in a row")
    with node.client() as client, pytest.raises(Refused, match="is in repair"):
        client.get(b"key")


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def record_unfinished_repair(node):
    record = b"damage=1\ncluster=0\nmember=0\ncount=1\nfinal=0\ntime=1\ncause=test\n"
    (node.data / "repair").write_bytes(record + b"checksum=%08x\n" % crc32c(record))


def test_interrupted_repairs_continue_one_after_the_other(make_cluster):
    cluster = make_cluster(1, PATIENT)
    leader, nodes = cluster.leader(), [cluster.make_node() for _ in range(2)]
    for node in nodes:
        node.start()
        cluster.change("add_nonvoter", name=node.name, peer_address=node.peer_address)
        wait_until("it has data", lambda: node.status().applied_index)
        node.stop()
        shutil.rmtree(node.data / "state")
        (node.data / "state").mkdir()
        record_unfinished_repair(node)
    pairs = ((b"large/%d" % number, random_value(MIB)) for number in range(30))
    cluster.put_each(leader, pairs)
    leader.stop()
    before = len(leader.said())
    for node in *nodes, leader:
        node.start()
    for node in nodes:
        wait_until_repaired(node)
    steps = re.findall(r"(Sending|Finished sending) the state at", leader.said()[before:])
    assert steps[:3] == ["Sending", "Finished sending", "Sending"]


@needs_mounts
def test_an_unfinished_repair_keeps_the_damaged_files_while_there_is_no_leader(make_cluster):
    cluster = fill(make_cluster())
    *others, node = cluster.nodes
    for each in cluster.nodes:
        each.stop()
    record_unfinished_repair(node)
    image = node.data.rename(cluster.directory / "image")
    with own_disk(node) as disk:
        shutil.copytree(image, disk.path, dirs_exist_ok=True)
        (disk.path / "damaged").mkdir()
        disk.fill(leave=16 * MIB)
        node.start()
        wait_until_blocked(node, "Waiting for disk space")
        node.stop()
        assert (disk.path / "damaged").exists()
        for each in *others, node:
            each.start()
        says(node, "damaged to free disk space")


def test_what_is_not_only_damage_prevents_the_start(make_cluster):
    cluster = fill(make_cluster())
    _, other, node = cluster.nodes
    for each in other, node:
        each.stop()
    lose_keys(node)
    image = shutil.copytree(node.data, cluster.directory / "image")

    def assert_refused(*wrapper):
        assert node.fails_to_start(wrapper)[0] == 1 and "needs a repair" not in node.said()
        node.wipe()
        shutil.copytree(image, node.data)

    (node.data / "log/floor").chmod(0)
    assert_refused(*(["setpriv", "--bounding-set=-all"] if node.data.owner() == "root" else []))
    lose_log(node)
    newer = b"format=99\ndirectory=state-1\n"
    (node.data / "state/current").write_bytes(newer + b"checksum=%08x\n" % crc32c(newer))
    assert_refused()
    shutil.copytree(other.data / "log", node.data / "log", dirs_exist_ok=True)
    assert_refused()
    lose_log(node)
    shutil.copy(other.data / "identity", node.data)
    assert_refused()
    configure(node, "Repair=no")
    assert_refused()


@pytest.mark.parametrize("setting", ["Repair=yes", "Repair=empty"])
def test_the_only_member_does_not_start(make_cluster, setting):
    [node] = fill(make_cluster(1, [setting])).nodes
    node.stop()
    lose_keys(node)
    status, said = node.fails_to_start()
    assert status == 1 and "--salvage" in said


@needs_preload
def test_a_member_can_be_stopped_while_it_closes_its_files_for_a_repair(make_cluster):
    cluster = fill(make_cluster())
    node = cluster.followers()[-1]
    restart_with_fault(cluster, node, "STOP_AT_FLOOR").touch()
    lose_keys(node)
    node.wait_for_clean_exit()
    assert "again for the repair" in node.said()
    node.start()
    wait_until_repaired(node)
