"""Schedules the test suites, and shows their progress, times and totals. scripts/test documents them."""

import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from pathlib import Path

import changed
import long_set
import sets
import suites
import unrun
from builds import BUILD_ROOT, LOGS, REPOSITORY, test_flags, use_compiler_cache
from long_parts import part_of

# A whole run has five queues of suites, each with its niceness, which run side by side. The first four often
# wait for timers and disks. The last one computes at a lower priority, and so uses the idle time.
# The fewer tests a queue runs at once, the higher its priority, or it would end long after the others.
QUEUES = [
    (0, ["system-main"]),
    (4, ["cluster", "sanitize-daemon", "sanitize-threads"]),
    (2, ["build-releases", "etcd", "clients", "system-guides"]),
    (2, ["vm"]),
    # Those that cannot use all processors come first.
    (9, ["lint", "cost", "faults", "fuzz", "sanitize", "unit", "sim"]),
]
# These come first. Beside dozens of test processes, they would take ten times as long, while the hosts wait.
FIRST_QUEUES = [(0, ["short-build", "build-packages"]), (0, ["build", "build-sanitize"])]
SHORT_QUEUES = [(0, ["short-cluster"]), (7, ["short-unit", "short-sim"]), (0, ["short-etcd"])]
CHANGED_QUEUES = [
    (0, ["changed-cluster"]),
    (0, ["changed-long"]),
    (0, ["changed-others"]),
    (7, ["changed-meson", "changed-fuzz", "changed-lint"]),
]
PROGRESS_SECONDS = 20
# As pytest, ninja and meson print it.
PROGRESS = re.compile(r"\[ *(\d+%)\]|^\[(\d+/\d+)\]|^ *(\d+/\d+) ", re.MULTILINE)
TOTALS = re.compile(r"(\d+) passed, (\d+) failed, (\d+) skipped")
NESTED = "RAFTKV_NESTED"  # set for the process of one suite
BEGIN = time.monotonic()


def minutes(seconds: float) -> str:
    return f"{int(seconds) // 60}:{int(seconds) % 60:02}"


def children_cpu_time() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


@contextmanager
def timed(name: str) -> Iterator[None]:
    begin, cpu = time.monotonic(), children_cpu_time()
    yield
    elapsed, cpu = time.monotonic() - begin, children_cpu_time() - cpu
    print(f"Time: {name} took {minutes(elapsed)}, and {minutes(cpu)} of CPU time", flush=True)


