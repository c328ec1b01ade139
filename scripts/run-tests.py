"""Runs test suites and counts their tests; called by scripts/test, which documents them."""

import os
import re
import subprocess
import sys
import tempfile
import time
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import unrun

REPOSITORY = Path(__file__).resolve().parent.parent
BUILD_ROOT = Path(os.environ.get("RAFTKV_BUILD_ROOT", REPOSITORY))
DEFAULT = ["lint", "cost", "clients", "asserts", "clang", "fuzz", "sanitize", "system"]
ON_DEMAND = ["unit", "sim", "cluster", "etcd", "long"]
LONG_FOLDERS = ["cluster", "etcd", "clients"]
# It waits most of the time, and those before it compute: when all suites run, it begins with them.
BESIDE = "system"

BUILDS = {
    "build-test": ["--buildtype=debugoptimized"],
    "build-long": ["--buildtype=release"],
    "build-sanitize": [
        "-Ddebug=false",
        "-Dc_args=-g1",  # enough for stack traces, and quicker to build
        "-Doptimization=1",
        "-Db_sanitize=address,undefined",
        "-Db_lundef=false",
    ],
    "build-clang": ["-Doptimization=0", "-Ddebug=false"],  # its warnings do not depend on optimization
    "build-fuzz": [
        "-Ddebug=false",
        "-Dc_args=-g1",
        "-Doptimization=1",
        "-Db_sanitize=address,undefined",
        "-Db_lundef=false",
        "-Dfuzz=true",
    ],
}

# Variants of libraft, and the settings with which scripts/libraft-asserts builds them.
LIBRAFTS = {
    "libraft-asserts": {},
    "libraft-fuzz": {"LIBRAFT_SANITIZE": "address,fuzzer-no-link", "CC": "clang"},
}


class Counts:
    def __init__(self):
        self.passed = self.failed = self.skipped = 0
        self.meson_suites: dict[Path, set[str]] = {}  # those that ran, by build directory

    def add_junit(self, path):
        """Adds the test cases of a JUnit file. Returns whether there were any."""
        cases = list(ElementTree.parse(path).iter("testcase"))
        for case in cases:
            if case.find("failure") is not None or case.find("error") is not None:
                self.failed += 1
                print(f"FAILED: {case.get('classname', '')} {case.get('name')}")
            elif case.find("skipped") is not None:
                self.skipped += 1
            else:
                self.passed += 1
        return bool(cases)


class Beside:
    """A suite that runs as a process of its own. Its output is shown at its end."""

    def __init__(self, suite, arguments):
        self.output = tempfile.TemporaryFile("w+", errors="replace")
        command = [sys.executable, __file__, suite, "--", *arguments]
        self.process = subprocess.Popen(command, stdout=self.output, stderr=subprocess.STDOUT)

    def end(self, counts):
        self.process.wait()
        self.output.seek(0)
        *lines, last = self.output.read().splitlines() or [""]
        print(*lines, sep="\n", flush=True)
        summary = re.fullmatch(r"(\d+) passed, (\d+) failed, (\d+) skipped", last)
        if not summary:
            print(f"{last}\nFAILED: this suite ended with status {self.process.returncode}")
        passed, failed, skipped = map(int, summary.groups()) if summary else (0, 1, 0)
        counts.passed += passed
        counts.failed += failed
        counts.skipped += skipped


def build_libraft(name):
    """Builds a variant of libraft unless it is there, and returns its path."""
    libraft = BUILD_ROOT / name
    if not (libraft / "lib").exists():
        environment = dict(os.environ, **LIBRAFTS[name])
        command = ["scripts/libraft-asserts", str(libraft)]
        subprocess.run(command, cwd=REPOSITORY, env=environment, check=True)
    return libraft


def build(name, *targets):
    """Sets a build directory up, builds in it, and returns its path."""
    directory = BUILD_ROOT / name
    environment = dict(os.environ)
    if name in ("build-clang", "build-fuzz"):
        environment["CC"] = "clang"
    if name == "build-fuzz":
        environment["PKG_CONFIG_PATH"] = str(build_libraft("libraft-fuzz") / "lib" / "pkgconfig")
    if not (directory / "build.ninja").exists():
        subprocess.run(
            ["meson", "setup", str(directory), str(REPOSITORY), *BUILDS[name]],
            env=environment,
            check=True,
        )
    subprocess.run(["ninja", "-C", str(directory), *targets], check=True)
    return directory


