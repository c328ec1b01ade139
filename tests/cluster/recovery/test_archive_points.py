"""Which points an archive can restore: recent ones, in a copy, and around gaps and damage."""

import json
import os
import re
import shutil
import subprocess
import time

import pytest

from advice import check_advice
from documents import blocks, section
from lib.archiver import Archiver, end_of
from lib.cluster import RAFTKVCTL, run
from lib.ctl import ctl
from lib.damage import flip
from lib.documented import raftkvd
from lib.scraping import metrics_of
from lib.waiting import LIMIT, wait_until
from lib.writers import Writers


def check(place):
    """Returns the result, and the first and last revision of each span."""
    result = run(RAFTKVCTL, "--output=json", "check", place)
    spans = json.loads(result.stdout)["spans"]
    return result, [(span["first_revision"], span["last_revision"]) for span in spans]


def restored_revision(node, place, *until):
    said = raftkvd(node, f"--restore={place}", *(f"--until={point}" for point in until))
    node.wipe()
    return int(re.search(r"of revision (\d+)", said)[1])


def assert_refused(node, place, point, cause, nearest):
    """Checks that the point is refused, and that the nearest revisions and times that the error suggests can
    be restored."""
    said = raftkvd(node, f"--restore={place}", *([f"--until={point}"] if point else []), status=1)
    assert f"cannot be restored: {cause}." in said and not node.data.exists()
    named = re.findall(r"revision (\d+)(?: \((.*?)\))?", said.partition("The nearest")[2])
    assert [int(revision) for revision, _ in named] == nearest, said
    for revision, moment in named:
        assert restored_revision(node, place, revision) == int(revision)
        assert not moment or restored_revision(node, place, moment) > 0


