"""The scenarios of bench/compare. Each starts its own clusters, and yields rows with one figure per side."""

import json
import shutil
import statistics
import sys
import threading
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

from contenders import Columns, Contender, of_kinds
from etcd_api import ALL_KEYS, EtcdApi
from measuring import attempt, errors, measure, median, print_head, print_row, record, throughput
from sides import SIDES, WITH_ETCD_PORT, BenchSide, Load, Result, wait_until

Rows = Iterator[tuple[str, dict[str, float]]]
Scenario = Callable[[Namespace], Rows]


@contextmanager
def running(
    options: Namespace,
    keys: int,
    value_size: int,
    nodes: int = 3,
    only: Sequence[str] = (),
    launcher: Sequence[str] = (),
) -> Iterator[list[BenchSide]]:
    sized = Namespace(**vars(options) | {"keys": keys, "value_size": value_size})
    sides = [contender.side(sized, nodes=nodes) for contender in of_kinds(options, only or SIDES)]
    for side in sides:
        side.launcher = [*launcher]
    with ExitStack() as stack:
        yield [stack.enter_context(side) for side in sides if isinstance(side, BenchSide)]


def rounds(sides: list[BenchSide], load: Load, options: Namespace) -> dict[str, list[Result]]:
    results = measure([*sides], [load] * len(sides), options.rounds)
    for side, result in zip(sides, results):
        if errors(result):
            print(f"compare: errors on {side.title}: {[each['errors'] for each in result]}", file=sys.stderr)
    return {side.title: result for side, result in zip(sides, results)}


def medians(results: dict[str, list[Result]], key: Callable[[Result], float]) -> dict[str, float]:
    return {name: median(result, key) for name, result in results.items()}


def each(sides: list[BenchSide], figure: Callable[[BenchSide], float]) -> dict[str, float]:
    return {side.title: figure(side) for side in sides}


def written_per_put(results: list[Result]) -> float:
    return float(sum(r["written_bytes"] for r in results) / sum(r["operations_in_all"] for r in results))


def peak_memory(side: BenchSide) -> float:
    return side.memory("VmHWM")[0]


def large_values(options: Namespace) -> Rows:
    with running(options, options.keys, 16 << 10) as sides:
        results = rounds(sides, Load("put", 64), options)
        yield "puts/s, 16 KiB", medians(results, throughput)
        yield "bytes written per put, 16 KiB", {name: written_per_put(results[name]) for name in results}


def kubernetes(options: Namespace) -> Rows:
    with running(options, options.keys, 4096, only=("etcd", "raftkv-grpc", "baseline-grpc")) as sides:
        results = rounds(sides, Load("kubernetes", 64), options)
        yield "Kubernetes: updates/s", medians(results, throughput)
        yield "Kubernetes: events/s", medians(results, lambda r: r["events"] / r["seconds"])
        yield "Kubernetes: write to event, p99 ms", medians(results, lambda r: r["event_latency_ms"]["p99"])
        yield "Kubernetes: memory, MiB", each(sides, peak_memory)


def load_random_keys(side: BenchSide, count: int) -> tuple[float, float]:
    """Returns the bytes written and the CPU seconds, per key."""
    written, cpu, done = side.written_bytes(), side.cpu_seconds()[0], 0
    while done < count:
        more = ["--keys=4000000000", "--warmup=0", "--seconds=0.25", f"--seed={next(side.seeds)}"]
        done += side.bench(Load("put", 64), side.endpoints, *more)["operations_in_all"]
    side.settle()
    side.wait_until_idle()
    return (side.written_bytes() - written) / done, (side.cpu_seconds()[0] - cpu) / done


def loading(options: Namespace) -> Rows:
    costs = []
    for count in (100000, 1000000):
        with running(options, 1, 256, nodes=1, only=("raftkv", "baseline")) as sides:
            costs.append({side.title: load_random_keys(side, count) for side in sides})
    few, many = costs
    yield "bytes written per put, 256 B, 1,000,000 random keys", {name: many[name][0] for name in many}
    yield "CPU time to load 1,000,000 : 100,000 keys", {n: 10 * many[n][1] / few[n][1] for n in many}


def count_milliseconds(side: BenchSide) -> float:
    side.wait_until_idle()
    api, before, repeats = EtcdApi(side.etcd_endpoints[0]), side.cpu_seconds()[0], 50
    for _ in range(repeats):
        if api.range(**ALL_KEYS, count_only=True).count != side.keys:
            sys.exit(f"compare: {side.title} has miscounted")
    return 1000 * (side.cpu_seconds()[0] - before) / repeats


def get_latency_beside_large_reads(side: BenchSide) -> float:
    done = threading.Event()

    def read(count_only: bool) -> None:
        api = EtcdApi(side.etcd_endpoints[0])
        while not done.is_set():
            api.call("KV/Range", "RangeRequest", 60, **ALL_KEYS, count_only=count_only, limit=1000)

    with ThreadPoolExecutor(8) as pool:
        readers = pool.map(read, [True, False] * 4)
        try:
            return float(side.run(Load("get", 16, rate=200), side.endpoints)["latency_ms"]["p99"])
        finally:
            done.set()
            list(readers)


