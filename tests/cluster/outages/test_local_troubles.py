"""Temporary troubles on a client's own machine. They do not count as a refusal by the cluster, and the client
recovers from them."""

import resource
import shutil
from contextlib import ExitStack, contextmanager

import pytest

from lib.cluster import BUILD, RAFTKVCTL, free_port, run
from lib.console import Console
from lib.faults import needs_preload
from lib.locks import Program, ask_cluster, endpoints, waits_for
from lib.processes import processes_of
from lib.proxy import Proxy
from lib.waiting import wait_until

DAY = 24 * 3600
TROUBLES = {
    "empty CA": (lambda files: (files / "ca.crt").write_text(""), "ca.crt"),
    "empty certificate": (lambda files: (files / "tls.crt").write_text(""), "tls.crt"),
    "half a key": (lambda files: (files / "tls.key").write_text("-----BEGIN"), "tls.key"),
    "clock behind": (lambda files: (files / "clock").write_text(str(-DAY)), "not valid yet"),
    "clock ahead": (lambda files: (files / "clock").write_text(str(40 * DAY)), "has expired"),
}


@needs_preload
def test_unusable_tls_files_and_a_wrong_clock_end_no_watch_or_registration(secured, directory):
    secured.start(1)
    [node], programs = secured.cluster.nodes, {}
    (secured.user / "clock").write_text("0")
    with Proxy(node.client_port) as proxy, ExitStack() as stack:
        for name in TROUBLES:
            files = shutil.copytree(secured.user, directory / name)
            program = programs[name] = stack.enter_context(Console(
                proxy.address, RAFTKV_TLS=files, WRONG_CLOCK=files / "clock",
                LD_PRELOAD=BUILD / "tests/lib/programs/wrong-clock.so",
                ASAN_OPTIONS="exitcode=99:verify_asan_link_order=0",
            ))  # fmt: skip
            program.send("follow-members no", "wait-unless-refused", "watch a/", f"register {name}")
            assert program.next("watch") == "ok" and program.next("registration").startswith("active")
            TROUBLES[name][0](files)
        proxy.cut()
        for program in programs.values():
            program.send("timeout 200")
            assert program.put("k") != "ok"  # the program has no connection from now on
            program.send("timeout 7000", "put late")  # longer than a refusal takes
        for name, program in programs.items():
            result = program.next("late")
            assert result.startswith("failed Unavailable temporary") and TROUBLES[name][1] in result, name
            shutil.copytree(secured.user, directory / name, dirs_exist_ok=True)
        with node.client() as client:
            client.put(b"a/b", b"")
        for program in programs.values():
            assert program.next("event") == "a/b" and not program.unread["registration"]


@pytest.mark.parametrize("name", ["ca.crt", "tls.crt", "tls.key"])
def test_a_client_reconnects_with_the_files_that_it_has_read_last(secured, directory, name):
    secured.start(1)
    [node], files = secured.cluster.nodes, shutil.copytree(secured.user, directory / "files")
    with Console(node.client_address, RAFTKV_TLS=files) as program:
        assert program.put("k") == "ok"
        (files / name).unlink()
        node.restart_as(node.program)
        wait_until("it writes again", lambda: program.put("k") == "ok")


@contextmanager
def without_descriptors(program):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    pids = processes_of(program.process.pid)
    for pid in pids:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (4, limits[1]))
    yield
    wait_until("it waits", lambda: "cannot start sh yet: Too many open files" in program.said())
    for pid in pids:
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)


def test_a_watch_runs_its_command_once_it_has_descriptors_again(cluster, directory):
    ask_cluster(cluster, "put", "watched/first", "")
    words = ["watch", "--prefix=watched/", "--from-revision=1", "--", "sh", "-c", "echo $RAFTKV_KEY"]
    with Program(directory, "watch", RAFTKVCTL, endpoints(cluster), *words) as watch:
        watch.lines(1)
        wait_until("the command has ended", lambda: len(processes_of(watch.process.pid)) == 1)
        with without_descriptors(watch):
            for key in "second", "third":
                ask_cluster(cluster, "put", f"watched/{key}", "")
        first, _, *later = watch.lines(4)
        assert [first, *later] == ["watched/first", "watched/second", "watched/third"] and watch.end() == 0


def test_a_lock_starts_its_command_once_it_has_descriptors_again(cluster, directory):
    ask_cluster(cluster, "put", "locks/job/holder", "")
    words = ["lock", "--ttl=600", "job", "--", "sh", "-c", "echo ran"]
    with Program(directory, "waiter", RAFTKVCTL, endpoints(cluster), *words) as waiter:
        waits_for(cluster, "locks/job/", 2)
        with without_descriptors(waiter):
            ask_cluster(cluster, "delete", "locks/job/holder")
        assert waiter.wait() == 0 and waiter.lines(2)[1:] == ["ran"]


@pytest.mark.parametrize("error, status", [("ENFILE", 1), ("ENOMEM", 1), ("EISDIR", 2)])
@pytest.mark.parametrize("unreadable", ["client.conf", "client.conf.d"])
def test_a_shortage_at_the_start_is_no_wrong_usage(directory, unreadable, error, status):
    """A shortage must not cause exit status 2, after which systemd does not restart the units."""
    (directory / "client.conf").write_text(f"[Client]\nEndpoints=127.0.0.1:{free_port()}\n")
    strace = ["strace", "--output=/dev/null", f"--trace-path={directory / unreadable}"]
    strace.append(f"--inject=openat:error={error}")
    words = [f"--config={directory}/client.conf", "pull", "--follow", "app/", directory / "pulled"]
    result = run(*strace, RAFTKVCTL, *words, variables={"ASAN_OPTIONS": "detect_leaks=0"})
    assert result.returncode == status and unreadable in result.stderr
