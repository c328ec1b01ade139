"""The status says what holds up writes, restarts and reboots."""

import re

from lib.cluster import RAFTKVCTL, run, with_wrong_clock
from lib.ctl import over_tcp
from lib.faults import needs_preload, restart_with_fault
from lib.waiting import PATIENT, wait_until


@needs_preload
def test_the_status_names_the_disks_that_make_writes_slow(make_cluster):
    cluster = make_cluster(3, PATIENT)
    delays = {node: restart_with_fault(cluster, node, "SYNC_DELAY") for node in cluster.nodes}
    followers = cluster.followers()
    for node in followers:
        delays[node].write_text("200")
    ctl = over_tcp(followers[0])

    def names_both():
        ctl("put", "key", "value")
        said = ctl("status").stderr
        return all(re.search(rf"the disk of {node.name} \(\d{{3,}} ms\)", said) for node in followers)

    wait_until("both disks are named", names_both)
    status = ctl.json("status")
    assert status["health"]["slowness"].startswith("Writes take at least ")
    for member in status["members"]:
        if member["state"] == "follower":
            assert member["sync_microseconds"] >= 200_000 and member["round_trip_microseconds"] > 0


@needs_preload
def test_a_turn_that_lasts_an_hour_is_a_warning_until_it_ends(make_cluster, directory):
    nodes, later = make_cluster(3).nodes, directory / "later"
    for node in nodes:
        node.stop()
        node.start(wrapper=with_wrong_clock(directory / "none"), LATER=later)
    node = nodes[0]
    ctl, passed = over_tcp(node), [0]

    def warnings_after(seconds):
        passed[0] += seconds
        (directory / "next").write_text(str(passed[0]))
        (directory / "next").rename(later)
        wait_until("it serves", lambda: node.status().leader)
        return "".join(ctl.json("status")["health"].get("warnings", []))

    ctl("put", "reboot/turn", "db-7 secret")
    assert not any(warnings_after(600) for _ in range(5))
    # Each member counts from the moment at which it has first seen the turn.
    wait_until("it warns", lambda: warnings_after(600) and node.status().stuck_turn)
    warning = wait_until("it says so", lambda: warnings_after(0))
    assert "db-7 has had it for over an hour" in warning and "raftkvctl delete reboot/turn" in warning
    assert "secret" not in warning and warning in ctl("status").stderr
    wait_until("it is healthy", lambda: run(RAFTKVCTL, *ctl.where, "health", "--strict").returncode == 0)
    assert 'raftkv_turn_stuck{holder="db-7"} 1\n' in ctl("metrics").stdout
    ctl("delete", "reboot/turn")
    ctl("put", "reboot/turn", "db-8 restart")
    wait_until("the warning ends", lambda: not warnings_after(1))
