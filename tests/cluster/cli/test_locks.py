"""raftkvctl lock and elect: real nodes, and real commands."""

import json
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from signal import SIGHUP, SIGINT, SIGKILL, SIGSTOP, SIGTERM, SIGUSR1, SIGUSR2
from typing import Any

import pytest

from lib.cluster import RAFTKVCTL, Cluster
from lib.locks import Program, ask_cluster, endpoints, queue, waits_for
from lib.proxy import Proxy
from lib.waiting import wait_until


def test_programs_take_a_lock_in_the_order_in_which_they_asked_while_the_leader_dies(
    make_cluster: Any, directory: Path
) -> None:
    cluster = make_cluster()
    log = directory / "log"
    log.touch()
    wait = "while [ ! -e go$0 ]; do sleep 0.02; done"
    script = f'echo "in $0 $RAFTKV_LOCK_TOKEN" >> log; {wait}; echo "out $0" >> log'
    programs = []
    for i in range(5):
        words = [RAFTKVCTL, endpoints(cluster), "lock", "turns", "--ttl=60", "--", "sh", "-c", script, i]
        programs.append(Program(directory, f"program{i}", *words))
        waits_for(cluster, "locks/turns/", i + 1)
    for i, program in enumerate(programs):
        wait_until(f"{i} has the lock", lambda i=i: f"in {i} " in log.read_text())
        if i == 1:
            cluster.leader().kill()
        (directory / f"go{i}").touch()
        assert program.wait() == 0, program.said()
    lines = [line.split() for line in log.read_text().splitlines()]
    assert [line[:2] for line in lines] == [[what, str(i)] for i in range(5) for what in ("in", "out")]
    tokens = [int(line[2]) for line in lines[::2]]
    assert tokens == sorted(set(tokens))
    waits_for(cluster, "locks/turns/", 0)


@pytest.fixture
def proxies(cluster: Cluster) -> Iterator[list[Proxy]]:
    made = [Proxy(node.client_port) for node in cluster.nodes]
    yield made
    for proxy in made:
        proxy.__exit__()


@pytest.mark.parametrize("trouble", ["cut off", "killed", "stopped"])
def test_the_command_of_a_lost_holder_is_dead_before_the_next_one_starts(
    make_cluster: Any, directory: Path, trouble: str
) -> None:
    """The process that writes ignores SIGTERM, and is a grandchild in another session."""
    proxy = Proxy()
    cluster = make_cluster(1, (f"AdvertiseClients={proxy.address}",))  # clients must use the proxy
    proxy.target = cluster.nodes[0].client_port
    through = f"--endpoints={proxy.address}"
    script = "trap '' TERM; while :; do date +%s%N > beat~; mv beat~ beat; done & wait"
    command = ["timeout", "600", "setsid", "sh", "-c", script]
    lock = ["lock", "lost", "--ttl=6"]
    with proxy, Program(directory, "holder", RAFTKVCTL, through, *lock, "--", *command) as holder:
        wait_until("the command runs", (directory / "beat").exists)
        next_one = Program(directory, "next", RAFTKVCTL, endpoints(cluster), *lock, "--", "date", "+%s%N")
        waits_for(cluster, "locks/lost/", 2)
        if trouble == "cut off":
            proxy.passes.clear()
        else:
            holder.process.send_signal(SIGKILL if trouble == "killed" else SIGSTOP)
        assert next_one.wait() == 0, next_one.said()
        assert int((directory / "beat").read_text()) < int(next_one.said())
        if trouble == "cut off":
            assert holder.wait() == 4 and "lost is lost" in holder.said()