class Scheduler:
    """Runs each suite as a process with a log file of its own."""

    def __init__(self, counts: suites.Counts, arguments: list[str]) -> None:
        self.counts = counts
        self.arguments = arguments
        self.variables = {NESTED: "yes"}  # for the suites, unless they are set already
        self.running: dict[str, Path] = {}
        self.times: list[str] = []
        self.failures: list[str] = []

    def run_suite(self, name: str, niceness: int) -> None:
        log = self.running[name] = LOGS / f"{name}.log"
        command = ["nice", f"-n{niceness}", sys.executable, __file__, name, "--", *self.arguments]
        with log.open("w") as file:
            status = subprocess.run(command, stdout=file, stderr=file, env={**self.variables, **os.environ})
        del self.running[name]
        lines = log.read_text(errors="replace").splitlines() or [""]
        totals = TOTALS.fullmatch(lines[-1])
        passed, failed, skipped = map(int, totals.groups()) if totals else (0, 1, 0)
        self.counts.passed += passed
        self.counts.failed += failed
        self.counts.skipped += skipped
        self.times += [line for line in lines if line.startswith("Time: ")]
        self.failures += [f"{line} (in {name})" for line in lines if line.startswith("FAILED: ")]
        shown = lines[:-1] if failed else []
        result = lines[-1] if totals else f"FAILED: it ended with status {status.returncode}: {lines[-1]}"
        if passed + failed + skipped == 0:
            result = "built" if "build" in name else "nothing to run"
        shown.append(f"{minutes(time.monotonic() - BEGIN)} {name} has ended: {result}")
        print("\n".join(shown), flush=True)

    def run_queue(self, niceness: int, names: list[str]) -> None:
        for name in names:
            self.run_suite(name, niceness)

    def print_progress(self) -> None:
        states = []
        for name, log in list(self.running.items()):
            found = PROGRESS.findall(log.read_text(errors="replace")) if log.exists() else []
            states.append(f"{name} {''.join(found[-1])}" if found else name)
        print(f"{minutes(time.monotonic() - BEGIN)} running: {', '.join(states)}", flush=True)

    def run_side_by_side(self, queues: list[tuple[int, list[str]]]) -> None:
        with ThreadPoolExecutor(len(queues)) as pool:
            futures = [pool.submit(self.run_queue, *queue) for queue in queues]
            while wait(futures, PROGRESS_SECONDS).not_done:
                self.print_progress()
        for future in futures:
            future.result()

    def run_short(self) -> None:
        if not unrun.is_strict():
            os.environ["RAFTKV_WARNINGS_PASS"] = "yes"
        self.run_side_by_side([(0, ["short-build"])])
        if not self.counts.failed:
            self.run_side_by_side(SHORT_QUEUES)
            unrun.record("run", "short")

    def run_changed(self) -> None:
        changed.print_selection()
        subprocess.run([REPOSITORY / "scripts/deps", *changed.needed_jobs()], check=True)
        self.run_side_by_side([(0, ["changed-build"])])
        if not self.counts.failed:
            self.run_side_by_side(CHANGED_QUEUES)

    def run_all(self) -> None:
        done = ["unit"] if sets.short_has_run() else []
        with tempfile.TemporaryDirectory(prefix="raftkv-packages-") as packages:
            self.variables["RAFTKV_PACKAGES"] = packages
            self.run_side_by_side(FIRST_QUEUES)
            self.run_side_by_side([(nice, [n for n in names if n not in done]) for nice, names in QUEUES])
        declaring = BUILD_ROOT / "build-sanitize"  # its suite has failed if it is not set up
        if not self.arguments and (declaring / "options").exists():
            for test in unrun.unrun(unrun.ledger_path(), part_of, declaring):
                self.counts.fail(f"no suite runs {test}")

    def run_long(self) -> None:
        if self.arguments:
            sys.exit("test: options for pytest need one part, as in: scripts/test long-load -- -k wiped")
        self.run_side_by_side([(0, list(long_set.SUITES))])

    def run(self, name: str) -> None:
        LOGS.mkdir(parents=True, exist_ok=True)
        print(f"The output of each suite is in {LOGS}, and is printed here if the suite fails.", flush=True)
        RUNS[name](self)
        print(*self.times, *self.failures, sep="\n")


RUNS = {
    "short": Scheduler.run_short,
    "changed": Scheduler.run_changed,
    "all": Scheduler.run_all,
    "long": Scheduler.run_long,
}
SUITES = suites.SUITES | changed.SUITES | long_set.SUITES


def print_omissions(names: list[str]) -> None:
    for reason, tests in unrun.skipped_everywhere(unrun.ledger_path()).items():
        print(f"Skipped: {', '.join(tests) if len(tests) <= 3 else f'{len(tests)} tests'}: {reason}")
    if names == ["short"]:
        print(sets.SHORT_LEFT_OUT)
    elif names == ["all"] and not sets.is_full():
        print(sets.ALL_LEFT_OUT)


def main(names: list[str], arguments: list[str]) -> int:
    allowed = [*RUNS, *SUITES]
    if unknown := [name for name in names if name not in allowed]:
        sys.exit(f"test: unknown suite {unknown[0]!r} (allowed: {', '.join(allowed)})")
    counts = suites.Counts()
    ledger = tempfile.NamedTemporaryFile(prefix="raftkv-ledger-")
    os.environ.setdefault("RAFTKV_LEDGER", ledger.name)  # the suites of a run share it
    os.environ["RAFTKV_PACKAGE_CFLAGS"] = test_flags()
    os.environ["PATH"] += ":/usr/sbin"  # an ordinary user's lacks it
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # or each of pytest's workers compiles all tests
    use_compiler_cache()
    for name in names:
        with timed("the whole run" if name in RUNS else name):
            try:
                if name in RUNS:
                    Scheduler(counts, arguments).run(name)
                else:
                    SUITES[name](suites.Run(counts, arguments))
            except (subprocess.CalledProcessError, FileNotFoundError) as error:
                counts.fail(str(error))
    if NESTED not in os.environ:
        print_omissions(names)
    print(f"{counts.passed} passed, {counts.failed} failed, {counts.skipped} skipped", flush=True)
    return 1 if counts.failed else 0


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # Ctrl-C starts no further suite, and prints no traceback
    words = [*sys.argv[1:], "--"]
    sys.exit(main(words[: words.index("--")] or ["short"], words[words.index("--") + 1 : -1]))
