"""Pushes and pulls of this version work with those of 0.7.0, which knows no rollouts."""

from lib.cluster import RAFTKVCTL, run
from lib.pulling import write_tree
from lib.releases import build_release
from lib.rollouts import INCOMPLETE, Fleet
from lib.waiting import wait_until

WITHOUT_ROLLOUTS = "16e22f13"


def test_pushes_and_pulls_of_both_releases_work_together(cluster, directory):
    released = build_release(WITHOUT_ROLLOUTS) / "src/client/raftkvctl"

    def push_with_release(version):
        source = write_tree(fleet.source, {"version": f"{version}\n"})
        run(released, *fleet.ctl.where, "push", source, fleet.prefix, "--yes", check=True)
        wait_until("the old pull has it", lambda: version in old.starts())

    with Fleet(cluster, directory) as fleet:
        a, b = fleet.start("ab", "--one-at-a-time")
        old = fleet.add("old", program=released)
        wait_until("the old pull has the new push", lambda: old.starts() == ["first"])

        push_with_release("bad")
        assert "The keys have changed since." in fleet.deploy("bad", "--wait", status=INCOMPLETE).stdout
        assert sorted(fleet.states().values()) == ["failed", "stopped"]
        assert (a.version(), b.version(), old.version()) == ("first", "first", "bad")
        (failed,) = {a, b} & set(fleet.takers("bad"))
        push_with_release("second")
        fleet.wait_for_states(a="current", b="current")

        # Each release continues in a directory that the other release has pulled into.
        failed.stop()
        old.stop()
        fleet.add(failed.name, program=released)
        fleet.add("old", "--one-at-a-time", program=RAFTKVCTL)
        fleet.wait_for_states(old="current")
        fleet.deploy("third", "--wait")
        wait_until("all have it", lambda: len(fleet.takers("third")) == 3)
        assert fleet.states()[failed.name] == "absent"
