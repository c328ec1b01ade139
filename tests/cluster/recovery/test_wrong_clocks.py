"""Tests commands that name a point in the history by its time, while the clock of a node, the archiver or a
client is wrong. Each must select the right revision, or refuse the time."""

import time

import pytest

from lib.archiver import Archiver
from lib.clocks import DAY, HOUR, Clock
from lib.ctl import ctl
from lib.scraping import metrics_of
from lib.waiting import wait_until


@pytest.fixture
def clock(directory):
    return Clock(directory / "clock")


@pytest.fixture
def node(make_cluster, clock):
    """The only member of a cluster, on that clock."""
    node = make_cluster(1).nodes[0]
    restart(node, clock)
    return node


def restart(node, clock):
    node.stop()
    node.start(**clock.variables)
    wait_until("the node leads", lambda: ctl(node, "barrier").returncode == 0)


def where(node):
    return f"--endpoints={node.client_address}"


def put(node, value):
    with node.client() as client:
        return client.put(b"key", value.encode()).revision


def next_second():
    second = int(time.time()) + 1
    wait_until("the next second", lambda: time.time() >= second)
    return second


def revert(node, second, *words, **options):
    return ctl(node, "revert", "key", f"--to=@{second}", "--yes", *words, **options)


def assert_refused(result):
    assert result.returncode != 0 and "No key was written" in result.stderr, result.stderr


def wait_for_bases(archiver, count):
    wait_until(f"the archive has {count} bases", lambda: len(archiver.files("base")) >= count)


@pytest.mark.parametrize("error", [2 * HOUR, -2 * HOUR, 60])
def test_times_are_refused_until_a_wrong_clock_is_corrected_and_then_right(node, clock, directory, error):
    with Archiver(directory, where(node)) as archiver:
        sources = [], [f"--source={archiver.place}"]
        archiver.start()
        wait_for_bases(archiver, 1)
        put(node, "old")
        before = next_second()
        clock.set(error)
        put(node, "wrong clock")
        during = next_second()
        put(node, "still wrong")
        for source in sources:
            assert_refused(revert(node, during, *source))
        wait_for_bases(archiver, 2)

        clock.set(0)
        wait_for_bases(archiver, 3)
        put(node, "good")
        after = next_second()
        archiver.wait_until_it_has(put(node, "mistake"))
        archiver.wait_until_it_has_time(after)
        for source in sources:
            for second in before, during:
                assert_refused(revert(node, second, *source))
            assert revert(node, after, *source).returncode == 0
            assert ctl(node, "get", "key").stdout == "good\n"
            put(node, "mistake")


def test_a_clock_that_is_corrected_after_the_last_write_is_noticed(make_cluster, clock):
    node = make_cluster(1).nodes[0]
    clock.set(-2 * HOUR)
    restart(node, clock)
    put(node, "good")
    between = next_second()
    put(node, "mistake")
    clock.set(0)
    result = ctl(node, "get", "key", f"--revision=@{between}")
    assert result.returncode == 21 and "clock was set at revision" in result.stderr


def test_a_client_with_a_wrong_clock_gets_only_times_that_both_clocks_agree_on(node, directory):
    own = Clock(directory / "client", HOUR)
    with Archiver(directory, where(node)) as archiver:
        archiver.start()
        wait_for_bases(archiver, 1)
        good = put(node, "good")
        between = next_second()
        put(node, "mistake")
        archiver.wait_until_it_has_time(next_second())
        result = ctl(node, "get", "key", "--revision=30 min ago", variables=own.variables)
        assert result.returncode != 0 and "behind this machine's" in result.stderr
        result = revert(node, between, f"--source={archiver.place}", variables=own.variables)
        assert_refused(result)
        assert f"it is {good}." in result.stderr
        assert ctl(node, "get", "key", "--revision=now", variables=own.variables).stdout == "mistake\n"


@pytest.mark.parametrize("error", [-6, HOUR])
def test_an_archive_has_only_times_that_the_archivers_clock_agrees_on(make_cluster, clock, directory, error):
    def diff(point):
        own = clock.variables if error > 0 else {}  # a time in the future is refused anyway
        return ctl(node, "diff", "key", f"--source={archiver.place}", f"--from={point}", variables=own)

    node = make_cluster(1).nodes[0]
    clock.set(error)
    restart(node, clock)
    with Archiver(directory, where(node)) as archiver:
        archiver.start()
        wait_for_bases(archiver, 1)
        good = put(node, "good")
        archiver.wait_until_it_has_time(int(time.time()) + error + 4)
        before = int(time.time()) - 1  # the measured difference may be a second off
        mistake = put(node, "mistake")
        after = int(time.time()) + 1
        # A clock that is behind still shows a time earlier than `before` when the mistake is made.
        asked = max(before, after + error)
        archiver.wait_until_it_has_time(max(asked, after + 2))
        archiver.stop()
    result = diff(f"@{asked}")
    assert result.returncode != 0 and f"By the leader's clock, it is {mistake}." in result.stderr
    assert "-good" in diff(good).stdout
    if error < 0:
        assert "behind the archiver's" in result.stderr and "By the archiver's, it is" in result.stderr
        assert diff(f"@{after + 2}").returncode == 0
    else:
        assert "the archive does not have that time" in result.stderr


@pytest.mark.parametrize("error, restarts", [(30 * DAY, False), (-30 * DAY, False), (30 * DAY, True)])
def test_a_wrong_clock_expires_nothing_in_the_archive(node, clock, directory, error, restarts):
    with Archiver(directory, where(node), "--base-interval=100ms") as archiver:
        archiver.start(**clock.variables)
        wait_for_bases(archiver, 1)
        revision = put(node, "old")
        archiver.wait_until_it_has(revision)
        files = archiver.files("base")
        later = put(node, "new")
        archiver.wait_until_it_says(f"Saved a base at revision {later}:")
        if restarts:
            archiver.stop()
            node.stop()
        clock.set(error)
        if restarts:
            node.start(**clock.variables)
        else:
            wait_until("a gap", lambda: archiver.files("gap") or "Removed" in archiver.said())
            if error < 0:
                wait_for_bases(archiver, len(archiver.files("base")) + 1)
                clock.set(0)
            archiver.stop()
        for _ in range(2):
            archiver.start(**clock.variables)
            wait_until("an expiry between two bases", lambda: archiver.said().count("Saved a base") >= 2)
            archiver.stop()
    assert all(file.exists() for file in files)
    assert "-old" in ctl(node, "diff", "key", f"--source={archiver.place}", f"--from={revision}").stdout


def test_a_time_in_the_future_does_not_hide_a_dead_archiver(node, clock, directory):
    clock.set(DAY)
    with Archiver(directory, where(node)) as archiver:
        archiver.start()
        wait_until("it reports", lambda: metrics_of(node)["archive_timestamp_seconds"] > time.time() + HOUR)
    clock.set(0)
    wait_until("the lag grows", lambda: metrics_of(node)["archive_lag_seconds"] >= 2)
    assert metrics_of(node)["archive_timestamp_seconds"] < time.time()