def counting(options: Namespace) -> Rows:
    with running(options, 30000, 4096, nodes=1, only=WITH_ETCD_PORT) as sides:
        yield "CPU time to count 30,000 keys of 4 KiB, ms", each(sides, count_milliseconds)
        yield "get beside eight counts and lists, p99 ms", each(sides, get_latency_beside_large_reads)


def disk_ratio(side: BenchSide) -> float:
    done = 0
    while done < side.keys:
        more = ["--warmup=0", "--seconds=0.25", f"--seed={next(side.seeds)}"]
        done += side.bench(Load("put", 64), side.endpoints, *more)["operations_in_all"]
    EtcdApi(side.etcd_endpoints[0]).compact()
    side.wait_until_idle()
    files = (side.directory / "data0" / side.state_directory).rglob("*")
    return float(sum(512 * file.stat().st_blocks for file in files) / (side.keys * side.options.value_size))


def space(options: Namespace) -> Rows:
    with running(options, 100000, 2100, nodes=1, only=WITH_ETCD_PORT) as sides:
        yield "disk : live data, 2,100 B, compacted", each(sides, disk_ratio)


def huge(options: Namespace) -> Rows:
    with running(options, 20 * 10**9 // 4096, 4096, nodes=1, only=("raftkv",)) as sides:
        rounds(sides, Load("mixed", 64), options)
        yield "memory with 20 GB of data, MiB", each(sides, peak_memory)


def archived_time(side: BenchSide) -> float:
    command = ("src/raftkvctl/raftkvctl", f"--endpoints={side.endpoints[-1]}", "--output=json", "stats")
    return float(json.loads(side.call(*command).stdout)["archive.time"])


def wait_for_archive(side: BenchSide) -> None:
    now = time.time()
    wait_until("the archive catching up", lambda: archived_time(side) > now)


def puts_with_archiver(side: BenchSide, place: Path) -> Result:
    """Measures puts while an archiver runs. The archiver reads from a follower, and is the side's last
    process. It saves its base backup before the measurement starts."""
    program = str(side.options.build / "src/raftkvctl/raftkvctl")
    own_settings = ["env", "RAFTKV_TLS=no", "RAFTKV_CONFIG=none"]
    endpoint = f"--endpoints={side.endpoints[-1]}"
    side.spawn("archive", [*own_settings, program, endpoint, "archive", str(place)])
    wait_for_archive(side)
    result = side.measure(Load("put", 64))
    wait_for_archive(side)
    side.processes[-1].terminate()
    if side.processes.pop().wait() != 0 or any(place.glob("*.gap")):
        sys.exit(f"compare: the archive is not complete: {(side.directory / 'archive.log').read_text()}")
    return result


def replay_seconds(side: BenchSide, place: Path) -> float:
    """The time of a whole restore, including the base and the writing of the data directory."""
    data, configuration = side.directory / "restored", side.directory / "restored.conf"
    configuration.write_text(f"[Node]\nDataDirectory={data}\n")
    begun = time.monotonic()
    ended = side.call("src/daemon/raftkvd", f"--config={configuration}", f"--restore={place}", "restored")
    elapsed = time.monotonic() - begun
    if ended.returncode != 0:
        sys.exit(f"compare: the archive cannot be restored: {ended.stderr.decode()}")
    shutil.rmtree(data)
    return elapsed


def microseconds_per_put(results: list[Result], process: int) -> float:
    return median(results, lambda r: 1e6 * r["node_cpu_seconds"][process] / r["operations_in_all"])


def archive_figures(side: BenchSide) -> dict[str, float]:
    plain, archived, replay_rates = [], [], []
    for turn in range(side.options.rounds):
        place = side.directory / f"archive{turn}"
        plain.append(side.measure(Load("put", 64)))
        archived.append(puts_with_archiver(side, place))
        replay_rates.append(archived[-1]["operations_in_all"] / replay_seconds(side, place))
        shutil.rmtree(place)
    rate, replay_rate = median(archived, throughput), statistics.median(replay_rates)
    follower = side.nodes - 1
    reading = microseconds_per_put(archived, follower) - microseconds_per_put(plain, follower)
    return {
        "puts/s with an archive, 256 B": rate,
        "cost of the archive, % of the puts": 100 * (1 - rate / median(plain, throughput)),
        "CPU time of the archiver for a put, µs": microseconds_per_put(archived, -1),
        "additional CPU time of its node for a put, µs": reading,
        "puts/s that a restore replays": replay_rate,
        "rate of the replay : rate of the puts": replay_rate / rate,
    }


def archive(options: Namespace) -> Rows:
    with running(options, 20000, 256, only=("raftkv",)) as sides:
        for side in sides:
            for title, figure in archive_figures(side).items():
                yield title, {side.title: figure}


ALL: dict[str, Scenario] = {
    scenario.__name__.replace("_", "-"): scenario
    for scenario in (large_values, kubernetes, loading, counting, space, archive, huge)
}


def run(options: Namespace, known: Mapping[str, Scenario], contenders: list[Contender]) -> None:
    chosen = [name for name in options.operations if name in known]
    columns = Columns(contenders)
    if chosen:
        print_head("", *columns.headings())
    for operation in chosen:
        with attempt(operation):
            for title, figures in known[operation](options):
                record(options, row=title, figures=figures)
                print_row(title, *columns.cells(title, figures))
