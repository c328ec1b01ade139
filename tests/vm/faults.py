"""Faults of a running machine's disk. After it is created, each fault starts at some later write, and lasts
until end()."""

import math


class WriteErrors:
    """After `passing` writes and flushes, the disk answers the next `failing` ones with EIO."""

    def __init__(self, volume, passing, failing=math.inf):
        self.disk, self.passing, self.failing, self.seen = volume.disk, passing, failing, 0
        self.disk.fails = self._fails

    def __str__(self):
        return f"EIO for {self.failing} requests after {self.passing}"

    def _fails(self, event):
        self.seen += 1
        return 0 < self.seen - self.passing <= self.failing

    def has_struck(self):
        return self.seen > self.passing

    def end(self):
        self.disk.fails = None


class DataErrors:
    """Only the writes that contain these bytes end with EIO, so the file system's journal is not hit."""

    def __init__(self, volume, data):
        self.disk, self.data, self.failed = volume.disk, data, 0
        self.disk.fails = self._fails

    def __str__(self):
        return "EIO for writes of certain data"

    def _fails(self, event):
        fails = self.data in getattr(event, "data", b"")
        self.failed += fails
        return fails

    def has_struck(self):
        return self.failed > 0

    def end(self):
        self.disk.fails = None


class FullPool:
    """A thin volume gets `passing` more blocks from its pool. Then each write that needs a new one fails."""

    def __init__(self, volume, passing):
        self.volume, self.passing = volume, passing
        volume.fill_pool(passing)

    def __str__(self):
        return f"a full pool after {self.passing} blocks"

    def has_struck(self):
        return self.volume.pool_has_run_out()

    def end(self):
        self.volume.extend_pool()
