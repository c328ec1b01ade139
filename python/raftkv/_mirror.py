"""Mirrors: local copies of the keys with a prefix. libraftkv holds the copy and keeps it current."""

import weakref
from collections.abc import Callable, ItemsView, Iterator, Mapping, ValuesView
from typing import Self

from ._driver import Driver, Handle, T, finish, guarded
from ._errors import Timeout, error_of
from ._library import MirrorCallback, Range, argument, lib
from ._values import Data, Item, Items, c_string, encode, item_of, wait_limit


class MirrorHandle(Handle):
    def __init__(self, driver: Driver, prefix: Data, stale: bool = False) -> None:
        super().__init__(driver)
        self.create = lib.raftkv_mirror_new_stale if stale else lib.raftkv_mirror_new
        self.range = Range(argument(encode(prefix, "prefix")))
        self.changes = self.changes_seen = 0
        self.key_count = 0

    def open(self) -> None:
        self.pointer = self.create(self.driver.client, self.range, on_change, self)

    def free(self) -> None:
        self.pointer = lib.raftkv_mirror_free(self.pointer)

    def take(self, before: int | None, after: int | None) -> None:
        self.key_count += bool(after) - bool(before)
        if failure := lib.raftkv_mirror_failure(self.pointer):
            self.end(error_of(failure))
        elif lib.raftkv_mirror_revision(self.pointer):
            self.changes += self.ready
            self.set_ready()

    async def load(self, timeout: float | None) -> Self:
        await self.start(timeout)
        if not self.ready:
            self.close()
            raise Timeout(f"The keys could not be read within {timeout:g} s.")
        return self

    def read(self, function: Callable[[int], T]) -> T:
        results = self.driver.query(lambda: [function(self.pointer)] if self.pointer else [])
        self.check()
        return results[0]

    async def wait_for_change(self, timeout: float | None) -> bool:
        self.driver.check()
        seen = self.changes_seen
        await self.driver.share_loop()
        await self.driver.wait(self, lambda: self.changes > seen, wait_limit(timeout))
        self.check()
        self.changes_seen = self.changes
        return self.changes > seen


on_change = MirrorCallback(guarded(MirrorHandle.take))


def copy_items(mirror: int) -> Items:
    items, key = Items(), b""
    items.revision = lib.raftkv_mirror_revision(mirror)
    while item := item_of(lib.raftkv_mirror_next(mirror, argument(key))):
        items.append(item)
        key = encode(item.key, "key")
    return items


async def find_leader(driver: Driver, name: str) -> Item | None:
    prefix = b"elections/" + c_string(name, "name") + b"/"
    handle = await MirrorHandle(driver, prefix).load(driver.timeout_ms / 1000)
    try:
        return handle.read(lambda mirror: item_of(lib.raftkv_mirror_oldest(mirror)))
    finally:
        handle.close()


class BaseMirror(Mapping[str, str]):
    def __init__(self, client: object, handle: MirrorHandle) -> None:
        self._client, self._handle = client, handle
        self._close = weakref.finalize(self, handle.close)

    def get_item(self, key: Data) -> Item | None:
        """Returns the key with its bytes and revisions, or None."""
        name = argument(encode(key, "key"))
        return self._handle.read(lambda mirror: item_of(lib.raftkv_mirror_get(mirror, name)))

    def list(self) -> Items:
        """Copies all items in one step, as items() and values() do."""
        return self._handle.read(copy_items)

    @property
    def revision(self) -> int:
        """The revision that the copy reflects, or 0 while it is being reloaded."""
        return int(self._handle.read(lib.raftkv_mirror_revision))

    @property
    def stale(self) -> bool:
        """Whether the copy may be out of date, because of a reload or for lack of a node or a leader."""
        return bool(self._handle.read(lib.raftkv_mirror_no_leader)) or not self.revision

    def close(self) -> None:
        """Frees the copy."""
        self._close()

    def __getitem__(self, key: Data) -> str:
        if item := self.get_item(key):
            return item.value
        raise KeyError(key)

    def __contains__(self, key: object) -> bool:
        return isinstance(key, (str, bytes)) and self.get_item(key) is not None

    def __iter__(self) -> Iterator[str]:
        return (item.key for item in self.list())

    def __len__(self) -> int:
        return self._handle.read(lambda _: self._handle.key_count)

    def copy(self) -> dict[str, str]:
        """Returns a dict of all keys and values. Unlike dict(mirror), this cannot fail if a key is deleted
        meanwhile."""
        return {item.key: item.value for item in self.list()}

    def items(self) -> ItemsView[str, str]:
        return self.copy().items()

    def values(self) -> ValuesView[str]:
        return self.copy().values()


class Mirror(BaseMirror):
    """A read-only mapping that follows the cluster, from Client.mirror().

    A transaction or a range delete is applied in one step. Only during a reload, while `revision` is 0, can
    the copy mix old and new values. len() and bool() take constant time. Iterating copies all keys in one
    step.
    """

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the copy has changed since the last call. Returns False after the timeout."""
        return finish(self._handle.wait_for_change(timeout))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncMirror(BaseMirror):
    """Like Mirror, from AsyncClient.mirror(). The event loop runs no other task during one of its steps."""

    async def wait(self, timeout: float | None = None) -> bool:
        """See Mirror.wait()."""
        return await self._handle.wait_for_change(timeout)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()
