"""Gives a client a separate driver in each process, so that it works after a fork.

A driver is created on first use. A server that only creates a client before it forks therefore has no thread
and no connection at that time. A child keeps the drivers of its parent, but never runs or frees them.
"""

import threading
from typing import Generic, TypeVar

from ._driver import Driver, Process, this_process
from ._errors import Closed
from ._settings import Settings

D = TypeVar("D", bound=Driver, covariant=True)

CREATION_SECONDS = 1


class Drivers(Generic[D]):
    def __init__(self, kind: type[D], settings: Settings) -> None:
        self.kind = kind
        self.settings: Settings | None = settings  # None: the client is closed
        self.drivers: dict[Process, D] = {}
        self.mutexes: dict[Process, threading.Lock] = {}

    def current(self) -> D:
        process = this_process()
        if driver := self.drivers.get(process):
            return driver
        # The mutex only avoids creating a driver twice. The wait is limited, because a finalizer or signal
        # handler may get here while its own thread holds the mutex.
        mutex = self.mutexes.setdefault(process, threading.Lock())
        has_mutex = mutex.acquire(timeout=CREATION_SECONDS)
        try:
            return self.drivers.get(process) or self.create(process)
        finally:
            if has_mutex:
                mutex.release()

    def create(self, process: Process) -> D:
        if not (settings := self.settings):
            raise Closed("The client is closed.")
        driver = self.kind(settings)
        if self.drivers.setdefault(process, driver) is not driver or not self.settings:
            driver.close()
        return self.drivers[process]

    def retire(self) -> D | None:
        """Prevents further drivers. Returns the driver of this process, which the caller must close."""
        self.settings = None
        return self.drivers.get(this_process())

    def finalize(self) -> None:
        """Closes a client that has become garbage, or whose program exits."""
        driver = self.retire()
        if driver and not any(handle.must_outlast_program() for handle in list(driver.handles)):
            driver.close()
