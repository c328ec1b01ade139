"""C programs whose lock has no callback, and the example of a service that starts before its cluster."""

import os
import signal

import pytest

from lib.cluster import RAFTKVCTL, WITHOUT_LEAKS, run
from lib.ctl import ctl
from lib.locks import Program
from lib.rights import refusal_of
from lib.tokens import fast_password
from lib.waiting import BUILD, LIMIT, PATIENT, wait_until

HOLDER = BUILD / "tests/lib/programs/blocking-holder"
TTL = 6
_REFUSAL = refusal_of("chroot", "--userspec=65534", "/")
needs_root = pytest.mark.skipif(bool(_REFUSAL), reason=f"needs to change its root and account: {_REFUSAL}")


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).nodes[0]


def holder(node, directory, habit, ttl=TTL, **variables):
    return Program(
        directory, habit, HOLDER, str(ttl), habit, RAFTKV_ENDPOINTS=node.client_address, **variables
    )


@pytest.mark.parametrize("habit", ["works", "forks", "forks-and-waits"])
def test_blocking_work_keeps_the_lock(node, directory, habit):
    with holder(node, directory, habit) as program:
        worker = int(program.lines(1)[0])
        assert ctl(node, "lock", "job", f"--timeout={TTL + 2}", "--", "true").returncode == 5
        os.kill(worker, signal.SIGUSR1)
        assert program.lines(2)[1] == "held"
        assert ctl(node, "lock", "job", f"--timeout={LIMIT}", "--", "true").returncode == 0


def assert_keeps_its_lock(node, program, **variables):
    worker = int(program.lines(1)[0])
    words = f"--endpoints={node.client_address}", "lock", "job", f"--timeout={TTL + 2}", "--", "true"
    assert run(RAFTKVCTL, *words, variables=variables).returncode == 5
    os.kill(worker, signal.SIGUSR1)
    assert program.lines(2)[1] == "held"


@needs_root
@pytest.mark.parametrize("call", ["setuid", "chroot", "chdir"])
def test_a_program_that_can_no_longer_read_its_tls_files_keeps_the_lock(secured, directory, call):
    secured.start(1)
    [node] = secured.cluster.nodes
    (directory / "root").mkdir()
    variables = {"RAFTKV_TLS": os.path.relpath(secured.user), "NEW_ROOT": str(directory / "root")}
    with holder(node, directory, call, **variables, **WITHOUT_LEAKS) as program:
        program.lines(1)
        node.restart_as(node.program)
        assert_keeps_its_lock(node, program, RAFTKV_TLS=str(secured.user))


@needs_root
def test_a_program_that_becomes_another_account_keeps_the_lock_without_tls(node, directory):
    with holder(node, directory, "setuid", **WITHOUT_LEAKS) as program:
        assert_keeps_its_lock(node, program)


@pytest.mark.parametrize("habit", ["works", "loops", "flushes"])
@pytest.mark.parametrize("loss", ["outage", "deleted key"])
def test_a_loss_during_the_work_ends_the_process(node, directory, loss, habit):
    with holder(node, directory, habit) as program:
        program.lines(1)
        if loss == "outage":
            node.kill()
        else:
            assert ctl(node, "delete", "--prefix=locks/").returncode == 0
        assert program.wait() == os.EX_TEMPFAIL
        _, line = program.said().splitlines()
        assert line.startswith("raftkv: locks/job is lost.") and ("renewed" in line) == (loss == "outage")


def test_a_loss_after_a_doubt_that_has_passed_ends_the_process(node, directory):
    with holder(node, directory, "attends") as program:
        worker = int(program.lines(1)[0])
        node.kill()
        assert program.lines(2)[1] == "doubts"
        node.start()
        assert program.lines(3)[2] == "resumes"
        os.kill(worker, signal.SIGUSR2)
        assert program.lines(4)[3] == "works"
        assert ctl(node, "delete", "--prefix=locks/").returncode == 0
        assert program.wait() == os.EX_TEMPFAIL


