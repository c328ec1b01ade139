"""Chooses the file system for the directories of a test."""

import os
import re

MEMORY = "/dev/shm"
MEMORY_NEEDED = 4 << 30  # a container has only 64 MiB there
# These tests are not about disks. Without one, they take less CPU time, and a sync that waits behind the
# writes of other tests cannot make a leader step down.
WITHOUT_DISK = r"\bcluster/(cli|docs|interfaces|members|outages|python|security|setup)/"
WITHOUT_DISK += r"|\betcd/test_(?!snapshot)|\bclients/test_(?!figures|go_client)"


def _memory_is_usable():
    if not os.access(MEMORY, os.W_OK | os.X_OK):
        return False
    status = os.statvfs(MEMORY)
    return status.f_bavail * status.f_frsize >= MEMORY_NEEDED and not status.f_flag & os.ST_NOEXEC


def parent_of_test_directories():
    """Tests that match WITHOUT_DISK use /dev/shm, if it has room. The others use /var/tmp, where a sync
    reaches a disk; /tmp may be in memory."""
    in_memory = re.search(WITHOUT_DISK, os.environ.get("PYTEST_CURRENT_TEST", "")) and _memory_is_usable()
    return os.environ.get("TMPDIR", MEMORY if in_memory else "/var/tmp")
