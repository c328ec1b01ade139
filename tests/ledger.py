"""A pytest plugin that records which tests exist and what became of them, for scripts/test.

Each line of the file that RAFTKV_LEDGER names is a JSON array: the event, the test's ID, and a reason.
The plugin also leaves out the tests marked "rotating" that are not in turn."""

import json
import os

import pytest

from .lib import rotation


def record(event, test, reason=""):
    if path := os.environ.get("RAFTKV_LEDGER"):
        with open(path, "a") as file:
            file.write(json.dumps([event, test, reason]) + "\n")


def record_current(event):
    record(event, os.environ["PYTEST_CURRENT_TEST"].rpartition(" ")[0])


def pytest_itemcollected(item):
    record("long" if item.get_closest_marker("long") else "found", item.nodeid)


def waits_for_turn(item):
    return item.get_closest_marker("rotating") and not rotation.has_turn(item.nodeid)


def pytest_collection_modifyitems(config, items):
    waiting = [item for item in items if waits_for_turn(item)]
    for item in waiting:
        record("waiting", item.nodeid)
        items.remove(item)
    config.hook.pytest_deselected(items=waiting)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.skipped and not hasattr(report, "wasxfail"):
        record("skipped", item.nodeid, report.longrepr[2].removeprefix("Skipped: "))
    elif report.when == "call" or report.failed:
        record("ran", item.nodeid)
