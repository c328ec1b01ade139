"""Locks and elections. The library keeps the queue and the lease; this module reports a loss."""

import logging
import os
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Any, ClassVar, Self

from ._calls import Call, allows_waiting, release
from ._driver import Driver, Handle, finish, guarded
from ._drivers import Drivers
from ._errors import Closed, CompareFailed, Error, LockLost, LockTaken, NotFound, Timeout, error_of
from ._library import LOCK_HELD, LOCK_UNSURE, StateCallback, argument, lib
from ._on_lost import CANCEL_BLOCK, END_PROCESS, EXIT_STATUS, FINISH_BLOCK, OnLost, Reaction, check_choice
from ._on_lost import end_process
from ._requests import Condition, CreateRevision, Get
from ._values import TTL_MAX, Data, c_string, encode, milliseconds, wait_limit

if TYPE_CHECKING:
    from asyncio import Task  # AsyncLock imports asyncio when it runs; see AsyncClient

REJOIN_SECONDS = 0.5
POLL_SECONDS = 0.005
CONFIRM_SECONDS = 1  # after a timeout, how long the cluster has to confirm another holder
SLOW_CONFIRM_SECONDS = 5  # the same on a slow line
STOP_SECONDS = 1  # how long a cancelled block has to end before the loss is logged
NOT_RENEWED = "Its lease could not be renewed in time. Check the cluster, and the line to it."

logger = logging.getLogger("raftkv")


@dataclass
class Claim:
    name: bytes
    value: bytes | None  # None: a description of the process that acquires the lock
    ttl_ms: int

    @property
    def step_seconds(self) -> float:
        """The time allowed for each of two steps: noticing that the lock is lost, and printing the reason.
        Together they fit into the last sixth of the TTL."""
        return min(self.ttl_ms / 1000 / 24, 1)

    def __str__(self) -> str:
        return self.name.decode(errors="replace")


def describe_process() -> bytes:
    """The value of a lock's key, in the same form as raftkvctl's."""
    return encode(f"{os.uname().nodename} {os.getpid()} {os.path.basename(sys.argv[0])}", "value")


def claim_of_lock(name: str, ttl: float) -> Claim:
    return Claim(b"locks/" + c_string(name, "name"), None, milliseconds(ttl, "ttl", 1, TTL_MAX))


def claim_of_election(name: str, value: Data, ttl: float) -> Claim:
    ttl_ms = milliseconds(ttl, "ttl", 1, TTL_MAX)
    return Claim(b"elections/" + c_string(name, "name"), encode(value, "value"), ttl_ms)


def error_of_loss(loss: str, exception: BaseException | None) -> LockLost:
    """Returns the LockLost that replaces the block's exception. It keeps that exception's outcome_unknown."""
    return LockLost(loss, isinstance(exception, Error) and exception.outcome_unknown)


