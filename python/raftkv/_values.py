"""Checks and converts arguments, and copies the library's items and events."""

import math
from typing import Any, NamedTuple

from ._errors import TooLarge

Data = str | bytes
REQUEST_BYTES_MAX = 8 << 20  # anything larger is refused before it is copied

# The defaults and limits, in seconds.
TIMEOUT, TIMEOUT_MAX = 20, 3600
TTL, TTL_MAX = 10, 285 * 365 * 86400


def encode(data: Data, what: str) -> bytes:
    if not isinstance(data, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"{what} must be str or bytes, not {type(data).__name__}")
    if (size := data.nbytes if isinstance(data, memoryview) else len(data)) > REQUEST_BYTES_MAX:
        what = what.removeprefix("the ")
        raise TooLarge(f"The {what} has at least {size} bytes. A value may have 4 MiB, and a key 4 KiB.")
    return data.encode("utf-8", "surrogateescape") if isinstance(data, str) else bytes(data)


def decode(data: bytes, key: str) -> str:
    try:
        return data.decode()
    except UnicodeDecodeError as error:
        error.reason += f" in the value of {key!r}"
        raise


def c_string(text: Data, what: str) -> bytes:
    encoded = encode(text, what)
    if not encoded or b"\0" in encoded:
        raise ValueError(f"{what} must not be empty or contain NUL")
    return encoded


def unsigned(number: int, what: str, least: int = 0) -> int:
    """Checks that the number fits into a uint64_t, because ctypes would silently truncate it."""
    if not isinstance(number, int):
        raise TypeError(f"{what} must be int, not {type(number).__name__}")
    if not least <= number < 1 << 64:
        raise ValueError(f"{what} must be from {least} to 2**64 - 1, not {number}")
    return number


def milliseconds(seconds: float, what: str, least: float, most: float) -> int:
    if not isinstance(seconds, (int, float)):
        raise TypeError(f"{what} must be a number of seconds, not {type(seconds).__name__}")
    if not least <= seconds <= most:
        raise ValueError(f"{what} must be from {least} to {most} seconds, not {seconds}")
    return math.ceil(seconds * 1000)


def wait_limit(timeout: float | None) -> float | None:
    return None if timeout is None else milliseconds(timeout, "timeout", 0, TTL_MAX) / 1000


class Item(NamedTuple):
    """A key with its value. As in file names, bytes of a key that are not UTF-8 become surrogates."""

    key: str
    data: bytes
    create_revision: int
    modify_revision: int
    version: int
    lease: int

    @property
    def value(self) -> str:
        """`data` as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return decode(self.data, self.key)


class Items(list[Item]):
    """Items in the order of their keys, as they were at `revision`."""

    revision = 0


class Event(NamedTuple):
    """A change. `data` is None for a delete."""

    key: str
    data: bytes | None
    revision: int
    previous: Item | None

    @property
    def deleted(self) -> bool:
        return self.data is None

    @property
    def value(self) -> str | None:
        """`data` as text."""
        return None if self.data is None else decode(self.data, self.key)


def item_of(pointer: Any) -> Item | None:
    if not pointer:
        return None
    item = pointer[0]
    key = item.key.read().decode("utf-8", "surrogateescape")
    fields = key, item.value.read(), item.create_revision, item.modify_revision, item.version, item.lease
    return tuple.__new__(Item, fields)  # faster than Item(), which is written in Python


def event_of(pointer: Any) -> Event:
    event = pointer[0]
    item = event.item[0]
    key = item.key.read().decode("utf-8", "surrogateescape")
    data = None if event.deleted else item.value.read()
    return tuple.__new__(Event, (key, data, item.modify_revision, item_of(event.previous)))
