"""Requests and conditions. Their constructors check the arguments, so that building them cannot fail."""

from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Generic, Literal, TypeVar

from . import _library
from ._errors import InvalidArgument, TooLarge
from ._library import Range, argument, lib
from ._values import REQUEST_BYTES_MAX, TTL_MAX, Data, Item, Items, encode, item_of, milliseconds, unsigned

ELEMENTS_MAX = 128  # conditions of a transaction, and operations in each branch

T = TypeVar("T")
Relation = Literal["==", "!=", "<", ">"]
RELATIONS = {"==": _library.EQUAL, "!=": _library.NOT_EQUAL, "<": _library.LESS, ">": _library.GREATER}


class Condition(ABC):
    """A condition for only_if= of a put, a delete, an update or a transaction. It can be pickled."""

    def __init__(self, key: Data) -> None:
        self._key = encode(key, "key")

    @abstractmethod
    def _add_to(self, request: int) -> None:
        ...


Conditions = Condition | Iterable[Condition]


class Exists(Condition):
    """The key exists."""

    def _add_to(self, request: int) -> None:
        lib.raftkv_request_if_exists(request, argument(self._key), True)


class Missing(Condition):
    """The key does not exist."""

    def _add_to(self, request: int) -> None:
        lib.raftkv_request_if_exists(request, argument(self._key), False)


def relation_of(relation: Relation) -> int:
    if relation not in RELATIONS:
        raise ValueError(f"relation must be one of {', '.join(RELATIONS)}, not {relation!r}")
    return RELATIONS[relation]


class Value(Condition):
    """Compares the key's value, in byte order. Never holds for a missing key."""

    def __init__(self, key: Data, relation: Relation, value: Data) -> None:
        super().__init__(key)
        self._relation, self._value = relation_of(relation), encode(value, "value")

    def _add_to(self, request: int) -> None:
        lib.raftkv_request_if_value(request, argument(self._key), self._relation, argument(self._value))


class Number(Condition):
    _field: int

    def __init__(self, key: Data, relation: Relation, number: int) -> None:
        super().__init__(key)
        self._relation, self._number = relation_of(relation), unsigned(number, "number")

    def _add_to(self, request: int) -> None:
        lib.raftkv_request_if_number(request, argument(self._key), self._field, self._relation, self._number)


class CreateRevision(Number):
    """Compares the revision that created the key, or 0 for a missing key."""

    _field = _library.CREATE_REVISION


class ModifyRevision(Number):
    """Compares the revision of the key's last write, or 0 for a missing key."""

    _field = _library.MODIFY_REVISION


class Version(Number):
    """Compares the number of writes since the key was created, or 0 for a missing key."""

    _field = _library.KEY_VERSION


class Request(ABC, Generic[T]):
    _writes = False

    @abstractmethod
    def _build(self) -> Any:
        """Returns a new struct raftkv_request."""

    @abstractmethod
    def _read(self, answer: int) -> T:
        """Copies the result from a struct raftkv_answer."""


class Operation(Request[T]):
    """A part of a transaction."""

    def __init__(self, key: Data) -> None:
        self._key = encode(key, "key")


class Get(Operation[Item | None]):
    """Its result is the Item, or None."""

    def _build(self) -> Any:
        return lib.raftkv_get(argument(self._key))

    def _read(self, answer: int) -> Item | None:
        return item_of(lib.raftkv_answer_item(answer, 0))


class Put(Operation[int]):
    """Its result is the revision. With `lease`, such as that of an Item, the key is deleted when that lease
    ends.

    If that Item was put with `ttl`, the put fails with NotFound once a concurrent write has left the lease
    without keys. Putting the Item's key again with the same `ttl` may prolong the new key.
    """

    _writes = True

    def __init__(self, key: Data, value: Data, *, lease: int = 0) -> None:
        super().__init__(key)
        self._value, self._lease = encode(value, "value"), unsigned(lease, "lease")

    def _build(self) -> Any:
        request = lib.raftkv_put(argument(self._key), argument(self._value))
        lib.raftkv_request_set_lease(request, self._lease)
        return request

    def _read(self, answer: int) -> int:
        return int(lib.raftkv_answer_revision(answer))


class PutKeepingLease(Put):
    """A put that keeps the key's lease, which may belong to another user. The key must exist."""

    def _build(self) -> Any:
        request = super()._build()
        lib.raftkv_request_keep_lease(request)
        return request


class PutWithTtl(Put):
    """It must be the only operation of a transaction."""

    def __init__(self, key: Data, value: Data, ttl: float) -> None:
        self._ttl_ms = milliseconds(ttl, "ttl", 1, TTL_MAX)
        super().__init__(key, value)

    def _build(self) -> Any:
        request = super()._build()
        lib.raftkv_request_set_ttl(request, self._ttl_ms)
        return request


class Delete(Operation[bool]):
    """Its result is whether the key existed."""

    _writes = True

    def _build(self) -> Any:
        return lib.raftkv_delete(argument(self._key))

    def _read(self, answer: int) -> bool:
        return bool(lib.raftkv_answer_existed(answer))


