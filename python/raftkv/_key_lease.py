"""put(ttl=): gives a key a lease of its own, so that repeated puts leave no unused leases behind.

A reusable lease has an ID that is derived from the key and the TTL. Each put renews it, and none revokes it.
A single-use lease serves one put, and is revoked by the put that overwrites the key. If that put cannot
revoke it, or the key is deleted, the client that granted the lease revokes it at its own next put of the key.
raftkvctl computes the same IDs; see "Keys with a TTL" in docs/internals/leases.md.
"""

import hashlib
import os
import time
from contextlib import suppress

from ._calls import REVOKE_SECONDS, Call, execute, execute_if, revoke
from ._driver import Driver
from ._errors import Busy, Error, NotFound, PermissionDenied, Unsupported
from ._library import ERROR_ALREADY_EXISTS
from ._requests import Condition, Conditions, GetLeaseOfKey, GrantLease, Lease, Put, RenewLease, ShowLease
from ._requests import Transaction, list_of
from ._values import TTL_MAX, Data, encode, milliseconds

REUSABLE_IDS = 8  # for one key and TTL; each user who writes the key needs one
RANDOM_BITS = 24  # in the ID of a single-use lease
REMEMBERED_KEYS = 10_000


def derive_id(key: bytes, ttl_ms: int) -> int:
    """Derives a lease ID from the key and the TTL. It has 53 bits, so that JSON parsers do not round it."""
    return int.from_bytes(hashlib.sha256(b"%d %s" % (ttl_ms, key)).digest()[:8]) >> 11


def single_use_mark(key: bytes) -> int:
    """The upper bits that the IDs of the key's single-use leases share. These IDs are lower than those that
    the cluster generates."""
    return derive_id(key, 0) >> (RANDOM_BITS + 1)


def last_lease(driver: Driver, key: bytes) -> int:
    return driver.last_leases.get(derive_id(key, 0), 0)


def remember(driver: Driver, key: bytes, lease: int) -> int:
    """Records the lease of an acknowledged put. Returns the lease of the client's previous put of the key, or
    0. A put that may still take effect is not recorded, because revoking its lease could delete the key."""
    name = derive_id(key, 0)  # shorter than the key
    previous = driver.last_leases.pop(name, 0)
    driver.last_leases[name] = lease
    if len(driver.last_leases) > REMEMBERED_KEYS:
        driver.last_leases.popitem(last=False)
    return previous


async def show(driver: Driver, lease: int) -> Lease | None:
    with suppress(NotFound):
        found: Lease = await execute(driver, ShowLease(lease))
        return found
    return None


async def grant(driver: Driver, lease: int, ttl_ms: int) -> int:
    """Grants a lease with the ID `lease`. Returns the ID, or 0 if it is in use."""
    try:
        return await execute(driver, GrantLease(ttl_ms, lease))
    except Error as error:
        if error.code == ERROR_ALREADY_EXISTS:
            return 0
        raise


async def renew_or_grant(driver: Driver, lease: int, ttl_ms: int) -> int:
    """Renews `lease`, or grants it if it does not exist. Returns its ID, or 0 if the lease belongs to another
    user, has another TTL, or has just expired."""
    if not (found := await show(driver, lease)):
        return await grant(driver, lease, ttl_ms)
    if found.ttl_ms != ttl_ms:
        return 0
    with suppress(NotFound):
        await execute(driver, RenewLease(lease))
        return lease
    return 0


async def current_lease(driver: Driver, key: bytes, likely: int) -> int:
    """Returns the key's lease, or 0. If the lease `likely` has a key, it is taken to be the answer. That
    avoids reading the key: for a user who may only write, the node would refuse the read and log it."""
    if (found := await show(driver, likely)) and found.key_count:
        return likely
    with suppress(PermissionDenied):
        return await execute(driver, GetLeaseOfKey(key))
    return 0


async def is_own(driver: Driver, lease: int) -> bool:
    """Whether the lease belongs to this client's user. The client learns the number of that user from a
    lease that it grants for the purpose."""
    if not (found := await show(driver, lease)):
        return False
    if driver.lease_owner is None:
        try:
            sample = await execute(driver, GrantLease(driver.timeout_ms + 1000))
        except Busy:  # at a limit of leases, the put can only succeed by renewing a reusable one
            return False
        if own := await show(driver, sample):
            driver.lease_owner = own.owner
        await revoke(driver, sample)
    return found.owner == driver.lease_owner


