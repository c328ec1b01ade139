"""update(): reads a key, calls a function, and writes the result unless the key has changed.

If n updates of one key all repeated that until they won, they would need n * n / 2 attempts. So the updates
of one client take turns, and an update that loses against another client pauses for a random time. The turns
only save work: the transaction's condition alone makes the result correct.
"""

import random
import time
from collections import OrderedDict
from collections.abc import Callable
from typing import AnyStr

from ._calls import execute_if, get, transact
from ._driver import Driver, Handle
from ._requests import Condition, Conditions, Get, ModifyRevision, Put, PutKeepingLease, Transaction, list_of
from ._values import Data, Item, encode

STALL_SECONDS = 1.0
BACKOFF_SECONDS_MAX = 0.5

randomness = random.SystemRandom()  # differs between forked workers, and leaves the program's seed alone


class Queue:
    """The running updates of one key in one client, in the order of their arrival."""

    def __init__(self) -> None:
        self.turns: OrderedDict[Turn, None] = OrderedDict()
        self.progress = 0  # counts the attempts that were made in turn


queues: dict[tuple[Driver, bytes], Queue] = {}


class Turn(Handle):
    """A place in a queue. It is ready when it is the first."""

    def __init__(self, driver: Driver, key: bytes) -> None:
        super().__init__(driver)
        self.name, self.queue = (driver, key), Queue()
        self.stall_seconds = STALL_SECONDS

    def open(self) -> None:
        self.driver.handles.add(self)
        self.queue = queues.setdefault(self.name, self.queue)
        self.ready = not self.queue.turns
        self.queue.turns[self] = None

    def free(self) -> None:
        if self not in self.queue.turns:
            return
        del self.queue.turns[self]
        if first := next(iter(self.queue.turns), None):
            first.ready = True
            first.notify()
        else:
            del queues[self.name]

    async def wait(self) -> None:
        """Waits for the turn, but only while the queue advances. There are two reasons for that limit. In an
        outage, the queued updates would time out one after another. And the function of the first update may
        itself be waiting for this update."""
        progress = None
        while not self.ready and progress != self.queue.progress:
            progress = self.queue.progress
            seconds = min(self.stall_seconds, self.driver.timeout_ms / 1000)
            await self.driver.wait(self, lambda: self.ready, seconds)
            self.check()
            self.stall_seconds = 2 * seconds  # wait longer next time, for slow functions and long queues
        if self.ready:
            self.queue.progress += 1


async def swap(driver: Driver, key: Data, old: Item | None, new: bytes, conditions: list[Condition]) -> bool:
    """Writes the value unless the key has changed, or a condition is false. The key keeps its lease."""
    conditions = [ModifyRevision(key, "==", old.modify_revision if old else 0), *conditions]
    put = PutKeepingLease(key, new) if old and old.lease else Put(key, new)
    return bool(await transact(driver, Transaction(conditions, [put])))


async def update(
    driver: Driver, key: Data, function: Callable[[AnyStr | None], AnyStr], decode: Callable[[bytes], AnyStr],
    only_if: Conditions | None
) -> AnyStr:
    conditions: list[Condition] = [] if only_if is None else list_of(Condition, only_if, "only_if")
    turn, backoff = Turn(driver, encode(key, "key")), 0.0
    try:
        driver.query(turn.open)
        while True:
            await turn.wait()
            started = time.monotonic()
            # A failed write does not say which condition was false. The next read raises CompareFailed.
            old = await (execute_if(driver, Get(key), conditions) if conditions else get(driver, key))
            new = function(decode(old.data) if old else None)
            if await swap(driver, key, old, encode(new, "the result of the function"), conditions):
                return new
            backoff = min(2 * max(backoff, time.monotonic() - started), BACKOFF_SECONDS_MAX)
            await driver.sleep(randomness.uniform(0, backoff))
    finally:
        turn.close()
