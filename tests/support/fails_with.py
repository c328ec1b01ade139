#!/usr/bin/python3
"""Succeeds if a cmocka program fails in the named test, at the assertion that contains the text.

    fails_with.py PROGRAM SOURCE TEST ASSERTION

Another test, another assertion or a crash does not count."""

import re
import subprocess
import sys
from pathlib import Path

program, source, test, assertion = sys.argv[1:]
result = subprocess.run([program], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace")
print(result.stdout)
if result.returncode < 0 or "Test failed with exception" in result.stdout:
    sys.exit("The program has crashed.")
place = re.search(rf"{Path(source).name}:(\d+): error: Failure!\s+\[  FAILED  \] {test}\n", result.stdout)
if not place or assertion not in Path(source).read_text().splitlines()[int(place[1]) - 1]:
    sys.exit(f"{test} has not failed at the assertion {assertion!r}.")
