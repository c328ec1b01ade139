"""Watches."""

import time
import weakref
from collections import deque
from typing import Self

from ._driver import Driver, Handle, finish, guarded
from ._errors import Closed, Timeout, error_of
from ._library import PREVIOUS, Callback, Range, argument, lib
from ._values import Data, Event, encode, event_of, unsigned, wait_limit

BACKLOG_BYTES_MAX = 16 << 20
EVENT_OVERHEAD_BYTES = 200


def size_of(event: Event) -> int:
    previous = event.previous.data if event.previous else b""
    return EVENT_OVERHEAD_BYTES + len(event.key) + len(event.data or b"") + len(previous)


class WatchHandle(Handle):
    """Pauses the watch while the program has many unread events, and later resumes it from the cluster's
    history."""

    def __init__(self, driver: Driver, prefix: Data, exact: bool, from_revision: int, previous: bool) -> None:
        super().__init__(driver)
        self.prefix, self.exact, self.previous = argument(encode(prefix, "prefix")), exact, previous
        self.from_revision = unsigned(from_revision, "from_revision")
        self.events: deque[Event] = deque()
        self.backlog_bytes = 0  # received since `events` was last empty
        self.start_revision = 0
        self.paused = self.cancelled = self.stale = False

    def open(self) -> None:
        request, is_patient = lib.raftkv_watch_keys(), self.ready or self.driver.waits_for_nodes
        if self.exact:
            lib.raftkv_request_add_key(request, self.prefix)
        else:
            lib.raftkv_request_add_range(request, Range(self.prefix))
        lib.raftkv_request_set_flags(request, PREVIOUS if self.previous else 0)
        lib.raftkv_request_set_from_revision(request, self.from_revision)
        lib.raftkv_request_set_timeout(request, 0 if is_patient else self.driver.timeout_ms)
        self.pointer = lib.raftkv_call_async(self.driver.client, request, on_answer, self)

    def free(self) -> None:
        self.pointer = lib.raftkv_pending_cancel(self.pointer)

    def resume(self) -> None:
        if self.paused and not self.error:
            self.paused = False
            self.open()
            self.notify()

    def take(self, answer: int) -> None:
        if failure := lib.raftkv_answer_failure(answer):
            self.pointer = None
            return self.end(error_of(failure))
        revision = lib.raftkv_answer_revision(answer)
        events: list[Event] = []
        while event := lib.raftkv_answer_event(answer, len(events)):
            events.append(event_of(event))
        self.backlog_bytes = (self.backlog_bytes if self.events else 0) + sum(map(size_of, events))
        self.events += events
        self.stale = bool(lib.raftkv_answer_no_leader(answer))
        if not self.ready:
            self.start_revision = revision
        if self.backlog_bytes > BACKLOG_BYTES_MAX and not lib.raftkv_answer_has_more(answer):
            self.free()
            self.from_revision, self.paused = revision + 1, True
        self.set_ready()

    def pop(self) -> Event | None:
        """Returns the oldest unread event, without waiting."""
        self.driver.check()
        if self.cancelled:
            raise Closed("The watch was cancelled.")
        try:
            return self.events.popleft()
        except IndexError:
            return None

    async def next(self, timeout: float | None) -> Event:
        timeout, started = wait_limit(timeout), time.monotonic()
        await self.driver.share_loop()
        while True:
            has_ended = self.error is not None  # read first, because the last events come before the error
            if event := self.pop():
                return event
            if has_ended:
                self.check()
            if self.paused:
                self.driver.query(self.resume)
            left = None if timeout is None else started + timeout - time.monotonic()
            if left is not None and left <= 0:
                raise Timeout(f"There was no change within {timeout:g} s.")
            await self.driver.wait(self, lambda: self.events or self.paused, left)


on_answer = Callback(guarded(WatchHandle.take))


class BaseWatch:
    def __init__(self, client: object, handle: WatchHandle) -> None:
        self._client, self._handle = client, handle
        weakref.finalize(self, handle.close)

    @property
    def start_revision(self) -> int:
        """The watch reports all changes after this revision."""
        return self._handle.start_revision

    @property
    def stale(self) -> bool:
        """Whether changes may be delayed, because there is no node or no leader."""
        return self._handle.stale

    def cancel(self) -> None:
        """Ends the watch and any loop over it, also from another thread or a signal handler."""
        self._handle.cancelled = True
        self._handle.close()


class Watch(BaseWatch):
    """An iterator over changes, from Client.watch()."""

    def get(self, timeout: float | None = None) -> Event:
        """Returns the next change, or raises Timeout."""
        return finish(self._handle.next(timeout))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        try:
            return self._handle.pop() or finish(self._handle.next(None))
        except Closed:
            if not self._handle.cancelled:
                raise
        raise StopIteration

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.cancel()


class AsyncWatch(BaseWatch):
    """An asynchronous iterator over changes, from AsyncClient.watch(). A task that reads queued events lets
    other tasks run after each millisecond."""

    async def get(self, timeout: float | None = None) -> Event:
        """Returns the next change, or raises Timeout."""
        return await self._handle.next(timeout)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        try:
            return await self._handle.next(None)
        except Closed:
            if not self._handle.cancelled:
                raise
        raise StopAsyncIteration

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.cancel()
