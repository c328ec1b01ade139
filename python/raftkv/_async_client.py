"""The client for asyncio."""

import weakref
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from typing import Self

from . import _calls
from ._driver import Driver
from ._drivers import Drivers
from ._errors import Closed
from ._lease import AsyncLease, LeaseHandle
from ._lock import AsyncLock, claim_of_election, claim_of_lock
from ._mirror import AsyncMirror, MirrorHandle, find_leader
from ._on_lost import REQUIRED, OnLost
from ._opening import Opening
from ._registration import AsyncRegistration, RegistrationHandle
from ._requests import Conditions, Delete, DeletePrefix, Operations, Transaction, TransactionResult, View
from ._settings import Endpoints, Path, Settings
from ._update import update
from ._values import TIMEOUT, TTL, Data, Item, Items
from ._watch import AsyncWatch, WatchHandle


class AsyncClient:
    """Like Client, which documents the methods, for the tasks of one event loop.

    Leases are renewed only while the loop runs. With on_lost=CANCEL_BLOCK, a lost lock cancels its block. The
    results of watch(), mirror(), register() and lease() can be awaited, or used in "async with".

    With one connection, an AsyncClient uses five file descriptors.
    """

    def __init__(
        self, endpoints: Endpoints = None, *, config: Path = None, user: str | None = None,
        password: str | None = None, timeout: float = TIMEOUT, wait_for_nodes: bool = False,
        cluster: str | None = None
    ) -> None:
        # Importing asyncio takes a third of the package's start, which blocking programs should not pay.
        from ._loop_driver import LoopDriver

        settings = Settings(endpoints, config, user, password, timeout, wait_for_nodes, cluster)
        self._drivers = Drivers(LoopDriver, settings)
        weakref.finalize(self, self._drivers.finalize)

    @property
    def _driver(self) -> Driver:
        return self._drivers.current()

    async def close(self) -> None:
        if driver := self._drivers.retire():
            with suppress(Closed):
                driver.query(driver.shut_down)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def get(self, key: Data, *, stale: bool = False, revision: int = 0) -> str | None:
        item = await self.get_item(key, stale=stale, revision=revision)
        return item.value if item else None

    async def get_bytes(self, key: Data, *, stale: bool = False, revision: int = 0) -> bytes | None:
        item = await self.get_item(key, stale=stale, revision=revision)
        return item.data if item else None

    async def get_item(self, key: Data, *, stale: bool = False, revision: int = 0) -> Item | None:
        return await _calls.get(self._driver, key, View(stale, revision) if stale or revision else None)

    async def list(
        self, prefix: Data = "", *, limit: int | None = None, keys_only: bool = False, stale: bool = False,
        revision: int = 0
    ) -> Items:
        return await _calls.Pages(self._driver, prefix, limit, View(stale, revision), keys_only).all()

    async def scan(
        self, prefix: Data = "", *, keys_only: bool = False, stale: bool = False, revision: int = 0
    ) -> AsyncIterator[Item]:
        pages = _calls.Pages(self._driver, prefix, None, View(stale, revision), keys_only)
        while pages.left:
            for item in await pages.next():
                yield item

    async def count(self, prefix: Data = "", *, stale: bool = False, revision: int = 0) -> int:
        return await _calls.count(self._driver, prefix, View(stale, revision))

    async def put(
        self, key: Data, value: Data, *, ttl: float | None = None, lease: int = 0,
        only_if: Conditions | None = None
    ) -> int:
        return await _calls.put(self._driver, key, value, ttl, lease, only_if)

    async def delete(self, key: Data, *, only_if: Conditions | None = None) -> bool:
        return await _calls.execute_if(self._driver, Delete(key), only_if)

    async def delete_prefix(self, prefix: Data, *, only_if: Conditions | None = None) -> int:
        return await _calls.execute_if(self._driver, DeletePrefix(prefix), only_if)

    async def transaction(
        self, *, only_if: Conditions = (), then: Operations = (), otherwise: Operations = ()
    ) -> TransactionResult:
        return await _calls.transact(self._driver, Transaction(only_if, then, otherwise))

    async def update(
        self, key: Data, function: Callable[[str | None], str], *, only_if: Conditions | None = None
    ) -> str:
        return await update(self._driver, key, function, bytes.decode, only_if)

    async def update_bytes(
        self, key: Data, function: Callable[[bytes | None], bytes], *, only_if: Conditions | None = None
    ) -> bytes:
        return await update(self._driver, key, function, bytes, only_if)

    def watch(
        self, prefix: Data, *, exact: bool = False, from_revision: int = 0, previous: bool = False
    ) -> Opening[AsyncWatch]:
        async def start() -> AsyncWatch:
            handle = WatchHandle(self._driver, prefix, exact, from_revision, previous)
            await handle.start()
            return AsyncWatch(self, handle)

        return Opening(start())

    def mirror(self, prefix: Data, *, stale: bool = False) -> Opening[AsyncMirror]:
        async def start() -> AsyncMirror:
            handle = MirrorHandle(self._driver, prefix, stale)
            return AsyncMirror(self, await handle.load(self._driver.start_seconds))

        return Opening(start())

    def lease(self, *, ttl: float = TTL) -> Opening[AsyncLease]:
        async def start() -> AsyncLease:
            handle = LeaseHandle(self._driver, ttl)
            await handle.start()
            return AsyncLease(self, handle)

        return Opening(start())

    def register(self, key: Data, value: Data, *, ttl: float = TTL) -> Opening[AsyncRegistration]:
        async def start() -> AsyncRegistration:
            handle = RegistrationHandle(self._driver, key, value, ttl)
            await handle.start()
            return AsyncRegistration(self, handle)

        return Opening(start())

    def lock(
        self, name: str, *, ttl: float = TTL, timeout: float | None = None, on_lost: OnLost = REQUIRED
    ) -> AsyncLock:
        return AsyncLock(self, self._drivers, claim_of_lock(name, ttl), timeout, on_lost)

    def elect(
        self, name: str, value: Data, *, ttl: float = TTL, timeout: float | None = None,
        on_lost: OnLost = REQUIRED
    ) -> AsyncLock:
        return AsyncLock(self, self._drivers, claim_of_election(name, value, ttl), timeout, on_lost)

    async def leader(self, name: str) -> Item | None:
        return await find_leader(self._driver, name)
