#!/usr/bin/python3
"""A folder of src/kv uses only the folders below it, and never the top level."""

import re
import sys
from pathlib import Path

LAYERS = ["core", "access", "mvcc", "lease", "write", "transaction"]


def main():
    files = sorted(Path(sys.argv[1]).glob("*/*.[ch]"))
    assert files, "no source files were found"
    faults = [
        f"{file} must not include kv/{header}"
        for file in files
        for header in re.findall(r'#include "kv/(.*)"', file.read_text())
        if header.split("/")[0] not in LAYERS[:LAYERS.index(file.parent.name) + 1]
    ]
    return "\n".join(faults) or 0


if __name__ == "__main__":
    sys.exit(main())
