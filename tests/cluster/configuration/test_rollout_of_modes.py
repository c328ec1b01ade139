"""A change of modes alone is a new version of a rollout, also beside pulls of 0.13.0 and their records."""

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.pulling import write_tree
from lib.releases import build_release
from lib.rollouts import INCOMPLETE, RESTART, Fleet
from lib.waiting import wait_until

# The service runs the file "version", so it fails unless that is executable.
NEEDS_MODE = 'f=${0%/*}/$1/version; [ ! -e "$f" ] || [ -x "$f" ] || { echo $1 >> "$0.failed"; exit 1; }'
GOOD, BAD = 0o755, 0o600


class Service(Fleet):
    def __init__(self, cluster, directory):
        super().__init__(cluster, directory)
        (directory / "restart").write_text(NEEDS_MODE + RESTART)
        (directory / "restart.failed").touch()

    def deploy(self, version, *words, mode=GOOD, **options):
        write_tree(self.source, {"version": f"{version}\n"}).chmod(0o755)
        (self.source / "version").chmod(mode)
        return self.ctl("push", self.source, self.prefix, "--yes", *words, **options)

    def failures(self):
        return (self.directory / "restart.failed").read_text().split()

    def modes(self):
        files = [machine.directory / "version" for machine in self.machines.values()]
        return {file.stat().st_mode & 0o711 for file in files}

    def upgrade(self, *machines):
        for machine in machines:
            machine.stop()
            machine.command[0] = RAFTKVCTL
            machine.output.write_text("")
            machine.start()

    def wait_for_stop(self, *machines):
        for machine in machines:
            wait_until(f"{machine.name} sees the stop", lambda: "has stopped at" in machine.said())


@pytest.fixture
def fleet(cluster, directory):
    with Service(cluster, directory) as fleet:
        yield fleet


@pytest.fixture
def old():
    """The last release whose versions have no modes."""
    return build_release("00a60164") / "src/raftkvctl/raftkvctl"


def test_wrong_modes_stop_at_the_first_machine_and_the_undo_line_leads_back(fleet):
    machines = fleet.start("abc", "--one-at-a-time")
    [before] = fleet.rollouts()
    push = fleet.deploy("first", "--wait", mode=BAD, status=INCOMPLETE)
    fleet.wait_for_stop(*machines)
    assert len(fleet.failures()) == 1 and fleet.modes() == {0o711}
    [stopped] = fleet.rollouts()
    assert {row["version"] for row in stopped["machines"]} == {before["version"]} != {stopped["version"]}
    fleet.undo(push)
    fleet.wait_for_states(a="current", b="current", c="current")
    assert len(fleet.failures()) == 1


def test_right_modes_end_a_stop(fleet):
    fleet.start("ab", "--one-at-a-time")
    fleet.deploy("second", "--wait", mode=BAD, status=INCOMPLETE)
    fleet.deploy("second", "--wait")
    assert len(fleet.failures()) == 1 and len(fleet.takers("second")) == 2


def test_the_first_push_after_an_upgrade_stops_too(fleet, old):
    """The pulls are down during the push, so the records know only the contents."""
    machines = fleet.start("abc", "--one-at-a-time", program=old)
    wait_until("it is completed", lambda: fleet.records("completed"))
    for machine in machines:
        machine.stop()
        machine.command[0] = RAFTKVCTL
    fleet.deploy("first", mode=0o644)
    for machine in machines:
        machine.start()
    fleet.wait_for_stop(*machines)
    assert len(fleet.failures()) == 1


def test_an_old_stop_holds_after_the_upgrade_until_the_modes_change(fleet, old):
    machines = fleet.start("ab", "--one-at-a-time", program=old)
    fleet.deploy("second", "--wait", mode=BAD, status=INCOMPLETE)
    fleet.wait_for_stop(*machines)
    fleet.upgrade(*machines)
    fleet.wait_for_stop(*machines)
    fleet.ctl("put", f"{fleet.prefix}version", "second\n")  # changes neither the value nor the mode
    fleet.wait_for_stop(fleet.add("c", "--one-at-a-time"))
    assert len(fleet.failures()) == 1 and "stopped_by" in fleet.rollouts()[0]
    fleet.deploy("second", "--wait")
    assert len(fleet.failures()) == 1 and len(fleet.takers("second")) == 3


def test_old_pulls_need_a_retry_after_a_fix_of_the_modes(fleet, old):
    fleet.start("ab", "--one-at-a-time", program=old)
    fleet.deploy("second", "--wait", mode=BAD, status=INCOMPLETE)
    assert "rollout --retry" in fleet.deploy("second", "--wait", status=INCOMPLETE).stdout
    fleet.ctl("rollout", fleet.prefix, "--retry")
    fleet.wait_for_states(a="current", b="current")


@pytest.mark.parametrize("is_old_first", [False, True])
def test_pulls_of_both_releases_agree_on_a_stop_and_its_end(fleet, old, is_old_first):
    first_program, second_program = (old, RAFTKVCTL) if is_old_first else (RAFTKVCTL, old)
    [first] = fleet.start("a", "--one-at-a-time", program=first_program)
    [second] = fleet.start("b", "--one-at-a-time", program=second_program)
    assert run(old, *fleet.ctl.where, "rollout", fleet.prefix).returncode == 0
    second.stop()
    fleet.deploy("second", "--wait", mode=BAD, status=INCOMPLETE)
    second.start()
    fleet.wait_for_stop(first, second)
    assert fleet.failures() == ["a"]
    assert "The rollout is stopped" in run(old, *fleet.ctl.where, "rollout", fleet.prefix).stdout
    fleet.deploy("second", "--wait")
    assert fleet.failures() == ["a"] and len(fleet.takers("second")) == 2
