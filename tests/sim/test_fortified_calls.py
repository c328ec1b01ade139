#!/usr/bin/python3
"""A program that replaces a function of libc also replaces the variants that _FORTIFY_SOURCE calls.

Usage: test_fortified_calls.py PROGRAM
"""

import ctypes
import subprocess
import sys

libc = ctypes.CDLL(None)
symbols = subprocess.check_output(["nm", "--defined-only", "--extern-only", sys.argv[1]], text=True)
defined = {line.split()[-1] for line in symbols.splitlines()}
variants = {variant for name in defined for variant in (f"__{name}_chk", f"__{name}_2")}
needed = {variant for variant in variants if hasattr(libc, variant)}
assert "__open64_2" in needed, needed
assert needed <= defined, f"these calls bypass the simulated disks: {sorted(needed - defined)}"
