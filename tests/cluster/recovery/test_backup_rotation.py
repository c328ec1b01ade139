"""backup --keep, run with the command line of raftkv-backup@.service."""

import fcntl
import json
import os
import re
import shutil
import time

import pytest

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, run
from lib.scraping import metrics_of
from lib.secured import ask
from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import wait_until

UNIT = (REPOSITORY / "systemd/raftkv-backup@.service.in").read_text()


def run_unit(node, directory, keep, *options, wrapper=(), **keywords):
    command = re.search(r"^ExecStart=(.*)", UNIT, re.MULTILINE)[1].split()
    for old, new in {
        "@BINDIR@": RAFTKVCTL.parent,
        "=system": f"={node.bus.address}",
        "%i": node.name,
        "${KEEP}": keep,
        "${DIRECTORY}": directory,
    }.items():
        command = [word.replace(old, str(new)) for word in command]
    return run(*wrapper, *command, *options, **keywords)


def contents(directory):
    return {file.name: file.read_bytes() for file in directory.iterdir()}


def test_the_newest_backups_are_kept_with_tls_and_roles(secured, directory):
    secured.start(1)
    node, place, revisions = secured.cluster.nodes[0], directory / "backups", []
    for command in "user set alice all", "user token alice", "role set all administer":
        assert ask(node, secured.user, *command.split()).returncode == 0
    started = int(time.time())
    for _ in range(4):
        secured.cluster.put(node, b"key", b"value")
        revisions.append(json.loads(run_unit(node, place, 2, "-o", "json").stdout)["index"])
    kept = [json.loads(run(RAFTKVCTL, "-ojson", "check", file).stdout) for file in sorted(place.iterdir())]
    assert [backup["index"] for backup in kept] == revisions[2:]
    assert place.stat().st_mode & 0o077 == 0
    metrics = metrics_of(node)
    assert (metrics["last_backup_revision"], metrics["last_backup_bytes"]) == (revisions[3], kept[1]["size"])
    assert started <= metrics["last_backup_timestamp_seconds"] <= time.time()


def test_only_leftovers_and_backups_of_this_cluster_are_removed(make_cluster, directory):
    node = make_cluster(1).nodes[0]
    others = {"notes", "manual.backup", "20200101T000000.000Z-0123456789abcdef.backup"}
    from_a_wrong_clock = f"29990101T000000.000Z-{node.status().cluster_id:016x}.backup"
    for name in *others, from_a_wrong_clock, ".raftkv-incomplete.abcdef":
        (directory / name).touch()
    assert run_unit(node, directory, 1).returncode == 0
    [new] = set(contents(directory)) ^ others
    assert run(RAFTKVCTL, "check", directory / new).returncode == 0


@pytest.mark.parametrize("keep", [3, 5])
def test_the_last_backups_are_kept_after_a_rollback_to_a_disk_image(make_cluster, directory, keep):
    try:
        os.setxattr(directory, "user.test", b"1")
    except OSError:
        pytest.skip("needs a file system with extended attributes")
    cluster, place, files = make_cluster(1), directory / "backups", []
    [node] = cluster.nodes

    def back_up_after(*writes):
        for count in writes:
            for _ in range(count):
                cluster.put(node, b"key", b"value")
            assert run_unit(node, place, keep).returncode == 0
            files.extend(set(place.iterdir()) - set(files))
            assert set(place.iterdir()) == set(files[-keep:])

    node.stop()
    image = shutil.copytree(node.data, directory / "image", ignore=shutil.ignore_patterns("ballast"))
    node.start()
    back_up_after(20, 1, 1)
    node.stop()
    shutil.rmtree(node.data)
    image.rename(node.data)
    node.start()
    back_up_after(1, 40, 1, 1, 1)


def test_a_failed_or_stale_backup_fails_and_changes_nothing(make_cluster, directory):
    cluster = make_cluster(2)
    node, other = cluster.nodes
    for _ in range(2):
        assert run_unit(node, directory, 2).returncode == 0
    before, recorded = contents(directory), metrics_of(node)["last_backup_revision"]
    cluster.put(node, b"key", os.urandom(2000))

    def assert_fails(message, keep, *options, **keywords):
        result = run_unit(node, directory, keep, *options, **keywords)
        assert result.returncode != 0 and message in result.stderr
        assert contents(directory) == before

    assert_fails("--keep must be a positive integer", 0)
    assert_fails("--stale cannot be used with --keep", 1, "--stale")
    assert_fails("File too large", 1, wrapper=["env", "--ignore-signal=XFSZ", "prlimit", "--fsize=1000"])
    lock = os.open(directory, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    assert_fails("Another backup", 1)
    os.close(lock)
    other.kill()
    assert_fails("NoLeader", 1, "--timeout=1")
    assert ask(node, "no", "backup", "--stale", cluster.directory / "stale").returncode == 0
    assert metrics_of(node)["last_backup_revision"] == recorded
    node.kill()
    assert_fails("no node could be reached", 1, "--timeout=1")


@needs_mounts
def test_a_scheduled_backup_leaves_its_node_the_space_that_it_needs(make_cluster, directory):
    cluster = make_cluster(0)
    node = cluster.make_node(bootstrap=True)
    with own_disk(node) as disk:
        node.start()
        with node.client() as client:
            for number in range(4):
                client.put(b"large/%d" % number, os.urandom(MIB))

        def is_measured(free):
            disk.fill(leave=free)  # fill each time, because the node may be building its ballast
            return free - 8 * MIB < node.status().free_bytes <= free

        def back_up(place, leave, *options, keep=7):
            wait_until("the node has measured", lambda: is_measured(leave * MIB))
            return run_unit(node, place, keep, *options, wrapper=disk.inside)

        assert back_up(node.data / "backups", 150).returncode == 0
        before = contents(disk.path / "backups")
        refused = back_up(node.data / "backups", 130)
        assert refused.returncode == 1 and "space that the node needs" in refused.stderr
        assert contents(disk.path / "backups") == before
        assert back_up(directory / "elsewhere", 130).returncode == 0
        assert "--force" in refused.stderr
        assert back_up(node.data / "backups", 130, "--force", keep=1).returncode == 0
        after = contents(disk.path / "backups")
        assert len(after) == 1 and after != before