class LockHandle(Handle):
    """One place in a lock's queue. It has its own session, so it also excludes other threads of the same
    client."""

    session: int | None = None
    loss: str | None = None  # stays set, even if the lease turns out to have survived
    on_loss: Callable[[], object] | None = None  # while the program is in the block
    ends_process = False
    token, key = 0, b""

    def __init__(self, driver: Driver, claim: Claim) -> None:
        super().__init__(driver)
        self.claim = claim
        self.value = describe_process() if claim.value is None else claim.value
        self.freeing = threading.Lock()  # keeps `pointer` valid for watch_clock()

    def open(self) -> None:
        claim = self.claim
        self.session = self.driver.new_session(claim.ttl_ms)
        self.pointer = lib.raftkv_lock_new(self.session, claim.name, argument(self.value), on_state, self)

    def free(self) -> None:
        with self.freeing:
            pointer, self.pointer = self.pointer, None
        self.session = lib.raftkv_session_free(self.session)
        lib.raftkv_lock_free(pointer)

    def must_outlast_program(self) -> bool:
        """True while a daemon thread may still be working in the block. The lock is then not released at
        exit, but left to expire."""
        return self.ends_process and self.on_loss is not None

    def end(self, error: Error) -> None:
        self.lose(error.args[0])
        super().end(error)

    def lose(self, reason: str) -> None:
        if (on_loss := self.on_loss) and not self.loss:
            self.loss = f"{self.claim} is lost. {reason}"
            on_loss()
            self.notify()

    def watch_clock(self) -> None:
        """Polls the lock's state, so that a loss ends the process in time even if the driver is stuck, as in
        a blocked event loop. This can run in a thread of its own, because it only reads, and the library
        changes the state of a held lock atomically."""
        wakes: SimpleQueue[None] = SimpleQueue()
        self.waiters.append(partial(wakes.put, None))
        while self.on_loss:
            with self.freeing:
                is_unsure = self.pointer and lib.raftkv_lock_get_state(self.pointer) == LOCK_UNSURE
            if is_unsure:
                self.lose(NOT_RENEWED)
            with suppress(Empty):
                wakes.get(timeout=self.claim.step_seconds)

    def take(self, lock: int, state: int) -> None:
        self.key = lib.raftkv_lock_key(lock) or b""
        if failure := lib.raftkv_lock_failure(lock):
            self.end(error_of(failure))
        elif state == LOCK_HELD:
            self.token = lib.raftkv_lock_token(lock)
            self.set_ready()
        else:
            self.lose(NOT_RENEWED)

    def is_held(self) -> bool:
        """Whether the lock is held. The library checks the clock, so the result is right even directly after
        a suspension."""
        if not self.pointer:
            return False
        state: int = lib.raftkv_lock_get_state(self.pointer)
        self.take(self.pointer, state)
        return state == LOCK_HELD and not self.loss

    def log_if_entered(self) -> None:
        """Logs the loss if the block is still running. It may have caught its cancellation."""
        if self.on_loss:
            logger.error("%s The with block is still running.", self.loss)

    def has_key(self) -> bool:
        if self.pointer:
            self.key = lib.raftkv_lock_key(self.pointer) or b""
        return bool(self.key)

    def lease(self) -> int:
        return int(lib.raftkv_session_lease(self.session))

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

    async def confirm_key(self, timeout: float) -> bool:
        """Reads the lock's key. Returns whether the cluster answered in time. Raises NotFound if the lock's
        key is gone."""
        call = Call(self.driver, Get(self.key))
        await call.start(timeout)
        call.close()
        return call.ready

    async def look_for_loss(self) -> None:
        """Asks the cluster whether the lock's key still exists. A write with the lock's condition can fail
        before the client has received the event for the key's deletion."""
        with suppress(Error):
            try:
                await self.confirm_key(self.driver.timeout_ms / 1000)
            except NotFound:
                self.driver.query(partial(self.lose, "Its key was deleted."))

    async def wait_to_enter(self, on_loss: Callable[[], object], end: float | None, queues: bool) -> bool:
        """Waits for the lock, and returns False if the time `end` comes first. If `queues` is false, raises
        LockTaken if there is another holder."""
        while not (self.ready and self.driver.query(partial(self.enter, on_loss))):
            self.check()
            if not queues and self.driver.query(self.is_contended):
                raise LockTaken(f"{self.claim} could not be acquired, because it has another holder.")
            left = None if end is None else end - time.monotonic()
            if left is not None and left <= 0:
                return False
            await self.driver.wait(self, lambda: self.ready, left if queues else POLL_SECONDS)
        return True

    async def acquire(self, on_loss: Callable[[], object], end: float | None, queues: bool) -> bool:
        """Joins the queue, and returns True once the lock is held. If the wait ends without the lock, raises
        LockTaken if there is another holder, or returns False if the cluster does not answer."""
        last_end = time.monotonic() + CONFIRM_SECONDS  # a short timeout can end before the first answer
        lease_due = time.monotonic() + CONFIRM_SECONDS / 2  # a later lease is the sign of a slow line
        self.launch()
        is_slow = False
        if end is not None and end > lease_due:
            if await self.wait_to_enter(on_loss, lease_due, queues):
                return True
            is_slow = not self.driver.query(self.has_key)
        if await self.wait_to_enter(on_loss, end, queues):
            return True
        # Confirm the key with the cluster, because the library's view may date from before an outage.
        if self.driver.query(self.has_key):
            seconds = SLOW_CONFIRM_SECONDS if is_slow else CONFIRM_SECONDS
            last_end = time.monotonic() + seconds
            try:
                if not await self.confirm_key(seconds):
                    return False
            except NotFound:
                pass  # the put of the key is still in flight
            except Error:
                self.check()
                return False
        return await self.wait_to_enter(on_loss, last_end, queues=False)


