"""A member that stays behind its leader does not claim to serve."""

import pytest

from lib.cluster import RAFTKVCTL
from lib.scraping import fetch, listen, wait_until_ready
from lib.small_disks import needs_mounts, own_disk
from lib.terminal import Terminal
from lib.values import MIB
from lib.waiting import PATIENT, wait_until
from lib.watching import Ended, Watch


@pytest.fixture
def site(make_cluster):
    """A cluster, and a follower that is short of disk space, with its metrics port."""
    cluster = make_cluster(2, PATIENT)
    full = cluster.make_node()
    port = listen(full)
    with own_disk(full) as disk:
        full.start()
        cluster.add(full)
        cluster.wait_until_all_have_met()
        disk.fill(leave=50 * MIB)
        yield cluster, full, port


@needs_mounts
def test_a_follower_without_space_sends_its_watchers_elsewhere(site):
    cluster, full, port = site
    leader, other = cluster.leader(), cluster.followers()[0]
    cluster.put(leader, b"small", b"")
    wait_until("it has the alarm", lambda: full.status().alarm == "no-space")
    wait_until_ready(port)
    endpoints = f"--endpoints={full.client_address},{other.client_address}"
    start = cluster.put(leader, b"flag", b"first").revision
    command = Terminal(RAFTKVCTL, endpoints, "watch", "flag", f"--from-revision={start}")
    with command, Watch(full.client_port, [b"flag"], from_revision=start) as watch:
        watch.until(start)
        command.wait_for("first")

        def is_withheld():
            return cluster.put(leader, b"large", bytes(10000)).revision > full.status().last_index + 1

        wait_until("a large value is withheld", is_withheld)
        second = cluster.put(leader, b"flag", b"second").revision
        with pytest.raises(Ended, match="too far behind") as ended:
            watch.until(second)
        assert ended.value.code == "UNAVAILABLE" and ended.value.resume_revision <= second
        assert fetch(port, "/readyz")[0] == 503
        command.wait_for("second")
    with full.client() as client:
        assert client.get(b"flag") == b"second"
