"""A driver owns a struct raftkv_client, and a handle owns one of its calls, locks, mirrors or registrations.

The library is not thread-safe. Handle.open(), free(), end() and all callbacks run in the driver's thread;
other code reaches it with Driver.post() and query().

Each operation is written once, as a coroutine that awaits Driver.wait(). With a LoopDriver, that suspends
the task. With a ThreadDriver, it blocks, so the coroutine finishes in its first step: see finish().
"""

import copy
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from typing import Any, TypeVar

from ._errors import Closed, Compacted, CompareFailed, Error, NoLeader, NoSpace, NotFound, PermissionDenied
from ._library import NO_CALLBACK, check_errno, lib
from ._settings import Settings

T = TypeVar("T")
Process = tuple[int, int]

# Only a node reports these errors, so they show that the address is right.
ANSWERS = (Compacted, CompareFailed, NoLeader, NoSpace, NotFound, PermissionDenied)

forks: list[None] = []
os.register_at_fork(after_in_child=lambda: forks.append(None))


def this_process() -> Process:
    """Identifies this process by its ID and the number of forks. Neither is enough alone: a process can get
    the ID of a dead ancestor, and uWSGI runs no fork hooks."""
    return os.getpid(), len(forks)


class Handle:
    pointer: int | None = None
    ready = False  # it has been answered, acquired or filled
    error: Error | None = None  # why it has ended

    def __init__(self, driver: "Driver") -> None:
        self.driver = driver
        self.waiters: list[Callable[[], object]] = []

    def open(self) -> None:
        """Creates the library's object."""

    def free(self) -> None:
        """Frees the library's object, if there is one."""

    def must_outlast_program(self) -> bool:
        """Whether the client must stay open while the interpreter exits."""
        return False

    def notify(self) -> None:
        for wake in self.waiters[:]:
            wake()

    def set_ready(self) -> None:
        self.ready = True
        self.driver.note_contact()
        self.notify()

    def end(self, error: Error) -> None:
        if isinstance(error, ANSWERS):
            self.driver.note_contact()
        self.free()
        self.error = self.error or error
        self.driver.handles.discard(self)
        self.notify()

    def error_for(self, exception: Exception) -> Error:
        return Error(f"The client has failed in this process: {exception!r}")

    def close(self) -> None:
        """Ends the handle, without waiting. Safe to call from any thread, finalizer or signal handler."""
        self.driver.post(lambda: self.end(Closed("The object was closed.")))

    def check(self) -> None:
        if self.error:
            raise copy.copy(self.error)  # a shared exception would collect every traceback

    def launch(self) -> None:
        # Add the handle before the check. A concurrent shut_down() then either ends the handle or makes the
        # check fail.
        self.driver.handles.add(self)
        try:
            self.driver.check()
        except Exception:
            self.driver.handles.discard(self)
            raise
        self.driver.post(lambda: guarded(type(self).open)(self))

    async def start(self, timeout: float | None = None) -> None:
        """Opens the handle, and waits until it is ready or the time is over."""
        try:
            self.launch()
            await self.driver.wait(self, lambda: self.ready, timeout)
        except BaseException:
            self.close()
            raise
        if not self.ready:
            self.check()


def guarded(method: Callable[..., None]) -> Callable[..., None]:
    """Makes an exception in a method end the handle. The caller of that method, a C function or the driver's
    loop, would leave the program waiting for ever."""

    def call(handle: Handle, *arguments: object) -> None:
        try:
            method(handle, *arguments)
        except Exception as exception:
            handle.end(handle.error_for(exception))

    return call


class Driver(ABC):
    def __init__(self, settings: Settings) -> None:
        self.timeout_ms, self.waits_for_nodes = settings.timeout_ms, settings.waits_for_nodes
        self.client = settings.new_client()
        self.descriptor: int = lib.raftkv_client_descriptor(self.client)
        self.write_session: int | None = None
        self.handles: set[Handle] = set()  # keeps alive what the library's callbacks refer to
        self.closed = self.had_contact = False
        self.owner = this_process()

    @abstractmethod
    def close(self) -> None:
        """Ends all handles, and frees the library's client. Safe to call from any thread or finalizer."""

    @abstractmethod
    def post(self, job: Callable[[], object]) -> None:
        """Runs `job` in the driver's thread, unless the driver is closed."""

    @abstractmethod
    def query(self, function: Callable[[], T]) -> T:
        """Runs `function` in the driver's thread. Returns its result, or raises Closed."""

    @abstractmethod
    async def wait(self, handle: Handle, condition: Callable[[], object], timeout: float | None) -> None:
        """Returns when the condition holds, the handle has ended, or the time is over."""

    async def share_loop(self) -> None:
        """Lets other tasks run. An operation calls this if it can finish without waiting."""

    async def sleep(self, seconds: float) -> None:
        await self.wait(Handle(self), lambda: False, seconds)

    def is_inherited(self) -> bool:
        return self.owner != this_process()

    def check(self) -> None:
        if self.is_inherited():
            raise Closed("This object was created before a fork. Create a new one in the child process.")
        if self.closed:
            raise Closed("The client is closed.")

    def note_contact(self) -> None:
        """Records that the cluster has answered. From then on, requests wait if no node is reachable. Until
        then they fail at once, so that a wrong address is reported quickly."""
        if not self.had_contact:
            self.had_contact = True
            lib.raftkv_client_set_wait_for_nodes(self.client, True)

    @property
    def start_seconds(self) -> float | None:
        """How long a watch or mirror may take to start."""
        return None if self.waits_for_nodes else self.timeout_ms / 1000

    @contextmanager
    def starting(self) -> Iterator[None]:
        """A session or registration that is created in this block waits without a limit only if the program
        has asked for that, and not because of note_contact()."""
        lib.raftkv_client_set_wait_for_nodes(self.client, self.waits_for_nodes)
        yield
        lib.raftkv_client_set_wait_for_nodes(self.client, self.waits_for_nodes or self.had_contact)

    def new_session(self, ttl_ms: int) -> int:
        with self.starting():
            return int(lib.raftkv_session_new(self.client, ttl_ms, NO_CALLBACK, None))

    def process(self) -> None:
        check_errno(lib.raftkv_client_process(self.client))

    def shut_down(self) -> None:
        self.closed = True
        for handle in list(self.handles):
            handle.end(Closed("The client is closed."))
        self.client = lib.raftkv_client_free(self.client)


def finish(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs the coroutine of a ThreadDriver's operation to its end, and returns the result."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("a blocking operation was suspended")
