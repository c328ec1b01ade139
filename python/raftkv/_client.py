"""The blocking client."""

import sys
import weakref
from collections.abc import Callable, Iterator
from typing import Self

from . import _calls
from ._direct import Getter
from ._driver import finish
from ._drivers import Drivers
from ._lease import Lease, LeaseHandle
from ._lock import Lock, claim_of_election, claim_of_lock
from ._mirror import Mirror, MirrorHandle, find_leader
from ._on_lost import REQUIRED, OnLost
from ._registration import Registration, RegistrationHandle
from ._requests import Conditions, Delete, DeletePrefix, Operations, Transaction, TransactionResult, View
from ._settings import Endpoints, Path, Settings
from ._thread_driver import ThreadDriver, check_epoll, warn_about_uwsgi
from ._update import update
from ._values import TIMEOUT, TTL, Data, Item, Items
from ._watch import Watch, WatchHandle


class Client:
    """A client of one cluster, for any number of threads. It connects on first use, also after a fork.

    The arguments are those of raftkvctl's options, and their defaults come from its variables and files; see
    raftkv-client.conf(5). `timeout` limits each request with its retries. All times are in seconds.

    With `wait_for_nodes`, a program can start before its cluster: requests wait until their timeout if no
    node can be reached, and watches, mirrors, registrations, leases and locks wait without a limit.

    With one connection, a Client uses eight file descriptors.
    """

    def __init__(
        self, endpoints: Endpoints = None, *, config: Path = None, user: str | None = None,
        password: str | None = None, timeout: float = TIMEOUT, wait_for_nodes: bool = False,
        cluster: str | None = None
    ) -> None:
        check_epoll()
        warn_about_uwsgi()
        settings = Settings(endpoints, config, user, password, timeout, wait_for_nodes, cluster)
        self._drivers = Drivers(ThreadDriver, settings)
        self._getter = Getter(self._drivers)
        weakref.finalize(self, self._drivers.finalize)
        if (3, 12) <= sys.version_info < (3, 12, 3):
            # Start the driver's thread now. These versions cannot do so once the main thread has finished.
            self._drivers.current()

    @property
    def _driver(self) -> ThreadDriver:
        return self._drivers.current()

    def close(self) -> None:
        """Ends all requests, watches, mirrors, registrations and locks of the client in this process.

        Later calls raise Closed. The locks that the client holds are lost, so the process ends if one of them
        has on_lost=END_PROCESS.
        """
        if driver := self._drivers.retire():
            driver.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def get(self, key: Data, *, stale: bool = False, revision: int = 0) -> str | None:
        """Returns the value as text, or None if the key does not exist.

        All reads take two options. `stale` reads the node's own data, however old, and needs no leader.
        `revision` reads the data as it was then.
        """
        item = self.get_item(key, stale=stale, revision=revision)
        return item.value if item else None

    def get_bytes(self, key: Data, *, stale: bool = False, revision: int = 0) -> bytes | None:
        """Returns the value, or None if the key does not exist."""
        item = self.get_item(key, stale=stale, revision=revision)
        return item.data if item else None

    def get_item(self, key: Data, *, stale: bool = False, revision: int = 0) -> Item | None:
        """Returns the value with its revisions, or None if the key does not exist."""
        if stale or revision:
            return finish(_calls.get(self._driver, key, View(stale, revision)))
        return self._getter.get(key)

    def list(
        self, prefix: Data = "", *, limit: int | None = None, keys_only: bool = False, stale: bool = False,
        revision: int = 0
    ) -> Items:
        """Returns the items whose keys have the prefix, at one revision: all, or the first `limit`. With
        `keys_only`, their values are empty."""
        return finish(_calls.Pages(self._driver, prefix, limit, View(stale, revision), keys_only).all())

    def scan(
        self, prefix: Data = "", *, keys_only: bool = False, stale: bool = False, revision: int = 0
    ) -> Iterator[Item]:
        """Yields the items of list(), and holds only one page of them in memory. Raises Compacted if the loop
        takes longer than the cluster keeps its history."""
        pages = _calls.Pages(self._driver, prefix, None, View(stale, revision), keys_only)
        while pages.left:
            yield from finish(pages.next())

    def count(self, prefix: Data = "", *, stale: bool = False, revision: int = 0) -> int:
        """Returns the number of keys with the prefix."""
        return finish(_calls.count(self._driver, prefix, View(stale, revision)))

    def put(
        self, key: Data, value: Data, *, ttl: float | None = None, lease: int = 0,
        only_if: Conditions | None = None
    ) -> int:
        """Returns the revision of the write. Raises CompareFailed unless all conditions hold.

        With `ttl`, the key gets a lease of its own, and expires after that time unless it is put again,
        whether or not the program still runs. With `lease`, it is deleted when that lease ends. Otherwise the
        key becomes permanent, even if it was registered; see Registration.set().
        """
        return finish(_calls.put(self._driver, key, value, ttl, lease, only_if))

    def delete(self, key: Data, *, only_if: Conditions | None = None) -> bool:
        """Returns whether the key existed. Raises CompareFailed unless all conditions hold."""
        return finish(_calls.execute_if(self._driver, Delete(key), only_if))

    def delete_prefix(self, prefix: Data, *, only_if: Conditions | None = None) -> int:
        """Atomically deletes all keys with the prefix, which must not be empty. Returns their number."""
        return finish(_calls.execute_if(self._driver, DeletePrefix(prefix), only_if))

    def transaction(
        self, *, only_if: Conditions = (), then: Operations = (), otherwise: Operations = ()
    ) -> TransactionResult:
        """Atomically executes `then` if all conditions hold, or else `otherwise`."""
        return finish(_calls.transact(self._driver, Transaction(only_if, then, otherwise)))

    def update(
        self, key: Data, function: Callable[[str | None], str], *, only_if: Conditions | None = None
    ) -> str:
        """Replaces the value with function(value), and returns the new value. The write happens exactly once.

        The function gets None for a missing key. It is called again if another write comes first. A key that
        expires keeps its lease. Raises CompareFailed unless all conditions hold.

        A client runs its updates of one key one after another. If that queue makes no progress for a second
        or more, the waiting updates run without waiting for their turn. After a conflict, an update pauses
        for a random time of up to 0.5 s.
        """
        return finish(update(self._driver, key, function, bytes.decode, only_if))

    def update_bytes(
        self, key: Data, function: Callable[[bytes | None], bytes], *, only_if: Conditions | None = None
    ) -> bytes:
        """Like update(), for values that are not text."""
        return finish(update(self._driver, key, function, bytes, only_if))

    def watch(
        self, prefix: Data, *, exact: bool = False, from_revision: int = 0, previous: bool = False
    ) -> Watch:
        """Starts to watch the keys with the prefix, or with `exact` only that key.

        It reports all changes after this call, or from a revision on. With `previous`, each event includes
        the item that it replaced.
        """
        handle = WatchHandle(self._driver, prefix, exact, from_revision, previous)
        finish(handle.start())
        return Watch(self, handle)

    def mirror(self, prefix: Data, *, stale: bool = False) -> Mirror:
        """Reads the keys with the prefix into memory, and keeps them current. With `stale`, the first copy is
        the node's own data, however old."""
        return Mirror(
            self, finish(MirrorHandle(self._driver, prefix, stale).load(self._driver.start_seconds))
        )

    def lease(self, *, ttl: float = TTL) -> Lease:
        """Creates a lease for any number of keys. It expires `ttl` after the program dies or is cut off."""
        handle = LeaseHandle(self._driver, ttl)
        finish(handle.start())
        return Lease(self, handle)

    def register(self, key: Data, value: Data, *, ttl: float = TTL) -> Registration:
        """Puts a key that expires `ttl` after the program dies or is cut off. If the key expires during an
        outage, the client puts it again afterwards."""
        handle = RegistrationHandle(self._driver, key, value, ttl)
        finish(handle.start())
        return Registration(self, handle)

    def lock(
        self, name: str, *, ttl: float = TTL, timeout: float | None = None, on_lost: OnLost = REQUIRED
    ) -> Lock:
        """Returns the same lock as "raftkvctl lock NAME". A with statement acquires it; see Lock.

        After `timeout`, the statement raises LockTaken if there is another holder, or a plain Timeout if the
        cluster does not answer. `on_lost` says what happens if the lock is lost during the block:

        END_PROCESS   The process prints the reason and exits with status 75, without any clean-up.
        FINISH_BLOCK  The block continues, and LockLost is raised at its end. See Lock.wait_lost().
        a function    It is called in another thread, and LockLost is raised at the end of the block. If it
                      raises an exception, the process ends.
        """
        return Lock(self, self._drivers, claim_of_lock(name, ttl), timeout, on_lost)

    def elect(
        self, name: str, value: Data, *, ttl: float = TTL, timeout: float | None = None,
        on_lost: OnLost = REQUIRED
    ) -> Lock:
        """Like lock(), for the election of "raftkvctl elect NAME". `value` identifies the candidate."""
        return Lock(self, self._drivers, claim_of_election(name, value, ttl), timeout, on_lost)

    def leader(self, name: str) -> Item | None:
        """Returns the item of the elected candidate, or None. Its create_revision is the fencing token."""
        return finish(find_leader(self._driver, name))
