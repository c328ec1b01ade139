"""What each test suite runs. scripts/test documents them, and run-tests.py schedules them."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import xml.etree.ElementTree as ElementTree
from collections.abc import Callable, Container, Sequence
from dataclasses import dataclass
from pathlib import Path

import coverage_report
import explore
import lint
import sets
import unrun
from builds import BUILD_ROOT, PROFILES, REPOSITORY, build, build_for_tests, build_libraft, cores
from lib import newer_etcdutl
from lib.rights import refusal_of

# The time limits of single tests, where they differ from that in tests/pytest.ini.
SHORT_LIMIT, LONG_LIMIT = "--timeout=300", "--timeout=14400"
# How many files pytest runs at once. Tests wait most of the time, and those of one file share their nodes.
WORKERS = {"cluster": 6, "etcd": 4, "clients": 3}

# What runs under ThreadSanitizer, and the programs that it needs.
THREAD_TESTS = [
    "tests/cluster/keys/test_reader_lanes.py",
    "tests/cluster/keys/test_reads.py",
    "tests/cluster/storage/test_verify_and_usage.py",
]
THREAD_TARGETS = [
    "src/daemon/raftkvd",
    "tests/lib/programs/failing-disk.so",
    "tests/lib/programs/reused-descriptor",
    "tests/lib/programs/visible-close.so",
    "tests/unit/test_lanes",
]
THREAD_CLIENTS = ["src/raftkvctl/raftkvctl", "src/bench/raftkv-bench"]  # these come from build-test
VM_PROGRAMS = ["src/daemon/raftkvd", "src/raftkvctl/raftkvctl", "src/bench/raftkv-bench"]
VM_PROGRAMS += ["src/etcd_command/raftkv-etcd"]
# These system tests boot their own hosts, so they form a separate suite that can run beside the other system
# tests.
SYSTEM_GUIDES = [
    f"tests/system/test_{name}.py"
    for name in "dependents drill emergencies front_page install month recipes rollouts".split()
]
# A wrapper that applies a test's niceness to its autogroup. meson starts each test in a new session, which
# would otherwise get a full share of the processors; see sched(7).
KEEP_NICENESS = ["sh", "-c", 'nice 2> /dev/null > /proc/self/autogroup; exec "$@"', "sh"]
PYTEST_NOTHING_SELECTED = 5  # pytest's exit status


def meson_name(title: str) -> str:
    """Returns the bare name of a test. meson's reports prefix it with the project and the suites."""
    return re.split(r"[ :]", title)[-1]


@dataclass
class Counts:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def fail(self, what: str) -> None:
        print(f"FAILED: {what}", flush=True)
        self.failed += 1

    def skip(self, what: str, reason: str) -> None:
        unrun.record_skip(what, reason)
        self.skipped += 1

    def add_report(self, path: Path, what: str, status: int) -> None:
        """Counts the test cases of a JUnit file. `status` is the exit status of the program that wrote it."""
        cases = list(ElementTree.parse(path).iter("testcase")) if path.exists() else []
        failed_before = self.failed
        for case in cases:
            if case.find("failure") is not None or case.find("error") is not None:
                self.fail(f"{case.get('classname', '')} {case.get('name')}")
            elif case.find("skipped") is not None:
                self.skipped += 1
            else:
                self.passed += 1
        if not cases or (status != 0 and self.failed == failed_before):
            self.fail(f"{what} ran no test or ended with status {status}")


@dataclass
class Run:
    counts: Counts
    arguments: list[str]  # for pytest
    allows_empty_folders: bool = False


def meson_tests(directory: Path, suite: str, without: str = "") -> list[str]:
    suites = {test["name"]: test["suite"] for test in unrun.introspect(directory, "tests")}
    names = [name for name in suites if f"raftkv:{suite}" in suites[name]]
    return [name for name in names if f"raftkv:{without}" not in suites[name]]


def record_meson_outcomes(log: Path) -> None:
    """Records in the ledger which tests of a meson log ran, and which were skipped. A program that skips some
    or all of its tests prints "skipped: REASON"."""
    for test in map(json.loads, log.read_text().splitlines() if log.exists() else []):
        name = meson_name(test["name"])
        if reason := re.search(r"^skipped: (.*)", test.get("stdout") or "", re.MULTILINE):
            unrun.record_skip(name, reason[1])
        elif test["result"] == "SKIP" or "[  SKIPPED ]" in f"{test.get('stdout')}{test.get('stderr')}":
            unrun.record_skip(name, "it gives no reason")
        else:
            unrun.record("ran", name)