on_state = StateCallback(guarded(LockHandle.take))


class BaseLock:
    _handle: LockHandle  # from the first with statement
    _reactions: ClassVar[list[Reaction]] = [END_PROCESS, FINISH_BLOCK]

    def __init__(
        self, client: object, drivers: Drivers[Driver], claim: Claim, timeout: float | None, on_lost: OnLost
    ) -> None:
        check_choice(on_lost, self._reactions)
        self._client, self._drivers, self._claim = client, drivers, claim
        self._timeout, self._on_lost = wait_limit(timeout), on_lost
        self._in_use = threading.Lock()

    def _was_acquired(self) -> bool:
        return hasattr(self, "_handle") and bool(self._handle.token)

    def _acquired_handle(self) -> LockHandle:
        if not self._was_acquired():
            raise RuntimeError("The lock has not been acquired. Use it in a with statement.")
        return self._handle

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of any earlier holder."""
        return self._acquired_handle().token

    @property
    def condition(self) -> Condition:
        """A condition for only_if=. With it, the cluster refuses the write if the lock has passed to another
        holder."""
        return CreateRevision(self._acquired_handle().key, "==", self.token)

    @property
    def held(self) -> bool:
        """Whether the lock has been held ever since the block began."""
        with suppress(Closed):
            return self._was_acquired() and self._driver.query(self._handle.is_held)
        return False

    async def _wait_lost(self, timeout: float | None) -> bool:
        handle, timeout = self._acquired_handle(), wait_limit(timeout)
        await handle.driver.share_loop()
        with suppress(Closed):
            handle.driver.check()
            await handle.driver.wait(handle, lambda: handle.loss, timeout)
            return not handle.driver.query(handle.is_held)
        return True

    def _reserve(self) -> None:
        driver = self._drivers.current()
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError("This lock object is in use. Call lock() for each with statement.")
        self._driver, self._handle = driver, LockHandle(driver, self._claim)

    async def _acquire(self, on_loss: Callable[[], object]) -> None:
        """Acquires the lock. A waiter whose lease has expired joins the queue again, as raftkvctl does."""
        limit = self._driver.timeout_ms / 1000 if self._timeout == 0 else self._timeout
        end, has_queued = None if limit is None else time.monotonic() + limit, False
        while True:
            try:
                if await self._handle.acquire(on_loss, end, queues=self._timeout != 0):
                    return
                break
            except LockTaken:
                # If the process exited with its key still queued, that key would become the next holder.
                await release(self._handle, self._handle.lease)
                raise
            except Error as error:
                has_queued |= bool(self._handle.key)
                if not has_queued or not (error.temporary or isinstance(error, NotFound)):
                    raise
            if end is not None and time.monotonic() >= end:
                break
            await self._driver.sleep(REJOIN_SECONDS)
            self._handle = LockHandle(self._driver, self._claim)
        raise Timeout(
            f"{self._claim} could not be acquired within {limit:g} s. "
            "The cluster does not answer, or the line is too slow for that timeout."
        )

    async def _acquire_with_reaction(self) -> None:
        if self._on_lost is not END_PROCESS:
            return await self._acquire(lambda: None)
        await self._acquire(lambda: end_process(str(self._handle.loss), self._claim.step_seconds))
        self._handle.ends_process = True
        threading.Thread(target=self._handle.watch_clock, name="raftkv-lock", daemon=True).start()

    def _abandon(self) -> None:
        self._handle.on_loss = None
        self._driver.post(self._handle.leave)  # an interrupted enter() may still be queued
        self._handle.close()
        self._in_use.release()

    async def _release(self, exception: BaseException | None) -> str | None:
        """Releases the lock. Returns the reason if the lock had been lost, and otherwise None."""
        handle = self._handle
        try:
            if isinstance(exception, CompareFailed) and not handle.loss:
                await handle.look_for_loss()
            self._driver.query(handle.leave)
            await release(handle, handle.lease, not handle.loss and allows_waiting(exception))
        except Closed as error:
            return None if self._driver.is_inherited() else handle.loss or f"{self._claim} is lost. {error}"
        finally:
            self._abandon()
        return handle.loss

    def _end_lost_block(self, loss: str, exception: BaseException | None) -> None:
        """Reports a loss at the end of the block, normally by raising LockLost. LockLost must not replace an
        exit or a cancellation, because the program might catch it and continue."""
        if exception is None or isinstance(exception, Exception):
            raise error_of_loss(loss, exception) from exception
        if self._on_lost is FINISH_BLOCK:  # nothing else has reported the loss
            logger.error("%s", loss)
            if isinstance(exception, SystemExit) and exception.code in (None, 0):
                raise SystemExit(EXIT_STATUS) from exception

    def _call_on_lost(self) -> bool:
        """Calls the program's on_lost function. Returns False if there is none, or if it raises."""
        try:
            if callable(self._on_lost):
                self._on_lost()
                return True
        except BaseException:  # also SystemExit, which would only end the thread of the callback
            logger.exception("on_lost of %s has failed.", self._claim)
        return False


