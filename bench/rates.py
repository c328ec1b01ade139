"""The scenarios of bench/compare on small puts and gets, from one client or many, and on the limit that the
kernel and the disk set for them (floor.c)."""

import json
import statistics
import subprocess
import sys
import tempfile
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

from measuring import attempt, errors, throughput
from scenarios import Rows
from sides import Load, Side

LOADS = {
    "puts/s, 1 client": Load("put", 1),
    "gets/s, 1 client": Load("get", 1),
    "puts/s, 64 clients": Load("put", 64),
    "gets/s, 64 clients": Load("get", 64),
}
# The rows in which other clients put at a steady rate, with that rate.
BESIDE = {f"puts/s, 1 client beside {others:,} a second": others for others in (500, 2000)}
PATTERNS = {title: Load("put", 1) for title in BESIDE} | {
    f"{kind}s/s, 256 pipelined on 4 connections": Load(kind, 256, pipeline=64) for kind in ("put", "get")
}
# These sides are measured with only one load each: ZooKeeper's reads are not linearizable, and Redis has no
# replica to wait for.
ONLY = {"zookeeper": Load("put", 1), "redis": Load("put", 64)}


def rate(side: Side, load: Load) -> float:
    """Measures the rate of a load. A single client spends an equal time with each node, because the leader
    responds sooner than a follower."""
    if load.clients == 1:
        share = load._replace(seconds=max(0.1, side.options.seconds / len(side.endpoints)))
        results = [side.run(share, [endpoint]) for endpoint in side.endpoints]
    else:
        results = [side.measure(load)]
    if errors(results):
        sys.exit(f"compare: errors on {side.title}: {[result['errors'] for result in results]}")
    return statistics.mean(map(throughput, results))


def rate_beside(side: Side, load: Load, others: int) -> float:
    if not others:
        return rate(side, load)
    steady = Load("put", 48, rate=others, seconds=side.options.seconds + 0.3)
    with ThreadPoolExecutor() as pool:
        background = pool.submit(side.run, steady, side.endpoints)
        result = rate(side, load)
    if errors([background.result()]):
        sys.exit(f"compare: errors on {side.title}: {background.result()['errors']}")
    return result


def compare(loads: dict[str, Load], options: Namespace) -> Rows:
    with ExitStack() as stack:
        sides = []
        for contender in options.contenders:
            with attempt(contender.title):
                side = stack.enter_context(contender.side(options))
                side.syncs(seconds=0.5)
                sides.append(side)
        for title, load in loads.items():
            others = BESIDE.get(title, 0)
            rates: dict[str, list[float]] = {}
            for side in [side for side in sides if ONLY.get(side.title, load) == load] * options.rounds:
                with attempt(f"{title} on {side.title}"):
                    rates[side.title] = [*rates.get(side.title, []), rate_beside(side, load, others)]
            print(f"{title}: {rates}", file=sys.stderr)
            yield title, {name: statistics.median(figures) for name, figures in rates.items()}


ALL = {"small": partial(compare, LOADS), "patterns": partial(compare, PATTERNS)}


def floor_rates(options: Namespace) -> dict[str, float]:
    with tempfile.TemporaryDirectory(prefix="raftkv-bench-", dir=options.directory) as directory:
        command = [options.build / "bench/floor", directory, f"{options.seconds:g}"]
        rates = json.loads(subprocess.check_output(command))
    print(f"floor: {rates}", file=sys.stderr)
    return {
        f"{kind}/s, 1 client": (rates[f"{kind}_at_leader"] + 2 * rates[f"{kind}_at_follower"]) / 3
        for kind in ("puts", "gets")
    }


def floor(options: Namespace) -> Rows:
    turns = [floor_rates(options) for _ in range(options.rounds)]
    for title in turns[0]:
        yield title, {"floor": statistics.median(turn[title] for turn in turns)}
