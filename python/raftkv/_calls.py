"""Executes requests, for both kinds of client."""

import logging
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Generic

from ._driver import Driver, Handle, T, guarded
from ._errors import Busy, Closed, CompareFailed, Error, NoSpace, NotFound, SessionEnded, TooLarge, error_of
from ._library import Callback, lib
from ._requests import Conditions, Count, Get, GetInView, Operation, Page, Put, PutWithTtl, Request
from ._requests import RevokeLease, Transaction, TransactionResult, View
from ._values import Data, Item, Items, encode, unsigned

REVOKE_SECONDS = 5
PAGE_ITEMS = 1000


def write_session(driver: Driver) -> int | None:
    """Returns the driver's session for writes, and creates one if it is missing or has failed. In a session,
    the library can repeat a write after a failover, and the write still takes effect only once."""
    if not driver.write_session or lib.raftkv_session_failure(driver.write_session):
        lib.raftkv_session_free(driver.write_session)
        ttl_ms = 3 * driver.timeout_ms + 1000
        driver.write_session = driver.new_session(ttl_ms)
    return driver.write_session


class Call(Handle, Generic[T]):
    result: T
    session: int | None = None

    def __init__(self, driver: Driver, request: Request[T], in_session: bool = False) -> None:
        super().__init__(driver)
        self.request, self.in_session = request, in_session

    def open(self) -> None:
        request = self.request._build()
        if self.in_session:
            self.session = write_session(self.driver)
            lib.raftkv_request_set_session(request, self.session)
        self.pointer = lib.raftkv_call_async(self.driver.client, request, on_answer, self)

    def free(self) -> None:
        self.pointer = lib.raftkv_pending_cancel(self.pointer)

    def end(self, error: Error) -> None:
        if isinstance(error, Closed) and self.pointer:
            error.outcome_unknown = self.request._writes
        if isinstance(error, SessionEnded) and self.session == self.driver.write_session:
            self.driver.write_session = lib.raftkv_session_free(self.session)
        super().end(error)

    def error_for(self, exception: Exception) -> Error:
        error = super().error_for(exception)
        error.outcome_unknown = self.request._writes
        return error

    def take(self, answer: int) -> None:
        self.pointer = None
        if failure := lib.raftkv_answer_failure(answer):
            return self.end(error_of(failure))
        self.result = self.request._read(answer)
        self.driver.handles.discard(self)
        self.set_ready()


on_answer = Callback(guarded(Call.take))


async def execute(driver: Driver, request: Request[T]) -> T:
    in_session = request._writes
    while True:
        call = Call(driver, request, in_session)
        try:
            await call.start()
            return call.result
        except (SessionEnded, TooLarge, NoSpace, Busy) as error:
            if error.outcome_unknown or not in_session:
                raise
            # Unless the session has merely ended, retry without one. The session itself may be the cause: it
            # needs a lease, and its responses must be small.
            in_session = isinstance(error, SessionEnded)


async def get(driver: Driver, key: Data, view: View | None = None) -> Item | None:
    try:
        return await execute(driver, GetInView(key, view) if view else Get(key))
    except NotFound:
        return None


async def execute_if(driver: Driver, operation: Operation[T], only_if: Conditions | None) -> T:
    if only_if is None:
        return await execute(driver, operation)
    outcome = await execute(driver, Transaction(only_if, [operation]))
    result: T = outcome.results[0]
    return result


async def put(
    driver: Driver, key: Data, value: Data, ttl: float | None, lease: int, only_if: Conditions | None
) -> int:
    if ttl is not None and lease:
        raise ValueError("ttl and lease cannot be given together")
    operation = Put(key, value, lease=lease) if ttl is None else PutWithTtl(key, value, ttl)
    return await execute_if(driver, operation, only_if)


async def transact(driver: Driver, transaction: Transaction) -> TransactionResult:
    try:
        return await execute(driver, transaction)
    except CompareFailed:  # a false condition, and no `otherwise`
        return TransactionResult(False, 0, [])


async def count(driver: Driver, prefix: Data, view: View) -> int:
    prefix = encode(prefix, "prefix")
    total, revision, continuation = await execute(driver, Count(prefix, view, b""))
    view = View(view.stale, view.revision or revision)
    while continuation:
        more, _, continuation = await execute(driver, Count(prefix, view, continuation))
        total += more
    return total


class Pages:
    """Reads the keys with a prefix page by page, at the revision of the first page."""

    def __init__(self, driver: Driver, prefix: Data, limit: int | None, view: View, keys_only: bool) -> None:
        self.driver, self.prefix, self.view, self.keys_only = (
            driver,
            encode(prefix, "prefix"),
            view,
            keys_only,
        )
        self.left = sys.maxsize if limit is None else unsigned(limit, "limit", 1)
        self.continuation = b""

    async def next(self) -> Items:
        """Call this only while `left` is not 0."""
        page = Page(self.prefix, min(self.left, PAGE_ITEMS), self.view, self.keys_only, self.continuation)
        items, self.continuation = await execute(self.driver, page)
        self.view = View(self.view.stale, self.view.revision or items.revision)
        self.left = self.left - len(items) if self.continuation else 0
        return items

    async def all(self) -> Items:
        items = await self.next()
        while self.left:
            items += await self.next()
        return items


async def revoke(driver: Driver, lease: int) -> bool:
    """Revokes a lease. Returns False if the cluster has not answered in time. A refusal is not an error,
    because the lease then expires by itself."""
    end = time.monotonic() + REVOKE_SECONDS
    while (left := end - time.monotonic()) > 0:
        call = Call(driver, RevokeLease(lease))
        try:
            await call.start(left)
        except Error as error:
            if error.outcome_unknown and error.temporary:
                continue
            return not error.temporary
        call.close()
        return call.ready
    return False


def allows_waiting(exception: BaseException | None) -> bool:
    """Whether a with block that ends with `exception` should wait until its lock or registration is released.
    It does not wait after Ctrl-C or a cancellation."""
    return exception is None or isinstance(exception, (Exception, SystemExit))


async def release(handle: Handle, get_lease: Callable[[], int], wait: bool = True) -> None:
    """Closes a lock or registration. The library then revokes its lease in the background. With `wait`, this
    also sends a revocation and waits for the answer, so that the key is gone before the program exits."""
    with suppress(Error):
        try:
            lease = handle.driver.query(lambda: get_lease() if handle.pointer else 0) if wait else 0
        finally:
            handle.close()
        if lease and not await revoke(handle.driver, lease):
            logging.getLogger("raftkv").warning(
                "The cluster has not confirmed the release of a lock or registration. The client keeps "
                "trying until it is closed; after that, the key stays until its ttl is over."
            )
