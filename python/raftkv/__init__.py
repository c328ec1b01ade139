"""A client for raftkv, the replicated key-value store.

    with raftkv.Client() as store:
        store.put("app/colour", "blue")

Client blocks, and AsyncClient is for asyncio. Both call libraftkv, which implements the protocol, failover,
retries, leases and locks. See "Python" in the raftkv manual.

Forks

A client can be created before a fork. It reads its configuration and its password file when it is created.
Each process connects when it first uses the client, and a Client then starts one thread. In Python 3.12.0 to
3.12.2, Client() starts its thread at once. The TLS files are read for each connection, so a worker's user
must be able to read them. In the child:

- An inherited client works, with its own connection. close() affects only the child.
- An inherited watch, mirror or registration raises Closed. Closing it does not affect the parent.
- For a lock that the parent holds, `held` is false, leaving the block releases nothing, and `on_lost` does
  not apply. To wait for that lock, call lock() again.

Finalizers

The garbage collector can run a __del__ method in any thread, including the client's own. In that thread, a
call that would wait raises Error and sends nothing. Closing a client, watch, mirror or registration works in
every thread. A finalizer must not sleep or wait for a mutex, because the client stands still while its thread
runs the finalizer.

Exit

The package closes all clients when the interpreter exits. An atexit handler can use a client that was created
before the handler was registered. If a daemon thread still holds a lock with on_lost=END_PROCESS, its client
stays open, the exit status is unchanged, and the client's leases are left to expire.

A child process of multiprocessing can exit without closing its clients, as does a program that calls
os._exit(). Call close() in such a process, or its registrations and leases may remain until their ttl is
over.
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

__version__ = "0.14.0"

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
