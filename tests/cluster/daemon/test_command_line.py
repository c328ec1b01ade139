"""raftkvd --set and --temporary."""

import re
import signal

import pytest

from documents import blocks, section
from lib.client import Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, environment, run
from lib.ctl import Ctl
from lib.faults import alarms, needs_preload, restart_with_fault
from lib.locks import Program
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until

INVALID_CONFIGURATION = 78
# A shell's background jobs ignore SIGINT and SIGQUIT.
WITH_SIGNALS = "env", "--default-signal", "prlimit", "--core=0"


def address_of(node):
    return wait_until("it is ready", lambda: re.search(r"^RAFTKV_ENDPOINTS=(.*)\n", node.said(), re.M))[1]


@pytest.fixture
def place(directory):
    (directory / "a place; for #1").mkdir()
    return directory / "a place; for #1"


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_temporary_nodes_are_apart_and_leave_nothing(directory, place, number):
    first, second = (Program(directory, name, RAFTKVD, "--temporary", TMPDIR=place) for name in "12")
    with first, second:
        Ctl(f"--endpoints={address_of(first)}")("put", "colour", "blue")
        Ctl(f"--endpoints={address_of(second)}")("get", "colour", status=12)
        assert "raftkv_disk_ballast_bytes 0\n" in Ctl(f"--endpoints={address_of(first)}")("metrics").stdout
        url = re.search(r"^ETCD_ENDPOINTS=(.*)\n", first.said(), re.M)[1]
        found = run("curl", "--noproxy", "*", f"{url}/v3/kv/range", "-d", '{"key": "Y29sb3Vy"}')
        assert '"value":"Ymx1ZQ=="' in found.stdout
        assert first.end(number) == second.end(number) == 0
    assert not any(place.iterdir())


def test_two_signals_at_once_count_as_one(directory, place):
    with Program(directory, "node", RAFTKVD, "--temporary", TMPDIR=place) as node:
        address_of(node)
        for number in signal.SIGSTOP, signal.SIGTERM, signal.SIGINT:
            node.process.send_signal(number)
        assert node.end(signal.SIGCONT) == 0
    assert not any(place.iterdir())


@pytest.mark.parametrize("number", [signal.SIGQUIT, signal.SIGUSR1, signal.SIGALRM, signal.SIGRTMIN])
def test_the_data_is_gone_when_any_signal_has_ended_the_node(directory, place, number):
    with Program(directory, "node", *WITH_SIGNALS, RAFTKVD, "--temporary", TMPDIR=place) as node:
        Ctl(f"--endpoints={address_of(node)}")("put", "colour", "blue")
        assert node.end(number) == -number
        assert not any(place.iterdir())


@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT", "SIGUSR2"])
@pytest.mark.parametrize("call, count", [("mkdir", 1), ("rename", 1), ("mkdir", 3), ("listen", 1)])
def test_a_signal_during_the_start_leaves_nothing(place, name, call, count):
    inject = f"--trace=/^{call}", f"--inject=/^{call}:signal={name}:when={count}"
    words = *WITH_SIGNALS, "strace", "-qq", "--output=/dev/null", *inject, RAFTKVD, "--temporary"
    with start_child(words, env=environment(TMPDIR=place)) as tracer:
        assert tracer.wait(LIMIT) == -signal.Signals[name]
        assert not any(place.iterdir())


def test_the_data_of_a_killed_node_is_removed(directory, place):
    with Program(directory, "node", RAFTKVD, "--temporary", TMPDIR=place) as node:
        address_of(node)
        assert any(place.iterdir())
    wait_until("the data is gone", lambda: not any(place.iterdir()))


@needs_preload
def test_a_later_signal_ends_a_stop_that_hangs(make_cluster):
    cluster = make_cluster(1)
    [node] = cluster.nodes
    switch = restart_with_fault(cluster, node, "HANGING_DISK")
    switch.touch()
    with node.client() as client, pytest.raises(Refused):
        client.call("put", key=b"key", timeout_ms=200)
    wait_until("its disk hangs", lambda: "disk-slow" in alarms(node))
    wait_until("it exits", lambda: node.send_signal(signal.SIGTERM) or not node.is_running())
    assert node.process.returncode == 1 and "again, exiting immediately" in node.said()


def test_the_recipe_for_a_test_works(place):
    [recipe] = blocks(section("docs/guide/containers.md", "## A node for a test"), "sh")
    variables = {"PATH": f"{RAFTKVD.parent}:{RAFTKVCTL.parent}:/usr/bin", "TMPDIR": place}
    assert run("bash", "-ec", recipe + "\nwait", variables=variables).stdout.startswith("revision ")
    assert not any(place.iterdir())


def test_a_set_key_wins_over_the_file_also_after_a_reload(make_cluster, directory):
    node = make_cluster(1, ["[Raft]", "QuotaBytes=64M"]).nodes[0]
    node.stop()
    words = *node.command(), "--set=QuotaBytes=32M", "--set", "QuotaBytes=48M"
    assert "QuotaBytes=48M  ; --set\n" in run(*words[:2], *words[3:], "--check-config").stdout
    with Program(directory, "node", *words) as program:
        wait_until("it is ready", lambda: "is ready" in program.said())
        node.configuration.write_text(node.configuration.read_text() + "[Node]\nSlowRequestSec=7s\n")
        program.process.send_signal(signal.SIGHUP)
        wait_until("it has reloaded", lambda: "1 changes applied, 0 need a restart" in program.said())
        assert node.status().quota == str(48 << 20)
        assert program.end() == 0


@pytest.mark.parametrize(
    "setting, said",
    [
        ("QuotaBytes", "expected KEY=VALUE"),
        ("QuotaBites=1G", "did you mean QuotaBytes="),
        ("Colour=blue", "unknown key Colour="),
        ("QuotaBytes=much", "QuotaBytes=much is invalid; expected"),
        ("HeartbeatSec=10s", "at most a third of ElectionTimeoutSec="),
        ("DataDirectory=/nonexistent", "has no DataDirectory="),
    ],
)
def test_a_wrong_setting_is_refused(place, setting, said):
    result = run(RAFTKVD, "--temporary", f"--set={setting}", variables={"TMPDIR": place})
    assert result.returncode == INVALID_CONFIGURATION and "--set: " in result.stderr and said in result.stderr
    assert not any(place.iterdir())
