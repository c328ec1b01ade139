"""Stopped clusters, unfinished repairs and archives of releases still work."""

import os

import pytest

from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, run
from lib.ctl import ctl
from lib.damage import FINISHED
from lib.recordings import FOR_EACH_RELEASE, releases_with
from lib.recordings.nodes import REPAIRED, REPAIRS, archive_a_change, etcd_members
from lib.releases import COMPATIBLE, LATEST
from lib.secured import says
from lib.waiting import PATIENT
from lib.writers import Writers, assert_nothing_is_lost


def each_recording(kind):
    return pytest.mark.parametrize("release", releases_with(kind))


@pytest.mark.parametrize("kind", FOR_EACH_RELEASE)
def test_the_latest_release_is_recorded(kind):
    assert LATEST in releases_with(kind)


@each_recording("cluster")
def test_a_cluster_that_was_killed_under_load_loses_nothing(unpack_recording, make_cluster, release):
    recording = unpack_recording("cluster", release)
    cluster = recording.cluster(make_cluster(0), 3)
    longest, *others = cluster.nodes
    for node in others:
        node.start()
    cluster.put(cluster.leader(), b"upgraded", b"")
    longest.start()
    writers = Writers([], count=0, writes=0)
    writers.acknowledged, writers.unknown = recording.facts["acknowledged"], recording.facts["unknown"]
    assert len(writers.acknowledged) >= 400
    assert_nothing_is_lost(cluster, writers)
    assert b"uncommitted" not in longest.contents()
    cluster.wait_until_all_have_met()
    assert ctl(longest, "verify").returncode == 0


@each_recording("cluster")
def test_an_upgrade_restarts_only_a_node_that_would_keep_its_links(unpack_recording, make_cluster, release):
    node = unpack_recording("cluster", release).cluster(make_cluster(0), 3).nodes[0]
    with open(node.data / "lock"):  # makes this process pass for the running node
        result = run(*node.command(), "--check-restart", variables={"MAINPID": str(os.getpid())})
    if release in COMPATIBLE:
        assert result.returncode == 0, result.stderr
    else:
        assert result.returncode == 78 and "upgrade all members to 0.13.0 first" in result.stderr


@pytest.mark.parametrize("case", REPAIRS)
@each_recording("repair")
def test_a_repair_that_a_release_has_begun_is_finished(unpack_recording, make_cluster, release, case):
    cluster = unpack_recording("repair", release).cluster(make_cluster(0, PATIENT), 2, case)
    leader, damaged = cluster.nodes
    leader.start()
    damaged.launch()
    says(damaged, FINISHED)
    assert damaged.contents() == leader.contents()
    assert {key: value for key, (value, _) in damaged.contents().items()} == REPAIRED


@each_recording("archive")
def test_an_archive_is_continued_and_restores_every_point(unpack_recording, make_cluster, release):
    recording = unpack_recording("archive", release)
    (node,) = recording.cluster(make_cluster(0, PATIENT), 1).nodes
    clock = recording.clock()
    node.launch(clock.wrapper)
    node.wait_until_it_answers()
    with Archiver(recording.directory, f"--endpoints={node.client_address}") as archiver:
        ahead = int(clock.file.read_text())
        points = recording.facts["points"] | archive_a_change(
            archiver, node, b"new", ahead, wrapper=clock.wrapper
        )
    assert len(archiver.files("base")) == 1 and not archiver.files("gap")
    run(RAFTKVCTL, "check", archiver.place, check=True)
    for point, value in points.items():
        node.stop()
        node.wipe()
        run(*node.command(), f"--restore={archiver.place}", f"--until={point}", check=True)
        node.start()
        with node.client() as client:
            assert client.get(b"key") == value, point


@each_recording("etcd")
def test_members_of_raftkv_etcd_keep_their_ids_and_keys(unpack_recording, make_cluster, release):
    recording, cluster = unpack_recording("etcd", release), make_cluster(0)
    cluster.nodes += etcd_members(recording, recording.directory)
    cluster.start_all()
    assert [member.status().id for member in cluster.nodes] == recording.facts["ids"]
    assert all(member.contents() == recording.facts["contents"] for member in cluster.nodes)
    cluster.assert_serves()
