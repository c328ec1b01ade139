"""Runs the parts of "scripts/test long", which tests/long.ini lists. Each prepares what it needs."""

import importlib
import os
import sys
from collections.abc import Callable
from functools import partial
from unittest.mock import patch

import suites
from builds import REPOSITORY, build
from lib import newer_etcdutl
from long_parts import PARTS, Part
from suites import LONG_LIMIT, Run

BUILDS = {"long": "build-long", "releases": "build-test", "sanitized": "build-sanitize"}


def prepare_other_systems(run: Run) -> None:
    from lib import other_systems

    other_systems.prepare(build("build-long"))


def fetch_for_host(module: str, run: Run) -> None:
    """`module` is the file in tests/system that describes the host."""
    sys.path.insert(0, str(REPOSITORY / "tests/system"))
    import isolation

    if not isolation.why_not():
        importlib.import_module(module).fetch()


PREPARATIONS: dict[str, Callable[[Run], object]] = {
    "clients": lambda run: suites.fetch_clients(),
    "etcdutl": lambda run: newer_etcdutl.fetch(),
    "kubelet": partial(fetch_for_host, "kubelet_host"),
    "other-systems": prepare_other_systems,
    "releases": suites.build_releases,
    "services": partial(fetch_for_host, "service_host"),
}


def run_folder(run: Run, part: Part, folder: str) -> None:
    arguments = ["-p", "tests.long_parts", *(["-m", "long", LONG_LIMIT] if part.kind == "long" else [])]
    if part.kind == "sanitized":
        suites.run_daemon_tests(run, build(BUILDS[part.kind]), folder, arguments)
        return
    if part.workers > 1:
        arguments += ["-n", str(part.workers), "--dist", "load" if part.kind == "long" else "loadfile"]
    if folder == "system":
        suites.run_system(run, arguments)
    elif folder == "vm":
        suites.run_vm(run, arguments)
    elif folder == "fresh":
        suites.run_fresh(run, arguments)
    else:
        directory = build(BUILDS[part.kind])
        suites.run_pytest(run, folder, arguments, suites.own_network(), RAFTKV_BUILD=str(directory))


def run_part(part: Part, run: Run) -> None:
    with patch.dict(os.environ, RAFTKV_FULL="yes", RAFTKV_PART=part.name):
        for name in part.needs:
            PREPARATIONS[name](run)
        for name in part.suites:
            suites.SUITES[name](run)
        for folder in part.folders():
            run_folder(run, part, folder)


SUITES: dict[str, Callable[[Run], object]] = {
    f"long-{name}": partial(run_part, part) for name, part in PARTS.items()
}
