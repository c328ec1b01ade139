"""Registrations."""

import logging
from typing import Self

from ._calls import allows_waiting, release
from ._driver import Driver, Handle, finish, guarded
from ._errors import Closed, Timeout, TooLarge, error_of
from ._library import Callback, argument, lib
from ._values import TTL_MAX, Data, encode, milliseconds


class RegistrationHandle(Handle):
    def __init__(self, driver: Driver, key: Data, value: Data, ttl: float) -> None:
        super().__init__(driver)
        self.name = key
        self.key, self.value = argument(encode(key, "key")), argument(encode(value, "value"))
        self.ttl_ms = milliseconds(ttl, "ttl", 1, TTL_MAX)
        self.changes = self.changes_written = 0  # count the changes of the value

    def open(self) -> None:
        with self.driver.starting():
            self.pointer = lib.raftkv_registration_new(
                self.driver.client, self.key, self.value, self.ttl_ms, on_change, self
            )

    def free(self) -> None:
        self.pointer = lib.raftkv_registration_free(self.pointer)

    def take(self, registration: int) -> None:
        if not (failure := lib.raftkv_registration_failure(registration)):
            if lib.raftkv_registration_is_current(registration):
                self.changes_written = self.changes
            return self.set_ready()
        self.end(error_of(failure))
        if self.ready:
            logging.getLogger("raftkv").error("The registration of %s has failed: %s", self.name, self.error)

    def is_active(self) -> bool:
        return bool(self.pointer and lib.raftkv_registration_is_active(self.pointer))

    def begin_change(self, value: bytes) -> int:
        """Returns the number of the change, or 0 if the value is too large."""
        if self.pointer and lib.raftkv_registration_set_value(self.pointer, argument(value)) != 0:
            return 0
        self.changes += 1
        return self.changes

    async def set(self, value: Data) -> None:
        data, timeout = encode(value, "value"), self.driver.timeout_ms / 1000
        was_open = not self.error
        change = self.driver.query(lambda: self.begin_change(data))
        if not change:
            raise TooLarge(f"The value has {len(data)} bytes, but at most 4 MiB are allowed.")
        await self.driver.wait(self, lambda: self.changes_written >= change, timeout)
        if self.changes_written < change:
            if was_open and isinstance(self.error, Closed):
                raise Closed(self.error.args[0], outcome_unknown=True)
            super().check()
            message = f"The value could not be written within {timeout:g} s. The registration keeps trying."
            raise Timeout(message, outcome_unknown=True)

    def check(self) -> None:
        if not self.ready or not isinstance(self.error, Closed):
            super().check()

    async def leave(self, exception: BaseException | None = None) -> None:
        wait = allows_waiting(exception)
        await release(self, lambda: int(lib.raftkv_registration_lease(self.pointer)), wait)
        if exception is None:
            self.check()


on_change = Callback(guarded(RegistrationHandle.take))


class BaseRegistration:
    def __init__(self, client: object, handle: RegistrationHandle) -> None:
        self._client, self._handle = client, handle

    @property
    def active(self) -> bool:
        """Whether the key is known to exist. Raises the error if the registration has failed for good."""
        self._handle.check()
        return not self._handle.error and self._handle.driver.query(self._handle.is_active)


class Registration(BaseRegistration):
    """A key that exists until this object or its client is closed, from Client.register()."""

    def set(self, value: Data) -> None:
        """Changes the value, and waits until it is written. The key keeps its lease. After a Timeout, the
        registration continues to try the new value."""
        finish(self._handle.set(value))

    def close(self) -> None:
        """Deletes the key. Raises the error if the registration had failed.

        Like the end of the with block, this waits up to 5 s until the key is gone, as described for Lock.
        """
        finish(self._handle.leave())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        finish(self._handle.leave(exception))


class AsyncRegistration(BaseRegistration):
    """A key that exists until this object or its client is closed, from AsyncClient.register()."""

    async def set(self, value: Data) -> None:
        """See Registration.set()."""
        await self._handle.set(value)

    async def close(self) -> None:
        """See Registration.close()."""
        await self._handle.leave()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, exception: BaseException | None, traceback: object) -> None:
        await self._handle.leave(exception)
