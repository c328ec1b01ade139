"""Each command that takes data from a copy says which cluster the copy is from, and how old it is."""

import json
import re
import time

import pytest

from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, RAFTKVD, run, with_wrong_clock
from lib.ctl import over_tcp
from lib.etcd_command import RAFTKV_ETCD
from lib.machines import form_cluster, stop, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

DAY = 24 * 3600
DATE = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ"
OTHER_CLUSTER = "That is another cluster than this one"


@pytest.fixture
def later(directory):
    """The words before a command that runs nine days from now."""
    return with_wrong_clock(write(directory / "later", 9 * DAY + 3600))


def assert_origin(text, cluster_id, meaning=" at", age="9 days ago"):
    assert re.search(rf"The data is that of cluster {cluster_id}{meaning} {DATE}, {age}\.", text), text
    assert text.count("The data is that of") == 1, text


def id_of(node):
    return f"{node.status().cluster_id:016x}"


def test_diff_revert_and_import_name_a_backup_or_an_archive_and_notice_another_cluster(
    make_cluster, directory, later
):
    original, other = (make_cluster(1).nodes[0] for _ in range(2))
    ctl = over_tcp(original)
    revision = ctl.json("put", "key", "old")["revision"]
    ctl("backup", directory / "backup")
    with Archiver(directory, *ctl.where) as archiver:
        archiver.start()
        archiver.wait_until_it_has(revision)
    ctl("put", "key", "new")
    for source in directory / "backup", archiver.place:
        commands = [["diff", "key", f"--source={source}"], ["import", source, "--dry-run"]]
        commands += [["revert", "key", f"--source={source}", "--dry-run"]]
        for node in original, other:
            for words in commands:
                result = run(*later, RAFTKVCTL, *over_tcp(node).where, *words)
                assert result.returncode in (0, 6) and "cluster" not in result.stdout, result.stderr
                assert_origin(result.stderr, id_of(original))
                assert (f"{OTHER_CLUSTER}, which is {id_of(node)}." in result.stderr) == (node is other)
    with over_tcp(other).asking("key", f"--source={directory}/backup") as question:
        assert_origin(question.summary, id_of(original), age=r"\d+ (s|min) ago")
        assert OTHER_CLUSTER in question.summary


def test_the_restores_name_their_backup(make_cluster, make_node, directory, later):
    [node] = make_cluster(1).nodes
    backup = directory / "backup"
    over_tcp(node)("backup", backup)
    earlier = with_wrong_clock(write(directory / "earlier", -3 * DAY - 3600))
    ahead = "3 days ahead of this machine's clock"
    for name, clock, age in ("late", later, "9 days ago"), ("early", earlier, ahead):
        configuration = make_node(name).configuration
        result = run(*clock, RAFTKVD, f"--config={configuration}", f"--restore={backup}", name)
        assert_origin(result.stderr, id_of(node), age=age)
    result = run(*later, RAFTKV_ETCD, "snapshot", "restore", backup, f"--data-dir={directory}/etcd")
    assert_origin(result.stderr, id_of(node))


def test_a_copy_from_a_node_that_was_cut_off_has_the_age_of_its_last_write(make_cluster, directory, later):
    """The copy itself is new."""
    cluster = make_cluster(2)
    node, other = cluster.nodes
    cluster.put(node, b"key", b"value")
    cluster.wait_until_all_are_equal()
    cluster_id, where = id_of(node), over_tcp(node).where
    other.kill()
    assert run(*later, RAFTKVCTL, *where, "backup", "--stale", directory / "stale").returncode == 0
    node.kill()
    salvage = run(*later, RAFTKVD, f"--salvage={directory}/salvaged", node.data)
    recovery = run(*later, RAFTKVD, f"--config={node.configuration}", "--recover", node.name, input="")
    assert "Nothing was changed" in recovery.stderr
    [target] = make_cluster(1).nodes
    imports = [
        run(*later, RAFTKVCTL, *over_tcp(target).where, "import", "--dry-run", directory / name)
        for name in ("stale", "salvaged")
    ]
    for result in salvage, recovery, *imports:
        assert_origin(result.stderr, cluster_id, ", last written at")


@needs_mounts
def test_recover_counts_the_writes_that_only_the_log_has_and_a_refused_restore_names_its_data(
    network, directory, later
):
    first, second = form_cluster(network, 2)
    first.ok("put", "key", "value")
    first.ok("backup", directory / "backup")
    cluster_id = first.ok("status")["members"][0]["cluster_id"]
    stop(first, second)
    first.launch(first.name)
    refused = first.ctl("init", "--replace", f"--restore={directory}/backup", wrapper=later)
    assert "[data]" in refused.stderr
    assert_origin(refused.stderr, cluster_id)
    with first.terminal("recover") as terminal:
        terminal.wait_for(rf"(?s)cluster {cluster_id}, last written at {DATE}, \d+ (s|min) ago.*Continue")
    assert_origin(first.ctl("recover", "--yes").stderr, cluster_id, ", last written at", r"\d+ (s|min) ago")


def test_a_new_member_reports_the_same_ages_as_the_others(make_cluster, directory):
    cluster = make_cluster(1)
    [first] = cluster.nodes
    assert over_tcp(first).json("status")["last_backup"] == 0
    started = int(time.time())
    cluster.put(first, b"key", b"value")
    over_tcp(first)("backup", directory / "backup")
    taken = over_tcp(first).json("status")["last_backup"]
    assert started <= taken <= time.time()
    new = cluster.make_node()
    new.start()
    wait_until("the history has an age", lambda: first.status().history_milliseconds > 4000)
    cluster.add(new)
    # Members also repeat the time every minute, which is too late.
    wait_until("the new member knows the backup", lambda: new.status().last_backup == taken, limit=30)
    over_bus = run(RAFTKVCTL, f"--bus={new.bus.address}", f"--node={new.name}", "--output=json", "status")
    assert json.loads(over_bus.stdout)["last_backup"] == taken
    cluster.wait_until_all_are_equal()
    age = first.status().history_milliseconds
    assert new.status().history_milliseconds > age - 2000  # recorded times are whole seconds
    assert new.status().last_write >= started
