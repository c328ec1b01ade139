"""The driver of the asyncio client: the event loop watches the library's descriptor."""

import asyncio
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress

from ._driver import Driver, Handle, T

SLICE_SECONDS = 0.001  # how long a task may take queued results before other tasks get to run


class LoopDriver(Driver):
    loop: asyncio.AbstractEventLoop | None = None  # from the first use
    slice_end = 0.0

    def check(self) -> None:
        super().check()
        loop = asyncio.get_running_loop()
        if self.loop is None:
            self.loop = loop
            loop.add_reader(self.descriptor, self.on_readable)
        elif loop is not self.loop:
            raise RuntimeError("An AsyncClient can only be used in the event loop that used it first.")

    def on_readable(self) -> None:
        """Processes the client's events. If a signal handler raises inside a callback, ctypes only reports
        the exception, so it is raised again here. The callback has then missed an answer, and the client
        cannot continue."""
        if self.is_inherited():
            return
        if threading.current_thread() is not threading.main_thread():
            return self.process()
        missed: list[BaseException] = []
        hook = sys.unraisablehook

        def note(report: "sys.UnraisableHookArgs") -> None:
            if report.exc_value and "ctypes callback" in (report.err_msg or ""):
                missed.append(report.exc_value)
            else:
                hook(report)

        try:
            sys.unraisablehook = note
            self.process()
        finally:
            sys.unraisablehook = hook
        if missed:
            self.shut_down()
            raise missed[0]

    def post(self, job: Callable[[], object]) -> None:
        """Schedules `job` in the event loop. The job never runs at once, because a finalizer may post it from
        within a callback."""
        if self.loop is None or self.is_inherited():
            return
        is_in_loop = asyncio._get_running_loop() is self.loop
        with suppress(RuntimeError):  # the loop is closed
            (self.loop.call_soon if is_in_loop else self.loop.call_soon_threadsafe)(self.run, job)

    def run(self, job: Callable[[], object]) -> None:
        if not self.closed and not self.is_inherited():
            job()

    def query(self, function: Callable[[], T]) -> T:
        self.check()
        return function()

    async def share_loop(self) -> None:
        if time.monotonic() >= self.slice_end:
            await asyncio.sleep(0)
            self.slice_end = time.monotonic() + SLICE_SECONDS

    async def wait(self, handle: Handle, condition: Callable[[], object], timeout: float | None) -> None:
        woken = asyncio.Event()
        handle.waiters.append(woken.set)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    while not condition() and not handle.error:
                        woken.clear()
                        await woken.wait()
        finally:
            handle.waiters.remove(woken.set)

    def shut_down(self) -> None:
        if self.closed or self.is_inherited():
            return
        if self.loop and self.loop.is_closed():
            self.handles.clear()  # no task is left to notify, and the library frees its objects
        elif self.loop:
            self.loop.remove_reader(self.descriptor)
        super().shut_down()

    def close(self) -> None:
        if self.loop and self.loop.is_running():
            self.post(self.shut_down)
        else:
            self.shut_down()
