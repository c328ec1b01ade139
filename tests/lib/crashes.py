"""A pytest plugin that fails a test if one of its processes has crashed, whatever the test expected of it.

Many tests only ask for a status other than 0, which a crash would satisfy.

PYTEST_DONT_REWRITE, so that modules can import it before pytest loads it."""

import re
import signal
import subprocess

import pytest

from lib.processes import Process

SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV)
SANITIZER_STATUS = 99
# A shell or another wrapper reports a signal as 128 plus its number.
STATUSES = {SANITIZER_STATUS, *(-number for number in SIGNALS), *(128 + number for number in SIGNALS)}
# A script may hide the status of a command, but its shell still prints the signal.
SHELL_REPORT = re.compile(rf"(^|\d )({'|'.join(map(signal.strsignal, SIGNALS))})($| \(core|  )", re.MULTILINE)

_crashes = []


def record_crash(description):
    _crashes.append(description)


class _CheckedProcess(Process):
    def __setattr__(self, name, value):
        super().__setattr__(name, value)
        if name == "returncode" and value in STATUSES:
            record_crash(f"{self.args} crashed with status {value}")

    def communicate(self, *args, **options):
        output, errors = super().communicate(*args, **options)
        text = (output if errors is None else errors) or ""
        if report := SHELL_REPORT.search(text if isinstance(text, str) else text.decode("latin-1")):
            record_crash(f"a command of {self.args} crashed: {report[2]}")
        return output, errors


def pytest_configure():
    subprocess.Popen = _CheckedProcess


@pytest.hookimpl(hookwrapper=True, trylast=True)
def pytest_runtest_makereport():
    report = (yield).get_result()
    if _crashes and not report.failed:
        report.outcome, report.longrepr = "failed", "\n".join(_crashes)
    _crashes.clear()
