"""Pulls of this version take turns with those of 0.9.0, and with those of 0.8.0, in which every failure stops
the rollout."""

import pytest

from lib.releases import build_release
from lib.rollouts import INCOMPLETE, Fleet
from lib.waiting import wait_until

RELEASES, IN_TURN = {"0.8.0": "32cdb90d", "0.9.0": "21ec84d5"}, "--one-at-a-time"


def with_releases(*names):
    return pytest.mark.parametrize("fleet", names, indirect=True)


@pytest.fixture
def fleet(cluster, directory, request):
    released = build_release(RELEASES[request.param]) / "src/client/raftkvctl"
    with Fleet(cluster, directory) as fleet:
        fleet.start(["new"], IN_TURN)
        fleet.start(["old"], IN_TURN, program=released)
        yield fleet


@with_releases(*RELEASES)
@pytest.mark.parametrize("order", [("old", "new"), ("new", "old")], ids="-".join)
def test_both_releases_take_turns_and_honour_a_stop(fleet, order):
    first, second = (fleet.machines[name] for name in order)

    def push_in_order(version):
        second.stop()
        fleet.deploy(version)
        wait_until("the first has its turn", lambda: fleet.takers(version))
        second.start()

    push_in_order("slow")
    wait_until("the second waits", lambda: len(fleet.records("queue/")) == 2)
    assert second.version() == "first"
    fleet.release("slow")
    fleet.deploy("slow", "--wait")
    push_in_order("bad")
    wait_until("the second has stopped", lambda: "has stopped at" in second.said())
    assert fleet.takers("bad") == [first] and not (fleet.directory / "overlaps").exists()
    fleet.undo(fleet.deploy("bad-fix", "--wait", status=INCOMPLETE))
    assert fleet.keys() == {"version": "slow\n"}
    fleet.wait_for_states(old="current", new="current")


@with_releases("0.9.0")
def test_a_new_pull_recovers_with_a_version_that_only_old_pulls_have_completed(fleet):
    new = fleet.machines["new"]
    new.stop()
    fleet.deploy("second", "--wait")
    new.broken.with_suffix(".stumbles").touch()
    new.start()
    fleet.wait_for_states(new="current")
    assert new.starts() == ["first", "second", "first", "second"]


@with_releases("0.8.0")
def test_a_version_that_no_pull_has_recorded_as_completed_is_untried(fleet):
    new = fleet.machines["new"]
    new.stop()
    fleet.deploy("second", "--wait")
    new.broken.with_suffix(".stumbles").touch()
    new.start()
    wait_until("the version stops", lambda: "has stopped at" in new.said())
    fleet.ctl("rollout", fleet.prefix, "--retry")
    fleet.wait_for_states(new="current")


@with_releases("0.9.0")
def test_an_old_pull_stays_stopped_until_a_retry_when_a_broken_machine_is_given_up(fleet):
    old, new = fleet.machines["old"], fleet.machines["new"]
    old.stop()
    fleet.deploy("fatal", "--wait", status=INCOMPLETE)
    old.start()
    wait_until("it reports", old.lease)
    fleet.deploy("fix", "--wait", status=INCOMPLETE)
    new.stop()
    assert fleet.states()["old"] != "current" and fleet.records("trial/") and fleet.takers("fix") == [new]
    fleet.ctl("rollout", fleet.prefix, "--retry")
    fleet.wait_for_states(old="current")


@with_releases("0.8.0")
def test_a_new_pull_ends_the_stop_of_an_old_one_for_a_backend(fleet):
    old, new = fleet.machines["old"], fleet.machines["new"]
    new.stop()
    old.broken.with_suffix(".stumbles").touch()
    fleet.register("web")
    wait_until("the old pull has stopped", lambda: "has stopped at" in old.said())
    fleet.wait_for_states(old="failed")
    new.start()
    fleet.wait_for_states(old="current", new="current")
    assert old.backends() == new.backends() == {"web"}


@with_releases(*RELEASES)
def test_a_machine_that_broke_before_its_upgrade_takes_the_next_version_first(fleet):
    old, new = fleet.machines["old"], fleet.machines["new"]
    new.stop()
    fleet.deploy("fatal", "--wait", status=INCOMPLETE)
    old.stop()
    old.output.write_text("")
    old.command[0] = new.command[0]
    for machine in (old, new):
        machine.start()
        wait_until("it has seen the stop", lambda: "has stopped at" in machine.said())
    assert "takes each new version first" in fleet.ctl("rollout", fleet.prefix, status=INCOMPLETE).stdout
    fleet.deploy("fatal-fix", "--wait", status=INCOMPLETE)
    assert fleet.takers("fatal-fix") == [old]
