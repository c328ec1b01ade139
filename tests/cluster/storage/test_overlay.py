"""A data directory on overlayfs, whose directories and files have different device numbers."""

import os
import subprocess

import pytest

from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import wait_until

# The node's own disk holds the upper layer, and the overlay then hides it.
MOUNT = """mkdir -m 700 "$0/upper" "$0/work" &&
    mount -t overlay -o "lowerdir=$1,upperdir=$0/upper,workdir=$0/work,xino=off" overlay "$0" """


def wait_for_ballast(path):
    wait_until("space is set aside", lambda: path.exists() and path.stat().st_blocks * 512 >= 32 * MIB)


def make_image(node):
    """Returns a directory that holds the node's data, including a ballast file of the size for a large
    disk."""
    lower = node.data.with_name("lower")
    node.start()
    node.stop()
    (node.data / "ballast").write_bytes(bytes(100 * MIB))  # unpacking an image writes the zeros
    node.data.rename(lower)
    return lower


@needs_mounts
@pytest.mark.parametrize("has_data", [False, True], ids=["empty image", "image with data"])
def test_a_node_on_an_overlay_of_two_file_systems_uses_its_ballast(make_node, has_data):
    node = make_node(bootstrap=True, settings=["ReserveBytes=32M"])
    lower = node.data.with_name("lower")
    lower.mkdir()
    if has_data:  # existing files keep the lower layer's device number when they are written
        node.start()
        wait_for_ballast(node.data / "ballast")
        node.stop()
        node.data.rename(lower)
    with own_disk(node, 160 * MIB) as disk:
        subprocess.run([*disk.inside, "sh", "-c", MOUNT, node.data, lower], check=True)
        ballast = disk.path / "ballast"
        node.start()
        with node.client() as client:
            client.put(b"kept", b"1")
            client.put(b"deleted", b"2")
        wait_for_ballast(ballast)
        assert ballast.stat().st_dev != disk.path.stat().st_dev
        node.stop()
        disk.fill(leave=0)
        node.start()
        with node.client() as client:
            client.delete(b"deleted")
            assert client.get(b"kept") == b"1"
        disk.empty()
        node.stop()


@needs_mounts
@pytest.mark.parametrize("free", [90 * MIB, 100 * MIB + 16384], ids=["does not fit", "just fits"])
def test_the_ballast_of_an_image_is_replaced_by_one_that_leaves_space(make_node, free):
    node = make_node(bootstrap=True, settings=["ReserveBytes=32M"])
    lower = make_image(node)
    with own_disk(node, free) as disk:
        subprocess.run([*disk.inside, "sh", "-c", MOUNT, node.data, lower], check=True)
        node.start()
        wait_until("the writable layer has a ballast", lambda: disk.free() < free - 32 * MIB)
        with node.client() as client:
            client.put(b"deleted", b"1")
        node.stop()
        disk.fill(leave=0)
        node.start()
        with node.client() as client:
            client.delete(b"deleted")
        disk.empty()
        node.stop()


@needs_mounts
def test_a_ballast_that_an_interrupted_start_has_copied_is_replaced_once(make_node):
    node = make_node(bootstrap=True, settings=["ReserveBytes=32M"])
    lower = make_image(node)
    os.utime(lower / "ballast", (1, 1))  # a real image's files are older than the current second
    with own_disk(node, 120 * MIB) as disk:
        subprocess.run([*disk.inside, "sh", "-c", MOUNT, node.data, lower], check=True)
        ballast = disk.path / "ballast"
        ballast.open("ab").close()
        if subprocess.check_output(["stat", "--format=%W", ballast]).strip() == b"0":
            pytest.skip("needs a tmpfs that records creation times")
        node.start()
        wait_for_ballast(ballast)
        with node.client() as client:
            client.put(b"key", b"1")
        node.stop()
        own = ballast.stat().st_ino
        node.start()
        assert ballast.stat().st_ino == own
        node.stop()
