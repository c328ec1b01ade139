"""raftkvctl rollout, push --wait and pull --one-at-a-time. See also test_random_rollouts.py."""

import base64
import itertools
import json
import math
import re
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import pytest

from lib.cluster import RAFTKVCTL, environment, run
from lib.ctl import Ctl, printed_command
from lib.lines import SATELLITE, Line
from lib.processes import start_child
from lib.protocol import raftkv
from lib.proxy import Proxy
from lib.pulling import write_tree
from lib.rollouts import INCOMPLETE, NOT_FOUND, RESTART, Fleet
from lib.waiting import LIMIT, wait_until

DENIED, TIMEOUT = 10 + raftkv.ERROR_CODE_PERMISSION_DENIED, 10 + raftkv.ERROR_CODE_TIMEOUT
HOST, IN_TURN = socket.gethostname(), "--one-at-a-time"


@pytest.fixture
def fleet(cluster, directory):
    with Fleet(cluster, directory) as fleet:
        yield fleet


@pytest.fixture
def own_fleet(make_cluster, directory):
    with Fleet(make_cluster(1), directory) as fleet:
        yield fleet


def first_taker(fleet, version):
    return wait_until(f"a machine takes {version}", lambda: fleet.takers(version))[0]


@contextmanager
def waiting_push(fleet, version):
    """Starts "push --wait". Once it has read the machines' reports, yields its process and a function that
    returns its output."""
    source, output = write_tree(fleet.source, {"version": f"{version}\n"}), fleet.directory / "push.output"
    command = [RAFTKVCTL, *fleet.ctl.where, "push", source, fleet.prefix, "--yes", "--wait"]
    with output.open("w") as file, start_child(command, env=environment(), stdout=file, stderr=file) as push:
        try:
            wait_until("the push waits", lambda: "waiting: 0 of" in output.read_text())
            yield push, output.read_text
        finally:
            push.kill()


# ---- reports ----


def test_a_push_waits_for_the_commands_and_fails_with_each_reason(fleet):
    assert "No running machine has reported" in fleet.deploy("first", "--wait", status=NOT_FOUND).stderr
    a, b = fleet.start("ab")
    fleet.deploy("second", "--wait")
    assert a.starts() == b.starts() == ["first", "second"]
    for _ in range(2):  # the second push changes nothing
        shown = fleet.deploy("typo", "--wait", status=INCOMPLETE).stdout
        for machine in (a, b):
            assert f"{HOST}:{machine.directory}: --prepare ended with status 1.\n    typo\n" in shown
    (fleet.directory / "b.broken").touch()
    assert "The command ended with status 1" in fleet.deploy("third", "--wait", status=INCOMPLETE).stdout
    assert fleet.states() == {"a": "current", "b": "failed"}
    (fleet.directory / "b.broken").unlink()
    fleet.wait_for_states(b="current")
    fleet.deploy("third", "--wait")


def test_a_wait_shows_progress_and_ends_at_its_time_limit(fleet):
    (machine,) = fleet.start("a")
    machine.stop()
    machine.start("--timeout=6")  # its lease must outlast a longer command
    fleet.deploy("slow")
    first_taker(fleet, "slow")
    fleet.wait_for_states(a="updating")
    said = fleet.deploy("slow", "--wait", "--timeout=8", status=TIMEOUT).stderr
    assert f"waiting: 0 of 1 machines are current. Now {HOST} is updating." in said and "quota" not in said


def test_a_wait_at_the_quota_names_it(make_cluster, directory):
    with Fleet(make_cluster(1, settings=["[Raft]", "QuotaBytes=1M"]), directory) as fleet:
        fleet.start("a", IN_TURN)
        keys = (f"filler/{number}" for number in itertools.count())
        for size in 100000, 10000, 1000, 100, 10:
            while run(RAFTKVCTL, *fleet.ctl.where, "put", next(keys), "x" * size).returncode == 0:
                pass
        with waiting_push(fleet, "other") as (_, output):
            wait_until("the push names the quota", lambda: "has reached its quota" in output())
            assert "has reached its quota" in fleet.ctl("rollout", fleet.prefix, status=INCOMPLETE).stderr


