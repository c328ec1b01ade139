"""A pytest plugin that records each test in the ledger (lib/outcomes.py), and leaves out the tests marked
"rotating" that are not in turn."""

import pytest

from .lib import rotation
from .lib.outcomes import record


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
