#!/usr/bin/python3
"""Counts the instructions of a request with valgrind, and fails when they have grown by more than 5 %.

    test_cost.py HOT_PATH           compares with tests/cost/instructions.json
    test_cost.py HOT_PATH --record  writes that file anew

The counts do not depend on how busy the machine is. They do on the compiler and the libraries, so there are
figures for each Debian release, and the test is skipped on any other system.
"""

import json
import os
import platform
import re
import subprocess
import sys
from pathlib import Path

FIGURES = Path(__file__).with_name("instructions.json")
ALLOWED = 1.05
SKIPPED = 77
# The C library chooses its copying functions by processor; these are on all of them.
SAME_FUNCTIONS = "glibc.cpu.hwcaps=-AVX2,-AVX2_Usable,-AVX_Fast_Unaligned_Load,-ERMS,-AVX512F,-AVX512VL"


def system():
    release = platform.freedesktop_os_release()
    return f"{release['ID']} {release.get('VERSION_ID', '')} {platform.machine()}"


def count(program, work):
    """Instructions for one request."""
    options = ["--tool=callgrind", "--callgrind-out-file=/dev/null", "--toggle-collect=counted_work"]
    environment = {**os.environ, "GLIBC_TUNABLES": SAME_FUNCTIONS}
    environment.pop("MALLOC_PERTURB_", None)  # meson sets it, which adds a memset to each allocation
    command = ["valgrind", *options, program, work]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=600)
    counted = re.search(r"Collected : (\d+)", result.stderr)
    if result.returncode != 0 or not counted:
        sys.exit(f"{work} ended with status {result.returncode}:\n{result.stderr}")
    return int(counted[1]) // int(result.stdout)


def main():
    program, *options = sys.argv[1:]
    recorded = json.loads(FIGURES.read_text())
    here = system()
    if options != ["--record"] and here not in recorded:
        print(f"skipped: there are no figures for {here}")
        return SKIPPED
    works = recorded.get(here) or next(iter(recorded.values()))
    counted = {work: count(program, work) for work in works}
    if options == ["--record"]:
        FIGURES.write_text(json.dumps({**recorded, here: counted}, indent=4) + "\n")
        return 0
    grown = False
    for work, instructions in counted.items():
        ratio = instructions / works[work]
        grown = grown or ratio > ALLOWED
        print(f"{work}: {instructions} instructions for each, {ratio:.3f} times the recorded {works[work]}")
    if grown:
        print("More than 5 % were added. Find what costs them; if it is worth that, record them (--record).")
    return int(grown)


if __name__ == "__main__":
    sys.exit(main())
