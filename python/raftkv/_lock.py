"""Locks and elections. The library keeps the queue and the lease; this module reports a loss."""

import asyncio
import inspect
import logging
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Self

from ._calls import release
from ._driver import Driver, Handle, finish
from ._errors import Closed, Error, LockLost, NotFound, Timeout, error_of
from ._interrupt import Block, Interrupted, uninterrupted
from ._library import LOCK_HELD, NO_CALLBACK, StateCallback, argument, lib
from ._requests import Condition, CreateRevision
from ._values import TTL_MAX, Data, c_string, encode, milliseconds, wait_limit

OnLost = Callable[[], object] | None

REJOIN_SECONDS = 0.5
POLL_SECONDS = 0.005
STOP_SECONDS = 1  # for an interrupted block, before the loss is logged

logger = logging.getLogger("raftkv")


@dataclass
class Claim:
    name: bytes
    value: bytes
    ttl_ms: int

    def __str__(self) -> str:
        return self.name.decode(errors="replace")


def claim_of_lock(name: str, ttl: float) -> Claim:
    """The value describes the holder, in the same form as raftkvctl's."""
    value = encode(f"{os.uname().nodename} {os.getpid()} {os.path.basename(sys.argv[0])}", "value")
    return Claim(b"locks/" + c_string(name, "name"), value, milliseconds(ttl, "ttl", 1, TTL_MAX))


def claim_of_election(name: str, value: Data, ttl: float) -> Claim:
    ttl_ms = milliseconds(ttl, "ttl", 1, TTL_MAX)
    return Claim(b"elections/" + c_string(name, "name"), encode(value, "value"), ttl_ms)


class LockHandle(Handle):
    """One place in the queue. With a session of its own, it also excludes the client's other threads."""

    session: int | None = None
    loss: str | None = None  # stays set, even if the lease turns out to have survived
    on_loss: OnLost = None  # while the program is in the block
    token, key = 0, b""

    def __init__(self, driver: Driver, claim: Claim) -> None:
        super().__init__(driver)
        self.claim = claim

    def open(self) -> None:
        claim = self.claim
        self.session = lib.raftkv_session_new(self.driver.client, claim.ttl_ms, NO_CALLBACK, None)
        self.pointer = lib.raftkv_lock_new(self.session, claim.name, argument(claim.value), on_state, self)

    def free(self) -> None:
        self.session = lib.raftkv_session_free(self.session)
        self.pointer = lib.raftkv_lock_free(self.pointer)

    def end(self, error: Error) -> None:
        self.lose(error.args[0])
        super().end(error)

    def lose(self, reason: str) -> None:
        if (on_loss := self.on_loss) and not self.loss:
            self.loss = f"{self.claim} is lost. {reason}"
            on_loss()

    def take(self, lock: int, state: int) -> None:
        self.key = lib.raftkv_lock_key(lock) or b""
        if failure := lib.raftkv_lock_failure(lock):
            self.end(error_of(failure))
        elif state == LOCK_HELD:
            self.token = lib.raftkv_lock_token(lock)
            self.set_ready()
        else:
            self.lose("Its lease could not be renewed in time.")

    def is_held(self) -> bool:
        """The library reads the clock, so this is also right directly after a suspension."""
        if not self.pointer:
            return False
        state: int = lib.raftkv_lock_get_state(self.pointer)
        self.take(self.pointer, state)
        return state == LOCK_HELD and not self.loss

    def log_if_entered(self) -> None:
        """The block may be in a long system call, or have caught its interruption."""
        if self.on_loss:
            logger.error("%s The with block is still running.", self.loss)

    def is_contended(self) -> bool:
        return bool(self.pointer and lib.raftkv_lock_is_contended(self.pointer))

    def enter(self, on_loss: Callable[[], object]) -> bool:
        self.ready = self.is_held()
        if self.ready:
            self.on_loss = on_loss
        return self.ready

    def leave(self) -> None:
        self.is_held()
        self.on_loss = None

    async def acquire(self, on_loss: Callable[[], object], end: float | None, queues: bool) -> bool:
        self.launch()
        while not (self.ready and self.driver.query(partial(self.enter, on_loss))):
            self.check()
            left = None if end is None else end - time.monotonic()
            if (left is not None and left <= 0) or (not queues and self.driver.query(self.is_contended)):
                return False
            await self.driver.wait(self, lambda: self.ready, left if queues else POLL_SECONDS)
        return True


on_state = StateCallback(LockHandle.take)