def run_meson(
    run: Run,
    directory: Path,
    suite: str,
    names: Sequence[str] = (),
    wrapper: Sequence[str] = (),
    **environment: str,
) -> None:
    """Runs the named tests of a meson suite, or all of them."""
    # The time limits in meson.build are those of a machine that has nothing else to do.
    command = [*wrapper, "meson", "test", "-C", str(directory), "--no-rebuild", "--print-errorlogs"]
    command += ["--timeout-multiplier=8", f"--num-processes={cores() + 1}"]
    command += [f"--wrapper={shlex.join(KEEP_NICENESS)}"]
    command += ["--setup=all", f"--logbase={suite}", f"--suite={suite}", *names]
    report = directory / "meson-logs" / f"{suite}-sh.junit.xml"  # meson names it after the wrapper
    report.unlink(missing_ok=True)
    status = subprocess.run(command, env={**os.environ, **environment}).returncode
    if not names:
        unrun.record("meson", suite)
    record_meson_outcomes(report.with_name(f"{suite}-sh.json"))
    run.counts.add_report(report, f"the meson suite {suite}", status)


def run_pytest(
    run: Run, folder: str, arguments: Sequence[str], wrapper: Sequence[str], **environment: str
) -> None:
    with tempfile.TemporaryDirectory() as temporary:
        report = Path(temporary) / "junit.xml"
        command = [*wrapper, "/usr/bin/python3", "-m", "pytest", "-q", "-p", "no:cacheprovider"]
        command += ["-p", "tests.ledger", "-p", "tests.own_share"]
        command += ["--rootdir=.", "--durations=20", f"--junitxml={report}"]
        command += [*arguments, *run.arguments]
        if not any(word.startswith("tests/") for word in [*arguments, *run.arguments]):
            command.append(f"tests/{folder}")
        status = subprocess.run(command, cwd=REPOSITORY, env={**os.environ, **environment}).returncode
        if status != PYTEST_NOTHING_SELECTED or not run.allows_empty_folders:
            run.counts.add_report(report, f"pytest in tests/{folder}", status)


def own_network() -> list[str]:
    """A command prefix that gives tests a private network, because they start other projects' servers. Empty
    if network namespaces are not permitted."""
    wrapper = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    return [] if refusal_of(*wrapper) else wrapper


def run_daemon_tests(run: Run, directory: Path, folder: str, selected: Sequence[str] = ()) -> None:
    """Runs pytest in a folder with OpenSSL's built-in settings, because a machine's own settings can triple
    the cost of a handshake. The system tests use Debian's settings."""
    arguments = ["-n", str(WORKERS[folder]), "--dist", "loadfile", "-rfEs", *selected]
    wrapper = [] if folder == "cluster" else own_network()
    run_pytest(run, folder, arguments, wrapper, RAFTKV_BUILD=str(directory), OPENSSL_CONF=os.devnull)


def short_leaves_out_broker() -> bool:
    """The short run does not install dbus-broker, so it selects the tests on that bus only if they can run.
    In CI they must, because the second run does not repeat them."""
    probe = REPOSITORY / "tests/support/net/dbus_broker.py"
    return not unrun.is_strict() and subprocess.run(probe).returncode != 0


def run_short_unit(run: Run) -> None:
    directory = build_for_tests("unit")
    names = [name for name in meson_tests(directory, "unit") if not name.endswith("-on-broker")]
    run_meson(run, directory, "unit", names if short_leaves_out_broker() else [])


def run_short_files(run: Run, folder: str) -> None:
    """Runs the short set's files without building. A build would have to wait for that of the unit tests."""
    selected = [*sets.SHORT_FILES[folder], *(["-k", "not dbus-broker"] if short_leaves_out_broker() else [])]
    run_daemon_tests(run, BUILD_ROOT / "build-test", folder, [SHORT_LIMIT, *selected])


def run_folder(run: Run, folder: str) -> None:
    done = sets.SHORT_FILES[folder] if sets.short_has_run() else []
    run_daemon_tests(run, build("build-test"), folder, [f"--ignore={path}" for path in done])


