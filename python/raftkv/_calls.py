"""Executes requests, for both kinds of client."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any, AnyStr, Generic

from ._driver import Driver, Handle, T
from ._errors import Busy, Closed, CompareFailed, Error, NoSpace, NotFound, SessionEnded, TooLarge, error_of
from ._library import NO_CALLBACK, Callback, lib
from ._requests import Conditions, Get, ModifyRevision, Operation, Page, Put, Request, RevokeLease
from ._requests import Transaction, TransactionResult
from ._values import Data, Item, Items, encode

REVOKE_SECONDS = 3


def write_session(driver: Driver) -> int | None:
    """In a session, the library can repeat a write after a failover, and it still takes effect once."""
    if not driver.write_session or lib.raftkv_session_failure(driver.write_session):
        lib.raftkv_session_free(driver.write_session)
        ttl_ms = 3 * driver.timeout_ms + 1000
        driver.write_session = lib.raftkv_session_new(driver.client, ttl_ms, NO_CALLBACK, None)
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

    def take(self, answer: int) -> None:
        self.pointer = None
        if failure := lib.raftkv_answer_failure(answer):
            return self.end(error_of(failure))
        self.result = self.request._read(answer)
        self.driver.handles.discard(self)
        self.set_ready()


on_answer = Callback(Call.take)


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
            # The session may be the obstacle: it needs a lease, and its responses must be small.
            in_session = isinstance(error, SessionEnded)


async def get(driver: Driver, key: Data) -> Item | None:
    try:
        return await execute(driver, Get(key))
    except NotFound:
        return None


async def write(driver: Driver, operation: Operation[T], only_if: Conditions | None) -> T:
    if only_if is None:
        return await execute(driver, operation)
    outcome = await execute(driver, Transaction(only_if, [operation]))
    result: T = outcome.results[0]
    return result


async def transact(driver: Driver, transaction: Transaction) -> TransactionResult:
    try:
        return await execute(driver, transaction)
    except CompareFailed:  # which a node reports if there is no other branch
        return TransactionResult(False, 0, [])


async def list_prefix(driver: Driver, prefix: Data) -> Items:
    prefix = encode(prefix, "prefix")
    items, continuation = await execute(driver, Page(prefix))
    while continuation:
        page, continuation = await execute(driver, Page(prefix, items.revision, continuation))
        items += page
    return items


async def update(
    driver: Driver, key: Data, function: Callable[[AnyStr | None], AnyStr], decode: Callable[[bytes], AnyStr]
) -> AnyStr:
    while True:
        old = await get(driver, key)
        new = function(decode(old.data) if old else None)
        put = Put(key, encode(new, "the result of the function"), lease=old.lease if old else 0)
        unchanged = ModifyRevision(key, "==", old.modify_revision if old else 0)
        if await transact(driver, Transaction(unchanged, [put])):
            return new


async def release(handle: Handle, get_lease: Callable[[], int], wait: bool = True) -> None:
    """Closes a lock or registration. The library revokes its lease in the background; a second request
    shows when the key is gone. If that fails, the lease expires."""
    with suppress(Error):
        try:
            lease = handle.driver.query(lambda: get_lease() if handle.pointer else 0) if wait else 0
        finally:
            handle.close()
        if lease:
            call: Call[Any] = Call(handle.driver, RevokeLease(lease))
            await call.start(REVOKE_SECONDS)