def test_one_silent_endpoint_costs_no_lock(cluster: Cluster, proxies: list[Proxy], directory: Path) -> None:
    """The holder's connection hangs, and so do new connections to that node."""
    first, *others = (proxy.address for proxy in proxies)
    # The lease is renewed after a third of its TTL, and the lock becomes unsure after five sixths. The silent
    # endpoint must not use up the time in between.
    words = [f"--endpoints={first},{others[0]}", "lock", "silent", "--ttl=9", "--", "cat", "fifo"]
    subprocess.run(["mkfifo", directory / "fifo"], check=True)
    with Program(directory, "holder", RAFTKVCTL, *words) as holder:
        waits_for(cluster, "locks/silent/", 1)
        wait_until("it has closed its other attempts", lambda: not all(one.sockets for one in proxies[:2]))
        max(proxies, key=lambda proxy: len(proxy.sockets)).passes.clear()
        end = time.monotonic() + 9  # the lease's TTL
        wait_until("its time is over", lambda: time.monotonic() > end)
        (directory / "fifo").write_text("done\n")
        assert holder.wait() == 0 and holder.said() == "done\n"


def test_a_lock_ends_as_its_command_does(cluster: Cluster, directory: Path) -> None:
    def status(*words: str) -> int:
        return ask_cluster(cluster, "lock", "ends", "--nonblock", "--", *words).returncode

    assert status("sh", "-c", "exit 7") == 7 and status("sh", "-c", "kill -9 $$") == 137
    assert status("no such command") == 127 and status("/") == 126
    assert not queue(cluster, "locks/ends/")
    script = "trap 'echo told; exit 9' INT; echo ready; while :; do sleep 0.02; done"
    words = [RAFTKVCTL, endpoints(cluster), "lock", "ends", "--ttl=60", "--", "sh", "-c", script]
    with Program(directory, "told", *words) as program:
        program.lines(1)
        late = ask_cluster(cluster, "lock", "ends", "--timeout=3", "--", "true")
        assert late.returncode == 5 and "did not become free" in late.stderr
        refused = ask_cluster(cluster, "lock", "ends", "--nonblock", "--", "echo", "ran")
        assert (refused.returncode, refused.stdout) == (5, "") and "already held" in refused.stderr
        [value] = queue(cluster, "locks/ends/")
        assert value.endswith(f" {program.process.pid} sh")
        assert all(f'The holder is "{value}".' in result.stderr for result in (late, refused))
        assert program.end(SIGINT) == 9 and program.said() == "ready\ntold\n"
    assert not queue(cluster, "locks/ends/")


@pytest.mark.parametrize("how", ["delete", "lease revoke"])
def test_a_lock_can_be_taken_away(cluster: Cluster, directory: Path, how: str) -> None:
    command = ["sh", "-c", "echo $RAFTKV_LOCK_KEY; exec sleep 1000"]
    lock = [RAFTKVCTL, endpoints(cluster), "lock", "taken", "--"]
    with Program(directory, "taken", *lock, *command) as program:
        key = program.lines(1)[0]
        subject = key if how == "delete" else key.rpartition("/")[2]
        assert ask_cluster(cluster, *how.split(), subject).returncode == 0
        assert program.wait() == 4


def test_an_election_has_one_winner_whom_others_follow(cluster: Cluster, directory: Path) -> None:
    elect = [RAFTKVCTL, endpoints(cluster), "elect", "e"]
    assert ask_cluster(cluster, "elect", "e", "--show").returncode == 12
    with Program(directory, "follower", *elect, "--follow") as follower:
        with Program(directory, "first", *elect, "--value=one") as first:
            assert first.lines(1)[0].startswith("revision ") and follower.lines(1) == ["one"]
            with Program(directory, "second", *elect, "--value=two", "--", "sleep", "1000") as second:
                waits_for(cluster, "elections/e/", 2)
                assert ask_cluster(cluster, "elect", "e", "--show").stdout == "one\n"
                assert first.end() == 0 and follower.lines(2) == ["one", "two"]
                assert second.end() == 128 + SIGTERM
        assert follower.lines(3) == ["one", "two", ""]
        assert follower.end() == 0


