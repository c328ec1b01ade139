"""A full btrfs, which frees an extent only as a whole."""

import os
import subprocess

import pytest

from lib.small_disks import needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import wait_until


@needs_mounts
@pytest.mark.parametrize("inherited", [False, True])
def test_the_ballast_lets_deletes_through(make_node, inherited):
    node = make_node(bootstrap=True)
    with own_disk(node) as disk:
        script = 'cd "$0" && truncate -s 310M image && mkfs.btrfs -q image && mount -o loop image "$0"'
        if subprocess.run([*disk.inside, "sh", "-c", script, node.data], capture_output=True).returncode:
            pytest.skip("needs btrfs and a loop device")
        disk.path.chmod(0o700)
        ballast = disk.path / "ballast"
        if inherited:
            node.start()
            node.stop()
            with ballast.open("wb") as file:
                os.posix_fallocate(file.fileno(), 0, 31 * MIB)
        node.start()
        wait_until("space is set aside", lambda: ballast.exists() and ballast.stat().st_size == 32 * MIB)
        with node.client() as client:
            for number in range(100):
                client.put(b"%d" % number, b"value")
            for size in "1M", "4K", "4K":
                script = f'dd if=/dev/zero bs={size} >> "$0"; sync -f "$0"'
                subprocess.run(["sh", "-c", script, disk.filler], capture_output=True)
            for number in range(100):
                assert client.delete(b"%d" % number).existed
        assert ballast.stat().st_size > 16 * MIB
        node.kill()
