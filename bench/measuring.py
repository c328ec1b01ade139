"""What compare and budget share: options, rounds, medians and tables."""

import argparse
import json
import os
import pathlib
import platform
import re
import signal
import statistics
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from sides import Load, Result, Side

MEMORY_FILE_SYSTEMS = {"tmpfs", "ramfs", "devtmpfs"}

failures: list[str] = []


@contextmanager
def attempt(what: str) -> Iterator[None]:
    """Reports an error and adds it to `failures`, so that the other measurements still take place."""
    try:
        yield
    except SystemExit as error:
        if not isinstance(error.code, str):
            raise  # a signal
        print(error.code, file=sys.stderr)
        failures.append(what)
    except Exception:
        traceback.print_exc()
        failures.append(what)


def make_parser(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--value-size", type=int, default=256)
    parser.add_argument("--keys", type=int, default=20000)
    parser.add_argument("--directory", type=pathlib.Path, default=pathlib.Path("/var/tmp"))
    parser.add_argument("--idle", type=float, default=2, help="seconds without work that end background work")
    return parser


def prepare(options: argparse.Namespace) -> str:
    """Refuses a disk without real syncs. Returns a description of the machine."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    options.build, options.directory = options.build.resolve(), options.directory.resolve()
    kind = file_system_of(options.directory)
    if kind in MEMORY_FILE_SYSTEMS:
        sys.exit(f"{options.directory} is on {kind}, where fsync costs nothing; choose a disk: --directory=")
    return f"{hardware()}, {kind}, fdatasync {fsync_milliseconds(options.directory):.2f} ms"


def begin(options: argparse.Namespace) -> str:
    """Like prepare(), but also prints what the figures depend on."""
    machine = prepare(options)
    print(
        f"Values of {options.value_size} bytes, {options.keys:,} keys, {options.rounds} rounds of "
        f"{options.seconds:g} s through all nodes, {machine}"
    )
    return machine


def hardware() -> str:
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / (1 << 30)
    processors = f"{os.cpu_count()} CPUs ({model[1] if model else platform.machine()})"
    return f"{processors}, {memory:.0f} GiB, Linux {platform.release().split('-')[0]}"


def record(options: argparse.Namespace, **entry: object) -> None:
    if options.record:
        with options.record.open("a") as file:
            print(json.dumps(entry), file=file)


def file_system_of(path: pathlib.Path) -> str:
    best = ("", "unknown")
    for line in pathlib.Path("/proc/self/mounts").read_text().splitlines():
        _, mount, kind = line.split()[:3]
        if path.is_relative_to(mount) and len(mount) >= len(best[0]):
            best = (mount, kind)
    return best[1]


def fsync_milliseconds(directory: pathlib.Path) -> float:
    """The median time to append 280 bytes and sync them."""
    times = []
    with tempfile.NamedTemporaryFile(dir=directory) as file:
        for _ in range(100):
            begin = time.monotonic()
            file.write(b"x" * 280)
            file.flush()
            os.fdatasync(file.fileno())
            times.append((time.monotonic() - begin) * 1000)
    return statistics.median(times)


def median(results: list[Result], key: Callable[[Result], float]) -> float:
    return statistics.median(key(result) for result in results)


def throughput(result: Result) -> float:
    return float(result["throughput"])


def cpu_per_100000(result: Result) -> float:
    return float(100000 * sum(result["node_cpu_seconds"]) / max(1, result["operations_in_all"]))


def latencies(results: list[Result]) -> str:
    latency = [result["latency_ms"] for result in results]
    return " / ".join(f"{statistics.median(each[q] for each in latency):.2f}" for q in ("p50", "p99"))


def measure(sides: list[Side], loads: list[Load | None], rounds: int) -> list[list[Result]]:
    """Measures each side once per round. A side whose load is None is left out."""
    results: list[list[Result]] = [[] for _ in sides]
    for turn in range(rounds):
        for i, side in enumerate(sides):
            if load := loads[i]:
                results[i].append(side.measure(load, first=turn))
    return results


def errors(results: list[Result]) -> int:
    return sum(sum(result["errors"].values()) for result in results)


def cell(figure: float | None) -> str:
    return "" if figure is None else f"{figure:,.0f}" if figure >= 100 else f"{figure:.3g}"


def print_row(*cells: object) -> None:
    print("| " + " | ".join(map(str, cells)) + " |", flush=True)


def print_head(*cells: str) -> None:
    print()
    print_row(*cells)
    print("|---|" + "---:|" * (len(cells) - 1))


def preloading(library: pathlib.Path) -> list[str]:
    """A command prefix that preloads the library. It passes the directory in LD_LIBRARY_PATH, because
    LD_PRELOAD cannot hold a path with spaces."""
    return ["env", f"LD_LIBRARY_PATH={library.parent}", f"LD_PRELOAD={library.name}"]