def test_a_follower_prints_each_new_value_of_the_winner(cluster: Cluster, directory: Path) -> None:
    ask_cluster(cluster, "put", "elections/values/winner", "one")
    words = [RAFTKVCTL, endpoints(cluster), "elect", "values", "--follow"]
    with Program(directory, "follower", *words) as follower:
        follower.lines(1)
        for candidate, value in ("winner", "one"), ("next", "waits"), ("winner", "two"), ("next", "two"):
            ask_cluster(cluster, "put", f"elections/values/{candidate}", value)
        ask_cluster(cluster, "delete", "elections/values/winner")
        ask_cluster(cluster, "delete", "elections/values/next")
        assert follower.lines(4) == ["one", "two", "two", ""]


def test_only_the_keys_of_a_longer_name_are_no_candidates(cluster: Cluster, directory: Path) -> None:
    lease = ask_cluster(cluster, "lease", "grant", "1h").stdout.strip()
    ask_cluster(cluster, "put", f"elections/db/users/{lease}", "nested", f"--lease={lease}")
    assert ask_cluster(cluster, "elect", "db", "--show").returncode == 12
    assert ask_cluster(cluster, "elect", "db", "--value=v", "--nonblock", "--", "true").returncode == 0
    ask_cluster(cluster, "put", "elections/db/host/name", "by hand", f"--lease={lease}")
    assert ask_cluster(cluster, "elect", "db", "--value=v", "--nonblock", "--", "true").returncode == 5
    words = [RAFTKVCTL, endpoints(cluster), "--output=json", "elect", "db", "--follow"]
    with Program(directory, "follower", *words) as follower:
        assert json.loads(follower.lines(1)[0])["value"] == "by hand"
        ask_cluster(cluster, "delete", "elections/db/host/name")
        assert json.loads(follower.lines(2)[1])["elected"] is False


def test_a_waiter_outlasts_an_outage_longer_than_its_lease(make_cluster: Any, directory: Path) -> None:
    cluster = make_cluster(1)
    [node] = cluster.nodes
    lock = [RAFTKVCTL, endpoints(cluster), "lock", "outage"]
    with Program(directory, "holder", *lock, "--ttl=1h", "--", "sleep", "1000") as holder:
        waits_for(cluster, "locks/outage/", 1)
        with Program(directory, "waiter", *lock, "--ttl=3", "--", "echo", "ran") as waiter:
            waits_for(cluster, "locks/outage/", 2)
            node.kill()
            expiry = time.monotonic() + 3
            wait_until("the lease is over", lambda: time.monotonic() > expiry)
            node.start()
            holder.end()
            assert waiter.lines(1)[0] == "ran"


def test_retry_waits_for_a_cluster_that_is_down(make_cluster: Any, directory: Path) -> None:
    cluster = make_cluster(1)
    lock = [RAFTKVCTL, endpoints(cluster), "lock", "patient"]
    cluster.nodes[0].kill()
    assert Program(directory, "default", *lock, "--", "true").wait() == 1
    assert Program(directory, "limited", *lock, "--retry", "--timeout=1", "--", "true").wait() == 5
    with Program(directory, "patient", *lock, "--retry", "--", "echo", "ran") as program:
        assert "still waiting for lock patient" in program.lines(1)[0]
        cluster.nodes[0].start()
        assert program.wait() == 0 and program.said().endswith("\nran\n")


def test_a_reload_reaches_neither_the_workers_nor_a_waiter(cluster: Cluster, directory: Path) -> None:
    lock = [RAFTKVCTL, endpoints(cluster), "lock", "reloaded", "--forward-reload", "--"]
    script = """
        trap 'echo reload' HUP USR1 USR2
        (echo ready; until [ -e end ]; do sleep 0.02; done; echo survived) &
        until wait; do :; done"""
    with Program(directory, "holder", *lock, "sh", "-c", script) as holder:
        holder.lines(1)
        waiter = Program(directory, "waiter", *lock, "true")
        waits_for(cluster, "locks/reloaded/", 2)
        for count, number in enumerate((SIGHUP, SIGUSR1, SIGUSR2), 2):
            waiter.process.send_signal(number)
            holder.process.send_signal(number)
            holder.lines(count)
        (directory / "end").touch()
        assert holder.wait() == 0 and holder.said().split() == ["ready", *["reload"] * 3, "survived"]
        assert waiter.wait() == 0