class BaseLock:
    def __init__(
        self, client: object, driver: Driver, claim: Claim, timeout: float | None, on_lost: OnLost
    ) -> None:
        if on_lost is not None and (not callable(on_lost) or inspect.iscoroutinefunction(on_lost)):
            raise TypeError("on_lost must be a function that is not async, or None")
        self._client, self._driver, self._claim = client, driver, claim
        self._timeout, self._on_lost = wait_limit(timeout), on_lost
        self._handle = LockHandle(driver, claim)
        self._in_use = threading.Lock()

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of any earlier holder."""
        if not self._handle.token:
            raise RuntimeError("The lock has not been acquired. Use it in a with statement.")
        return self._handle.token

    @property
    def condition(self) -> Condition:
        """For only_if=: the cluster refuses the write if the lock has passed to another holder."""
        return CreateRevision(self._handle.key, "==", self.token)

    @property
    def held(self) -> bool:
        """Whether the lock has been held ever since the block began."""
        with suppress(Closed):
            return self._driver.query(self._handle.is_held)
        return False

    def _reserve(self) -> None:
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError("This lock object is in use. Call lock() for each with statement.")

    async def _acquire(self, on_loss: Callable[[], object]) -> None:
        """A waiter whose lease has expired joins the queue again, as raftkvctl does."""
        limit = self._driver.timeout_ms / 1000 if self._timeout == 0 else self._timeout
        end, has_queued = None if limit is None else time.monotonic() + limit, False
        while True:
            self._handle = LockHandle(self._driver, self._claim)
            try:
                if await self._handle.acquire(on_loss, end, queues=self._timeout != 0):
                    return
                break
            except Error as error:
                has_queued |= bool(self._handle.key)
                if not has_queued or not (error.temporary or isinstance(error, NotFound)):
                    raise
            await self._driver.sleep(REJOIN_SECONDS)
        raise Timeout(f"{self._claim} could not be acquired within {self._timeout:g} s.")

    def _abandon(self) -> None:
        self._handle.on_loss = None
        self._driver.post(self._handle.leave)  # an interrupted enter() may still be queued
        self._handle.close()
        self._in_use.release()

    async def _release(self, exception: BaseException | None) -> str | None:
        """Returns why the lock was lost, if it was."""
        handle = self._handle
        try:
            self._driver.query(handle.leave)
            wait = not handle.loss and (exception is None or isinstance(exception, Exception))
            await release(handle, lambda: int(lib.raftkv_session_lease(handle.session)), wait)
        except Closed as error:
            return None if self._driver.is_inherited() else handle.loss or f"{self._claim} is lost. {error}"
        finally:
            self._abandon()
        return handle.loss

    def _call_on_lost(self) -> bool:
        """Returns whether the program has handled the loss."""
        try:
            if self._on_lost:
                self._on_lost()
                return True
        except BaseException:  # also SystemExit, which would only end the thread of the callback
            logger.exception("on_lost of %s has failed.", self._claim)
        return False


class Lock(BaseLock):
    """A lock or a candidacy for a with statement, from Client.lock() or elect()."""

    def __enter__(self) -> Self:
        self._reserve()
        block = self._block = Block()
        try:
            finish(self._acquire(partial(self._start_report, block)))
        except BaseException:
            block.leave()
            self._abandon()
            raise
        block.entered = True
        return self

    @uninterrupted
    def __exit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        block = self._block
        block.leave()
        loss = finish(self._release(exception))
        is_own = block.raised and isinstance(exception, Interrupted)
        if is_own or exception is None or isinstance(exception, Exception):
            block.check_outer_blocks()
            if loss:
                raise LockLost(loss) from exception

    def _start_report(self, block: Block) -> None:
        """The driver's thread must not wait for the program."""
        block.wanted = self._on_lost is None
        try:
            threading.Thread(target=self._report, args=[block, self._handle], daemon=True).start()
        except RuntimeError:  # as when the interpreter exits
            self._handle.log_if_entered()

    def _report(self, block: Block, handle: LockHandle) -> None:
        if self._call_on_lost():
            return
        block.interrupt()
        if not block.is_left_within(STOP_SECONDS):
            handle.log_if_entered()
        # The exception may have hit a wrapper such as ExitStack, which then never calls __exit__().
        if not block.is_left_within(self._claim.ttl_ms / 1000):
            block.leave()
            handle.close()


class AsyncLock(BaseLock):
    """A lock or a candidacy for an async with statement, from AsyncClient.lock() or elect()."""

    _task: asyncio.Task[Any] | None = None  # while it is in the block

    async def __aenter__(self) -> Self:
        self._reserve()
        try:
            await self._acquire(partial(asyncio.get_running_loop().call_soon, self._report))
        except BaseException:
            self._abandon()
            raise
        self._task, self._has_cancelled = asyncio.current_task(), False
        self._earlier_cancels = self._task.cancelling() if self._task else 0
        return self

    async def __aexit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        task, self._task = self._task, None
        is_own = task and self._has_cancelled and task.uncancel() <= self._earlier_cancels
        is_own = is_own and isinstance(exception, asyncio.CancelledError)
        loss = await self._release(exception)
        if loss and (is_own or exception is None or isinstance(exception, Exception)):
            raise LockLost(loss) from exception

    def _report(self) -> None:
        if not self._call_on_lost() and self._task:
            self._has_cancelled = self._task.cancel(self._handle.loss)
            asyncio.get_running_loop().call_later(STOP_SECONDS, self._handle.log_if_entered)
