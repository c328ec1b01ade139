"""A pytest plugin that records which tests exist and what became of them, for scripts/test.

Each line of the file that RAFTKV_LEDGER names is a JSON array: the event, the test's ID, and a reason."""

import json
import os

import pytest


def record(event, test, reason=""):
    if path := os.environ.get("RAFTKV_LEDGER"):
        with open(path, "a") as file:
            file.write(json.dumps([event, test, reason]) + "\n")


def record_current(event):
    record(event, os.environ["PYTEST_CURRENT_TEST"].rpartition(" ")[0])


def pytest_itemcollected(item):
    record("long" if item.get_closest_marker("long") else "found", item.nodeid)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    report = (yield).get_result()
    if report.skipped and not hasattr(report, "wasxfail"):
        record("skipped", item.nodeid, report.longrepr[2].removeprefix("Skipped: "))
    elif report.when == "call" or report.failed:
        record("ran", item.nodeid)