def run_meson(counts, directory, suite, without=(), **environment):
    command = ["meson", "test", "-C", str(directory), "--no-rebuild", "--print-errorlogs"]
    # The time limits in meson.build are those of a machine that has nothing else to do.
    command += ["--timeout-multiplier", "5", "--suite", suite, *(f"--no-suite={name}" for name in without)]
    result = subprocess.run(command, env={**os.environ, **environment})
    counts.meson_suites.setdefault(directory, set()).add(suite)
    report = directory / "meson-logs" / "testlog.junit.xml"
    before = counts.failed
    found = counts.add_junit(report) if report.exists() else False
    if not found or (result.returncode != 0 and counts.failed == before):
        print(f"FAILED: suite {suite} ran no test or ended with status {result.returncode}")
        counts.failed += 1
    report.unlink(missing_ok=True)


def fault_offset() -> str:
    """Selects the calls that fault injection fails: RAFTKV_FAULT_OFFSET, or a number taken from the commit."""
    command = ["git", "-c", "safe.directory=*", "rev-parse", "--verify", "--quiet", "HEAD"]
    commit = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True).stdout
    return os.environ.get("RAFTKV_FAULT_OFFSET", str(int(commit[:4] or "0", 16)))


def run_fault_injection(counts: Counts, directory: Path) -> None:
    offset = fault_offset()
    print(f"Fault injection runs with RAFTKV_FAULT_OFFSET={offset}", flush=True)
    run_meson(counts, directory, "failing", RAFTKV_FAULT_OFFSET=offset)


def run_cluster(counts, directory, arguments):
    """These tests wait most of the time, so several files run at once; those of one file share their nodes."""
    arguments = ["-n", "4", "--dist", "loadfile", *arguments]
    pytest(counts, "cluster", arguments, environment={"RAFTKV_BUILD": str(directory)})


def run_isolated(counts: Counts, directory: Path, folder: str, arguments: list[str], jobs: int = 3) -> None:
    """These tests start other projects' servers. Where it is permitted, they get a network of their own."""
    wrapper = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    if subprocess.run([*wrapper, "true"], capture_output=True).returncode != 0:
        wrapper = []
    arguments = ["-n", str(jobs), "--dist", "loadfile", *arguments]
    pytest(counts, folder, arguments, wrapper, {"RAFTKV_BUILD": str(directory)})


def run_clients(counts: Counts, directory: Path, arguments: list[str]) -> None:
    sys.path.insert(0, str(REPOSITORY / "tests/clients"))
    import kubernetes_programs

    kubernetes_programs.fetch()  # here, because the tests have no network
    run_isolated(counts, directory, "clients", ["-rfEs", *arguments])


def pytest(counts, folder, arguments, wrapper=(), environment={}):
    with tempfile.TemporaryDirectory() as temporary:
        report = Path(temporary) / "junit.xml"
        command = [*wrapper, "/usr/bin/python3", "-m", "pytest", "-q", "-p", "no:cacheprovider"]
        command += ["-p", "tests.ledger", "--rootdir=.", f"--junitxml={report}", *arguments]
        if not any(word.startswith("tests/") for word in arguments):
            command.append(f"tests/{folder}")
        result = subprocess.run(command, cwd=REPOSITORY, env={**os.environ, **environment})
        before = counts.failed
        found = counts.add_junit(report) if report.exists() else False
    if not found or (result.returncode != 0 and counts.failed == before):
        print(f"FAILED: the {folder} tests ended with status {result.returncode}")
        counts.failed += 1


def run_system(counts, arguments):
    """In a place of their own where that is possible; otherwise they skip themselves."""
    sys.path.insert(0, str(REPOSITORY / "tests/system"))
    import isolation

    import roots

    reason = isolation.why_not()
    if not reason:
        roots.pristine_root()  # here, for inside there is no way to the network
    wrapper = [] if reason else ["/usr/bin/python3", "tests/system/isolation.py"]
    pytest(counts, "system", arguments, wrapper)
    if reason:
        print(f"system: skipped, because {reason}")


def ledger() -> Path:
    return Path(os.environ["RAFTKV_LEDGER"])


