"""The scenarios of bench/compare on the bytes that a single node reads and writes."""

import signal
import sys
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import cgroups
import objects
from contenders import Contender, of_kinds
from measuring import errors, preloading, throughput
from scenarios import Rows, Scenario, each, running
from sides import WITH_ETCD_PORT, BenchSide, Load, Side

MEMORY_LIMIT = 256 << 20
UNCACHED_UNITS = ("CPU s", "elapsed s", "bytes read : received")


def resized(options: Namespace, count: int, size: int) -> Namespace:
    """Options for `count` objects of this size. The count is scaled if --objects is not the default."""
    prefix_size = max(1, count * options.objects // objects.DEFAULT_COUNT // objects.PREFIXES)
    return Namespace(**vars(options) | {"objects": prefix_size * objects.PREFIXES, "object_size": size})


def read_per_listed_byte(side: Side) -> float:
    before = side.io_bytes("rchar")
    listed = objects.work_on_objects(side, "list")["bytes"]
    return float((side.io_bytes("rchar") - before) / listed)


def read_per_saved_byte(side: BenchSide) -> float:
    before, file = side.io_bytes("rchar"), side.directory / "backup"
    words = [f"--endpoints={side.endpoints[0]}", "backup", str(file)]
    side.call("src/raftkvctl/raftkvctl", *words).check_returncode()
    return (side.io_bytes("rchar") - before) / file.stat().st_size


def reading(options: Namespace) -> Rows:
    """Measures only raftkv: the kernel does not count etcd's reads from a mapped file that is cached."""
    for count, size in ((40000, 3000), (160000, 400)):
        with running(resized(options, count, size), 0, size, nodes=1, only=("raftkv",)) as sides:
            for side in sides:
                objects.load(side, "--in-transactions")
            yield f"bytes read : bytes of a list, values of {size:,} B", each(sides, read_per_listed_byte)
            yield f"bytes read : bytes of a backup, values of {size:,} B", each(sides, read_per_saved_byte)


def rate(side: BenchSide, load: Load, keys: int, warmup: float, seconds: float) -> float:
    more = [f"--keys={keys}", f"--warmup={warmup}", f"--seconds={seconds}", f"--seed={next(side.seeds)}"]
    result = side.bench(load, side.endpoints, "--loaded", *more)
    if errors([result]):
        sys.exit(f"compare: errors on {side.title}: {result['errors']}")
    return throughput(result)


def puts_beside_gets(side: BenchSide, keys: int) -> float:
    seconds = side.options.seconds
    alone = rate(side, Load("put", 1), keys, seconds / 5, seconds)
    with ThreadPoolExecutor(1) as pool:
        gets = pool.submit(rate, side, Load("get", 64), side.keys, 0, 1.3 * seconds)
        beside = rate(side, Load("put", 1), keys, seconds / 5, seconds)
        gets.result()
    return beside / max(alone, 1)


def slow_disk(options: Namespace) -> Rows:
    """Measures only raftkv: etcd reads through page faults, which a preloaded library cannot delay."""
    keys, seconds = resized(options, 60000, 3000).objects, options.seconds
    with running(options, keys, 3000, nodes=1, only=("raftkv",)) as sides:
        for side in sides:
            side.wait_until_idle()
            side.stop(signal.SIGTERM)
            side.launcher = preloading(options.build / "bench/slow-disk.so")
            side.start()
        many = each(sides, lambda side: rate(side, Load("get", 64), keys, seconds / 2, seconds))
        one = each(sides, lambda side: rate(side, Load("get", 1), keys, 0, seconds))
        yield "slow disk: gets/s of one client", one
        yield "slow disk: gets of 64 clients : of one", {name: many[name] / max(one[name], 1) for name in one}
        for which, count in (("one key", 1), ("random keys", keys)):
            ratios = each(sides, lambda side: puts_beside_gets(side, count))
            yield f"slow disk: one client's puts of {which}, beside those gets : alone", ratios


def written_per_item(side: Side, work: str) -> float:
    before = side.written_bytes()
    items = objects.measure(side, work, writes=True)["items"]
    return float((side.written_bytes() - before) / items)


def queue(options: Namespace) -> Rows:
    with running(resized(options, 300000, 200), 0, 200, nodes=1, only=WITH_ETCD_PORT) as sides:
        for side in sides:
            objects.load(side, "--in-transactions", overwrite=False)
        yield "bytes written for an item of a queue", each(sides, partial(written_per_item, work="queue"))
        yield "the same without the read", each(sides, partial(written_per_item, work="unread-queue"))


def start_with_little_memory(contender: Contender, options: Namespace, stack: ExitStack) -> Side:
    """Loads the data, restarts the node, and only then sets the memory limit. The restart is needed because
    etcd keeps all log entries since its last snapshot in memory."""
    limit = stack.enter_context(cgroups.memory_limit(options.cgroup or cgroups.own_group()))
    side = contender.side(Namespace(**vars(options) | {"keys": 0}), nodes=1)
    side.launcher = cgroups.launcher(limit)
    side.settings = ["--snapshot-count=20"] if contender.etcd else []
    objects.load(stack.enter_context(side), "--in-transactions")
    side.stop(signal.SIGTERM)
    side.start()
    side.wait_until_idle()
    limit.write_text(str(MEMORY_LIMIT))
    return side


def measure_uncached(side: Side, work: str) -> dict[str, float]:
    before = side.io_bytes("read_bytes")
    result = objects.measure(side, work)
    read = (side.io_bytes("read_bytes") - before) / result["bytes"]
    return dict(zip(UNCACHED_UNITS, (result["cpu_seconds"], result["seconds"], read)))


def uncached(options: Namespace, work: str) -> Rows:
    options = resized(options, 160000, 3000)
    with ExitStack() as stack:
        try:
            chosen = of_kinds(options, WITH_ETCD_PORT)
            sides = [start_with_little_memory(contender, options, stack) for contender in chosen]
        except cgroups.Unavailable as error:
            print(f"compare: skipping uncached: {error}; see --cgroup", file=sys.stderr)
            return
        results = {side.title: measure_uncached(side, work) for side in sides}
        for unit in UNCACHED_UNITS:
            yield f"{work} with little memory, {unit}", {name: results[name][unit] for name in results}


ALL: dict[str, Scenario] = {
    "reading": reading,
    "slow-disk": slow_disk,
    "queue": queue,
    "uncached-gets": partial(uncached, work="gets"),
    "uncached-pages": partial(uncached, work="pages"),
}
