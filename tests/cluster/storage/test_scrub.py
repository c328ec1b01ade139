"""A running node finds its damaged and missing files, and outlives damage to its history."""

import os
import time
from pathlib import Path

import pytest

from lib.client import Refused
from lib.damage import PAGE, flip, largest, wait_until_flushed
from lib.documented import raftkvd
from lib.waiting import wait_until

OFTEN = ["ScrubSec=200ms"]


def statistic(node, name):
    with node.client() as client:
        return {s.name: s.number for s in client.call("stats").statistics}[name]


def has_finished(node):
    return statistic(node, "scrub.last_time") > 0


def alarm(node):
    return {a.name: a.message for a in node.status().alarms}.get("file-damaged", "")


def start(make_node, settings=(), rounds=4, keys=50, size=800):
    """A sole voter whose keys were each written several times. Returns it and their values."""
    node = make_node(bootstrap=True, settings=settings)
    node.start()
    values = {}
    with node.client() as client:
        for _ in range(rounds):
            for number in range(keys):
                key = b"key/%03d" % number
                values[key] = os.urandom(size)
                client.put(key, values[key])
    return node, values


def values_of(node):
    return {key: value for key, (value, _) in node.contents(b"key/").items()}


def expire_history(node):
    with node.client() as client:
        client.call("compact", revision=client.put(b"marker", b"").revision)


@pytest.mark.parametrize("suffix", [".keys", ".history", ".values"])
def test_a_damaged_file_raises_an_alarm_that_lasts_until_it_is_repaired(make_node, suffix):
    node, _ = start(make_node, OFTEN, rounds=2)
    wait_until_flushed(node)
    file = largest(node, suffix)
    flip(file, 100)  # in the header, which only an open reads
    wait_until("the alarm names the file", lambda: file.name + " is damaged" in alarm(node))
    assert statistic(node, "scrub.damaged_files") == 1 and f"{file} is damaged" in node.said()
    flip(file, 100)
    wait_until("the alarm ends", lambda: not alarm(node))


def test_the_alarm_survives_a_crash_without_another_pass(make_node):
    node, _ = start(make_node, OFTEN)
    wait_until_flushed(node)
    file = largest(node, ".values")
    flip(file, PAGE + 100)
    wait_until("the alarm is raised", lambda: alarm(node))
    node.kill()
    node.settings = ["ScrubSec=0"]
    node.write_configuration()
    node.start()
    assert file.name in alarm(node)


def test_a_read_of_a_damaged_page_raises_the_alarm_and_leaves_the_only_member_running(make_node):
    node, _ = start(make_node, rounds=1, keys=300, size=100)
    node.stop()
    file = largest(node, ".keys")
    flip(file, PAGE + 100)
    node.start()
    with node.client() as client, pytest.raises(Refused, match="could not be read"):
        client.list_all(b"")
    assert file.name in wait_until("the alarm is raised", lambda: alarm(node))


def test_a_damaged_record_of_the_log_is_found(make_node):
    node, _ = start(make_node, OFTEN, rounds=1)
    flip(node.data / "log/log.0000000001", 5000)
    wait_until("the alarm is raised", lambda: alarm(node) == "log/log.0000000001 is damaged")


@pytest.mark.parametrize(
    "pattern",
    "log/log.* log/floor log/synced identity lock state/current */*/manifest */*/*.keys".split(),
)
def test_a_deleted_file_is_noticed_between_passes(make_node, pattern):
    node, _ = start(make_node, rounds=1, keys=3)
    wait_until_flushed(node)
    file = next(node.data.glob(pattern))
    file.unlink()
    wait_until("the alarm is raised", lambda: alarm(node) == f"{file.relative_to(node.data)} is missing")


def test_the_findings_are_written_again_if_their_file_is_deleted(make_node):
    node, _ = start(make_node, ["ScrubSec=0"], rounds=1, keys=3)
    (node.data / "lock").unlink()
    record = node.data / "scrub"
    wait_until("the finding is saved", record.exists)
    record.unlink()
    wait_until("it is saved again", lambda: record.exists() and "lock" in record.read_text())


def test_the_runs_of_the_members_are_written_again_if_their_file_is_deleted(cluster):
    runs = cluster.nodes[0].data / "runs"
    wait_until("the runs are saved", runs.exists)
    runs.unlink()
    wait_until("they are saved again", runs.exists)


def test_a_pass_is_slow_and_continues_after_a_crash(make_node):
    node, _ = start(make_node, ["ScrubSec=0"], rounds=1, keys=6, size=1000_000)
    node.stop()
    node.settings = []
    node.write_configuration()
    read = []
    while not (node.is_running() and has_finished(node)):
        assert len(read) < 30, "each start begins anew"
        if node.is_running():
            node.kill()
        begun = time.monotonic()
        node.start()
        wait_until("it reads", lambda: statistic(node, "scrub.bytes") > 3 << 20 or has_finished(node))
        read.append(statistic(node, "scrub.bytes"))
        assert read[-1] <= (time.monotonic() - begun + 0.5) * (8 << 20)
    assert sum(read) > 12_000_000 and len(read) > 1 and not alarm(node)


def test_a_node_reads_nothing_until_the_next_pass_is_due(make_node):
    def disk_io():
        lines = Path(f"/proc/{node.process.pid}/io").read_text().splitlines()
        return tuple(line for line in lines if line.startswith(("read_bytes", "write_bytes")))

    node, _ = start(make_node, rounds=1, keys=1)
    finished = wait_until("the first pass has ended", lambda: statistic(node, "scrub.last_time"))
    node.stop()
    node.start()
    seen = {}

    def idle_seconds():
        now = time.monotonic()
        return now - seen.setdefault(disk_io(), now)

    wait_until("it does no I/O while it looks at its directories twice", lambda: idle_seconds() > 2.5)
    assert (statistic(node, "scrub.bytes"), statistic(node, "scrub.last_time")) == (0, finished)


@pytest.mark.parametrize("harm", [lambda file: flip(file, PAGE + 100), Path.unlink], ids=["flip", "delete"])
def test_a_sole_voter_outlives_damaged_history(make_node, harm):
    node, values = start(make_node)
    node.stop()
    file = largest(node, ".history")
    harm(file)
    node.start()
    assert values_of(node) == values
    with node.client() as client, pytest.raises(Refused, match="cannot read this part of its history"):
        for revision in range(10, 200, 10):
            client.call("list", revision=revision)
    wait_until("the alarm names the file", lambda: file.name in alarm(node))
    assert "Run raftkvctl compact" in node.said() and "replace this member" not in node.said()
    expire_history(node)
    wait_until("the alarm ends", lambda: not alarm(node))
    assert values_of(node) == values
    node.stop()
    raftkvd(node, "--verify")


@pytest.mark.parametrize("suffix", [".history", ".values"])
def test_recovery_needs_only_the_current_keys(make_node, suffix):
    node, values = start(make_node, keys=20, rounds=8)
    node.stop()
    file = min(node.data.glob(f"state/*/*{suffix}"))
    flip(file, PAGE + 100)
    assert "No current key is affected" in raftkvd(node, "--verify", status=1)
    raftkvd(node, "--recover", "--yes")
    node.start()
    assert values_of(node) == values