class Lock(BaseLock):
    """A lock or a candidacy for a with statement, from Client.lock() or elect().

    After the lock's `timeout`, the cluster has one more second (5 s on a slow line) to confirm that there is
    another holder. With timeout=0, the statement waits for the cluster's answer for as long as the client's
    own timeout allows. Before it raises LockTaken, it waits up to 5 s for the cluster to remove it from the
    lock's queue.

    The end of the block waits up to 5 s until the lock's key is gone, and otherwise logs a warning. The
    client then keeps trying until it is closed. KeyboardInterrupt, a cancellation and closing the client do
    not wait, so if a node fails just then, the key can stay until its ttl is over.

    The block of a lost lock may end through sys.exit(), Ctrl-C, a task's cancellation by the program, or the
    closing of a generator. The statement then lets that exception pass, and does not raise LockLost. With
    FINISH_BLOCK, the client also logs the loss, and changes an exit status of 0 to 75.
    """

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Returns True as soon as the lock is lost or released, or False after the timeout."""
        return finish(self._wait_lost(timeout))

    def __enter__(self) -> Self:
        self._reserve()
        try:
            if isinstance(self._on_lost, Reaction):
                finish(self._acquire_with_reaction())
            else:
                finish(self._acquire(self._start_report))
        except BaseException:
            self._abandon()
            raise
        return self

    def __exit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        if loss := finish(self._release(exception)):
            self._end_lost_block(loss, exception)

    def _start_report(self) -> None:
        """Reports the loss in a new thread, because the driver's thread must not wait for the program."""
        try:
            threading.Thread(target=self._report, args=[self._handle], daemon=True).start()
        except RuntimeError:  # as when the interpreter exits
            self._handle.log_if_entered()

    def _report(self, handle: LockHandle) -> None:
        if not self._call_on_lost() and handle.on_loss:
            end_process(str(handle.loss), self._claim.step_seconds)


class AsyncLock(BaseLock):
    """Like Lock, for an async with statement, from AsyncClient.lock() or elect()."""

    _reactions: ClassVar[list[Reaction]] = [CANCEL_BLOCK, END_PROCESS, FINISH_BLOCK]
    _task: "Task[Any] | None" = None  # while it is in the block

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """See Lock.wait_lost()."""
        return await self._wait_lost(timeout)

    async def __aenter__(self) -> Self:
        import asyncio

        self._reserve()
        try:
            if self._on_lost in (END_PROCESS, FINISH_BLOCK):
                await self._acquire_with_reaction()
            else:
                await self._acquire(partial(asyncio.get_running_loop().call_soon, self._report))
        except BaseException:
            self._abandon()
            raise
        self._task, self._has_cancelled = asyncio.current_task(), False
        self._earlier_cancels = self._task.cancelling() if self._task else 0
        return self

    async def __aexit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        import asyncio

        task, self._task = self._task, None
        is_own = task and self._has_cancelled and task.uncancel() <= self._earlier_cancels
        is_own = is_own and isinstance(exception, asyncio.CancelledError)
        if loss := await self._release(exception):
            if is_own:
                raise error_of_loss(loss, exception) from exception
            self._end_lost_block(loss, exception)

    def _report(self) -> None:
        if not self._call_on_lost() and self._task:
            self._has_cancelled = self._task.cancel(self._handle.loss)
            self._task.get_loop().call_later(STOP_SECONDS, self._handle.log_if_entered)
