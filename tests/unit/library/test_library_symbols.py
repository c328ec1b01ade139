#!/usr/bin/python3
"""Compares what libraftkv exports with its header and with debian/libraftkv0.symbols, which names the version
of the package that added each symbol. A released symbol is never removed.

C code outside the library must also call each function, because no sanitizer runs the Python package.

Usage: test_library_symbols.py REPOSITORY LIBRARY
"""

import re
import subprocess
import sys
from pathlib import Path


def called_from_c(repository):
    called = set()
    for folder in "src", "tests", "examples":
        for file in (repository / folder).rglob("*.c"):
            if file.parent != repository / "src/library":
                code = re.sub(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', "", file.read_text(), flags=re.DOTALL)
                called.update(re.findall(r"\b(raftkv_\w+)\(", code))
    return called


def main():
    repository, library = Path(sys.argv[1]), sys.argv[2]
    listed = subprocess.check_output(["nm", "--dynamic", "--defined-only", library], text=True)
    exported = {line.split()[-1].replace("@@", "@") for line in listed.splitlines()}
    # Debian's list also has a symbol for each symbol version. Only GNU ld emits those, so add them here.
    versions = {name.rpartition("@")[2] for name in exported}
    exported = {name for name in exported if "@" in name} | {f"{name}@{name}" for name in versions}
    packaged = (repository / "debian/libraftkv0.symbols").read_text()
    known = set(re.findall(r"^ (\S+) ", packaged, re.MULTILINE))
    header = (repository / "src/library/raftkv.h").read_text()
    header = re.sub(r"/\*.*?\*/|^static inline .*?^}$", "", header, flags=re.DOTALL | re.MULTILINE)
    declared = set(re.findall(r"\b(raftkv_\w+)\((?!\*)", header))
    faults = [f"{name} is missing in debian/libraftkv0.symbols" for name in sorted(exported - known)]
    faults += [f"{name} is not exported any more" for name in sorted(known - exported)]
    functions = {name.partition("@")[0] for name in exported if name.startswith("raftkv_")}
    faults += [f"{name} is only in raftkv.h or libraftkv.map" for name in sorted(functions ^ declared)]
    uncalled = functions - called_from_c(repository)
    faults += [f"no C code outside the library calls {name}; add a test" for name in sorted(uncalled)]
    print("\n".join(faults) or f"All {len(functions)} functions are there.")
    sys.exit(1 if faults else 0)


if __name__ == "__main__":
    main()
