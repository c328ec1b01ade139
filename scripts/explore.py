"""The commands with which a long run looks for new faults: new seeds of the simulator, and fuzzing that
continues from the corpus of earlier runs."""

import os
import secrets
from pathlib import Path

import unrun
from builds import CACHE, LOGS, cores

SCENARIO_FACTOR = 10  # times the seeds of an ordinary run


def seconds() -> int:
    """Half of the long run's time. The simulator gets one half, and the fuzz targets share the other."""
    return int(os.environ.get("RAFTKV_LONG_SECONDS", 3600)) // 2


def commands_of(directory: Path, suite: str) -> list[list[str]]:
    tests = unrun.introspect(directory, "tests")
    return [test["cmd"] for test in tests if f"raftkv:{suite}" in test["suite"]]


def simulations(directory: Path) -> list[list[str]]:
    first = 10**6 + secrets.randbelow(10**9)
    general = [str(directory / "tests/sim/raftkv-sim"), "--quiet", f"--seeds={first}..{2 * first}"]
    general += [f"--minutes={max(seconds() // 60, 1)}", f"--jobs={min(cores(), 64)}"]
    return [general] + [
        [program, str(first), str(first + SCENARIO_FACTOR * int(count))]
        for program, _, count in commands_of(directory, "scenario")
    ]


def fuzz_runs(directory: Path) -> list[list[str]]:
    places = ["env", f"--chdir={directory}"]
    places += [f"RAFTKV_FUZZ_CORPUS={CACHE}/fuzz-corpus", f"RAFTKV_FUZZ_FINDINGS={LOGS}"]
    targets = commands_of(directory, "fuzz")
    limit = f"-max_total_time={max(seconds() // len(targets), 1)}"
    return [[*places, *start, "-1", longest, limit, "-verbosity=0"] for *start, _, longest in targets]
