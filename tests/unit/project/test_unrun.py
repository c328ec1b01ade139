#!/usr/bin/python3
"""The runner notices tests that no suite runs.

Usage: test_unrun.py REPOSITORY BUILD
"""

import json
import os
import runpy
import sys
import tempfile
from pathlib import Path

EVENTS = [
    ("found", "tests/cluster/test_a.py::runs", ""),
    ("skipped", "tests/cluster/test_a.py::runs", "not under sanitizers"),
    ("ran", "tests/cluster/test_a.py::runs", ""),
    ("found", "tests/cluster/test_a.py::lacks_root", ""),
    ("skipped", "tests/cluster/test_a.py::lacks_root", "needs root"),
    ("found", "tests/cluster/test_a.py::always_skipped", ""),
    ("skipped", "tests/cluster/test_a.py::always_skipped", "not under sanitizers"),
    ("found", "tests/cluster/test_a.py::deselected", ""),
    ("long", "tests/cluster/test_a.py::long", ""),
    ("long", "tests/system/test_a.py::long", ""),
    ("meson", "unit", ""),
]


def main():
    repository, build = map(Path, sys.argv[1:])
    unrun = runpy.run_path(repository / "scripts/unrun.py")["unrun"]
    with tempfile.NamedTemporaryFile("w") as ledger:
        print(*map(json.dumps, EVENTS), sep="\n", file=ledger, flush=True)

        def find(strict):
            os.environ["RAFTKV_STRICT"] = strict
            return [line.split()[0] for line in unrun(Path(ledger.name), ["cluster"], build)]

        found, in_ci = find(""), find("yes")
    assert set(in_ci) ^ set(found) == {"tests/cluster/test_a.py::lacks_root"}, in_ci
    assert [test for test in found if "::" in test] == [
        "tests/cluster/test_a.py::always_skipped",
        "tests/cluster/test_a.py::deselected",
        "tests/system/test_a.py::long",
    ], found
    assert {"replay", "tests/sim/test_replay.sh", "tests/cluster/keys/test_reads.py"} <= set(found), found
    for test in ("unrun", "tests/unit/project/test_unrun.py", "tests/unit/raft/test_member.c"):
        assert test not in found, found


if __name__ == "__main__":
    main()
