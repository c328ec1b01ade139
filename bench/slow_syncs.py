"""The scenarios of bench/compare on disks whose syncs take milliseconds."""

import statistics
import subprocess
import sys
import tempfile
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from etcd_api import find_leader
from measuring import errors
from scenarios import Rows, each, running
from sides import BenchSide, Load, Raftkv

KINDS = ("etcd", "raftkv", "raftkv-grpc", "baseline", "baseline-grpc")
ADAPTING_SECONDS = 15
PUTS = {f"syncs of 5 ms, {count} client{'s' * (count > 1)}, ms": count for count in (1, 8, 64)}
SCRIPT = "syncs of 5 ms, from a script, ms"
HEALTHY = "syncs of 2 ms, 1 client, ms"
SLOW_LEADER = f"leader's syncs of 20 ms, after {ADAPTING_SECONDS} s, ms"


@contextmanager
def with_delays(options: Namespace) -> Iterator[tuple[list[BenchSide], Path]]:
    """Yields the sides, and the directory for set_delays()."""
    with tempfile.TemporaryDirectory() as delays:
        launcher = [str(options.build / "bench/slow-sync"), delays]
        with running(options, options.keys, options.value_size, only=KINDS, launcher=launcher) as sides:
            yield sides, Path(delays)


def set_delays(delays: Path, side: BenchSide, leader_ms: int, others_ms: int) -> None:
    leader = find_leader(side.etcd_endpoints)
    for number, process in enumerate(side.processes):
        (delays / str(process.pid)).write_text(str(1000 * (leader_ms if number == leader else others_ms)))


def put_ms(side: BenchSide, clients: int = 1, seconds: float = 0) -> float:
    """The median latency of a put. A single client uses each node in turn, and the medians are averaged."""
    routes = [[endpoint] for endpoint in side.endpoints] if clients == 1 else [side.endpoints]
    load = Load("put", clients, seconds=max(0.1, (seconds or side.options.seconds) / len(routes)))
    results = [side.run(load, route) for route in routes]
    if errors(results):
        sys.exit(f"compare: errors on {side.title}: {[result['errors'] for result in results]}")
    return statistics.fmean(result["latency_ms"]["p50"] for result in results)


def command_ms(side: BenchSide) -> float:
    """The time of a put with the system's own command: raftkvctl or etcdctl."""
    if isinstance(side, Raftkv):
        program, endpoints = side.options.build / "src/raftkvctl/raftkvctl", side.native_endpoints
    else:
        beside = Path(side.options.etcd).parent / "etcdctl"
        program, endpoints = beside if beside.exists() else "etcdctl", side.endpoints
    times: list[float] = []
    while sum(times) < side.options.seconds:
        endpoint, begun = endpoints[len(times) % len(endpoints)], time.monotonic()
        command = [program, f"--endpoints={endpoint}", "put", "key", "value"]
        subprocess.run(command, env=side.environment, check=True, stdout=subprocess.DEVNULL)
        times.append(time.monotonic() - begun)
    return 1000 * statistics.median(times)


def in_rounds(sides: list[BenchSide], figure: Callable[[BenchSide], float]) -> dict[str, float]:
    turns = [each(sides, figure) for _ in range(sides[0].options.rounds)]
    return {name: statistics.median(turn[name] for turn in turns) for name in turns[0]}


def slow_syncs(options: Namespace) -> Rows:
    with with_delays(options) as (sides, delays):
        for side in sides:
            set_delays(delays, side, 5, 5)
        for title, clients in PUTS.items():
            yield title, in_rounds(sides, partial(put_ms, clients=clients))
        yield SCRIPT, in_rounds(sides, command_ms)


def slow_leader(options: Namespace) -> Rows:
    with with_delays(options) as (sides, delays):
        for side in sides:
            set_delays(delays, side, 2, 2)
        yield HEALTHY, in_rounds(sides, put_ms)
        for side in sides:
            set_delays(delays, side, 20, 2)
            put_ms(side, clients=3, seconds=ADAPTING_SECONDS / 1.2)  # a run adds a fifth for its warm-up
        yield SLOW_LEADER, in_rounds(sides, put_ms)


ALL = {"slow-syncs": slow_syncs, "slow-leader": slow_leader}
