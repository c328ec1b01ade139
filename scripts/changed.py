"""The suites of "scripts/test changed". Each runs its part of what affected.py selects."""

from collections.abc import Callable

import affected
import suites
from builds import build, build_for_pytest, build_for_tests, build_libraft
from lib import newer_etcdutl
from suites import LONG_LIMIT, Run


def needed_jobs() -> list[str]:
    """The jobs of scripts/deps that provide for the selected tests."""
    jobs = ["lint", "unit", *(folder for folder in affected.PYTEST_FOLDERS if affected.pytest_files(folder))]
    folders = {pattern.partition("/")[0] for pattern in affected.patterns()}
    jobs += sorted(folders & {"cost", "fuzz", "sim"})
    return [*jobs, "build-sanitize"] if affected.has_compiled_files() else jobs


def run_meson_tests(run: Run) -> None:
    for suite in ("unit", "failing", "cost", "sim"):
        if names := affected.meson_tests(build("build-test", "build.ninja"), suite):
            libraft = build_libraft("libraft-asserts") if suite == "sim" else None
            variables = {"LD_LIBRARY_PATH": str(libraft)} if libraft else {}
            suites.run_meson(run, build_for_tests(suite, names), suite, names, (), **variables)


def run_fuzz_targets(run: Run) -> None:
    if any(pattern.startswith("fuzz") for pattern in affected.patterns()):
        if names := affected.meson_tests(build("build-sanitize", "build.ninja"), "fuzz"):
            suites.run_meson(run, build_for_tests("fuzz", names, "build-sanitize"), "fuzz", names)


def run_daemon_tests(run: Run, name: str, *arguments: str) -> None:
    run.allows_empty_folders = True
    for folder in ("cluster", "etcd"):
        if files := affected.pytest_files(folder):
            if folder == "etcd":
                newer_etcdutl.fetch()  # here, because the tests have no network
            suites.run_daemon_tests(run, build_for_pytest(name), folder, [*arguments, *files])


def run_ordinary_tests(run: Run) -> None:
    run_daemon_tests(run, "build-sanitize" if affected.has_compiled_files() else "build-test")


def run_long_tests(run: Run) -> None:
    """These run without sanitizers, because most of them measure times or memory."""
    if not affected.has_only_documents():
        run_daemon_tests(run, "build-test", "-m", "long", "--dist=load", LONG_LIMIT)


def run_tests_with_other_systems(run: Run) -> None:
    """Other projects' clients, virtual machines and booted hosts. Their long tests are left to the suite
    "long", because they take up to an hour each."""
    run.allows_empty_folders = True
    if files := affected.pytest_files("clients"):
        suites.run_clients(run, build_for_pytest("build-test"), files)
    if files := affected.pytest_files("vm"):
        suites.run_vm(run, files)
    if files := affected.pytest_files("system"):
        suites.run_system(run, files)


def run_lint(run: Run) -> None:
    suites.run_lint(run, build_for_pytest("build-test"), affected.changed_files())


def print_selection() -> None:
    files, patterns = affected.changed_files(), sorted(affected.patterns())
    print(f"Changed: {' '.join(files)}", f"Selected: {' '.join(patterns)}", sep="\n", flush=True)


SUITES: dict[str, Callable[[Run], object]] = {
    "changed-build": lambda run: build_for_pytest("build-test"),
    "changed-cluster": run_ordinary_tests,
    "changed-fuzz": run_fuzz_targets,
    "changed-lint": run_lint,
    "changed-long": run_long_tests,
    "changed-meson": run_meson_tests,
    "changed-others": run_tests_with_other_systems,
}
