"""What the tests on Debian's kernels share: one virtual machine at a time, and its messages on a failure."""

import platform
from random import Random

import pytest

from guest import Guest
from volumes import Volume

pytest_plugins = ["lib.fixtures"]

_guests = []  # the one that is running, if any
_scenarios = []  # those of the current test


def pytest_collection_modifyitems(items):
    """Sorts the tests by kernel, so that each is booted once."""
    items.sort(key=lambda item: item.callspec.params["kernel"], reverse=True)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    report = (yield).get_result()
    if not report.failed:
        return
    for guest in _guests:
        if _scenarios and guest.is_running():
            report.sections.append(("what the nodes said", _scenarios[-1].ends_of_journals()))
        report.sections.append(("what the kernel said", guest.kernel_messages()[-3000:]))


def pytest_sessionfinish():
    while _guests:
        _guests.pop().close()


@pytest.fixture
def guest(kernel):
    """A virtual machine with the version of Linux in the test's parameter `kernel`."""
    if platform.machine() != "x86_64":
        pytest.skip("needs programs that are built for amd64")
    if _guests and not (_guests[0].version == kernel and _guests[0].is_running()):
        _guests.pop().close()
    if not _guests:
        _guests.append(Guest(kernel))
    return _guests[0]


@pytest.fixture
def make_scenario(guest):
    """Makes the test's scenario, on an empty file system."""

    def make(kind, file_system, size=1, volume=Volume, **options):
        _scenarios.append(kind(volume(guest, file_system), size, **options))
        return _scenarios[-1]

    yield make
    try:
        while _scenarios:
            _scenarios.pop().close()
    except AssertionError:
        guest.close()  # the next test gets a new one
        raise


@pytest.fixture
def random(request):
    """A random generator whose seed is the test's name. The kernel's timing still differs between two
    runs."""
    return Random(request.node.name)