@pytest.mark.parametrize("event", ["vanished", "changed again"])
def test_a_wait_fails_if_its_version_cannot_arrive_any_more(fleet, event):
    a, b = fleet.start("ab", *[IN_TURN] * (event == "changed again"))
    with ThreadPoolExecutor() as pool:
        push = pool.submit(fleet.deploy, "slow", "--wait", status=INCOMPLETE)
        first_taker(fleet, "slow")
        if event == "vanished":
            fleet.wait_for_states(a="updating")
            a.kill()
            a.expire()
        else:
            fleet.ctl("put", f"{fleet.prefix}version", "other")
        fleet.release("slow")
        assert event in push.result().stdout + push.result().stderr


def test_a_wait_outlasts_an_outage(own_fleet):
    own_fleet.start("a")
    (node,) = own_fleet.cluster.nodes
    with waiting_push(own_fleet, "slow") as (push, said):
        node.kill()
        wait_until("it notices", lambda: "cannot be read" in said() or push.poll() is not None)
        node.start()
        own_fleet.release("slow")
        assert push.wait(LIMIT) == 0, said()
        assert said().count("cannot be read") == 1 and "hint" not in said()


def test_a_wait_gives_a_machine_that_has_lost_its_lease_time_to_return(fleet):
    machines = fleet.start("ab", IN_TURN)
    with waiting_push(fleet, "slow") as (push, said):
        (other,) = set(machines) - {first_taker(fleet, "slow")}
        other.process.send_signal(signal.SIGSTOP)
        start = time.monotonic()
        other.expire()
        fleet.release("slow")
        assert push.wait(LIMIT) == 0 and "absent" in said()
        assert time.monotonic() - start > 4


def test_the_output_of_a_successful_check_is_not_shown_as_a_reason(fleet):
    fleet.deploy("first")
    fleet.add("a", IN_TURN, "--prepare=echo syntax is ok; grep -q first version || mkfifo pipe")
    fleet.wait_for_states(a="current")
    shown = fleet.deploy("second", "--wait", status=INCOMPLETE).stdout
    assert "a special file: pipe" in shown and "syntax is ok" not in shown


def test_a_rollback_opens_nothing_that_was_closed_during_the_turn(fleet):
    (machine,) = fleet.start("a", IN_TURN)
    fleet.push({"version": "good\n", "keys/old": "secret"}, "--wait")
    fleet.push({"version": "slow\n", "keys/new": "secret"})
    first_taker(fleet, "slow")
    machine.kill()
    modes = {".": 0o750, "keys": 0o700, "version": 0o600}
    for name, mode in modes.items():
        (machine.directory / name).chmod(mode)
    machine.start()
    wait_until("the previous files are back", lambda: machine.starts()[-1] == "good")
    assert {name: (machine.directory / name).stat().st_mode & 0o777 for name in modes} == modes
    fleet.deploy("next", "--wait")


def test_an_absent_machine_blocks_nobody_and_is_listed_until_it_is_forgotten(fleet):
    a, _ = fleet.start("ab", IN_TURN)
    assert "still running" in fleet.ctl("rollout", fleet.prefix, f"--forget={HOST}", status=1).stderr
    a.stop()
    fleet.deploy("second", "--wait")
    assert fleet.states() == {"a": "absent", "b": "current"}
    fleet.ctl("rollout", fleet.prefix, "--forget=other", status=NOT_FOUND)
    assert fleet.ctl("rollout", fleet.prefix, f"--forget={HOST}").stdout == "forgot 1 report\n"
    assert fleet.states() == {"b": "current"}