async def obtain_reusable(driver: Driver, key: bytes, ttl_ms: int) -> int:
    """Renews or grants a reusable lease for the key and the TTL, and returns it. Returns 0 if this client
    last gave the key another lease, or the key has another lease of this user: the TTL may then be varying,
    and each TTL would leave a reusable lease behind. Another user's lease does not count, because users
    cannot revoke each other's leases, and so need reusable ones if they write a key in turn."""
    first = derive_id(key, ttl_ms)
    ids = range(first, first + REUSABLE_IDS)
    if last_lease(driver, key) not in (0, *ids):
        return 0
    current = await current_lease(driver, key, first)
    if current not in (0, *ids) and await is_own(driver, current):
        return 0
    for candidate in ids:
        if lease := await renew_or_grant(driver, candidate, ttl_ms):
            return lease
    return 0


async def obtain(driver: Driver, key: bytes, ttl_ms: int, is_conditional: bool) -> int:
    """Returns the lease for a put. A conditional put never renews a reusable lease, because it must not
    prolong the key's life if its condition is false."""
    try:
        lease = 0 if is_conditional else await obtain_reusable(driver, key, ttl_ms)
        while not lease:
            randomness = int.from_bytes(os.urandom(RANDOM_BITS // 8))
            lease = await grant(driver, single_use_mark(key) << RANDOM_BITS | randomness, ttl_ms)
        return lease
    except Unsupported:  # nodes of 0.1.0 choose all IDs themselves
        return await execute(driver, GrantLease(ttl_ms))


def is_single_use(lease: int, key: bytes) -> bool:
    return lease >> RANDOM_BITS == single_use_mark(key)


async def revoke_if_unused(driver: Driver, lease: int, key: bytes) -> None:
    """Revokes a single-use lease, unless a program has attached further keys to it. Reports no error, because
    the lease expires anyway."""
    if not is_single_use(lease, key):
        return
    call = Call(driver, ShowLease(lease))
    with suppress(Error):
        await call.start(REVOKE_SECONDS)
    call.close()
    if call.ready and call.result.key_count == 0:
        await revoke(driver, lease)


async def write(
    driver: Driver, key: bytes, value: bytes, lease: int, conditions: list[Condition]
) -> tuple[int, int]:
    """Puts the key. Returns the revision, and the key's previous lease or 0. The previous lease is read only
    if `lease` is single-use. That read is in the put's own transaction, so that each of several concurrent
    puts learns which lease it replaced."""
    operation = Put(key, value, lease=lease)
    if is_single_use(lease, key):
        with suppress(PermissionDenied):  # the user may only write the key
            outcome = await execute(driver, Transaction(conditions, [GetLeaseOfKey(key), operation]))
            return outcome.results[1], outcome.results[0]
    return await execute_if(driver, operation, conditions or None), 0


async def put(driver: Driver, key: Data, value: Data, ttl: float | None, only_if: Conditions | None) -> int:
    if ttl is None:
        return await execute_if(driver, Put(key, value), only_if)
    ttl_ms = milliseconds(ttl, "ttl", 1, TTL_MAX)
    key, value = encode(key, "key"), encode(value, "value")
    conditions: list[Condition] = [] if only_if is None else list_of(Condition, only_if, "only_if")
    end = time.monotonic() + driver.timeout_ms / 1000
    while True:
        try:
            lease = await obtain(driver, key, ttl_ms, bool(conditions))
        except Error as error:
            error.outcome_unknown = False  # the put was not sent
            raise
        try:
            revision, replaced = await write(driver, key, value, lease, conditions)
        except NotFound as error:  # a short lease can expire during a failover
            if error.outcome_unknown or time.monotonic() >= end:
                raise
        except Error as error:
            if not error.outcome_unknown:
                await revoke_if_unused(driver, lease, key)
            raise
        else:
            for unused in {replaced, remember(driver, key, lease)}:
                await revoke_if_unused(driver, unused, key)
            return revision
