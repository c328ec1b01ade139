"""A client for raftkv, the replicated key-value store.

    with raftkv.Client() as store:
        store.put("app/colour", "blue")

Client blocks, and AsyncClient is for asyncio. Both call libraftkv, which implements the protocol, failover,
retries, leases and locks. See "Python" in the raftkv manual.
"""

from ._async_client import AsyncClient
from ._client import Client
from ._errors import (
    Busy, Closed, Compacted, CompareFailed, Error, InvalidArgument, LockLost, LockTaken, NoLeader, NoSpace,
    NotFound, PermissionDenied, SessionEnded, Timeout, TooLarge, Unauthenticated, Unavailable, Unsupported,
)
from ._lease import AsyncLease, Lease
from ._lock import AsyncLock, Lock
from ._mirror import AsyncMirror, Mirror
from ._on_lost import CANCEL_BLOCK, END_PROCESS, FINISH_BLOCK, OnLost
from ._registration import AsyncRegistration, Registration
from ._requests import (
    Condition, CreateRevision, Delete, DeletePrefix, Exists, Get, Missing, ModifyRevision, Operation, Put,
    TransactionResult, Value, Version,
)
from ._values import Event, Item, Items
from ._watch import AsyncWatch, Watch

__version__ = "0.13.0"

__all__ = [
    "AsyncClient", "AsyncLease", "AsyncLock", "AsyncMirror", "AsyncRegistration", "AsyncWatch", "Busy",
    "CANCEL_BLOCK", "Client", "Closed", "Compacted", "CompareFailed", "Condition", "CreateRevision", "Delete",
    "DeletePrefix", "END_PROCESS", "Error", "Event", "Exists", "FINISH_BLOCK", "Get", "InvalidArgument",
    "Item", "Items", "Lease", "Lock", "LockLost", "LockTaken", "Mirror", "Missing", "ModifyRevision",
    "NoLeader", "NoSpace", "NotFound", "OnLost", "Operation", "PermissionDenied", "Put", "Registration",
    "SessionEnded", "Timeout", "TooLarge", "TransactionResult", "Unauthenticated", "Unavailable",
    "Unsupported", "Value", "Version", "Watch",
]

# Make tracebacks and help() show the public names, and not those of the private modules.
for _name in __all__:
    if _name != "OnLost":  # a union of types has no module of its own
        globals()[_name].__module__ = __name__