def test_a_healthy_prefix_does_not_hide_one_whose_machines_are_all_absent(own_fleet):
    fleet = own_fleet
    (machine,) = fleet.start("a")
    for prefix in ("other/", "never-followed/"):
        fleet.ctl("push", fleet.source, prefix, "--yes")
    fleet.add("b", prefix="other/")
    overview = [RAFTKVCTL, *fleet.ctl.where, "rollout"]
    wait_until("both are current", lambda: run(*overview).stdout.count("current\n") == 2)
    fleet.ctl("rollout")
    machine.stop()
    result = fleet.ctl("--output=json", "rollout", status=NOT_FOUND)
    assert f"pull {fleet.prefix} are absent" in result.stderr and not json.loads(result.stdout)["complete"]
    fleet.ctl("rollout", fleet.prefix, f"--forget={HOST}")
    fleet.ctl("rollout")


def test_each_prefix_below_the_given_one_is_judged(fleet):
    files = {"x/version": "first", "y/version": "first"}
    fleet.push(files)
    _, y = (fleet.add(name, prefix=fleet.prefix + name) for name in "xy")
    fleet.wait_for_states(x="current", y="current")
    fleet.ctl("rollout", fleet.prefix)
    assert y.lease()
    y.stop()
    assert f"pull {fleet.prefix}y/ are absent" in fleet.ctl("rollout", fleet.prefix, status=NOT_FOUND).stderr
    fleet.ctl("rollout", f"{fleet.prefix}x")
    for _ in range(2):  # a push waits only for running machines, whether or not it changes a key
        fleet.push(files | {"x/version": "second"}, "--wait")


def test_the_last_push_is_not_credited_with_later_changes(fleet):
    fleet.start("a")
    fleet.register("web")
    shown = fleet.ctl("rollout", fleet.prefix).stdout
    assert re.search(rf"^Last push: \S+ on {HOST}, \d+-.*, revision \d+\.$", shown, re.M)
    node = fleet.cluster.nodes[0]
    over_bus = Ctl(f"--bus={node.bus.address}", f"--node={node.name}")("rollout", fleet.prefix).stdout
    assert over_bus.splitlines()[:2] == shown.splitlines()[:2]
    fleet.ctl("put", f"{fleet.prefix}version", "typo")
    assert "The keys have changed since." in fleet.ctl("rollout", fleet.prefix, status=INCOMPLETE).stdout


def test_a_push_waits_for_machines_with_a_longer_or_shorter_prefix(fleet):
    fleet.push({"version": "outer", "running/version": "inner", "other/version": "typo"})
    outer = fleet.add("outer", "--prepare=! grep -r typo running")
    inner = fleet.add("inner", prefix=f"{fleet.prefix}running")
    fleet.add("other", "--prepare=false", prefix=f"{fleet.prefix}other")
    fleet.wait_for_states(outer="current", inner="current", other="rejected")
    fleet.ctl("push", fleet.source, fleet.prefix, "--yes", "--wait", status=INCOMPLETE)
    for version, status in [("new", 0), ("typo", INCOMPLETE)]:
        source = write_tree(fleet.source, {"version": version})
        fleet.ctl("push", source, f"{fleet.prefix}running", "--yes", "--wait", status=status)
        assert (inner.version(), (outer.directory / "running/version").read_text()) == (version, "new")


def test_an_idle_fleet_writes_no_key_even_while_a_check_keeps_failing(fleet):
    checks = fleet.directory / "checks"
    fleet.start("a", IN_TURN)
    fleet.add("b", f"--prepare=date +%N | tee -a {checks}; false")
    fleet.wait_for_states(b="rejected")
    wait_until("the queue is empty", lambda: not fleet.records("queue/"))
    before, count = fleet.records(), len(checks.read_text().split())
    wait_until("the check is repeated", lambda: len(checks.read_text().split()) >= count + 2)
    assert fleet.records() == before


def test_reports_from_other_programs_cannot_steer_the_terminal(fleet):
    odd = {"host": "\x1b[2J", "directory": "/" * 5000, "state": 7, "revision": "x", "output": "=", "held": []}
    for number, value in enumerate(["", "[1]", "null", "{", json.dumps(odd)]):
        for name in (f"last/{number}", "push", "trial/version"):
            fleet.call("put", key=(fleet.folder + name).encode(), value=value.encode())
    shown = fleet.ctl("rollout", fleet.prefix, status=NOT_FOUND).stdout
    assert r"\x1b[2J" in shown and "\x1b" not in shown and shown.count("absent") == 1