class DeletePrefix(Operation[int]):
    """Its result is the number of keys, or a lower bound if there are very many."""

    _writes = True

    def __init__(self, prefix: Data) -> None:
        super().__init__(encode(prefix, "prefix"))
        if not prefix:
            raise ValueError("prefix must not be empty, because that would delete all keys")

    def _build(self) -> Any:
        return lib.raftkv_delete_range(Range(argument(self._key)))

    def _read(self, answer: int) -> int:
        return int(lib.raftkv_answer_count(answer))


@dataclass(frozen=True)
class View:
    """Which data a read sees."""

    stale: bool = False
    revision: int = 0

    def __post_init__(self) -> None:
        unsigned(self.revision, "revision")

    def apply(self, request: int, flags: int = 0) -> int:
        lib.raftkv_request_set_flags(request, flags | (_library.STALE if self.stale else 0))
        lib.raftkv_request_set_revision(request, self.revision)
        return request


class GetInView(Get):
    def __init__(self, key: Data, view: View) -> None:
        super().__init__(key)
        self._view = view

    def _build(self) -> Any:
        return self._view.apply(super()._build())


@dataclass
class Count(Request[tuple[int, int, bytes]]):
    """One page of a count: its number of keys, its revision and the continuation."""

    prefix: bytes
    view: View
    continuation: bytes

    def _build(self) -> Any:
        request = lib.raftkv_list(Range(argument(self.prefix)))
        lib.raftkv_request_set_continuation(request, argument(self.continuation))
        return self.view.apply(request, _library.COUNT_ONLY)

    def _read(self, answer: int) -> tuple[int, int, bytes]:
        continuation = lib.raftkv_answer_continuation(answer).read()
        return lib.raftkv_answer_count(answer), lib.raftkv_answer_revision(answer), continuation


@dataclass
class Page(Request[tuple[Items, bytes]]):
    """One page of a list, and the continuation."""

    prefix: bytes
    limit: int
    view: View
    keys_only: bool
    continuation: bytes

    def _build(self) -> Any:
        request = lib.raftkv_list(Range(argument(self.prefix)))
        lib.raftkv_request_set_limit(request, self.limit)
        lib.raftkv_request_set_continuation(request, argument(self.continuation))
        return self.view.apply(request, _library.KEYS_ONLY if self.keys_only else 0)

    def _read(self, answer: int) -> tuple[Items, bytes]:
        items = Items()
        items.revision = lib.raftkv_answer_revision(answer)
        while item := item_of(lib.raftkv_answer_item(answer, len(items))):
            items.append(item)
        return items, lib.raftkv_answer_continuation(answer).read()


@dataclass
class RevokeLease(Request[None]):
    lease: int

    def _build(self) -> Any:
        return lib.raftkv_revoke_lease(self.lease)

    def _read(self, answer: int) -> None:
        return None


@dataclass(frozen=True)
class TransactionResult:
    """The object is true if all conditions held. `results` has one entry for each operation that was
    executed."""

    succeeded: bool
    revision: int  # 0 if a condition failed and there was no `otherwise`
    results: list[Any]

    def __bool__(self) -> bool:
        return self.succeeded


def list_of(kind: type, given: T | Iterable[T], what: str) -> list[T]:
    """Checks the limits while it reads, because `given` may be endless."""
    elements: list[Any] = []
    size = 0
    for element in given if isinstance(given, Iterable) else [given]:
        if not isinstance(element, kind):
            raise TypeError(f"{what} takes objects of raftkv.{kind.__name__}, not {type(element).__name__}")
        if len(elements) == ELEMENTS_MAX:
            raise InvalidArgument(f"{what} has too many elements; the limit is {ELEMENTS_MAX}.")
        size += len(getattr(element, "_key")) + len(getattr(element, "_value", b""))
        if size > REQUEST_BYTES_MAX:
            raise TooLarge(f"{what} has at least {size} bytes; a transaction may have 4 MiB.")
        elements.append(element)
    return elements


Operations = Iterable[Operation[Any]]


class Transaction(Request[TransactionResult]):
    def __init__(self, only_if: Conditions, then: Operations, otherwise: Operations = ()) -> None:
        self.conditions: list[Condition] = list_of(Condition, only_if, "only_if")
        self.then: list[Operation[Any]] = list_of(Operation, then, "then")
        self.otherwise: list[Operation[Any]] = list_of(Operation, otherwise, "otherwise")
        self._writes = any(operation._writes for operation in self.then + self.otherwise)

    def _build(self) -> Any:
        request = lib.raftkv_transaction()
        for condition in self.conditions:
            condition._add_to(request)
        for operation in self.then:
            lib.raftkv_request_then(request, operation._build())
        for operation in self.otherwise:
            lib.raftkv_request_otherwise(request, operation._build())
        return request

    def _read(self, answer: int) -> TransactionResult:
        succeeded = bool(lib.raftkv_answer_conditions_held(answer))
        results = [
            operation._read(result)
            for number, operation in enumerate(self.then if succeeded else self.otherwise)
            if (result := lib.raftkv_answer_result(answer, number))
        ]
        return TransactionResult(succeeded, lib.raftkv_answer_revision(answer), results)
