"""The driver of the blocking client: a thread that renews leases while the program does its own work.

Python runs signal handlers only in the main thread, so Ctrl-C cannot interrupt this thread halfway through a
call of the library. Other threads only append to a queue and wait, which is safe to interrupt and re-enter.
"""

import logging
import operator
import os
import select
import sys
import threading
import time
from collections import deque
from collections.abc import Callable
from functools import partial
from queue import Empty, SimpleQueue
from typing import Generic

from ._driver import Driver, Handle, T, finish
from ._errors import Closed, Error
from ._settings import Settings

CALL: Callable[..., object] = operator.call


class ThreadState(threading.local):
    """Records whether this thread is running the library. The garbage collector can run a finalizer in any
    thread, even in one that other threads are waiting for."""

    runs_library = False


this_thread = ThreadState()
enter_library = partial(setattr, this_thread, "runs_library", True)
leave_library = partial(setattr, this_thread, "runs_library", False)


def check_epoll() -> None:
    if not hasattr(select, "epoll"):
        raise RuntimeError("raftkv needs select.epoll and real threads, so it cannot run on gevent.")


def warn_about_uwsgi() -> None:
    if not getattr(sys.modules.get("uwsgi"), "has_threads", True):
        logging.getLogger("raftkv").warning(
            "raftkv cannot renew locks and registrations between requests. Start uWSGI with --enable-threads."
        )


def check_interpreter() -> None:
    if sys.is_finalizing():
        raise Closed("The interpreter is exiting, and has stopped the client's thread.")


class Pipe:
    """A pipe that is closed only with its last reference, so that no thread can write to a descriptor that
    has been reused."""

    ends: tuple[int, ...] = ()

    def __init__(self) -> None:
        self.reader, self.writer = self.ends = os.pipe2(os.O_CLOEXEC | os.O_NONBLOCK)

    def __del__(self, close: Callable[[int], None] = os.close) -> None:
        for end in self.ends:
            close(end)


class Query(Handle, Generic[T]):
    def __init__(self, driver: Driver, function: Callable[[], T]) -> None:
        super().__init__(driver)
        self.function = function

    def open(self) -> None:
        self.result = self.function()
        self.ready = True
        self.driver.handles.discard(self)
        self.notify()


class ThreadDriver(Driver):
    def __init__(self, settings: Settings) -> None:
        check_interpreter()
        check_epoll()  # gevent may have patched the worker after the fork
        super().__init__(settings)
        self.jobs: deque[Callable[[], object]] = deque()
        self.token: SimpleQueue[None] = SimpleQueue()  # empty while a thread uses the library
        try:
            self.epoll = select.epoll()
            self.epoll.register(self.descriptor, select.EPOLLIN)
            self.mute = partial(self.epoll.modify, self.descriptor, 0)
            self.unmute = partial(self.epoll.modify, self.descriptor, select.EPOLLIN)
            self.return_token = partial(self.token.put, None)
            self.pipe: Pipe | None = Pipe()
            self.thread = threading.Thread(target=self.run, args=[self.pipe], name="raftkv", daemon=True)
            self.thread.start()
        except (OSError, RuntimeError):
            self.shut_down()
            raise

    def may_wait(self) -> bool:
        return not this_thread.runs_library and threading.get_ident() != self.thread.ident

    def check(self) -> None:
        super().check()
        check_interpreter()
        if not self.may_wait():
            raise Error("A finalizer or log handler cannot wait for raftkv in the thread that runs a client.")

    def run(self, pipe: Pipe) -> None:
        enter_library()
        try:
            self.epoll.register(pipe.reader, select.EPOLLIN)
            while not self.closed:
                self.return_token()
                ready = self.epoll.poll(-1, 2)
                self.token.get()
                if (pipe.reader, select.EPOLLIN) in ready:
                    os.read(pipe.reader, select.PIPE_BUF)
                for _ in range(len(self.jobs)):
                    self.jobs.popleft()()
                self.process()
        finally:
            self.pipe = None
            self.epoll.close()
            self.shut_down()

    def lend(self, function: Callable[[], None]) -> None:
        """Calls `function` in the current thread, with exclusive use of the library. Does nothing if the
        driver has handles, or if the library is in use.

        any() stops at the first step that returns true. All steps, including `function`, must be implemented
        in C. Then no signal handler can run between them, where it could raise an exception or wait for
        `self.token`, which this thread holds.
        """
        steps: list[Callable[[], object]] = [self.handles.__len__, enter_library, self.mute, function]
        steps += self.unmute, leave_library
        try:
            # Take the token first. Without the GIL, other threads run between the steps.
            list(map(CALL, [self.token.get_nowait, partial(any, map(CALL, steps)), self.return_token]))
        except Empty:
            pass

    def post(self, job: Callable[[], object]) -> None:
        if (pipe := self.pipe) and not self.is_inherited():
            self.jobs.append(job)
            try:
                os.write(pipe.writer, b".")
            except BlockingIOError:
                pass  # a full pipe wakes the thread too

    def query(self, function: Callable[[], T]) -> T:
        query = Query(self, function)
        finish(query.start())
        return query.result

    async def wait(self, handle: Handle, condition: Callable[[], object], timeout: float | None) -> None:
        end = None if timeout is None else time.monotonic() + timeout
        wakes: SimpleQueue[None] = SimpleQueue()
        wake = partial(wakes.put, None)
        handle.waiters.append(wake)
        try:
            while not condition() and not handle.error:
                wakes.get(True, None if end is None else max(end - time.monotonic(), 0))
        except Empty:
            pass
        finally:
            handle.waiters.remove(wake)

    def close(self) -> None:
        self.closed = True
        self.post(lambda: None)
        if not self.is_inherited() and self.may_wait() and not sys.is_finalizing():
            self.thread.join()