def test_what_each_role_allows(own_fleet):
    fleet, route = own_fleet, own_fleet.ctl.where
    files, reports = fleet.prefix, f".rollouts/{fleet.prefix}"

    def user(name, *permissions):
        if name != "admin":  # the first role needs its user first
            fleet.ctl("role", "set", name, *permissions)
        fleet.ctl("user", "set", name, name)
        token = fleet.directory / f"{name}.token"
        token.touch(0o600)
        token.write_text(fleet.ctl("user", "token", name).stdout)
        if name == "admin":
            fleet.ctl("role", "set", name, *permissions)
        return Ctl(*route, f"--user={name}", f"--password-file={token}")

    fleet.ctl = user("admin", "administer")
    web, author = user("web", f"read:{files}"), user("author", f"read-write:{files}")
    monitor = user("monitor", "read:.rollouts/")
    push = ["push", write_tree(fleet.source, {"version": "first"}), files, "--yes"]
    assert f"read:{reports}" in author(*push, "--wait", status=DENIED).stderr and not fleet.keys()
    assert "rollouts" not in author(*push).stderr

    plain = fleet.add("plain", "--prepare=! grep typo version", where=web.where)
    careful = fleet.add("careful", IN_TURN, where=web.where)
    advice = f"add read-write:{reports} to its role"
    wait_until("both ask for the permission", lambda: advice in plain.said() and advice in careful.said())
    fleet.deploy("second")
    wait_until("the plain pull works without it", lambda: plain.version() == "second")
    assert careful.version() is None
    fleet.ctl("role", "set", "web", f"read:{files}", f"read-write:{reports}")
    fleet.wait_for_states(plain="current", careful="current")
    assert plain.said().count(advice) == 1
    assert "Last push: admin on" in monitor("rollout").stdout

    assert "hunter2" in fleet.deploy("typo-hunter2", "--wait", status=INCOMPLETE).stdout
    shown = monitor("rollout", status=INCOMPLETE).stdout
    assert "--prepare ended with status 1" in shown and "hunter2" not in shown
    for item in monitor.json("list", f"{fleet.folder}last/")["items"]:
        output = base64.b64decode(json.loads(item["value"]).get("output", ""))
        assert b"hunter2" not in item["value"].encode() + output
    fleet.ctl("role", "set", "web", f"read-write:{reports}")
    fleet.wait_for_states(plain="denied", careful="denied")


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("pull a b --one-at-a-time", "requires --follow"),
        ("pull a b --follow --command-timeout=5", "requires --one-at-a-time"),
        ("pull .rollouts b --follow --one-at-a-time", "cannot be used below"),
        ("rollout --retry", "requires a PREFIX"),
        ("rollout a --retry --forget=b", "cannot be used with"),
    ],
)
def test_options_that_do_not_fit_are_refused(fleet, line, message):
    assert message in fleet.ctl(*line.split(), status=2, cwd=fleet.directory).stderr


# ---- one at a time ----


def test_a_failure_is_undone_and_stops_the_others_until_a_revert(fleet):
    fleet.start("abc", IN_TURN)
    push = fleet.deploy("bad", "--wait", status=INCOMPLETE)
    assert "status 1. The previous files are back.\n    cannot start with bad\n" in push.stdout
    (taker,) = fleet.takers("bad")
    assert taker.starts() == ["first", "bad", "first"] and "cannot start with bad" in taker.said()
    fleet.ctl("put", f"{fleet.prefix}version", "bad\n")  # the same value is no new version
    new = fleet.add("new", IN_TURN)
    wait_until("the new machine has had its turn", lambda: "has stopped at" in new.said())
    assert sorted(fleet.states().values()) == ["failed", "stopped", "stopped", "stopped"]
    fleet.undo(push)
    fleet.deploy("first", "--wait")
    assert fleet.starts()[5:] == [("new", "first")]


