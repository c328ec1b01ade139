"""A cluster with LogWrites= works with 0.8.0, which does not know that key."""

import shutil
from itertools import product

import pytest

from lib.cluster import RAFTKVCTL, RAFTKVD, environment, run
from lib.ctl import over_tcp
from lib.machines import set_up, stop, write
from lib.processes import start_process
from lib.pulling import write_tree
from lib.releases import build_release
from lib.rollouts import Fleet
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, PATIENT, wait_until
from lib.writers import Writers, assert_nothing_is_lost


@pytest.fixture
def released():
    return build_release("32cdb90d") / "src"


def check_write_log(cluster):
    for asked in cluster.nodes:
        revision = cluster.put(asked, b"app/key", b"value").revision
        leader = cluster.leader()
        assert (f"put at revision {revision} " in leader.said()) == (leader.program == RAFTKVD)
        assert [row["user"] for row in over_tcp(asked).json("clients")["users"]] == ["127.0.0.1"]


def check_rollout(fleet, version, pusher):
    fleet.wait_for_states(old="current", new="current")
    source = write_tree(fleet.source, {"version": f"{version}\n"})
    run(pusher, *fleet.ctl.where, "push", source, fleet.prefix, "--yes", "--wait", check=True)
    assert sorted(machine.name for machine in fleet.takers(version)) == ["new", "old"]
    assert not (fleet.directory / "overlaps").exists()


def test_a_cluster_goes_up_back_and_up_again_while_it_serves(make_cluster, directory, released):
    """Pulls of both releases run throughout. After each node's restart, both releases push a version."""
    old_daemon, old_ctl = released / "daemon/raftkvd", released / "client/raftkvctl"
    cluster = make_cluster(0, ["LogWrites=app/ w .rollouts/", *PATIENT])
    cluster.program = old_daemon
    cluster.start(3)
    with Fleet(cluster, directory) as fleet:
        fleet.start(["old"], "--one-at-a-time", program=old_ctl)
        fleet.start(["new"], "--one-at-a-time")
        writers = Writers(cluster.nodes, 1, 10**9).start()
        try:
            for stage, (program, node) in enumerate(product([RAFTKVD, old_daemon, RAFTKVD], cluster.nodes)):
                node.stop()
                node.program = program
                node.start()
                cluster.wait_until_all_have_met()
                check_write_log(cluster)
                check_rollout(fleet, f"old-{stage}", old_ctl)
                check_rollout(fleet, f"new-{stage}", RAFTKVCTL)
        finally:
            writers.stop()
        for machine in fleet.machines.values():
            machine.stop()
    assert all("unknown key LogWrites= in [Node], ignored" in node.said() for node in cluster.nodes)
    assert_nothing_is_lost(cluster, writers)


@needs_mounts
def test_0_8_takes_the_other_settings_from_a_member_a_backup_and_an_archive(network, directory, released):
    def add_released():
        machine = network.add()
        machine.use_programs(released)
        return machine

    def assert_inherited(machine):
        text = (machine.etc / f"{machine.name}.conf").read_text()
        assert "HistorySec=3d" in text and "QuotaBytes" not in text and "LogWrites" not in text
        assert machine.ok("get", "app/key")["value"] == "value"

    first, second = network.add(), add_released()
    # The longest value that is passed on in full. One of its prefixes looks like a setting.
    longest = "/ QuotaBytes=1K app/ ".ljust(180, "x")
    write(first.etc / "conf.d/local.conf", "[Node]", f"LogWrites={longest}", "[Raft]", "HistorySec=3d")
    set_up(first, "init")
    first.ok("put", "app/key", "value")
    first.ok("backup", directory / "backup")
    command = [RAFTKVCTL, "archive", directory / "archive"]
    archiver = start_process(command, directory / "archiver", environment(**first.variables), first.enter)
    wait_until("there is a base", lambda: list(directory.glob("archive/*.base")))
    archiver.terminate()
    archiver.wait(LIMIT)
    set_up(second, "join", first.ok("invite", second.name)["token"])
    assert_inherited(second)
    assert all("LogWrites" not in machine.ctl("health").stderr for machine in (first, second))
    authority = f"--authority={shutil.copytree(first.etc / 'authority', directory / 'saved')}"
    stop(first, second)

    for source in "backup", "archive":
        restored = add_released()
        restore = ["init", "--address=127.0.0.1", f"--restore={directory / source}", authority]
        restored.launch(restored.ok(*restore)["name"])
        assert restored.ok(*restore)["finished"]
        assert_inherited(restored)
