#!/usr/bin/python3
"""The service's core includes no header of a feature. Features include each other's headers only for
authorization and for the start of the history. PAIRS has the exceptions for single features."""

import re
import sys
from pathlib import Path

SHARED = {"auth/rights.h", "auth/user_record.h", "auth/audit.h", "auth/callers.h", "history/history.h"}
PAIRS = {("invite", "auth/revocations.h"), ("invite", "cluster/cluster.h"), ("keys", "lease/key_leases.h")}


def is_allowed(folder, header):
    if header in ("service.h", "condition.h") or header.startswith(("core/", f"{folder}/")):
        return True
    return (folder != "core" and header in SHARED) or (folder, header) in PAIRS


def main():
    files = sorted(Path(sys.argv[1]).glob("*/*.[ch]"))
    assert files, "no source files were found"
    faults = [
        f"{file} must not include service/{header}"
        for file in files
        for header in re.findall(r'#include "service/(.*)"', file.read_text())
        if not is_allowed(file.parent.name, header)
    ]
    return "\n".join(faults) or 0


if __name__ == "__main__":
    sys.exit(main())
