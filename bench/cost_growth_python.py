"""One job of bench/cost-growth for a Python client. It runs as a program, so that its cost is its own.

Usage: cost_growth_python.py blocking|asyncio|etcd3 JOB ENDPOINT PREFIX SIZE REVISION
"""

import itertools
import sys
from contextlib import ExitStack
from typing import Any

CLIENT, JOB, ENDPOINT, PREFIX = sys.argv[1:5]
SIZE, REVISION = map(int, sys.argv[5:7])
KEYS = [f"{PREFIX}{number:06}" for number in range(SIZE // 4)]  # for the jobs with a call for each key
FEW = KEYS[::5]  # for leases, locks and registrations
BATCHES = [KEYS[first : first + 100] for first in range(0, len(KEYS), 100)]


def blocking() -> None:
    import raftkv

    def lock(key: str) -> None:
        with store.lock(key, on_lost=raftkv.FINISH_BLOCK):
            pass

    def elect(key: str) -> None:
        with store.elect(key, "1", on_lost=raftkv.FINISH_BLOCK):
            store.leader(key)

    def lease(key: str) -> None:
        with store.lease() as granted:
            store.put(f"leased/{key}", "1", lease=granted.id)

    with raftkv.Client(ENDPOINT) as store, ExitStack() as kept:
        jobs: dict[str, Any] = {
            "list": lambda: store.list(PREFIX),
            "scan": lambda: sum(1 for _ in store.scan(PREFIX)),
            "count": lambda: store.count(PREFIX),
            "mirror": lambda: len(store.mirror(PREFIX)),
            "watch": lambda: list(itertools.islice(store.watch(PREFIX, from_revision=REVISION), SIZE)),
            "get": lambda: [store.get_bytes(key) for key in KEYS],
            "put": lambda: [store.put(f"new/{key}", "1") for key in KEYS],
            "update": lambda: [store.update(f"new/{key}", lambda _: "2") for key in KEYS],
            "transaction": lambda: [
                store.transaction(then=[raftkv.Put(f"new/{key}", "3") for key in keys]) for keys in BATCHES
            ],
            "delete": lambda: [store.delete(f"new/{key}") for key in KEYS],
            "delete_prefix": lambda: store.delete_prefix("new/"),
            "lease": lambda: list(map(lease, FEW)),
            "lock": lambda: list(map(lock, FEW)),
            "elect": lambda: list(map(elect, FEW)),
            "register": lambda: [kept.enter_context(store.register(f"new/{key}", "")) for key in FEW],
        }
        jobs[JOB]()


async def concurrent() -> None:
    import raftkv

    async def scan() -> None:
        async for _ in store.scan(PREFIX):
            pass

    async def watch() -> None:
        async with store.watch(PREFIX, from_revision=REVISION) as events:
            for _ in range(SIZE):
                await anext(events)

    async def lock(key: str) -> None:
        async with store.lock(key, on_lost=raftkv.FINISH_BLOCK):
            pass

    async def elect(key: str) -> None:
        async with store.elect(key, "1", on_lost=raftkv.FINISH_BLOCK):
            await store.leader(key)

    async def lease(key: str) -> None:
        async with store.lease() as granted:
            await store.put(f"leased/{key}", "1", lease=granted.id)

    async with raftkv.AsyncClient(ENDPOINT) as store:
        calls: dict[str, Any] = {
            "list": lambda: [store.list(PREFIX)],
            "scan": lambda: [scan()],
            "count": lambda: [store.count(PREFIX)],
            "mirror": lambda: [store.mirror(PREFIX)],
            "watch": lambda: [watch()],
            "get": lambda: map(store.get_bytes, KEYS),
            "put": lambda: (store.put(f"new/{key}", "1") for key in KEYS),
            "update": lambda: (store.update(f"new/{key}", lambda _: "2") for key in KEYS),
            "transaction": lambda: (
                store.transaction(then=[raftkv.Put(f"new/{key}", "3") for key in keys]) for keys in BATCHES
            ),
            "delete": lambda: (store.delete(f"new/{key}") for key in KEYS),
            "delete_prefix": lambda: [store.delete_prefix("new/")],
            "lease": lambda: map(lease, FEW),
            "lock": lambda: map(lock, FEW),
            "elect": lambda: map(elect, FEW),
            "register": lambda: (store.register(f"new/{key}", "") for key in FEW),
        }
        await asyncio.gather(*calls[JOB]())


def of_etcd() -> None:
    import etcd3

    def lock(key: str) -> None:
        lease = store.lease(10)  # the package's own lock() does not work with Debian's tenacity
        store.transaction([store.transactions.create(key) == 0], [store.transactions.put(key, "", lease)], [])
        lease.revoke()

    def lease(key: str) -> None:
        granted = store.lease(10)
        store.put(f"leased/{key}", "1", granted)
        granted.revoke()

    options = [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)]
    store = etcd3.client(*ENDPOINT.split(":"), grpc_options=options)
    jobs: dict[str, Any] = {
        "list": lambda: list(store.get_prefix(PREFIX)),
        "watch": lambda: list(itertools.islice(store.watch_prefix(PREFIX, start_revision=REVISION)[0], SIZE)),
        "get": lambda: [store.get(key) for key in KEYS],
        "put": lambda: [store.put(f"new/{key}", "1") for key in KEYS],
        "transaction": lambda: [
            store.transaction([], [store.transactions.put(f"new/{key}", "3") for key in keys], [])
            for keys in BATCHES
        ],
        "delete": lambda: [store.delete(f"new/{key}") for key in KEYS],
        "delete_prefix": lambda: store.delete_prefix("new/"),
        "lease": lambda: list(map(lease, FEW)),
        "lock": lambda: list(map(lock, (f"locks/{key}" for key in FEW))),
    }
    jobs[JOB]()


if CLIENT == "asyncio":
    import asyncio  # only here, because it would add to the other clients' time

    asyncio.run(concurrent())
else:
    {"blocking": blocking, "etcd3": of_etcd}[CLIENT]()
