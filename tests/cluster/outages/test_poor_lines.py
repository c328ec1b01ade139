"""Tests the long-lived objects ("things") of test_outages.py, and large amounts of data, over lines that stay
poor. docs/guide/planning.md#two-sites has the table of the lines."""

import math
import os
import time
from contextlib import ExitStack

import pytest
from documents import document

from lib import figures
from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, free_port, run
from lib.lines import LINES, MOBILE, SATELLITE, Line
from lib.locks import Program
from lib.outages.far_site import FarSite
from lib.outages.things import THINGS, BusWatch, HeldLock, Links, Singleton
from lib.values import MIB
from lib.waiting import LIMIT, SANITIZED, wait_until

CLIENT, NON_VOTER = "client", "non-voter"


def case(name, *values, is_short):
    words = "-".join((name, *(value for value in values if isinstance(value, str))))
    marks = [] if is_short else [pytest.mark.long]
    return pytest.param(name, *values, marks=marks, id=words.replace(" ", "-"))


@pytest.fixture
def site(directory):
    if SANITIZED:
        pytest.skip("python3 lacks the sanitizer's runtime")
    with FarSite(directory) as made:
        made.open()
        try:
            yield made
        finally:
            print(made.describe(), made.node.said()[-3000:])


def write_and_list_events(site):
    wait_until("an event is written", site.write_event)
    return sorted(site.insist("list", prefix=b"events/").items, key=lambda item: item.modify_revision)


@pytest.mark.parametrize(
    "line, side",
    [
        case(name, side, is_short=(quality, side) == (SATELLITE, CLIENT))
        for name, quality in LINES.items() for side in (CLIENT, NON_VOTER)
    ],
)  # fmt: skip
def test_everything_makes_progress(site, line, side):
    """The line is poor before the things start, and they run through at least one of its periods."""
    if side == NON_VOTER:
        site.add_non_voter()
    if LINES[line].gap:  # the default TTL leaves less than a second to spare, too little on a busy machine
        site.lock_options = ["--ttl=30"]
    site.line.set(LINES[line])
    kinds = [kind for kind in THINGS if side == NON_VOTER or kind not in (Links, BusWatch)]
    things = {kind: kind(site) for kind in kinds}
    events = write_and_list_events(site)
    for thing in things.values():
        wait_until(f"{thing.name} is ready", lambda: thing.is_ready(events))
    first_start = site.programs["service-manager"].said()

    end = time.monotonic() + LINES[line].period * (2 if LINES[line].gap else 1)
    while time.monotonic() < end:
        site.write_event()
        for thing in things.values():
            thing.during_fault()
        time.sleep(1)
    events = write_and_list_events(site)
    for thing in things.values():
        thing.after_fault()
    for thing in things.values():
        assert not things[HeldLock].program.has_failed()
        wait_until(f"{thing.name} works", lambda: thing.works(events), interval=0.2)
    assert things[Singleton].manager.said() == first_start, "the singleton has lost its lock"


@pytest.mark.long
def test_a_lock_stays_held_if_its_client_reaches_only_a_distant_non_voter(site):
    site.add_non_voter()
    for node in site.cluster.nodes:
        site.exits[node.client_port].swallows = math.inf
    lock = HeldLock(site)
    wait_until("the lock is held", lambda: lock.is_ready([]))
    site.line.set(SATELLITE)
    for _ in range(10):
        wait_until("it is renewed", lambda: lock.program.has_failed() or lock.works([]), interval=0.2)
    assert not lock.program.has_failed()


@pytest.mark.parametrize("line", [case(name, is_short=False) for name in LINES])
def test_a_member_catches_up_within_three_times_what_the_rate_needs(site, line):
    size, count, quality = 16 * 1024, 20 * 64, LINES[line]
    node = site.add_non_voter()
    node.stop()
    site.cluster.put_each(site.cluster.leader(), ((b"%04d" % n, os.urandom(size)) for n in range(count)))
    site.insist("put", key=b"last", value=b"")
    site.line.set(quality)
    site.launch(node)

    began, needed = time.monotonic(), size * count / quality.rate
    wait_until("it has caught up", lambda: site.call("get", node, key=b"last", stale=True), 3 * needed, 0.5)
    figures.record(f"catching up: {line}", True, needed=round(needed), taken=round(time.monotonic() - began))


def hidden_cluster(make_cluster, size):
    """The members advertise addresses that lead nowhere, so a client cannot get around its line."""
    cluster = make_cluster(0)
    for number in range(size):
        node = cluster.make_node(bootstrap=number == 0)
        node.settings = [f"AdvertiseClients=127.0.0.1:{free_port()}"]
        node.write_configuration()
        node.start()
        cluster.add(node) if number else cluster.nodes.append(cluster.outsiders.pop())
        cluster.leader()
    cluster.wait_until_all_have_met()
    return cluster


@pytest.mark.parametrize(
    "line, size",
    [
        pytest.param("a mobile link", 2 * MIB, id="a-mobile-link-2-MiB"),
        *(case(name, 4 * MIB, is_short=False) for name in LINES),
    ],
)
def test_a_large_value_crosses_the_line(make_cluster, directory, line, size):
    """Each program has a line of its own to three nodes, and default timeouts. On the mobile link, the value
    takes longer than those timeouts, and the first gap comes early."""
    cluster, other = hidden_cluster(make_cluster, 3), hidden_cluster(make_cluster, 1)
    leader, value = cluster.leader(), os.urandom(size // 2).hex()
    (directory / "value").write_text(value)

    with ExitStack() as stack:

        def route(first_gap=3):
            own = Line()
            own.set(LINES[line], first_gap)
            proxies = [stack.enter_context(own.leading_out(node.client_port)) for node in cluster.nodes]
            return "--endpoints=" + ",".join(proxy.address for proxy in proxies)

        def start(name, *words, **options):
            return stack.enter_context(Program(directory, name, RAFTKVCTL, route(**options), name, *words))

        archiver = stack.enter_context(Archiver(directory, route(first_gap=MOBILE.period - MOBILE.gap)))
        archiver.start()
        archiver.wait_until_it_has(cluster.put(leader, b"small", b"").revision)
        revision = cluster.put(leader, b"large/value", value.encode()).revision
        watch = start("watch", "large/value", f"--from-revision={revision}")
        commands = [
            start("backup", "saved"), start("get", "large/value"), start("pull", "large/", "pulled"),
        ]  # fmt: skip
        uplink = Line()
        uplink.set(LINES[line], first_gap=3)
        target = stack.enter_context(uplink.leading_out(other.nodes[0].client_port))
        words = RAFTKVCTL, f"--endpoints={target.address}", "put", "copy", "--file=value"
        commands.append(stack.enter_context(Program(directory, "put", *words)))

        failed = {program.output.name: program.said()[-300:] for program in commands if program.wait() != 0}
        assert failed == {}
        assert commands[1].said().strip() == value == (directory / "pulled/value").read_text()
        assert other.nodes[0].contents()[b"copy"][0] == value.encode()
        assert run(RAFTKVCTL, "check", directory / "saved").returncode == 0
        wait_until("the watch has the value", lambda: value in watch.said(), LIMIT, 0.5)
        archiver.wait_until_it_has(revision)


def test_the_guide_has_every_line():
    page = document("docs/guide/planning.md#two-sites")
    assert [name for name in LINES if f"| {name} |" not in page] == []
