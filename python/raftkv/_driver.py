"""A driver owns a struct raftkv_client, and a handle owns one of its calls, locks, mirrors or registrations.

The library is not thread-safe. Handle.open(), free(), end() and all callbacks run in the driver's thread;
other code reaches it with Driver.post() and query().

Each operation is written once, as a coroutine that awaits Driver.wait(). With a LoopDriver, that suspends
the task. With a ThreadDriver, it blocks, so the coroutine finishes in its first step: see finish().
"""

import copy
import ctypes
import errno
import os
from abc import ABC, abstractmethod
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, TypeVar

from ._errors import Closed, Error, error_of
from ._library import lib
from ._values import TIMEOUT_MAX, c_string, milliseconds

T = TypeVar("T")
Endpoints = str | Iterable[str] | None
Path = str | os.PathLike[str] | None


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
        """Frees that object, if there is one."""

    def notify(self) -> None:
        for wake in self.waiters[:]:
            wake()

    def set_ready(self) -> None:
        self.ready = True
        self.driver.note_contact()
        self.notify()

    def end(self, error: Error) -> None:
        self.free()
        self.error = self.error or error
        self.driver.handles.discard(self)
        self.notify()

    def close(self) -> None:
        """For any thread, finalizers and signal handlers. Does not wait."""
        self.driver.post(lambda: self.end(Closed("The object was closed.")))

    def check(self) -> None:
        if self.error:
            raise copy.copy(self.error)  # a shared exception would collect every traceback

    def launch(self) -> None:
        # In this order, a concurrent shut_down() either ends the handle or makes the check fail.
        self.driver.handles.add(self)
        try:
            self.driver.check()
        except Exception:
            self.driver.handles.discard(self)
            raise
        self.driver.post(self.open)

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


def new_client(endpoints: Endpoints, config: Path, user: str | None, password: str | None) -> int | None:
    if (user is None) != (password is None):
        raise ValueError("user and password must be given together")
    if endpoints is not None and not isinstance(endpoints, str):
        endpoints = ",".join(endpoints)
    path = None if config is None else os.fspath(config)
    given = {"endpoints": endpoints, "config": path, "user": user, "password": password}
    addresses, file, *login = [None if text is None else c_string(text, name) for name, text in given.items()]
    client = ctypes.c_void_p()
    result = lib.raftkv_client_new(ctypes.byref(client), addresses)
    if result == -errno.EINVAL:
        source = "endpoints" if addresses else "$RAFTKV_ENDPOINTS"
        raise ValueError(f"{source} must be a list of HOST:PORT, such as db1:4711,db2:4711")
    if result < 0:
        raise OSError(-result, os.strerror(-result))
    lib.raftkv_client_set_user(client, *login)
    if lib.raftkv_client_configure(client, file) != 0:
        error = error_of(lib.raftkv_client_failure(client))
        lib.raftkv_client_free(client)
        raise error
    return client.value


class Driver(ABC):
    def __init__(
        self, endpoints: Endpoints, config: Path, user: str | None, password: str | None, timeout: float
    ) -> None:
        self.timeout_ms = milliseconds(timeout, "timeout", 0.001, TIMEOUT_MAX)
        self.client = new_client(endpoints, config, user, password)
        self.descriptor: int = lib.raftkv_client_descriptor(self.client)
        self.write_session: int | None = None
        self.handles: set[Handle] = set()  # keeps alive what the library's callbacks refer to
        self.closed = self.had_contact = False
        self.process_id = os.getpid()
        lib.raftkv_client_set_timeout(self.client, self.timeout_ms)
        lib.raftkv_client_set_fail_if_refused(self.client, True)

    @abstractmethod
    def post(self, job: Callable[[], object]) -> None:
        """Has the driver's thread run the job, unless the driver is closed."""

    @abstractmethod
    def query(self, function: Callable[[], T]) -> T:
        """The same, but returns the result, or raises Closed."""

    @abstractmethod
    async def wait(self, handle: Handle, condition: Callable[[], object], timeout: float | None) -> None:
        """Returns when the condition holds, the handle has ended, or the time is over."""

    async def sleep(self, seconds: float) -> None:
        await self.wait(Handle(self), lambda: False, seconds)

    def is_inherited(self) -> bool:
        return self.process_id != os.getpid()

    def check(self) -> None:
        if self.is_inherited():
            raise Closed("The client was created before a fork. Create a new one in the child process.")
        if self.closed:
            raise Closed("The client is closed.")

    def note_contact(self) -> None:
        """A wrong address is reported at once, but a cluster that has answered is worth waiting for."""
        if not self.had_contact:
            self.had_contact = True
            lib.raftkv_client_set_wait_for_nodes(self.client, True)

    def process(self) -> None:
        if (result := lib.raftkv_client_process(self.client)) < 0:
            raise OSError(-result, os.strerror(-result))

    def shut_down(self) -> None:
        self.closed = True
        for handle in list(self.handles):
            handle.end(Closed("The client is closed."))
        self.client = lib.raftkv_client_free(self.client)


def finish(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs an operation of a ThreadDriver."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("a blocking operation was suspended")
