"""Data directories on small file systems in memory, which need root and mount namespaces."""

import os
import subprocess
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path

import pytest

from lib.rights import refusal_of
from lib.values import MIB
from lib.waiting import wait_until

DISK = 320 * MIB
MOUNT = 'mount -t tmpfs -o size=%d,nr_inodes=4096,mode=0700 tmpfs "$0" && exec "$@"'
MOUNT_XFS = 'truncate -s %d "$0.xfs" && mkfs.xfs -q "$0.xfs" && mount -o loop "$0.xfs" "$0" && exec "$@"'


def own_mounts(directory, size=DISK, mount=MOUNT):
    """Returns a command prefix that runs a command with a private file system mounted on `directory`."""
    return ["unshare", "--mount", "--propagation", "private", "sh", "-c", mount % size, directory]


_REFUSAL = refusal_of(*own_mounts("/mnt"))
needs_mounts = pytest.mark.skipif(bool(_REFUSAL), reason=f"needs to mount a file system: {_REFUSAL}")


class Disk:
    """The disk below a directory, seen through a process that has it mounted."""

    def __init__(self, process, directory):
        self.path = Path(f"/proc/{process.pid}/root{directory}")
        self.filler = self.path / "filler"
        # A command prefix that enters the mount namespace.
        self.inside = ["nsenter", f"--mount=/proc/{process.pid}/ns/mnt"]

    def fill(self, leave):
        """Fills the disk until only `leave` bytes are free."""
        with self.filler.open("ab", buffering=0) as file:
            if (missing := leave - self.free()) > 0:
                file.truncate(max(0, file.tell() - missing))
            while (free := self.free()) > leave:
                try:
                    file.write(bytes(min(MIB, free - leave)))
                except OSError:
                    break

    def use_up_inodes(self):
        with suppress(OSError):
            for number in count():
                (self.path / f"filler-{number}").touch()

    def wait_for_ballast(self):
        """A node builds its ballast shortly after its start, and only if the disk has free space."""
        file = self.path / "raftkv/ballast" if (self.path / "raftkv").exists() else self.path / "ballast"
        wait_until("the node has its ballast", lambda: file.stat().st_size >= 32 * MIB)

    def take_ballast(self):
        """Deletes the node's ballast file, and fills the disk, including that space."""
        (self.path / "ballast").unlink()
        self.fill(leave=0)

    def free(self):
        status = os.statvfs(self.path)
        return status.f_bavail * status.f_frsize

    def empty(self):
        for filler in list(self.path.glob("filler*")):
            filler.unlink()


@contextmanager
def own_disk(node, size=DISK, mount=MOUNT):
    """Gives the node a file system that outlives its restarts."""
    node.data.mkdir(mode=0o700, exist_ok=True)
    command = [*own_mounts(node.data, size, mount), "sh", "-c", "echo; exec cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        launch, disk = node.launch, Disk(holder, node.data)
        node.launch = lambda wrapper=(), **variables: launch([*disk.inside, *wrapper], **variables)
        yield disk