def run_etcd(run: Run) -> None:
    newer_etcdutl.fetch()  # here, because the tests have no network
    run_folder(run, "etcd")


def run_sanitized_daemon(run: Run) -> None:
    """Runs the daemon's tests under the sanitizers. If the run has arguments for pytest, they select from all
    tests, and not only from sets.SANITIZED_FILES."""
    directory = build("build-sanitize")
    paths = [word for word in run.arguments if word.startswith("tests/")]
    for folder, files in sets.SANITIZED_FILES.items():
        if not paths or paths[0].startswith("tests/etcd") == (folder == "etcd"):
            run_daemon_tests(run, directory, folder, [] if sets.is_full() or run.arguments else files)


def run_thread_sanitizer(run: Run) -> None:
    """Runs tests under ThreadSanitizer. Address randomization is turned off, because the sanitizer cannot
    start with as many random address bits as recent kernels use."""
    if refusal_of("setarch", "-R"):
        run.counts.skip("sanitize-threads", "needs to turn address randomization off")
        return
    directory, ordinary = build("build-threads", *THREAD_TARGETS), build("build-test", *THREAD_CLIENTS)
    for client in THREAD_CLIENTS:
        (directory / client).unlink(missing_ok=True)
        (directory / client).symlink_to(ordinary / client)
    run_meson(run, directory, "unit", ["lanes", "reused-descriptor"], ["setarch", "-R"])
    run_pytest(run, "cluster", ["-n", "3", *THREAD_TESTS], ["setarch", "-R"], RAFTKV_BUILD=str(directory))


def run_sanitized(run: Run) -> None:
    directory = build("build-sanitize")
    run_meson(run, directory, "unit", meson_tests(directory, "unit", without="without-sanitizers"))
    simulations = meson_tests(directory, "sim", without="without-sanitizers")
    run_meson(run, directory, "sim", simulations if sets.is_full() else sets.SANITIZED_SIMULATIONS)


def run_faults(run: Run, name: str = "build-test") -> None:
    """Sets LD_BIND_NOW, because each fault forks two processes that would resolve the same symbols again."""
    run_meson(run, build(name), "failing", LD_BIND_NOW="1")


def fetch_clients() -> None:
    """Fetches the clients that Debian lacks, because the tests have no network."""
    sys.path.insert(0, str(REPOSITORY / "tests/clients"))
    import kubernetes_programs
    import node_modules

    kubernetes_programs.fetch()
    node_modules.fetch()


def run_clients(run: Run, directory: Path, selected: Sequence[str] = ()) -> None:
    fetch_clients()
    run_daemon_tests(run, directory, "clients", selected)


def run_vm(run: Run, arguments: Sequence[str] = ()) -> None:
    """These tests keep the network, to download kernels. Their virtual machines have none."""
    run_pytest(run, "vm", arguments, [], RAFTKV_BUILD=str(build("build-test", *VM_PROGRAMS)))


def run_system(run: Run, arguments: Sequence[str] = ()) -> None:
    """The tests run in namespaces of their own where that is possible; otherwise they skip themselves."""
    sys.path.insert(0, str(REPOSITORY / "tests/system"))
    import isolation
    import roots

    reason = isolation.why_not()
    if not reason:
        roots.pristine_root()  # here, because the tests have no network
    wrapper = [] if reason else ["/usr/bin/python3", "tests/system/isolation.py"]
    run_pytest(run, "system", ["-m", "not long", *arguments], wrapper)  # a later -m wins


def build_packages(run: Run) -> None:
    """Builds the packages for the system tests, if those tests can run."""
    sys.path.insert(0, str(REPOSITORY / "tests/system"))
    import isolation
    import packages

    if not isolation.why_not():
        packages.build_once(Path(os.environ["RAFTKV_PACKAGES"]))


def run_lint(run: Run, directory: Path, only: Container[str] | None = None) -> None:
    """Each tool counts as one test."""
    for tool, complaints in lint.lint(directory, only).items():
        if complaints is None:
            run.counts.skip(f"lint {tool}", f"needs {tool}")
        elif complaints:
            print(complaints, end="")
            run.counts.fail(f"lint {tool}")
        else:
            run.counts.passed += 1


def run_short_simulations(run: Run) -> None:
    run_meson(run, build_for_tests("sim", sets.SHORT_SIMULATIONS), "sim", sets.SHORT_SIMULATIONS)