def test_the_thread_knows_the_members_that_the_program_has_learned_of(make_cluster, directory):
    cluster = make_cluster(1)
    first = cluster.nodes[0]
    with holder(first, directory, "attends") as program:
        worker = int(program.lines(1)[0])
        second = cluster.make_node()
        second.start()
        cluster.add(second)
        # The program asks for the members every second, so it learns of the second node meanwhile.
        assert ctl(second, "lock", "job", f"--timeout={TTL}", "--", "true").returncode == 5
        cluster.change("remove_server", through=second, name=first.name)
        first.wait_until_it_has_left()
        cluster.nodes.remove(first)
        cluster.outsiders.append(first)
        os.kill(worker, signal.SIGUSR2)
        assert ctl(second, "lock", "job", f"--timeout={TTL + 2}", "--", "true").returncode == 5
        os.kill(worker, signal.SIGUSR1)
        assert program.wait() == 0


def test_the_thread_tries_a_new_login_until_the_cluster_accepts_it(node, directory):
    token = fast_password()  # on a busy machine, the hash of a password can outlast the lease
    with holder(node, directory, "logs-in", 36, NEW_PASSWORD=token) as program:
        program.lines(1)
        node.restart_as(node.program)  # the thread keeps its first connection while that works
        wait_until("the thread is refused", lambda: "Refused request authenticate" in node.said())
        assert ctl(node, "user", "set", "alice").returncode == 0
        assert ctl(node, "user", "password", "alice", "--file=-", input=token).returncode == 0
        assert ctl(node, "delete", "--prefix=locks/").returncode == 0
        assert program.wait() == os.EX_TEMPFAIL and "no longer exists" in program.said()


@pytest.mark.parametrize("loss", ["outage", "deleted key"])
def test_a_program_that_asks_for_the_state_is_not_ended(node, directory, loss):
    with holder(node, directory, "polls") as program:
        worker = int(program.lines(1)[0])
        if loss == "outage":
            node.kill()
        else:
            assert ctl(node, "delete", "--prefix=locks/").returncode == 0
        run("sleep", str(TTL + 1))  # a process that is to be ended is gone after one TTL
        os.kill(worker, signal.SIGUSR1)
        assert program.wait() == 0 and program.lines(2)[1] == "not held"


def test_the_thread_does_not_renew_for_a_lock_that_is_lost(node, directory):
    with holder(node, directory, "polls") as program:
        program.lines(1)
        [lease] = (line.split("/")[-1] for line in ctl(node, "list", "locks/", "--keys-only").stdout.split())
        assert lease in ctl(node, "lease", "list").stdout
        assert ctl(node, "delete", "--prefix=locks/").returncode == 0
        wait_until("the lease has ended", lambda: lease not in ctl(node, "lease", "list").stdout)


def test_an_expired_lock_says_so(node, directory):
    words = (
        f"--endpoints={node.client_address}",
        "lock",
        "job",
        "--ttl=1h",
        "--",
        "sh",
        "-c",
        "echo; sleep 600",
    )
    with Program(directory, "lock", RAFTKVCTL, *words) as program:
        program.lines(1)
        ctl(node, "lease", "revoke", ctl(node, "list", "locks/", "--keys-only").stdout.split("/")[-1].strip())
        assert program.wait() != 0
        assert "has expired or was revoked" in program.said() and "deleted" not in program.said()


def test_the_example_of_a_service_and_pull_start_before_their_cluster(make_cluster, directory):
    cluster = make_cluster(3, PATIENT)
    node, others = cluster.leader(), cluster.followers()
    cluster.put(node, b"shop/settings/colour", b"blue")
    cluster.wait_until_all_are_equal()
    for each in *others, node:  # the leader is last, so all its entries stay committed
        each.stop()
    route, copy = {"RAFTKV_ENDPOINTS": node.client_address}, directory / "copy/colour"
    with Program(directory, "service", BUILD / "examples/c/service", "web-1", "here", **route) as service:
        node.start()
        assert service.lines(2) == ["shop/settings/colour is blue", "configured"]
        pull = "pull", "shop/settings/", copy.parent
        assert ctl(node, *pull, "--timeout=1").returncode != 0 and not copy.exists()
        with Program(directory, "pull", RAFTKVCTL, *pull, "--stale", "--follow", **route):
            wait_until("it has pulled", lambda: copy.exists() and copy.read_text() == "blue")
            for other in others:
                other.start()
            assert sorted(service.lines(4)[2:]) == ["leads", "registered"]
            cluster.put(node, b"shop/settings/colour", b"red")
            assert service.lines(5)[4] == "shop/settings/colour is red"
            wait_until("it follows", lambda: copy.read_text() == "red")
        assert service.end() == 0
