"""The blocking client."""

import weakref
from collections.abc import Callable
from typing import Self

from . import _calls
from ._direct import Getter
from ._driver import Endpoints, Path, finish
from ._lock import Lock, OnLost, claim_of_election, claim_of_lock
from ._mirror import Mirror, MirrorHandle, find_leader
from ._registration import Registration, RegistrationHandle
from ._requests import Conditions, Delete, DeletePrefix, Operations, Put, Transaction, TransactionResult
from ._thread_driver import ThreadDriver
from ._values import TIMEOUT, TTL, Data, Item, Items
from ._watch import Watch, WatchHandle


class Client:
    """A client of one cluster, for any number of threads. It connects on first use.

    The arguments are those of raftkvctl's options, and their defaults come from its variables and files; see
    raftkv-client.conf(5). `timeout` limits each request with its retries. All times are in seconds.
    """

    def __init__(
        self, endpoints: Endpoints = None, *, config: Path = None, user: str | None = None,
        password: str | None = None, timeout: float = TIMEOUT
    ) -> None:
        self._driver = ThreadDriver(endpoints, config, user, password, timeout)
        self._driver.start()
        self._getter = Getter(self._driver)
        self._close = weakref.finalize(self, self._driver.close)

    def close(self) -> None:
        """Ends all requests, watches, mirrors, registrations and locks of the client."""
        self._close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def get(self, key: Data) -> str | None:
        """Returns the value as text, or None if the key does not exist."""
        item = self.get_item(key)
        return item.value if item else None

    def get_bytes(self, key: Data) -> bytes | None:
        """Returns the value, or None if the key does not exist."""
        item = self.get_item(key)
        return item.data if item else None

    def get_item(self, key: Data) -> Item | None:
        """Returns the value with its revisions, or None if the key does not exist."""
        return self._getter.get(key)

    def list(self, prefix: Data = "") -> Items:
        """Returns all items whose keys have the prefix, at one revision."""
        return finish(_calls.list_prefix(self._driver, prefix))

    def put(self, key: Data, value: Data, *, only_if: Conditions | None = None) -> int:
        """Returns the revision of the write. Raises CompareFailed unless all conditions hold."""
        return finish(_calls.write(self._driver, Put(key, value), only_if))

    def delete(self, key: Data, *, only_if: Conditions | None = None) -> bool:
        """Returns whether the key existed. Raises CompareFailed unless all conditions hold."""
        return finish(_calls.write(self._driver, Delete(key), only_if))

    def delete_prefix(self, prefix: Data, *, only_if: Conditions | None = None) -> int:
        """Atomically deletes all keys with the prefix, which must not be empty. Returns their number."""
        return finish(_calls.write(self._driver, DeletePrefix(prefix), only_if))

    def transaction(
        self, *, only_if: Conditions = (), then: Operations = (), otherwise: Operations = ()
    ) -> TransactionResult:
        """Atomically executes `then` if all conditions hold, or else `otherwise`."""
        return finish(_calls.transact(self._driver, Transaction(only_if, then, otherwise)))

    def update(self, key: Data, function: Callable[[str | None], str]) -> str:
        """Replaces the value with function(value), exactly once, and returns the new one.

        The function gets None for a missing key. It is called again if another write comes first.
        """
        return finish(_calls.update(self._driver, key, function, bytes.decode))

    def update_bytes(self, key: Data, function: Callable[[bytes | None], bytes]) -> bytes:
        """Like update(), for values that are not text."""
        return finish(_calls.update(self._driver, key, function, bytes))

    def watch(
        self, prefix: Data, *, exact: bool = False, from_revision: int = 0, previous: bool = False
    ) -> Watch:
        """Starts to watch the keys with the prefix, or with `exact` only that key.

        It reports all changes after this call, or from a revision on. `previous` adds the replaced items.
        """
        handle = WatchHandle(self._driver, prefix, exact, from_revision, previous)
        finish(handle.start())
        return Watch(self, handle)

    def mirror(self, prefix: Data) -> Mirror:
        """Reads the keys with the prefix into memory, and keeps them current."""
        return Mirror(self, finish(MirrorHandle(self._driver, prefix).load()))

    def register(self, key: Data, value: Data, *, ttl: float = TTL) -> Registration:
        """Puts a key that expires `ttl` after the program dies or is cut off. It returns after an outage."""
        handle = RegistrationHandle(self._driver, key, value, ttl)
        finish(handle.start())
        return Registration(self, handle)

    def lock(
        self, name: str, *, ttl: float = TTL, timeout: float | None = None, on_lost: OnLost = None
    ) -> Lock:
        """The lock of "raftkvctl lock NAME". A with statement waits for it, or raises Timeout.

        If the lock is lost, the block is interrupted, or else `on_lost` is called in another thread. In both
        cases, the with statement raises LockLost.
        """
        return Lock(self, self._driver, claim_of_lock(name, ttl), timeout, on_lost)

    def elect(
        self, name: str, value: Data, *, ttl: float = TTL, timeout: float | None = None,
        on_lost: OnLost = None
    ) -> Lock:
        """Like lock(), for the election of "raftkvctl elect NAME". `value` identifies the candidate."""
        return Lock(self, self._driver, claim_of_election(name, value, ttl), timeout, on_lost)

    def leader(self, name: str) -> Item | None:
        """Returns the item of the elected candidate, or None. Its create_revision is the fencing token."""
        return finish(find_leader(self._driver, name))
