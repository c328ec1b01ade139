"""Waiting for conditions, with a bound. A test sleeps only where the time that passes is its subject."""

import os
import select
import time
from pathlib import Path

BUILD = Path(os.environ.get("RAFTKV_BUILD", "build-test")).resolve()


def _is_sanitized():
    """Whether the programs under test carry AddressSanitizer, which makes them slower."""
    daemon = BUILD / "src/daemon/raftkvd"
    return daemon.exists() and b"__asan_init" in daemon.read_bytes()


SANITIZED = _is_sanitized()
# Only a test that fails waits that long. Generous, because the machine may have much else to do.
LIMIT = int(os.environ.get("RAFTKV_WAIT_SECONDS", 300 if SANITIZED else 180))

# For tests in which leadership moves only as they say: on a machine that has much else to do a leader
# may be silent for a second.
PATIENT = ("[Raft]", "ElectionTimeoutSec=5s")


class GaveUp(AssertionError):
    pass


def readable(sockets):
    """Those that have input or an error now. select() would fail above descriptor 1,023."""
    poll = select.poll()
    for each in sockets:
        poll.register(each, select.POLLIN)
    ready = dict(poll.poll(0))
    return [each for each in sockets if each.fileno() in ready]


def poll_until(what, condition, limit, not_yet, shortest, longest):
    """Returns the first true value of condition(). The exceptions in not_yet count as false. The pauses
    grow with the wait, from the shortest to the longest."""
    began = time.monotonic()
    reason = "the condition stayed false"
    while True:
        try:
            value = condition()
            if value:
                return value
        except not_yet as error:
            reason = f"{type(error).__name__}: {error}"
        waited = time.monotonic() - began
        if waited >= limit:
            raise GaveUp(f"waited {limit} s in vain until {what}: {reason}")
        time.sleep(min(max(waited / 10, shortest), longest))


def wait_until(what, condition, limit=LIMIT, interval=None):
    """A node that can't be reached or that refuses an answer counts as "not yet"."""
    from lib.client import Refused

    not_yet = (OSError, EOFError, Refused)
    return poll_until(what, condition, limit, not_yet, interval or 0.01, interval or 0.1)
