"""The scenario of bench/compare on how long a cluster accepts no writes after a fault."""

import itertools
import signal
import statistics
import subprocess
import sys
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial

import grpc

import network
from etcd_api import EtcdApi, find_leader
from measuring import attempt
from scenarios import Rows, each, running
from sides import WITH_ETCD_PORT, Side, wait_until

PUT_INTERVAL = 0.01
OUTAGE_LIMIT = 30

# A fault gets the leader's position in the list of nodes, and must not affect the node just before it in that
# list. It yields the seconds that it needs to take effect.
Fault = Callable[[Side, int], AbstractContextManager[float]]


@contextmanager
def killed(side: Side, leader: int) -> Iterator[float]:
    side.kill(leader)
    yield 0


@contextmanager
def paused(side: Side, leader: int) -> Iterator[float]:
    side.processes[leader].send_signal(signal.SIGSTOP)
    yield 0.1


@contextmanager
def cut_off(side: Side, leader: int) -> Iterator[float]:
    with network.cut_off(side.processes[leader].pid):
        yield 0


@contextmanager
def syncs_hang(side: Side, leader: int) -> Iterator[float]:
    """Blocks the leader's syncs with strace, as a preloaded library does not see a Go program's calls."""
    calls, pid = "fsync,fdatasync", str(side.processes[leader].pid)
    command = ["strace", "-f", "-o", "/dev/null", f"--trace={calls}", f"--inject={calls}:delay_enter=600s"]
    with subprocess.Popen([*command, "-p", pid], stderr=subprocess.PIPE, text=True) as tracer:
        try:
            if not tracer.stderr or " attached" not in tracer.stderr.readline():
                sys.exit(f"compare: strace cannot attach to {side.title}")
            # Writes may continue for a while: the followers' syncs commit them until the leader steps down.
            yield side.options.seconds
        finally:
            tracer.kill()


@contextmanager
def majority_restarted(side: Side, leader: int) -> Iterator[float]:
    for action in (side.kill, side.restart):
        action(leader)
        action(leader - 2)
    yield 0


FAULTS: dict[str, Fault] = {
    "leader killed": killed,
    "leader paused": paused,
    "leader cut off": cut_off,
    "leader's syncs hang": syncs_hang,
    "leader and a follower killed and restarted": majority_restarted,
}


def acknowledgements(api: EtcdApi, seconds: float) -> list[float]:
    """Starts a put every PUT_INTERVAL, and returns the sorted times at which puts were acknowledged. Returns
    at the first success of a put that was started at least `seconds` after this call."""
    begun, puts = time.monotonic(), []
    succeeded: list[tuple[float, float]] = []

    def note(started: float, put: grpc.Future) -> None:
        if put.code() == grpc.StatusCode.OK:
            succeeded.append((started, time.monotonic()))

    while not any(started >= begun + seconds for started, _ in succeeded):
        now = time.monotonic()
        if now > begun + seconds + OUTAGE_LIMIT:
            sys.exit(f"compare: no write has succeeded for {OUTAGE_LIMIT} s")
        puts.append(api.start_put(timeout=1))  # a call without a reference is cancelled
        puts[-1].add_done_callback(partial(note, now))
        time.sleep(PUT_INTERVAL)
    return sorted(ended for _, ended in succeeded)


def outage_seconds(side: Side, fault: Fault) -> float:
    leader = find_leader(side.etcd_endpoints)
    survivor = EtcdApi(side.etcd_endpoints[leader - 1])
    before = acknowledgements(survivor, 0)[-1]
    with fault(side, leader) as seconds:
        times = [before, *acknowledgements(survivor, seconds)]
    if fault is not majority_restarted:
        side.kill(leader)
        side.restart(leader)
    for endpoint in side.etcd_endpoints:
        wait_until(f"{side.title} recovering", lambda: EtcdApi(endpoint).can_read())
    return max(later - earlier for earlier, later in itertools.pairwise(times))


def failover(options: Namespace) -> Rows:
    for title, fault in FAULTS.items():
        if fault is cut_off and not network.is_private:
            print(f"compare: skipping {title}: cannot create a network namespace", file=sys.stderr)
            continue
        launcher = network.LAUNCHER if fault is cut_off else []
        with attempt(title), running(options, 0, 0, only=WITH_ETCD_PORT, launcher=launcher) as sides:
            times = []
            for _ in range(options.rounds):
                time.sleep(options.idle)  # a restarted member has all its connections again
                times.append(each(sides, partial(outage_seconds, fault=fault)))
            print(f"{title}: {times}", file=sys.stderr)
            yield f"{title}, s", {name: statistics.median(turn[name] for turn in times) for name in times[0]}