def test_a_version_that_is_undone_during_a_turn_reaches_no_other_machine(fleet):
    fleet.start("abc", IN_TURN)
    push = fleet.deploy("slow")
    taker = first_taker(fleet, "slow")
    wait_until("the others wait", lambda: len(fleet.records("queue/")) == 3)
    # --retry finds no stop while a turn is running.
    fleet.ctl("rollout", fleet.prefix, "--retry", status=NOT_FOUND)
    fleet.undo(push)
    fleet.release("slow")
    wait_until("it is undone", lambda: taker.starts()[-1] == "first")
    fleet.deploy("first", "--wait")
    assert fleet.starts()[3:] == [(taker.name, "slow"), (taker.name, "first")]


def test_a_command_that_hangs_is_killed_and_can_be_retried(fleet):
    (machine,) = fleet.start("a", IN_TURN)
    machine.stop()
    machine.start("--command-timeout=1")
    fleet.wait_for_states(a="current")
    assert "within 1 s (--command-timeout=)" in fleet.deploy("slow", "--wait", status=INCOMPLETE).stdout
    machine.stop()
    machine.start()
    fleet.wait_for_states(a="failed")
    assert machine.version() == "first"
    fleet.release("slow")
    fleet.ctl("rollout", fleet.prefix, "--retry")
    fleet.deploy("slow", "--wait")


def test_a_pull_that_is_stopped_in_its_turn_leaves_the_previous_files(fleet):
    (machine,) = fleet.start("a", IN_TURN)
    fleet.deploy("slow")
    first_taker(fleet, "slow").stop()
    assert machine.version() == "first"
    assert "Pull was stopped" in fleet.ctl("rollout", fleet.prefix, status=INCOMPLETE).stdout
    machine.start()
    wait_until("the command runs again", lambda: machine.starts() == ["first", "slow", "first"])


@pytest.mark.parametrize("cut", ["all connections", "new connections"])
def test_a_machine_that_its_new_files_cut_off_puts_the_old_ones_back(make_cluster, directory, cut):
    with ExitStack() as stack:
        proxy = stack.enter_context(Proxy())
        cluster = make_cluster(1, settings=["[Node]", f"AdvertiseClients={proxy.address}"])
        proxy.target = cluster.nodes[0].client_port
        fleet = stack.enter_context(Fleet(cluster, directory))
        (machine,) = fleet.start("a", IN_TURN, "--timeout=8", where=[f"--endpoints={proxy.address}"])
        fleet.deploy("slow")
        first_taker(fleet, "slow")
        other = fleet.add("b", IN_TURN)
        if cut == "all connections":
            proxy.passes.clear()
        else:
            proxy.swallows = math.inf
        fleet.release("slow")
        wait_until("it has gone back", lambda: machine.starts() == ["first", "slow", "first"])
        reason = "It vanished" if cut == "all connections" else "over a new connection"
        wait_until("the other has had its turn", lambda: reason in other.said())
        proxy.swallows = 0
        proxy.allow()
        fleet.wait_for_states(a="failed", b="stopped")
        assert not other.starts()


@pytest.mark.long
def test_a_member_behind_a_slow_line_notices_that_it_is_cut_off_from_the_others(make_cluster, directory):
    line = Line()
    with line.leading_out(None) as own, line.leading_out(None) as others:
        cluster = make_cluster(1, settings=["[Node]", f"AdvertiseClients={own.address}"])
        own.target = others.target = cluster.nodes[0].client_port
        elsewhere = others.address.replace("127.0.0.1", "0.0.0.0")  # counts as another machine
        with Fleet(cluster, directory) as fleet:
            (machine,) = fleet.start("a", IN_TURN, where=[f"--endpoints={own.address},{elsewhere}"])
            line.set(SATELLITE)
            machine.restart()
            fleet.deploy("slow")
            first_taker(fleet, "slow")
            others.swallows = math.inf
            fleet.release("slow")
            wait_until("it has judged", lambda: fleet.states()["a"] in ("current", "failed"))
            assert machine.starts()[-2:] == ["slow", "first"]


