"""The rows of bench/compare that count the CPU time of fixed work on a set of objects."""

import os
import signal
import subprocess
import sys
from argparse import Namespace
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import go_bench
from contenders import Columns, Contender, of_kinds
from measuring import attempt, median, print_head, print_row, record
from sides import WITH_ETCD_PORT, Raftkv, Result, Side

# The reads come first, because they expect the objects as they were loaded.
READS = {
    "list": "list all objects at once",
    "pages": "list in pages of 500",
    "old-pages": "the same at an old revision",
    "prefixes": "list 200 prefixes",
    "catch-up": "200 watches catch up",
    "gets": "random gets",
}
WRITES = {
    "receivers": "a watch with 500 receivers",
    "leases": "leases",
    "mutex": "a mutex",
    "transactions": "transactions of 100 puts",
    "large-puts": "puts of 1 MB",
    "delete": "delete all objects",
}
# This runs on clusters of its own, because the other rows need all objects.
AFTER_DELETE = {"remains": "list what a large delete has left"}
# These run on other clusters, with more and smaller objects.
SMALL_READS = {
    "snapshot": "save a snapshot",
    "small-prefixes": "list prefixes of 10 keys",
    "small-catch-up": "200 watches catch up on small objects",
    "few-catch-up": "the same with prefixes of 10 keys",
}
SMALL_WRITES = {
    "count": "count all keys after a write",
    "oldest": "the oldest key of a queue, by revision",
    "first": "the same by key",
}
ALL = READS | WRITES | AFTER_DELETE | SMALL_READS | SMALL_WRITES
DEFAULT_COUNT = 40000
PREFIXES = 200  # as in go-bench.go
OLD_REVISION = "old-revision"  # a file in a side's directory: the revision before the overwrites


def history_settings(side: Side) -> list[str]:
    """raftkv keeps all history, because etcd does."""
    return ["[Raft]", "HistorySec=365d"] if isinstance(side, Raftkv) else []


def load(side: Side, *how: str, overwrite: bool = True) -> None:
    (side.directory / OLD_REVISION).write_text(str(go_bench.run(side, "create", *how)["revision"]))
    if overwrite:
        go_bench.run(side, "overwrite", *how)
    side.settle()
    side.wait_until_idle()


@contextmanager
def loaded(contender: Contender, options: Namespace, *how: str) -> Iterator[Side]:
    side = contender.side(Namespace(**vars(options) | {"keys": 0}))
    side.settings = history_settings(side)
    kept = options.keep and options.keep / f"{side.title}-{options.objects}-{options.object_size}"
    side.saved = kept if kept and kept.exists() else None
    with side:
        if not side.saved:
            load(side, *how)
            if kept:
                side.save(kept)
        if kept:
            os.sync()  # writing the copy back would slow the first rows
            side.wait_until_idle()
        yield side


def delete_most(side: Side) -> None:
    go_bench.run(side, "delete-most")
    side.wait_until_idle()


def work_on_objects(side: Side, work: str) -> Result:
    return go_bench.run(side, work, f"--old-revision={(side.directory / OLD_REVISION).read_text()}")


def measure(side: Side, work: str, writes: bool = False) -> Result:
    """The CPU time includes what the nodes do afterwards, such as merges and garbage collection."""
    before = sum(side.cpu_seconds())
    result = work_on_objects(side, work)
    if writes:
        side.settle()
    return result | {"cpu_seconds": side.wait_until_idle() - before}


@contextmanager
def profiled(side: Side, work: str) -> Iterator[None]:
    if not side.options.perf:
        yield
        return
    side.options.perf.mkdir(parents=True, exist_ok=True)
    file, pids = side.options.perf / f"{work}.perf", ",".join(str(each.pid) for each in side.processes)
    with subprocess.Popen(["perf", "record", "-q", "-g", "-F", "1999", "-o", file, "-p", pids]) as perf:
        try:
            yield
        finally:
            perf.send_signal(signal.SIGINT)


def compare_work(sides: list[Side], columns: Columns, work: str, rounds: int) -> None:
    writes = work in WRITES | SMALL_WRITES
    if work in AFTER_DELETE:
        for side in sides:
            delete_most(side)
    with profiled(sides[-1], work):
        turns = [[measure(side, work, writes) for side in sides] for _ in range(rounds)]
    cells: list[str] = []
    for unit, row in (("cpu_seconds", ALL[work]), ("seconds", f"{ALL[work]}, elapsed s")):
        medians = [median(list(results), lambda result: result[unit]) for results in zip(*turns)]
        figures = dict(zip((side.title for side in sides), medians))
        record(sides[0].options, row=row, figures=figures)
        cells += columns.cells(row, figures)
    print_row(ALL[work], *cells)


def compare(sides: list[Side], columns: Columns, works: list[str], rounds: int) -> None:
    data = f"{sides[0].options.objects:,} objects of {sides[0].options.object_size:,} B"
    print_head(data, *columns.headings("CPU s: "), *columns.headings("elapsed s: "))
    for work in works:
        with attempt(work):
            compare_work(sides, columns, work, 1 if work == "delete" else rounds)


def run_rows(rows: dict[str, str], options: Namespace, *how: str) -> None:
    works = [work for work in rows if work in options.operations]
    chosen = of_kinds(options, WITH_ETCD_PORT)
    if not works or not chosen:
        return
    with attempt("loading the objects"), ExitStack() as running:
        sides = [running.enter_context(loaded(contender, options, *how)) for contender in chosen]
        for side in sides:
            print(f"Processes of {side.title}:", *(each.pid for each in side.processes), file=sys.stderr)
        compare(sides, Columns(chosen), works, options.rounds)


def run(options: Namespace) -> None:
    run_rows(READS | WRITES, options)
    run_rows(AFTER_DELETE, options)
    groups = max(1, options.objects // PREFIXES // 4)  # groups of ten keys in each prefix
    small = {"objects": 10 * groups * PREFIXES, "object_size": options.object_size // 30}
    run_rows(SMALL_READS | SMALL_WRITES, Namespace(**vars(options) | small), "--in-transactions")
