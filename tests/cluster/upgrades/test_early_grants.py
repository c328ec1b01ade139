"""Early lease grants in a cluster with 0.7.0, which applies their log entries, but cannot report that a grant
was lost."""

from lib.cluster import RAFTKVD
from lib.ctl import over_tcp
from lib.faults import make_leader
from lib.interrupted import interrupted_put, version_of
from lib.releases import build_release
from lib.waiting import wait_until


def grants_early(node):
    with node.client() as client:
        return client.call("grant_lease", ttl_ms=1000, early=True).HasField("pending")


def test_puts_take_effect_once_on_the_way_back_to_0_7_0_and_up_again(make_cluster):
    released = build_release("16e22f13") / "src/daemon/raftkvd"
    cluster = make_cluster(3)
    first, *others = cluster.nodes

    def restart_as(node, program):
        node.kill()  # so that the node applies the other release's log
        node.program = program
        node.start()
        over_tcp(node)("put", "restarts", node.name)

    wait_until("grants are early", lambda: grants_early(first))
    with interrupted_put(cluster, is_applied=True) as early:
        for node in others:
            restart_as(node, released)
        make_leader(cluster, others[0])
    make_leader(cluster, first)
    assert not any(map(grants_early, cluster.nodes))
    with interrupted_put(cluster, is_applied=False) as mixed:
        restart_as(first, released)
    for node in cluster.nodes:
        restart_as(node, RAFTKVD)
        cluster.wait_until_all_are_equal()
        over_tcp(node)("verify")
    wait_until("grants are early again", lambda: grants_early(first))
    for put in early, mixed:
        assert (put.status, version_of(cluster, put.key)) == (0, 1), put.errors
    assert version_of(cluster, "restarts") == 6
