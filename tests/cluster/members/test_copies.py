"""Clones of machines and restored images that are started beside the originals."""

import shutil

import pytest

from lib.cluster import RAFTKVD, run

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