def test_points_in_a_gap_or_behind_a_fault_are_refused_with_the_nearest(make_cluster, make_node, directory):
    cluster, copy = make_cluster(1), make_node("copy")
    node = cluster.nodes[0]

    def put():
        return cluster.put(node, b"key", b"value").revision

    with Archiver(directory, f"--endpoints={node.client_address}") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revisions = []
        for _ in range(3):
            revisions.append(put())
            archiver.wait_until_it_has(revisions[-1])
        archiver.stop()
        missed, missed_time = put(), int(time.time()) + 1
        wait_until("the next second begins", lambda: time.time() > missed_time)
        assert ctl(node, "compact", str(put())).returncode == 0
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        last = put()
        archiver.wait_until_it_has_time(int(time.time()) + 1)
        archiver.stop()
    place, (one, two, three) = archiver.place, revisions
    old_base, new_base = archiver.files("base")
    first, resumed = end_of(old_base)[1], end_of(new_base)[1]

    result, spans = check(place)
    assert result.returncode == 0 and spans == [(first, three), (resumed, last)]
    table = run(RAFTKVCTL, "check", place).stdout.splitlines()
    assert len(table) == 3 and "history has only the changes after" in table[1]
    assert_refused(copy, place, missed, "it is in a gap", [three, resumed])
    assert_refused(copy, place, f"@{missed_time}", "it is in a gap", [three, resumed])
    assert_refused(copy, place, first - 1, "the archive begins after it", [first])
    assert_refused(copy, place, last + 1, "the archive ends before it", [last])

    middle, *combined = sorted(archiver.files_with(two), key=lambda file: file.stat().st_size)
    for file in combined:
        file.unlink()
    for harm, complaint in (lambda: flip(middle, 60), middle.name), (middle.unlink, "are missing"):
        harm()
        assert_refused(copy, place, three, "a file is missing or damaged", [one, resumed])
        result, spans = check(place)
        assert result.returncode != 0 and complaint in result.stderr
        assert spans == [(first, one), (resumed, last)]
    assert restored_revision(copy, place) == last
    flip(new_base, new_base.stat().st_size // 2)
    assert_refused(copy, place, None, "a file is missing or damaged", [one])


def run_from_guide(program, directory):
    """Runs a command of the guide that works on the copy, which is raftkv.archive in the directory."""
    listed = blocks(section("docs/guide/backups.md#continuous-archive", "## Archive on another machine"))
    [command] = [block for block in listed if block.startswith(program)]
    command = command.replace("/var/backups/raftkv/db-1.", "").replace("vault.example.org:", "")
    return subprocess.run(command, shell=True, cwd=directory, timeout=LIMIT).returncode


def age(files, days):
    for file in files:
        os.utime(file, (time.time() - days * 86400,) * 2)


def test_a_copy_is_valid_while_the_archiver_runs_and_outlives_the_archive(make_cluster, make_node, directory):
    cluster, copy, vault = make_cluster(1), make_node("copy"), directory / "raftkv.archive"
    node = cluster.nodes[0]
    with Archiver(directory, f"--endpoints={node.client_address}", "--base-interval=1s") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        writers = Writers(cluster.nodes, count=1, writes=10**6).start()
        try:
            for turn in range(6):
                archived = node.status().applied_index
                archiver.wait_until_it_has(archived)
                if turn == 3:
                    shutil.rmtree(vault)
                assert run_from_guide("rsync", directory) == 0
                result, spans = check(vault)
                assert result.returncode == 0 and len(spans) == 1 and spans[0][1] >= archived, result.stderr
                check_advice("raftkvctl check", result.stderr)
            wait_until("there is a second base", lambda: len(archiver.files("base")) > 1)
            assert run_from_guide("rsync", directory) == 0
        finally:
            writers.stop()
    first_base, copied = vault / archiver.files("base")[0].name, set(vault.iterdir())
    for file in archiver.place.iterdir():
        file.unlink()
    assert run_from_guide("rsync", directory) == 0
    age(copied, 40)
    run_from_guide("find", directory)
    assert set(vault.iterdir()) == copied
    age(copied - {first_base}, 1)
    assert run_from_guide("find", directory) == 0 and set(vault.iterdir()) == copied - {first_base}
    result, spans = check(vault)
    assert result.returncode == 0, result.stderr
    assert restored_revision(copy, vault) == spans[0][1]
    raftkvd(copy, f"--restore={vault}")
    copy.start()
    expected = {key: item for key, item in node.contents().items() if item[1] <= spans[0][1]}
    assert copy.contents() == expected and expected


@pytest.mark.parametrize(
    "idle", [4, pytest.param(130, marks=pytest.mark.long)]
)
def test_the_archive_is_at_most_two_seconds_behind(make_cluster, make_node, directory, idle):
    """A loaded machine can delay any file, so each measurement is repeated until it is in time."""
    cluster, copy = make_cluster(1), make_node("copy")
    node = cluster.nodes[0]

    def stays_current():
        nonlocal current_since
        lag = int(time.time()) - archiver.last_time()
        if lag > 2 or metrics_of(node)["archive_lag_seconds"] > 3:
            current_since = time.time()
        return time.time() > current_since + 4

    def has_a_recent_time():
        result = ctl(node, "diff", "key", f"--source={archiver.place}", "--from=2 s ago")
        return result.returncode == 0

    def archives_a_write_in_time():
        revision, written = cluster.put(node, b"key", b"new").revision, time.time()
        archiver.wait_until_it_has(revision)
        return time.time() < written + 2

    with Archiver(directory, f"--endpoints={node.client_address}") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revision = cluster.put(node, b"key", b"old").revision
        archiver.wait_until_it_has(revision)
        assert ctl(node, "compact", str(revision)).returncode == 0  # as the node does after a long idle time
        current_since = time.time() + idle
        wait_until("the cluster has been idle", lambda: time.time() > current_since, limit=idle + LIMIT)
        wait_until("the archive stays current", stays_current)
        wait_until("a recent time can be read", has_a_recent_time)
        assert restored_revision(copy, archiver.place, "5 s ago") == revision
        wait_until("a write is archived in time", archives_a_write_in_time)
    assert not archiver.files("gap")
