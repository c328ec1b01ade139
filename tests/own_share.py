"""A pytest plugin that gives each worker a share of the processors of its own, when suites run side by side.

The kernel divides the processors among sessions first, and niceness counts only within one; see "The
autogroup feature" in sched(7). Each service of a booted host is a session. So all other tests together would
get no more than one such service, and their nodes would stand still for seconds."""

import os
from contextlib import suppress
from pathlib import Path


def pytest_configure(config):
    """Only a whole run sets a niceness. In other runs, the workers stay within the reach of Ctrl-C."""
    if hasattr(config, "workerinput") and (niceness := os.nice(0)) > 0:
        os.setsid()
        with suppress(OSError):  # the feature is optional, and an ordinary user may use it only every 0.1 s
            Path("/proc/self/autogroup").write_text(str(niceness))
