"""The scenario of bench/compare on the slowest puts of a long run with background work."""

import sys
import time
from argparse import Namespace
from concurrent.futures import ThreadPoolExecutor

from etcd_api import EtcdApi, find_leader
from measuring import attempt, errors, throughput
from scenarios import Rows, medians, rounds, running
from sides import BenchSide, Load

CLIENTS, CONNECTIONS = 1024, 64  # so many that requests are still sent during a stall
WARMUP_SHARE = 0.005
# Rest for this share of a run's length, because a virtual disk can stall for many seconds after the previous
# side's large files were deleted.
REST_SHARE = 0.2


def half_of_peak_rate(options: Namespace) -> int:
    """Half of the first side's peak rate of puts. If that side has several versions of etcd, the slowest one
    counts, so that none is overloaded."""
    with running(options, options.keys, options.value_size, only=(options.sides[0],)) as sides:
        peaks = medians(rounds(sides, Load("put", 64), options), throughput)
    return int(min(peaks.values()) / 2) or 1


def steady_puts(side: BenchSide, rate: int) -> dict[str, float]:
    seconds, before = side.options.latency_seconds, side.background_work()
    follower = EtcdApi(side.etcd_endpoints[find_leader(side.etcd_endpoints) - 1])
    load = Load("put", CLIENTS, pipeline=CLIENTS // CONNECTIONS)
    more = [f"--rate={rate}", f"--seconds={seconds}", f"--warmup={WARMUP_SHARE * seconds + 0.2}"]
    figures: dict[str, float] = {}
    with ThreadPoolExecutor(1) as pool:
        begun, puts = time.monotonic(), pool.submit(side.bench, load, side.endpoints, *more)
        time.sleep(seconds / 3)
        with attempt(f"the compaction of {side.title}"):
            follower.compact(physical=False)
        time.sleep(max(0, begun + 2 * seconds / 3 - time.monotonic()))
        with attempt(f"the backup of {side.title}"):
            figures["size of the backup, MB"] = follower.backup_bytes() / 1e6
        result = puts.result()
    side.check_alive()
    print(f"{side.title}: {result}", file=sys.stderr)
    return {
        "duration, s": seconds,
        "steady puts/s": throughput(result),
        **{f"put latency, {name}, ms": result["latency_ms"][name] for name in ("p50", "p99", "p99.9", "max")},
        "failed puts": errors([result]),
        **{f"{name} of one node": count - before[name] for name, count in side.background_work().items()},
        **figures,
    }


def latency(options: Namespace) -> Rows:
    """Only one side runs at a time, because the background work of another would delay its puts."""
    rate = options.rate or half_of_peak_rate(options)
    rows: dict[str, dict[str, float]] = {}
    for contender in options.contenders:
        time.sleep(REST_SHARE * options.latency_seconds)
        with attempt(contender.title), contender.side(options) as side:
            if isinstance(side, BenchSide) and side.etcd_endpoints and not side.tls:
                for title, figure in steady_puts(side, rate).items():
                    rows.setdefault(title, {})[side.title] = figure
    yield from rows.items()
