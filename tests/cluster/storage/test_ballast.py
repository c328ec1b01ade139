"""The ballast at a quota and on other file systems (other_file_system.c), and where it cannot help."""

import os
import re
import subprocess

import pytest

from documents import section
from lib.faults import needs_preload
from lib.scraping import metrics_of
from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import BUILD, wait_until

pytestmark = needs_mounts


def imitating(kind, node):
    library = BUILD / "tests/lib/programs/other-file-system.so"
    return {"LD_PRELOAD": library, "FILE_SYSTEM": kind, "FILE_SYSTEM_AT": node.data}


def reported_ballast(node):
    return metrics_of(node)["disk_ballast_bytes"]


def wait_for_ballast(node):
    wait_until("space is set aside", lambda: reported_ballast(node) == 32 * MIB)


@needs_preload
@pytest.mark.parametrize("kind", ["quota", "f2fs"])
def test_a_node_without_space_starts_and_deletes(make_node, kind):
    node = make_node(bootstrap=True, settings=["ReserveBytes=32M"])
    with own_disk(node) as disk:
        node.start(**imitating(kind, node))
        with node.client() as client:
            for number in range(3):
                client.put(b"%d" % number, b"value")
        wait_for_ballast(node)
        for number, end in enumerate([node.stop, node.kill, node.stop]):
            disk.fill(leave=0)
            end()
            disk.fill(leave=0)
            node.start(**imitating(kind, node))
            disk.fill(leave=0)
            with node.client() as client:
                assert client.delete(b"%d" % number).existed
        assert "inodes" not in node.said()
        node.stop()

        disk.take_ballast()
        node.launch(**imitating(kind, node))
        assert node.wait_for_exit() == 1
        assert ("quota exceeded" if kind == "quota" else "No space left") in node.said().splitlines()[-1]


@needs_preload
def test_a_ballast_that_holds_no_space_is_not_reported(make_node):
    node = make_node(bootstrap=True)
    with own_disk(node) as disk:
        node.start(**imitating("zfs", node))
        ballast = disk.path / "ballast"
        wait_until("it has tried", lambda: "Cannot reserve space" in node.said() or reported_ballast(node))
        assert reported_ballast(node) == ballast.stat().st_size == 0
        node.stop()


def test_the_recipe_for_ext4_keeps_the_ballast_from_roots_reserve(make_node):
    def shell(script):
        return subprocess.run([*disk.inside, "sh", "-c", script, node.data], capture_output=True, text=True)

    def fill_as_root():
        for size in "1M", "4K", "4K":
            shell(f'dd if=/dev/zero bs={size} >> "$0/filler"; sync -f "$0"')

    advice = section(
        "docs/guide/disk-space.md#full-disks-and-the-quota", "## When other programs fill the disk"
    )
    [recipe] = re.findall("`(tune2fs .*?)`", advice)
    node = make_node(bootstrap=True, settings=["ReserveBytes=32M"])
    with own_disk(node) as disk:
        # As on a large disk, root's reserve is larger than the ballast.
        make = "truncate -s 250M image && mkfs.ext4 -q -b 4096 -m 25 image"
        if shell(f'cd "$0" && {make} && mount -o loop image "$0"').returncode:
            pytest.skip("needs ext4 and a loop device")
        os.chown(disk.path, 65534, 65534)
        node.start()
        wait_for_ballast(node)
        node.stop()
        fill_as_root()
        assert "No space left" in node.fails_to_start()[1]

        recipe = recipe.replace("DEVICE", "image")
        result = shell(f'umount "$0" && cd "$0" && {recipe} && mount -o loop image "$0"')
        assert result.returncode == 0, result.stderr
        disk.empty()
        node.start()
        with node.client() as client:
            client.put(b"key", b"value")
        wait_for_ballast(node)
        node.stop()
        fill_as_root()
        node.start()
        with node.client() as client:
            assert client.delete(b"key").existed
        node.kill()