def test_a_new_machine_that_fails_does_not_freeze_the_backends_of_the_others(fleet):
    (old,) = fleet.start("a", IN_TURN)
    (fleet.directory / "new.broken").touch()
    new = fleet.add("new", IN_TURN)
    fleet.wait_for_states(a="current", new="failed")
    wait_until("it is empty between its attempts", lambda: not list(new.directory.iterdir()))
    old.stop()
    old.start()
    fleet.register("web")
    wait_until("it has the backend", (old.directory / "backends/web").exists)
    assert new.starts()[:2] == ["first", "none"]


@pytest.mark.parametrize("restarts", [False, True])
def test_a_machine_that_is_down_does_not_hold_the_turn_while_its_command_hangs(fleet, restarts):
    fleet.start("a", IN_TURN)
    hangs = "while [ $1-$version = new-first ] && [ -e hang ]; do : > hanging; sleep 0.05; done"
    (fleet.directory / "restart").write_text(RESTART.replace("case ", f"{hangs}\ncase "))
    (fleet.directory / "new.broken").touch()
    new = fleet.add("new", IN_TURN)
    fleet.wait_for_states(new="failed")
    if restarts:
        new.stop()
    (fleet.directory / "hang").touch()
    if restarts:
        new.start()
    wait_until("its next attempt hangs", (fleet.directory / "hanging").exists)
    fleet.register("web")
    wait_until("the other has the backend", fleet.machines["a"].backends)
    assert "did not finish" not in new.said()
    new.broken.unlink()
    (fleet.directory / "hang").unlink()
    wait_until("it catches up", new.backends)
    fleet.wait_for_states(a="current", new="current")


def test_a_machine_that_is_down_still_goes_last_after_a_restart(fleet):
    down, healthy = fleet.start("ab", IN_TURN)
    down.broken.touch()
    fleet.register("web")
    fleet.wait_for_states(a="failed")
    down.stop()
    wait_until("the other has had its turn", lambda: healthy.backends() and not fleet.records("queue/"))
    healthy.process.send_signal(signal.SIGSTOP)
    fleet.deploy("second")
    down.start()
    wait_until("it has had its turn", lambda: "first, because" in down.said() or fleet.takers("second"))
    assert not fleet.takers("second")
    healthy.process.send_signal(signal.SIGCONT)
    down.broken.unlink()
    fleet.wait_for_states(a="current", b="current")


def test_each_machine_rolls_a_bad_backend_back_until_it_leaves(fleet):
    machines = fleet.start("ab", IN_TURN)
    fleet.register("bad")
    fleet.wait_for_states(a="failed", b="failed")
    shown = fleet.ctl("rollout", fleet.prefix, status=INCOMPLETE).stdout
    assert shown.count("The previous files are back.") == 2 and not fleet.records("trial/")
    wait_until("both try again", lambda: all(len(machine.starts()) >= 5 for machine in machines))
    wait_until("both have gone back", lambda: not any(machine.backends() for machine in machines))
    fleet.register("good")
    fleet.ctl("delete", f"{fleet.prefix}backends/bad")
    fleet.wait_for_states(a="current", b="current")
    assert all(machine.backends() == {"good"} for machine in machines)


def test_a_failed_first_push_among_backends_can_be_undone(fleet):
    fleet.register("web")
    fleet.add("a", IN_TURN)
    fleet.wait_for_states(a="current")
    fleet.undo(fleet.deploy("bad", "--wait", status=INCOMPLETE))
    wait_until("it has judged the revert", lambda: fleet.states()["a"] in ("current", "rejected"))
    assert fleet.states() == {"a": "current"}
    fleet.undo(fleet.deploy("good", "--wait"))
    fleet.wait_for_states(a="rejected")


