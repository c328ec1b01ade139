"""Tests every long-lived object ("thing"), such as a lock or a watch, against every fault.
docs/guide/troubleshooting.md#after-an-outage says what they promise.

All things run at once, so each fault is injected once for each of its lengths."""

import threading
import time
from contextlib import contextmanager, suppress
from itertools import product

import pytest
from documents import section

from lib import figures
from lib.client import Refused
from lib.faults import needs_preload
from lib.outages.faults import CLOCK_ERRORS, FAULTS, wrong_clock
from lib.outages.site import Site
from lib.outages.things import THINGS
from lib.waiting import SANITIZED, wait_until

# The lengths of a fault, in seconds. SHORT is long enough for a held lock to be lost. LONG also exceeds the
# clients' timeouts, and lets their pauses between retries grow.
SHORT, LONG = 8, 40
IN_EVERY_RUN = ["power loss", "all down", "dead proxy", "one descriptor", "client's disk"]
PAUSE = 0.2
ENDED, STUCK = "ends", "STUCK"


def cases():
    for fault in FAULTS:
        for seconds in SHORT, LONG:
            marks = [] if fault in IN_EVERY_RUN and seconds == SHORT else [pytest.mark.long]
            yield pytest.param(fault, seconds, marks=marks, id=f"{fault.replace(' ', '-')}-{seconds}")


def clock_cases():
    for case in product(("signer", "follower", "client"), CLOCK_ERRORS, ("start", "step")):
        marks = [] if case == ("signer", "a year ahead", "step") else [pytest.mark.long]
        yield pytest.param(*case, marks=marks, id="-".join(case).replace(" ", "-"))


@pytest.fixture
def clock_of():
    """Tests with a wrong clock override this."""


@pytest.fixture
def site(directory, clock_of):
    if SANITIZED:
        pytest.skip("python3 lacks the sanitizer's runtime")
    with Site(directory, clock_of) as made:
        made.open()
        yield made


def write_and_list_events(site):
    """Writes an event, and returns all events in the order of their revisions. Returns None if the cluster
    does not serve."""
    listed = site.write_event() and site.attempt("list", prefix=b"events/")
    return listed and sorted(listed.items, key=lambda item: item.modify_revision)


def start_things(site):
    things = [kind(site) for kind in THINGS]
    events = wait_until("the cluster serves", lambda: write_and_list_events(site))
    for thing in things:
        wait_until(f"{thing.name} is ready", lambda: thing.is_ready(events))
    return things


def endure(site, things, seconds):
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        for thing in things:
            thing.during_fault()
        site.write_event()
        time.sleep(min(left, 1))


def is_working(thing, events):
    with suppress(OSError, EOFError, Refused):
        return thing.works(events)


@contextmanager
def fair_clock():
    """Yields a function that returns the elapsed seconds. It leaves out the time in which the machine was too
    busy to run this process."""
    steps, has_ended = [], threading.Event()

    def tick():
        while not has_ended.wait(PAUSE):
            steps.append(PAUSE)

    threading.Thread(target=tick, daemon=True).start()
    try:
        yield lambda: sum(steps)
    finally:
        has_ended.set()


def judge(site, things, fault, seconds):
    """Maps each thing's name to the seconds until it was seen to work again, or to ENDED or STUCK."""
    results, events, began = {}, None, time.monotonic()
    with fair_clock() as elapsed:
        while waiting := [thing for thing in things if thing.name not in results]:
            if not events and (events := write_and_list_events(site)):
                for thing in things:
                    thing.after_fault()
            for thing in waiting:
                is_overdue = elapsed() > thing.bound(fault, seconds)
                if thing.has_ended_with_error(seconds):
                    results[thing.name] = ENDED
                elif events and is_working(thing, events):
                    results[thing.name] = round(time.monotonic() - began, 1)
                elif is_overdue:
                    results[thing.name] = STUCK
            time.sleep(PAUSE)
    return {thing.name: results[thing.name] for thing in things}


@pytest.mark.parametrize("fault, seconds", cases())
def test_everything_works_again_or_has_ended_with_an_error(site, fault, seconds):
    site.make_leader(site.cluster.nodes[FAULTS[fault].leader])
    try:
        things = start_things(site)
        with FAULTS[fault](site):
            endure(site, things, seconds)
        results = judge(site, things, fault, seconds)
    finally:
        print(site.describe())
    figures.record(f"outage: {fault}", seconds == LONG, **results)
    assert [name for name, result in results.items() if result == STUCK] == []


def problems(site):
    return " ".join(site.call("status", cluster=True).health.problems)


@needs_preload
@pytest.mark.parametrize("clock_of, error, when", clock_cases())
def test_everything_works_again_after_a_wrong_clock(site, clock_of, error, when):
    site.make_leader(site.cluster.nodes[clock_of != "signer"])
    try:
        things = start_things(site)
        with wrong_clock(site, error, when == "start"):
            endure(site, things, SHORT)
            if clock_of != "client":
                wait_until("the health names the clock", lambda: "the clock" in problems(site))
        results = judge(site, things, "clock", SHORT)
        wait_until("the cluster is healthy", lambda: not problems(site))
    finally:
        print(site.describe())
    figures.record(f"outage: clock {error}, {clock_of}, {when}", False, **results)
    assert [name for name, result in results.items() if result == STUCK] == []


def test_the_manual_names_every_fault():
    text = " ".join(section("docs/internals/testing.md", "## Outages").split())
    assert [name for name in (*FAULTS, *CLOCK_ERRORS) if name not in text] == []
