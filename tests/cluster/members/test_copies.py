"""Clones of machines and restored images that are started beside the originals."""

import shutil

import pytest

from lib.cluster import RAFTKVD, run
from lib.waiting import wait_until

EXIT_STATUS_COPY = 4


@pytest.fixture
def images(make_cluster, make_node, directory):
    """A running cluster, and a clone of each node: a copy of its data, at another address."""
    cluster = make_cluster()
    copies = []
    for node in cluster.nodes:
        node.pause()
    for node in cluster.nodes:
        place = directory / f"image-of-{node.name}"
        shutil.copytree(node.data, place / node.name)
        copies.append(make_node(node.name, place))
    for node in cluster.nodes:
        node.resume()
    cluster.assert_serves()
    return cluster, copies


def test_copies_of_all_members_end_and_the_originals_go_on(images):
    cluster, copies = images
    ids = [node.status().id for node in cluster.nodes]
    for copy in copies:
        copy.launch()
    for copy in copies:
        assert copy.wait_for_exit() == EXIT_STATUS_COPY
        assert "this is a copy of its data directory" in copy.said()
        status, said = copy.fails_to_start()
        assert status == EXIT_STATUS_COPY and "is out of date" in said
    cluster.assert_serves()
    cluster.wait_until_all_are_equal()
    assert [node.status().id for node in cluster.nodes] == ids


def test_a_copy_stays_if_it_was_admitted_before_its_original_started(make_cluster, make_node, directory):
    cluster = make_cluster(2)
    other, [original] = cluster.leader(), cluster.followers()
    original.stop()
    # The copy does not vote at first. So there is no leader that could record the copy's address before the
    # original is back.
    wait_until("there is no leader", lambda: not other.status().leader)
    shutil.copytree(original.data, directory / "image" / original.name)
    copy = make_node(original.name, directory / "image")
    runs = (other.data / "runs").read_bytes()
    copy.launch()
    wait_until("the copy is admitted", lambda: (other.data / "runs").read_bytes() != runs)
    original.launch()
    wait_until("one of them exits", lambda: not (original.is_running() and copy.is_running()))
    assert copy.is_running() and original.wait_for_exit() == EXIT_STATUS_COPY
    with copy.client() as client:
        wait_until("the copy serves", lambda: client.put(b"key", b"value"))


def test_an_image_can_be_tested_as_a_cluster_of_its_own(images):
    cluster, (copy, *_) = images
    with cluster.leader().client() as client:
        client.put(b"original", b"only")
    assert run(RAFTKVD, f"--config={copy.configuration}", "--recover", "--yes", copy.name).returncode == 0
    copy.start()
    with copy.client() as client:
        client.put(b"image", b"only")
        assert [member.name for member in client.members().members] == [copy.name]
    cluster.assert_serves()
    assert not cluster.leader().contents(b"image")
