#!/usr/bin/python3
"""No program takes a function from a shared library that raftkv defines itself, or replaces one by accident.

The linker silently skips a definition in a static library once a shared one has satisfied the reference.

Usage: test_overrides.py BUILD PROGRAM...
"""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

import shipped  # noqa: E402

build, *programs = map(Path, sys.argv[1:])
own = shipped.symbols("T", *build.glob("src/**/*.a"))
assert "__ham_func4" in own
for program in programs:
    skipped = own & shipped.imports(program)
    assert not skipped, f"{program.name} takes {sorted(skipped)} from a shared library"
    shipped.check_overrides(program)
