#!/usr/bin/python3
"""The runner notices tests that no suite runs.

Usage: test_unrun.py REPOSITORY BUILD
"""

import itertools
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
    ("skipped", "tests/cluster/test_a.py::old", "left out: for a release"),
    ("skipped", "tests/system/test_a.py::old", "left out: for a release"),
    ("meson", "unit", ""),
]


def part_of(kind, test):
    return "cluster" if test.startswith("tests/cluster/") else None


def write(ledger, events):
    ledger.write_text("".join(f"{json.dumps(event)}\n" for event in events))


def check_that_the_order_of_suites_does_not_matter(module, ledger):
    os.environ["RAFTKV_STRICT"] = "yes"
    for reason, accepted in ("left out: for a release", True), ("needs IPv6", True), ("needs root", False):
        events = [("found", "a", ""), ("skipped", "a", reason), ("skipped", "a", "not under sanitizers")]
        for order in itertools.permutations(events):
            write(ledger, order)
            found = module["unrun_recorded_tests"](ledger, lambda kind, test: "a part")
            assert found == ([] if accepted else [f"a ({reason})"]), order
            assert module["skipped_everywhere"](ledger) == {reason: ["a"]}, order


def check_findings(module, ledger, build):
    def find(strict):
        os.environ["RAFTKV_STRICT"] = strict
        return [line.split()[0] for line in module["unrun"](ledger, part_of, build)]

    write(ledger, EVENTS)
    found, in_ci = find(""), find("yes")
    assert set(in_ci) ^ set(found) == {"tests/cluster/test_a.py::lacks_root"}, in_ci
    assert [test for test in found if "::" in test] == [
        "tests/cluster/test_a.py::always_skipped",
        "tests/cluster/test_a.py::deselected",
        "tests/system/test_a.py::long",
        "tests/system/test_a.py::old",
    ], found
    assert {"replay", "tests/sim/test_replay.sh", "tests/cluster/keys/test_reads.py"} <= set(found), found
    for test in ("unrun", "tests/unit/project/test_unrun.py", "tests/unit/raft/test_member.c"):
        assert test not in found, found


def main():
    repository, build = map(Path, sys.argv[1:])
    module = runpy.run_path(repository / "scripts/unrun.py")
    with tempfile.NamedTemporaryFile() as ledger:
        check_that_the_order_of_suites_does_not_matter(module, Path(ledger.name))
        check_findings(module, Path(ledger.name), build)


if __name__ == "__main__":
    main()
