"""The scenarios of bench/compare in which etcd's Go client uses mutual TLS, as Kubernetes does."""

import itertools
import signal
import statistics
import subprocess
import sys
import time
from argparse import Namespace
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from typing import TypeVar

import go_bench
import objects
from contenders import of_kinds
from etcd_api import EtcdApi, find_leader
from measuring import preloading
from scenarios import Rows, Scenario
from sides import WITH_TLS, Raftkv, Side

EVENT = "a small event for one of 2,000 connections, CPU µs"
WAIT = "a get meanwhile, p90 of its wait : the event for all"
TURN = "a typical turn meanwhile : the event for all"
AWAITED = "a put and then its event at a follower, ms"
PAGES = "16 lists of pods at once, CPU ms for each MB"
TRANSACTIONS = "transactions of 100 puts of 3 kB, CPU µs for each put"
CATCH_UP = "200 watches catch up on small objects, CPU ms"
COMPARED = [EVENT, WAIT, AWAITED, PAGES, TRANSACTIONS, CATCH_UP]  # etcd has no loop, and so no TURN
CROWD_EVENTS = 10  # in a round

Subject = TypeVar("Subject")


@contextmanager
def running(options: Namespace, nodes: int, count: int, size: int = 0) -> Iterator[list[Side]]:
    """`count` is what go-bench gets as --objects. It applies to the default of that option, and is scaled."""
    scaled = max(1, count * options.objects // objects.DEFAULT_COUNT)
    rounded = -(-scaled // objects.PREFIXES) * objects.PREFIXES if size else scaled
    sized = Namespace(**vars(options) | {"keys": 0, "objects": rounded, "object_size": size})
    with ExitStack() as stack:
        sides = [contender.side(sized, WITH_TLS, nodes) for contender in of_kinds(options, WITH_TLS)]
        for side in sides:
            side.settings = objects.history_settings(side)
            stack.enter_context(side)
            if size:
                objects.load(side, "--in-transactions")
        yield sides


def in_turns(
    subjects: dict[str, Subject], rounds: int, figure: Callable[[Subject], float]
) -> dict[str, float]:
    turns = [[figure(subject) for subject in subjects.values()] for _ in range(rounds)]
    return dict(zip(subjects, map(statistics.median, zip(*turns))))


def by_title(sides: list[Side]) -> dict[str, Side]:
    return {side.title: side for side in sides}


class Crowd:
    """The watchers of one node. All times are that node's CPU time, so they do not depend on the client's
    speed, or on the number of CPUs."""

    def __init__(self, side: Side, stack: ExitStack):
        self.side = side
        self.turns = side.directory / "turns"
        if isinstance(side, Raftkv):
            side.stop(signal.SIGTERM)
            library = side.options.build / "bench/loop-turns.so"
            side.launcher = [*preloading(library), f"LOOP_TURNS={self.turns}"]
            side.launch()
        self.client = subprocess.Popen(
            go_bench.command(side, "crowd"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
        )
        stack.enter_context(self.client)
        stack.callback(self.client.kill)
        self.wait_for_client()

    def wait_for_client(self) -> None:
        assert self.client.stdout
        if self.client.stdout.readline() != b"\n":
            sys.exit(f"compare: the crowd has failed on {self.side.title}")

    def send_events(self) -> None:
        assert self.client.stdin
        for _ in range(CROWD_EVENTS):
            self.client.stdin.write(b"\n")
            self.wait_for_client()

    def event_seconds(self) -> float:
        """Sends some events to all, and returns the mean time of one."""
        before = self.side.wait_until_idle()
        self.send_events()
        return (self.side.wait_until_idle() - before) / CROWD_EVENTS

    def microseconds_for_each(self) -> float:
        return 1e6 * self.event_seconds() / int(self.side.options.objects)

    def wait_of_get(self) -> float:
        api = EtcdApi(self.side.etcd_endpoints[0], self.side.user_certificates)
        waits: list[float] = []
        api.revision()
        alone = self.event_seconds()
        with ThreadPoolExecutor(1) as pool:
            events = pool.submit(self.send_events)
            while not events.done() or not waits:
                time.sleep(0.005)
                before = sum(self.side.cpu_seconds())
                api.revision()
                waits.append(sum(self.side.cpu_seconds()) - before)
            events.result()
        return sorted(waits)[len(waits) * 9 // 10] / alone

    def typical_turn(self) -> float:
        """Half of the node's time is spent in turns that are at least this long."""
        self.turns.write_text("")
        event = self.event_seconds()
        turns = sorted((int(line) / 1e9 for line in self.turns.read_text().split()), reverse=True)
        totals = zip(turns, itertools.accumulate(turns))
        return next((turn for turn, total in totals if total >= event * CROWD_EVENTS / 2), 0) / event


def crowd(options: Namespace) -> Rows:
    with running(options, 1, 2000) as sides, ExitStack() as stack:
        crowds = {side.title: Crowd(side, stack) for side in sides}
        with_loop = {title: each for title, each in crowds.items() if isinstance(each.side, Raftkv)}
        yield EVENT, in_turns(crowds, options.rounds, Crowd.microseconds_for_each)
        yield WAIT, in_turns(crowds, options.rounds, Crowd.wait_of_get)
        yield TURN, in_turns(with_loop, options.rounds, Crowd.typical_turn)


def awaited_milliseconds(side: Side) -> float:
    leader = find_leader(side.etcd_endpoints, side.user_certificates)
    nodes = f"--endpoints={side.etcd_endpoints[leader]}", f"--watched={side.etcd_endpoints[leader - 1]}"
    result = go_bench.run(side, "awaited-events", *nodes)
    return float(1000 * result["seconds"] / result["items"])


def awaited_events(options: Namespace) -> Rows:
    with running(options, 3, 1000) as sides:
        yield AWAITED, in_turns(by_title(sides), options.rounds, awaited_milliseconds)


def page_milliseconds(side: Side) -> float:
    result = objects.measure(side, "concurrent-pages")
    return float(1e9 * result["cpu_seconds"] / result["bytes"])


def concurrent_pages(options: Namespace) -> Rows:
    with running(options, 1, 10000, 7500) as sides:
        yield PAGES, in_turns(by_title(sides), options.rounds, page_milliseconds)


def put_microseconds(side: Side) -> float:
    result = objects.measure(side, "transactions", writes=True)
    return float(1e6 * result["cpu_seconds"] / side.options.objects)


def transactions(options: Namespace) -> Rows:
    with running(options, 1, 20000, 3000) as sides:
        yield TRANSACTIONS, in_turns(by_title(sides), options.rounds, put_microseconds)


def catch_up_milliseconds(side: Side) -> float:
    return float(1000 * objects.measure(side, "small-catch-up")["cpu_seconds"])


def catch_up(options: Namespace) -> Rows:
    with running(options, 3, 100000, 100) as sides:
        yield CATCH_UP, in_turns(by_title(sides), options.rounds, catch_up_milliseconds)


ALL: dict[str, Scenario] = {
    "crowd": crowd,
    "awaited-events": awaited_events,
    "concurrent-pages": concurrent_pages,
    "tls-transactions": transactions,
    "tls-catch-up": catch_up,
}
