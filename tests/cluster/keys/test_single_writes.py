"""A put, delete or txn of raftkvctl takes one sync, and takes effect once through a failover."""

import pytest

from lib.ctl import over_tcp
from lib.faults import needs_preload, restart_with_fault
from lib.interrupted import interrupted_put, leases_of, version_of
from lib.waiting import PATIENT, wait_until

SESSION_ENDED = 29


def syncs_of(node):
    with node.client() as client:
        return next(each.number for each in client.call("stats").statistics if each.name == "log.flushes")


@needs_preload
def test_each_write_of_a_script_takes_one_sync_and_leaves_no_lease(make_cluster):
    cluster = make_cluster(2, PATIENT)
    for delay in [restart_with_fault(cluster, node, "SYNC_DELAY") for node in cluster.nodes]:
        delay.write_text("70")
    leader = cluster.leader()

    def takes_one_sync_each(ctl):
        """Whether three writes take three syncs. A client that gets no CPU for half a second needs more."""
        before = syncs_of(leader)
        ctl("put", "key", "value")
        ctl("delete", "key")
        ctl("txn", input="put key value")
        return syncs_of(leader) - before == 3

    for node in cluster.nodes:
        wait_until("three writes take three syncs", lambda: takes_one_sync_each(over_tcp(node)))
    wait_until("the sessions have ended", lambda: not leases_of(leader))
    assert over_tcp(leader).json("stats")["leases.lapsed"] == 0


@pytest.mark.parametrize("is_applied", [False, True])
def test_a_put_takes_effect_once_if_the_leader_dies(make_cluster, is_applied):
    cluster = make_cluster(3)

    def meets_the_case():
        """Whether this attempt hit the intended case: the lease exists if and only if the put was applied.
        The leader may also have granted the lease without the put, if it had stopped waiting for it."""
        leader = cluster.leader()
        with interrupted_put(cluster, is_applied) as put:
            leader.kill()
            has_lease = bool(leases_of(cluster.leader()))
        assert put.status == 0, put.errors
        assert version_of(cluster, put.key) == 1
        leader.start()
        return has_lease == is_applied

    wait_until("the leader has died at the right moment", meets_the_case)


def test_a_put_is_not_repeated_if_its_lease_was_revoked_during_the_failover(make_cluster):
    cluster = make_cluster(3)
    with interrupted_put(cluster, is_applied=True) as put:
        cluster.leader().kill()
        [lease] = leases_of(cluster.leader())
        over_tcp(cluster.leader())("lease", "revoke", lease.id)
    assert put.status == SESSION_ENDED and "may have succeeded" in put.errors
    assert version_of(cluster, put.key) == 1