def test_a_revert_of_all_keys_leaves_the_records_alone(own_fleet):
    fleet = own_fleet
    fleet.start("ab", IN_TURN)
    before = fleet.ctl.json("put", "other", "1")["revision"]
    fleet.deploy("bad", "--wait", status=INCOMPLETE)
    revert = ["revert", f"--to={before}"]
    assert ".rollouts/" in fleet.ctl(*revert, "--match=.rollouts/*", "--dry-run").stdout
    assert ".rollouts/" not in fleet.ctl(*revert, "--match=*", "--dry-run").stdout
    fleet.ctl(*revert, "--match=*", f"--exclude={fleet.prefix}*", "--yes")
    assert fleet.records("trial/") and len(fleet.takers("bad")) == 1


def test_a_daemon_that_the_command_starts_can_still_print(fleet):
    daemon = f"until [ -e {fleet.directory}/released-daemon ]; do sleep 0.05; done; echo still here"
    (fleet.directory / "restart").write_text(f"timeout 300 sh -c '{daemon}' &")
    (machine,) = fleet.start("a", IN_TURN)
    fleet.release("daemon")
    wait_until("its output arrives", lambda: "still here" in machine.said())


# ---- the completed version ----


def test_a_failure_of_the_last_machine_is_still_a_stop(fleet):
    machines = fleet.start("ab", IN_TURN)
    fleet.deploy("slow")
    (last,) = set(machines) - {first_taker(fleet, "slow")}
    last.broken.with_suffix(".stumbles").touch()
    fleet.release("slow")
    assert "The rollout is stopped" in fleet.deploy("slow", "--wait", status=INCOMPLETE).stderr


def test_a_machine_whose_pull_has_started_later_still_has_to_try_the_version(fleet):
    machines = fleet.start("ab", IN_TURN)
    fleet.deploy("slow")
    taker = first_taker(fleet, "slow")
    (last,) = set(machines) - {taker}
    last.process.send_signal(signal.SIGSTOP)
    fleet.release("slow")
    fleet.wait_for_states(**{taker.name: "current"})
    last.kill()
    last.broken.with_suffix(".stumbles").touch()
    last.start()
    wait_until("the version stops", lambda: "has stopped at" in last.said())
    assert last.starts() == ["first", "slow", "first"]
    fleet.ctl("rollout", fleet.prefix, "--retry")
    fleet.wait_for_states(a="current", b="current")


def test_a_failed_fix_does_not_complete_the_stopped_version_while_the_others_are_off(fleet):
    machines = fleet.start("ab", IN_TURN)
    wait_until("the first version is completed", lambda: fleet.records("completed"))
    first = fleet.completed()
    fleet.deploy("slow")
    taker = first_taker(fleet, "slow")
    (other,) = set(machines) - {taker}
    other.broken.with_suffix(".stumbles").touch()
    fleet.release("slow")
    wait_until("the version stops", lambda: "has stopped at" in other.said())
    other.stop()
    push = fleet.deploy("bad", "--wait", status=INCOMPLETE)
    wait_until("it has had another turn", lambda: "has stopped at" in taker.said())
    assert fleet.completed() == first
    fleet.undo(push)
    wait_until("the first version is back", lambda: taker.version() == "first")


def test_a_pull_without_turns_completes_no_version(fleet):
    (careful,) = fleet.start("a", IN_TURN)
    careful.stop()
    fleet.deploy("typo")
    fleet.add("plain")
    fleet.wait_for_states(plain="current")
    careful.start()
    wait_until("the version stops", lambda: "has stopped at" in careful.said())