def run_deferred(counts: Counts) -> None:
    """Repeats the tests that sanitizers skip, or whose bounds on memory and time they hide, without sanitizers."""
    deferred = sorted(unrun.read_ledger(ledger(), "skipped", "deferred"))
    if tests := [test for test in deferred if test.startswith("tests/cluster/")]:
        run_cluster(counts, build("build-test"), tests)
    if tests := [test for test in deferred if test.startswith("tests/etcd/")]:
        run_isolated(counts, build("build-test"), "etcd", tests)


def run_long(counts: Counts, arguments: list[str]) -> None:
    directory = build("build-long")
    run_meson(counts, directory, "failing", RAFTKV_EVERY_CALL="yes")
    for folder in LONG_FOLDERS:
        run_isolated(counts, directory, folder, ["-m", "long", *arguments], jobs=0)


def check_all_tests_ran(counts: Counts) -> None:
    for test in unrun.unrun(ledger(), LONG_FOLDERS, counts.meson_suites):
        print(f"FAILED: no suite runs {test}")
        counts.failed += 1


def run_lint(counts, directory):
    """Each tool counts as one test."""
    import lint

    for tool, complaints in lint.lint(directory).items():
        if complaints:
            print(f"{complaints}FAILED: lint {tool}")
            counts.failed += 1
        else:
            counts.passed += 1


def run_suite(counts, suite, arguments):
    print(f"==== {suite} ====", flush=True)
    if suite == "lint":
        run_lint(counts, build("build-test"))
    elif suite == "cost":
        run_meson(counts, build("build-test"), suite)
    elif suite == "unit":
        directory = build("build-test")
        run_meson(counts, directory, "unit")
        run_fault_injection(counts, directory)
    elif suite == "sim":
        run_meson(counts, build("build-test"), suite)
    elif suite == "cluster":
        run_cluster(counts, build("build-test"), arguments)
    elif suite == "long":
        run_long(counts, arguments)
    elif suite == "asserts":
        directory, libraft = build("build-test"), build_libraft("libraft-asserts") / "lib"
        for part in ("unit", "sim"):
            run_meson(counts, directory, part, LD_LIBRARY_PATH=str(libraft))
    elif suite == "etcd":
        run_isolated(counts, build("build-test"), suite, arguments)
    elif suite == "clients":
        run_clients(counts, build("build-test"), arguments)
    elif suite == "sanitize":
        directory = build("build-sanitize")
        run_meson(counts, directory, "unit")
        run_fault_injection(counts, directory)
        run_meson(counts, directory, "sim", without=["without-sanitizers"])
        run_cluster(counts, directory, arguments)
        run_isolated(counts, directory, "etcd", arguments)
        run_deferred(counts)
    elif suite == "system":
        run_system(counts, arguments)
    elif suite == "clang":
        build("build-clang")
        counts.passed += 1
    elif suite == "fuzz":
        run_meson(counts, build("build-fuzz", "fuzz-targets"), "fuzz")


def main():
    arguments = sys.argv[1:]
    passed_on = []
    if "--" in arguments:
        passed_on = arguments[arguments.index("--") + 1 :]
        arguments = arguments[: arguments.index("--")]
    unknown = [suite for suite in arguments if suite not in DEFAULT + ON_DEMAND]
    if unknown:
        sys.exit(f"test: unknown suite {unknown[0]!r} (allowed: {', '.join(DEFAULT + ON_DEMAND)})")
    counts = Counts()
    begin = time.monotonic()
    ledger_file = tempfile.NamedTemporaryFile(prefix="raftkv-ledger-")
    os.environ.setdefault("RAFTKV_LEDGER", ledger_file.name)  # the suite that runs beside shares it
    beside = None if arguments else Beside(BESIDE, passed_on)
    for suite in arguments or DEFAULT:
        try:
            if beside and suite == BESIDE:
                beside.end(counts)
            else:
                run_suite(counts, suite, passed_on)
        except subprocess.CalledProcessError as error:
            print(f"FAILED: {error}")
            counts.failed += 1
        print(f"==== {suite} has ended after {(time.monotonic() - begin) / 60:.1f} minutes in all ====", flush=True)
    if not arguments and not passed_on:
        check_all_tests_ran(counts)
    print(f"{counts.passed} passed, {counts.failed} failed, {counts.skipped} skipped", flush=True)
    sys.exit(1 if counts.failed else 0)


if __name__ == "__main__":
    main()
