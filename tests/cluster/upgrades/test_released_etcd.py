"""The rolling upgrade of raftkv-etcd."""

import pytest

from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.releases import COMPATIBLE, build_release
from lib.writers import Writers, assert_nothing_is_lost


@pytest.mark.parametrize("release", COMPATIBLE)
def test_members_of_a_released_raftkv_etcd_are_upgraded_under_load(make_cluster, release):
    cluster = make_cluster(0)
    cluster.nodes += [Member(cluster.directory, f"etcd{number}") for number in (1, 2, 3)]
    for member in cluster.nodes:
        member.program = build_release(release) / "src/etcd_command/raftkv-etcd"
        member.settings["initial-cluster"] = initial_cluster(cluster.nodes)
    cluster.start_all()
    cluster.put(cluster.leader(), b"key", b"value")
    cluster.wait_until_all_have_met()
    identities = [member.status().id for member in cluster.nodes]
    writers = Writers(cluster.nodes, count=3, writes=10**9).start()
    try:
        for member in cluster.nodes:
            member.restart_as(RAFTKV_ETCD)
            writers.wait_for_more(50)
    finally:
        writers.stop()
    assert [member.status().id for member in cluster.nodes] == identities
    assert_nothing_is_lost(cluster, writers)
    assert all(member.contents()[b"key"][0] == b"value" for member in cluster.nodes)