def test_a_broken_machine_stays_failed_and_holds_the_others_until_its_pull_is_stopped(fleet):
    machines = fleet.start("ab", IN_TURN)
    push = fleet.deploy("fatal", "--wait", status=INCOMPLETE)
    assert "takes each new version first" in push.stdout
    broken = first_taker(fleet, "fatal")
    (other,) = set(machines) - {broken}
    fleet.undo(push)
    fleet.wait_for_states(**{broken.name: "failed", other.name: "current"})
    broken.stop()
    broken.start()
    fleet.wait_for_states(**{broken.name: "failed"})
    (broken.directory / "stray").touch()  # so that this machine cannot try the next version
    fleet.deploy("second", "--wait", status=INCOMPLETE)
    wait_until("the other waits", lambda: "because its rollback has failed" in other.said())
    assert other.version() == "first" and fleet.states()[other.name] == "stopped"
    broken.stop()
    fleet.wait_for_states(**{other.name: "current"})


@pytest.mark.parametrize("crashes", [False, True])
def test_a_fix_that_has_failed_on_a_broken_machine_goes_on_only_after_a_retry(fleet, crashes):
    machines = fleet.start("ab", IN_TURN)
    fleet.deploy("fatal", "--wait", status=INCOMPLETE)
    broken = first_taker(fleet, "fatal")
    (other,) = set(machines) - {broken}
    broken.stop()
    assert fleet.records("trial/"), "the version that has broken the machine must stay stopped"
    broken.start()
    wait_until("it reports", broken.lease)
    fleet.deploy("fix", "--wait", status=INCOMPLETE)
    assert fleet.takers("fix") == [broken]
    if crashes:
        broken.kill()
        broken.expire()
        assert fleet.states()[other.name] == "stopped"
        broken.start()
        wait_until("it reports", broken.lease)
        assert fleet.takers("fix") == [broken]
    broken.stop()
    assert fleet.states()[other.name] == "stopped" and fleet.takers("fix") == [broken]
    fleet.ctl("rollout", fleet.prefix, "--retry")
    fleet.deploy("fix", "--wait")
    assert other.starts() == ["first", "fix"]


def test_after_failed_fixes_the_printed_revert_leads_to_the_completed_version(own_fleet):
    fleet = own_fleet
    fleet.start("ab", IN_TURN)
    fleet.ctl("compact", fleet.ctl.json("put", "other", "1")["revision"])  # the machines' revisions are gone
    fleet.deploy("bad-1", "--wait", status=INCOMPLETE)
    fleet.deploy("bad-2", "--wait", status=INCOMPLETE)
    fleet.undo(fleet.deploy("bad-3"))
    assert fleet.keys() == {"version": "first\n"}
    fleet.deploy("bad-4", "--wait", status=INCOMPLETE)
    fleet.ctl("compact", fleet.ctl.json("put", "other", "2")["revision"])
    assert "push its files instead" in fleet.deploy("bad-5").stderr


def test_the_printed_revert_skips_wrong_puts_when_the_last_good_push_is_compacted(own_fleet):
    fleet = own_fleet
    fleet.start("a", IN_TURN)
    fleet.ctl("compact", fleet.ctl.json("put", "other", "1")["revision"])
    for version in ("bad-1", "bad-2"):
        fleet.ctl("put", f"{fleet.prefix}version", f"{version}\n")
    fleet.wait_for_states(a="failed")
    fleet.undo(fleet.deploy("bad-3"))
    assert fleet.keys() == {"version": "first\n"}


def test_a_wait_names_the_way_back_from_a_stop_that_a_put_has_caused(fleet):
    fleet.start("a", IN_TURN)
    fleet.ctl("put", f"{fleet.prefix}version", "bad\n")
    said = fleet.deploy("bad", "--wait", status=INCOMPLETE).stderr
    fleet.ctl(*printed_command(said, "completed version: "), "--yes")
    assert fleet.keys() == {"version": "first\n"}


def test_a_restore_does_not_leave_an_old_report(own_fleet):
    own_fleet.start("a")
    own_fleet.deploy("slow")
    own_fleet.wait_for_states(a="updating")
    own_fleet.ctl("backup", own_fleet.directory / "backup")
    own_fleet.release("slow")
    own_fleet.wait_for_states(a="current")
    own_fleet.restore(own_fleet.directory / "backup")
    own_fleet.wait_for_states(a="current")
