"""Finds the tests that no suite runs, at the end of a full run of scripts/test."""

import json
import os
import re
from collections.abc import Callable
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parent.parent
# A test may be skipped in every suite only if the machine lacks something. The reason for the skip then has
# one of these prefixes.
MACHINE_LACKS = ("needs ",)
# CI installs all that it can, so it may lack only these features of a kernel.
CI_MAY_LACK: tuple[str, ...] = ("needs btrfs", "needs IPv6", "needs a network namespace with IPv6")
# The prefix of the reason for skipping a test that runs only before a release.
LEFT_OUT = "left out: "
# Takes a kind of part of the long set and a test, and returns the part that runs the test (tests/long.ini).
PartOf = Callable[[str, str], str | None]


def is_strict() -> bool:
    return bool(os.environ.get("RAFTKV_STRICT"))


def ledger_path() -> Path:
    return Path(os.environ["RAFTKV_LEDGER"])


def record(event: str, what: str, reason: str = "") -> None:
    with ledger_path().open("a") as file:
        file.write(json.dumps([event, what, reason]) + "\n")


def record_skip(what: str, reason: str) -> None:
    record("found", what)
    record("skipped", what, reason)


def is_accepted(reason: str) -> bool:
    return reason.startswith((LEFT_OUT, *(CI_MAY_LACK if is_strict() else MACHINE_LACKS)))


def read_ledger(path: Path, *events: str) -> dict[str, str]:
    """Maps each test that has one of these events (tests/lib/outcomes.py) to the recorded reason. If suites
    skipped a test for different reasons, an accepted reason is preferred, and then one that names what is
    missing."""
    lines = [line for line in map(json.loads, path.read_text().splitlines()) if line[0] in events]
    lines.sort(key=lambda line: (is_accepted(line[2]), line[2].startswith(MACHINE_LACKS)))
    return {test: reason for _, test, reason in lines}


def skipped_everywhere(ledger: Path) -> dict[str, list[str]]:
    """Maps each reason for a skip to the tests that no suite ran for that reason."""
    ran = read_ledger(ledger, "ran")
    found: dict[str, list[str]] = {}
    for test, reason in read_ledger(ledger, "skipped").items():
        if test not in ran:
            found.setdefault(reason, []).append(test)
    return found


def unrun_recorded_tests(ledger: Path, part_of: PartOf) -> list[str]:
    ran, skipped = read_ledger(ledger, "ran"), read_ledger(ledger, "skipped")
    found = [
        f"{test} ({skipped.get(test, 'never selected')})"
        for test in read_ledger(ledger, "found")
        if test not in ran and not is_accepted(skipped.get(test, ""))
    ]
    left_out = [test for test, reason in skipped.items() if test not in ran and reason.startswith(LEFT_OUT)]
    later = [("long", test) for test in read_ledger(ledger, "long")]
    later += [("releases", test) for test in left_out]
    return found + [f"{test} (tests/long.ini lacks it)" for kind, test in later if not part_of(kind, test)]


def introspect(build: Path, what: str) -> list[dict]:
    return json.loads((build / f"meson-info/intro-{what}.json").read_text())


def meson_tests_with_files(build: Path) -> list[tuple[dict, set[Path]]]:
    """Each test of meson, with its scripts and the sources of its programs."""
    sources = {
        target["filename"][0]: [name for part in target["target_sources"] for name in part.get("sources", [])]
        for target in introspect(build, "targets")
    }
    tests = []
    for test in introspect(build, "tests"):
        paths = [str((build / word).resolve()) for word in test["cmd"]]
        tests.append((test, {Path(name).resolve() for path in paths for name in sources.get(path, [path])}))
    return tests


def files_of_meson_tests(build: Path, suites: set[str]) -> tuple[set[Path], list[str]]:
    """The scripts and sources of the tests that belong to these suites, and the names of the other tests."""
    files: set[Path] = set()
    others = []
    for test, own_files in meson_tests_with_files(build):
        if suites & {suite.partition(":")[2] for suite in test["suite"]}:
            files |= own_files
        else:
            others.append(f"{test['name']} (its meson suite is not run)")
    return files, others


def test_files() -> set[Path]:
    """Returns all test files. C files without an entry point are fixtures, and are left out."""
    paths = {path for name in ("test_*", "fuzz_*") for path in (REPOSITORY / "tests").rglob(name)}
    entry_point = re.compile(r"^int (main|LLVMFuzzerTestOneInput)\(", re.MULTILINE)
    return {
        path
        for path in paths
        if path.suffix in (".py", ".sh") or (path.suffix == ".c" and entry_point.search(path.read_text()))
    }


def unrun(ledger: Path, part_of: PartOf, build: Path) -> list[str]:
    """Returns the tests and test files that no suite has run. The directory `build` must declare all tests,
    including the fuzz targets."""
    tests = unrun_recorded_tests(ledger, part_of)
    collected = read_ledger(ledger, "found", "long")
    files = test_files() - {REPOSITORY / test.partition("::")[0] for test in collected}
    files -= set((REPOSITORY / "tests/fresh").iterdir())  # only a long run collects them
    covered, others = files_of_meson_tests(build, {"left-out", *read_ledger(ledger, "meson")})
    return sorted({*tests, *others, *(str(path.relative_to(REPOSITORY)) for path in files - covered)})
