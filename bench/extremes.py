"""The scenarios of bench/compare on quiet clusters and on large workloads, through etcd's protocol."""

import os
import statistics
import sys
import time
from argparse import Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import go_bench
from etcd_api import ALL_KEYS, EtcdApi, find_leader
from scenarios import Rows, Scenario, each, running
from sides import WITH_ETCD_PORT, BenchSide, NewMember, Raftkv, wait_until
from storage import resized

EVENT = "put to event at a follower, ms"
SORTED = "a range of 300,000 keys by revision, CPU s"
LOGIN = "a repeated login, CPU ms"
TRICKLE = "a put every 2 s, GB written a day"
LEASE = "one idle lease, GB written a day"
COPIES = ("a backup", "a new member, on the leader", "a new member, on itself")
AMOUNTS = ("1 GB", "10 GB")  # with the default of --objects


def copy_title(copy: str, amount: str) -> str:
    return f"{copy}, at {amount}, CPU s for each GB"


def cpu_seconds(side: BenchSide, work: Callable[[], object]) -> float:
    side.wait_until_idle()
    before = sum(side.cpu_seconds())
    work()
    return side.wait_until_idle() - before


def load_scattered(side: BenchSide, first: int, end: int, size: int) -> None:
    api, batch = EtcdApi(side.etcd_endpoints[0]), 100
    for start in range(first, end, batch):
        keys = (b"key-%08x" % (i * 0x9E3779B9 % 2**32) for i in range(start, min(start + batch, end)))
        puts = [{"request_put": {"key": key, "value": bytes(size)}} for key in keys]
        api.call("KV/Txn", "TxnRequest", success=puts)


def event_milliseconds(side: BenchSide) -> float:
    leader = find_leader(side.etcd_endpoints)
    nodes = f"--endpoints={side.etcd_endpoints[leader]}", f"--watched={side.etcd_endpoints[leader - 1]}"
    count = max(1, int(50 * side.options.seconds))
    return 1000 * float(go_bench.run(side, "quiet-events", *nodes, f"--objects={count}")["median"])


def quiet_events(options: Namespace) -> Rows:
    with running(options, 0, 0, only=WITH_ETCD_PORT) as sides:
        yield EVENT, each(sides, event_milliseconds)


def sorting_seconds(side: BenchSide) -> float:
    api, count = EtcdApi(side.etcd_endpoints[0]), side.options.objects

    def read() -> None:
        revisions = [item.mod_revision for item in api.range(**ALL_KEYS, sort_target="MOD").kvs]
        if len(revisions) != count or revisions != sorted(revisions):
            sys.exit(f"compare: the sorted range of {side.title} is wrong")

    load_scattered(side, 0, count, side.options.object_size)
    return statistics.median(cpu_seconds(side, read) for _ in range(side.options.rounds))


def sorted_range(options: Namespace) -> Rows:
    with running(resized(options, 300000, 100), 0, 0, nodes=1, only=WITH_ETCD_PORT) as sides:
        yield SORTED, each(sides, sorting_seconds)


def login_milliseconds(side: BenchSide) -> float:
    api, count = EtcdApi(side.etcd_endpoints[0]), 24
    api.call("Auth/UserAdd", "AuthUserAddRequest", name="root", password="secret")
    api.call("Auth/RoleAdd", "AuthRoleAddRequest", name="root")
    api.call("Auth/UserGrantRole", "AuthUserGrantRoleRequest", user="root", role="root")
    api.call("Auth/AuthEnable", "Empty")

    def log_in(_: int) -> None:
        api.call("Auth/Authenticate", "AuthenticateRequest", name="root", password="secret")

    with ThreadPoolExecutor(8) as pool:
        return 1000 * cpu_seconds(side, lambda: list(pool.map(log_in, range(count)))) / count


def logins(options: Namespace) -> Rows:
    with running(options, 0, 0, nodes=1, only=WITH_ETCD_PORT) as sides:
        yield LOGIN, each(sides, login_milliseconds)


def written_a_day(sides: list[BenchSide], steps: int, step: Callable[[EtcdApi], object]) -> dict[str, float]:
    apis = [EtcdApi(side.etcd_endpoints[0]) for side in sides]
    for side in sides:
        side.wait_until_idle()
    before = each(sides, BenchSide.written_bytes)
    for _ in range(steps):
        for api in apis:
            step(api)
        time.sleep(2)
    return each(sides, lambda side: (side.written_bytes() - before[side.title]) / (2 * steps) * 86400 / 1e9)


def quiet_writes(options: Namespace) -> Rows:
    steps = max(1, int(options.seconds / 2))
    with running(options, 0, 0, only=WITH_ETCD_PORT) as sides:
        for side in sides:
            EtcdApi(side.etcd_endpoints[0]).call("Lease/LeaseGrant", "LeaseGrantRequest", TTL=500)
        yield LEASE, written_a_day(sides, steps, lambda api: None)
    with running(options, 0, 0, only=WITH_ETCD_PORT) as sides:
        yield TRICKLE, written_a_day(sides, steps, lambda api: api.start_put(60).result())


def uncached_seconds(side: BenchSide, work: Callable[[], object]) -> float:
    """The CPU time of the work, with the value files evicted from the page cache. Otherwise the cache would
    hold all of a small state, but only a part of a large one."""
    side.wait_until_idle()
    for path in side.directory.rglob("*.values"):
        with suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    return cpu_seconds(side, work)


def new_member_seconds(side: Raftkv) -> tuple[float, float]:
    """The CPU time of the leader and of the new member."""

    def catch_up() -> None:
        wait_until("adding a member", lambda: side.control("add-nonvoter", new.title, new.peer))
        side.control("put", "added", new.peer)
        while new.control("get", "added", "--stale").get("value") != new.peer:
            time.sleep(0.5)

    with NewMember("new", side.options) as new:
        seconds = uncached_seconds(side, catch_up), new.wait_until_idle()
        side.control("member", "remove", new.title)
    return seconds


def large_copies(options: Namespace) -> Rows:
    """Measures only raftkv, because etcd's quota is at most 8 GiB."""
    size = 4000
    count = resized(options, 250000, size).objects
    with running(options, 0, 0, nodes=1, only=("raftkv",)) as sides:
        for side in sides:
            assert isinstance(side, Raftkv)
            for amount, (first, end) in zip(AMOUNTS, [(0, count), (count, 10 * count)]):
                load_scattered(side, first, end, size)
                backup = uncached_seconds(side, EtcdApi(side.etcd_endpoints[0]).backup_bytes)
                for copy, seconds in zip(COPIES, [backup, *new_member_seconds(side)]):
                    yield copy_title(copy, amount), {side.title: seconds / (end * size / 1e9)}


ALL: dict[str, Scenario] = {
    scenario.__name__.replace("_", "-"): scenario
    for scenario in (quiet_events, sorted_range, logins, quiet_writes, large_copies)
}
