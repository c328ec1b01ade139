"""Leases of the program's own. The library renews them as sessions."""

from typing import Self

from ._calls import allows_waiting, release
from ._driver import Driver, Handle, finish, guarded
from ._errors import error_of
from ._library import SESSION_ALIVE, StateCallback, lib
from ._values import TTL_MAX, milliseconds


class LeaseHandle(Handle):
    lease = 0

    def __init__(self, driver: Driver, ttl: float) -> None:
        super().__init__(driver)
        self.ttl_ms = milliseconds(ttl, "ttl", 1, TTL_MAX)

    def open(self) -> None:
        with self.driver.starting():
            self.pointer = lib.raftkv_session_new(self.driver.client, self.ttl_ms, on_state, self)

    def free(self) -> None:
        self.pointer = lib.raftkv_session_free(self.pointer)

    def take(self, session: int, state: int) -> None:
        if failure := lib.raftkv_session_failure(session):
            return self.end(error_of(failure))
        self.lease = lib.raftkv_session_lease(session)
        self.set_ready()

    def is_alive(self) -> bool:
        return bool(self.pointer) and lib.raftkv_session_get_state(self.pointer) == SESSION_ALIVE

    async def leave(self, exception: BaseException | None = None) -> None:
        await release(self, lambda: self.lease, allows_waiting(exception))


on_state = StateCallback(guarded(LeaseHandle.take))


class BaseLease:
    def __init__(self, client: object, handle: LeaseHandle) -> None:
        self._client, self._handle = client, handle

    @property
    def id(self) -> int:
        """The value for lease= of a put."""
        return self._handle.lease

    @property
    def alive(self) -> bool:
        """Whether the lease is known to exist. Once it has expired, a put with it raises NotFound."""
        return not self._handle.error and self._handle.driver.query(self._handle.is_alive)


class Lease(BaseLease):
    """A lease that is renewed until this object or its client is closed, from Client.lease()."""

    def close(self) -> None:
        """Revokes the lease, which deletes its keys."""
        finish(self._handle.leave())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        finish(self._handle.leave(exception))


class AsyncLease(BaseLease):
    """A lease that is renewed until this object or its client is closed, from AsyncClient.lease()."""

    async def close(self) -> None:
        """See Lease.close()."""
        await self._handle.leave()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        await self._handle.leave(exception)
