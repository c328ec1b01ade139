"""Chooses the file system for the directories of a test."""

import os
import re

MEMORY = "/dev/shm"
MEMORY_NEEDED = 4 << 30  # a container has only 64 MiB there
# The tests in these folders are not about disks, and take less CPU time without one.
WITHOUT_DISK = r"\bcluster/(cli|interfaces|outages|python|security|setup)/"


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
