#!/usr/bin/python3
"""Counts the instructions of a request with valgrind, and fails when they have grown by more than 5 %.
It also fails if LogWrites= adds more than 1 % to a put of a key that is not logged.

    test_cost.py HOT_PATH           compares with tests/cost/instructions.json
    test_cost.py HOT_PATH --record  writes that file anew, as `ninja -C build-test record-cost` does

The counts do not depend on how busy the machine is. They do depend on the compiler and the libraries, so
there are figures for each Debian release, and the test is skipped on any other system.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

FIGURES = Path(__file__).with_name("instructions.json")
# One process measures all of these. The reads come first, so that they find the keys as they were loaded.
WORKS = ["pages", "gets", "etcd-pages", "etcd-gets", "puts", "etcd-puts"]
ALLOWED = 1.05
# A value for LogWrites=. No prefix matches the keys of hot_path, but two begin like those keys.
OTHER_PREFIXES = "app/ config/secrets/ config/services/ nginx/"
ALLOWED_FOR_LOG_WRITES = 1.01
SKIPPED = 77
# Make the C library use only copying functions that every processor has, so that the counts are the same on
# all machines.
SAME_FUNCTIONS = "glibc.cpu.hwcaps=-AVX2,-AVX2_Usable,-AVX_Fast_Unaligned_Load,-ERMS,-AVX512F,-AVX512VL"


def system():
    release = platform.freedesktop_os_release()
    return f"{release['ID']} {release.get('VERSION_ID', '')} {platform.machine()}"


def count(program, directory, works, log_writes=""):
    """The number of instructions per request, for each workload in `works`."""
    options = ["--tool=callgrind", f"--callgrind-out-file={directory}/part", "--dump-after=counted_work"]
    options += ["--toggle-collect=counted_work", "--toggle-collect=uncounted_*"]
    environment = {**os.environ, "GLIBC_TUNABLES": SAME_FUNCTIONS, "LOG_WRITES": log_writes}
    environment.pop("MALLOC_PERTURB_", None)  # meson sets it, which adds a memset to each allocation
    command = ["valgrind", *options, program, *works]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600)
    if result.returncode != 0:
        sys.exit(f"hot_path ended with status {result.returncode}:\n{result.stderr}")
    parts = [Path(f"{directory}/part.{i + 1}").read_text() for i in range(len(works))]
    totals = [int(re.search(r"^totals: (\d+)", part, re.MULTILINE)[1]) for part in parts]
    requests = map(int, result.stdout.split())
    return {work: total // n for work, total, n in zip(works, totals, requests, strict=True)}


def log_writes_is_cheap(program, counted):
    """Compares two short runs, with and without LogWrites=. Both do the same work, because earlier work
    changes a put's cost. The difference is divided by the figures in `counted`, because fixed costs inflate
    those of a short run."""
    works = {"few-puts": "puts", "few-etcd-puts": "etcd-puts"}
    with tempfile.TemporaryDirectory() as directory:
        without = count(program, directory, works)
        with_setting = count(program, directory, works, OTHER_PREFIXES)
    ratios = {work: 1 + (with_setting[few] - without[few]) / counted[work] for few, work in works.items()}
    for work, ratio in ratios.items():
        print(f"{work} outside LogWrites=: {ratio:.4f} times as many, at most {ALLOWED_FOR_LOG_WRITES}")
    return max(ratios.values()) <= ALLOWED_FOR_LOG_WRITES


def main():
    program, *options = sys.argv[1:]
    recorded = json.loads(FIGURES.read_text())
    here = system()
    if not shutil.which("valgrind"):
        print("skipped: needs valgrind")
        return SKIPPED
    if options != ["--record"] and here not in recorded:
        print(f"skipped: needs recorded figures for {here}")
        return SKIPPED
    with tempfile.TemporaryDirectory() as directory:
        counted = count(program, directory, WORKS)
    if options == ["--record"]:
        FIGURES.write_text(json.dumps({**recorded, here: counted}, indent=4) + "\n")
        return 0
    works, grown = recorded[here], False
    for work, instructions in counted.items():
        ratio = instructions / works[work]
        grown = grown or ratio > ALLOWED
        print(f"{work}: {instructions} instructions for each, {ratio:.3f} times the recorded {works[work]}")
    if grown:
        print("More than 5 % were added. Find what costs them; if it is worth that, record them (--record).")
    return int(not log_writes_is_cheap(program, counted) or grown)


if __name__ == "__main__":
    sys.exit(main())