def run_simulator(run: Run) -> None:
    directory = build("build-test")
    if b"libraft.so" not in subprocess.check_output(["ldd", directory / "tests/sim/raftkv-sim"]):
        run.counts.fail("the simulator has libraft built in, so it would run without its assertions")
    libraft = build_libraft("libraft-asserts")
    names = meson_tests(directory, "sim", without="" if sets.is_full() else "long")
    run_meson(run, directory, "sim", names, LD_LIBRARY_PATH=str(libraft or ""))
    unrun.record("meson", "sim")  # the part long-simulator has the others


def run_coverage(run: Run) -> None:
    """Measures coverage without the deliberate defects, which reach code that a correct node does not."""
    directory = build("build-coverage")
    shutil.rmtree(PROFILES, ignore_errors=True)
    for suite in ("unit", "failing", "sim"):
        names = [name for name in meson_tests(directory, suite) if not name.startswith("finds-")]
        run_meson(run, directory, suite, names)
    for folder in ("cluster", "etcd"):
        run_daemon_tests(run, directory, folder)
    coverage_report.print_report(directory)


def run_fresh(run: Run, arguments: Sequence[str] = ()) -> None:
    """These tests keep the network, to install packages."""
    run_pytest(run, "fresh", ["-s", LONG_LIMIT, *arguments], [])


def run_commands(run: Run, commands: list[list[str]], **environment: str) -> None:
    """Runs each command as one test, and prints it so that it can be repeated."""
    for command in commands:
        print(shlex.join(command), flush=True)
        if subprocess.run(command, env={**os.environ, **environment}).returncode:
            run.counts.fail(shlex.join(command))
        else:
            run.counts.passed += 1


def explore_seeds(run: Run) -> None:
    libraft = build_libraft("libraft-asserts")
    run_commands(run, explore.simulations(build_for_tests("sim")), LD_LIBRARY_PATH=str(libraft or ""))


def explore_fuzz(run: Run) -> None:
    run_commands(run, explore.fuzz_runs(build("build-fuzz", "fuzz-targets")))


def run_exploration(run: Run) -> None:
    explore_seeds(run)
    explore_fuzz(run)


def build_releases(run: Run) -> None:
    from lib.releases import EXIT_STATUS_NO_HISTORY, build_command, releases_to_build

    for commit in reversed(releases_to_build()):
        if subprocess.run(build_command(commit)).returncode not in (0, EXIT_STATUS_NO_HISTORY):
            run.counts.fail(f"the build of the release {commit}")


SUITES: dict[str, Callable[[Run], object]] = {
    "build": lambda run: build("build-test"),
    "short-build": lambda run: build("build-test", *sets.SHORT_PROGRAMS),
    "short-cluster": lambda run: run_short_files(run, "cluster"),
    "short-etcd": lambda run: run_short_files(run, "etcd"),
    "short-unit": run_short_unit,
    "short-sim": run_short_simulations,
    "build-sanitize": lambda run: build("build-sanitize"),
    "build-fuzz": lambda run: build("build-fuzz", "fuzz-targets"),
    "build-packages": build_packages,
    "build-releases": build_releases,
    "lint": lambda run: run_lint(run, build("build-test")),
    "cost": lambda run: run_meson(run, build("build-test"), "cost"),
    "unit": lambda run: run_meson(run, build_for_tests("unit"), "unit"),
    "sim": run_simulator,
    "faults": run_faults,
    "cluster": lambda run: run_folder(run, "cluster"),
    "etcd": run_etcd,
    "clients": lambda run: run_clients(run, build("build-test")),
    "sanitize": run_sanitized,
    "sanitize-daemon": run_sanitized_daemon,
    "sanitize-threads": run_thread_sanitizer,
    "sanitize-faults": lambda run: run_faults(run, "build-sanitize"),
    "fuzz": lambda run: run_meson(run, build("build-sanitize"), "fuzz"),
    "vm": run_vm,
    "system": run_system,
    "system-main": lambda run: run_system(run, [f"--ignore={path}" for path in SYSTEM_GUIDES]),
    "system-guides": lambda run: run_system(run, SYSTEM_GUIDES),
    "coverage": run_coverage,
    "fresh": run_fresh,
    "explore": run_exploration,
    "explore-seeds": explore_seeds,
    "explore-fuzz": explore_fuzz,
}
