"""etcd's Cluster and Maintenance services, and its health checks."""

import hashlib
import http.client
import json
import os
from contextlib import closing

import pytest

from admin_client import etcdctl
from etcd_client import Json, error_of
from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.damage import FRAGILE, damage_unnoticed, lose_log
from lib.faults import damaged_member_behind_proxy
from lib.small_disks import needs_mounts
from lib.values import MIB
from lib.waiting import LIMIT, PATIENT, wait_until

HEALTHY = (200, {"health": "true", "reason": ""})


def page(node, path):
    with closing(http.client.HTTPConnection(node.etcd_address, timeout=LIMIT)) as connection:
        connection.request("GET", path, "{}")
        response = connection.getresponse()
        return response.status, json.load(response)


def urls(client):
    return {member.name: list(member.clientURLs) for member in client.call("MemberList").members}


def test_status_version_and_health(cluster, etcd):
    node, status = cluster.followers()[0], etcd.call("Status")
    assert (status.version, status.leader, status.errors) == ("3.7.1", cluster.leader().status().id, [])
    assert status.header.member_id == node.status().id
    assert status.raftIndex >= status.raftAppliedIndex > 0 and status.dbSize >= status.dbSizeInUse > 0
    versions = {"etcdserver": "3.7.1", "etcdcluster": "3.7.0", "storage": "3.7.0"}
    assert page(node, "/version") == (200, versions)
    assert status.storageVersion == "3.7.0" and status.HasField("downgradeInfo")
    assert status.dbSizeQuota > status.dbSize
    assert page(node, "/health") == HEALTHY
    assert etcd.call_json("Health.Check") == {"status": "SERVING"}
    assert error_of(etcd.call, "Health.Check", service="other")[0] == 5
    wait_until("all URLs are published", lambda: all(urls(etcd).values()))
    assert etcdctl(node, "endpoint", "health", "--cluster").count("is healthy") == 3
    assert etcdctl(node, "defrag", "--cluster").count("Finished") == 3


def test_leadership_moves(cluster, etcd):
    target = cluster.followers()[0]
    assert error_of(etcd.call, "MoveLeader", targetID=1) == (9, "etcdserver: bad leader transferee")
    etcdctl(cluster.leader(), "move-leader", f"{target.status().id:x}")
    assert cluster.leader() is target


def test_status_has_the_quota_and_the_size_that_counts_against_it(make_cluster, connect):
    [node] = make_cluster(1, ["[Raft]", "QuotaBytes=1G"]).nodes
    etcd = connect(node)
    for _ in range(20):
        etcd.call("Put", key=b"key", value=bytes(10_000))
    status = etcd.call("Status")
    assert (status.dbSize, status.dbSizeInUse, status.dbSizeQuota) == (10_003, 10_003, 2**30)


def test_a_member_in_repair_keeps_its_client_url(make_cluster, connect):
    cluster = make_cluster(1)
    client, leader = connect(cluster.leader()), cluster.leader().status()

    def harm(node):
        wait_until("all URLs are published", lambda: all(urls(client).values()))
        lose_log(node)

    with damaged_member_behind_proxy(cluster, harm) as (node, proxy):
        proxy.allow(3 * MIB)
        wait_until("its successor is a member", lambda: node.status().leader)
        assert urls(client)[node.name] == [f"http://{node.etcd_address}"]
        cluster.change("update_members", updates=[dict(id=leader.id, differs=False)])
        assert urls(client)[node.name] == [f"http://{node.etcd_address}"]


def test_all_members_have_the_same_hash_at_a_revision(cluster, etcd, connect):
    old, new = (etcd.call("Put", key=b"hashed", value=value).header.revision for value in (b"1", b"2"))
    hashes = {connect(node).call("HashKV", revision=old).hash for node in cluster.nodes}
    assert len(hashes) == 1
    assert etcd.call("HashKV", revision=old).hash_revision == old < new <= etcd.call("HashKV").hash_revision
    assert etcd.call("HashKV", revision=new).hash == etcd.call("Hash").hash not in hashes
    assert "future revision" in error_of(etcd.call, "HashKV", revision=new + 10**6)[1]
    etcd.call("Compact", revision=new)
    wait_until("it has compacted", lambda: etcd.call("HashKV").compact_revision == new)
    assert "compacted" in error_of(etcd.call, "HashKV", revision=old)[1]


def test_a_saved_snapshot_is_restored(cluster, etcd, connect, directory, make_node):
    node, file = cluster.followers()[0], directory / "snapshot.db"
    values = {b"saved/%d" % number: os.urandom(2**20) for number in range(12)}
    for key, value in values.items():
        etcd.call("Put", key=key, value=value)
    for _ in range(3):  # more snapshots than a node allows at a time
        stream = etcd.stream("Snapshot", {})
        assert stream.receive().remaining_bytes > 0
        stream.close()
        etcd.call("Range", key=b"k")
    etcdctl(node, "snapshot", "save", file)
    content = file.read_bytes()
    assert len(content) % 512 == 32 and hashlib.sha256(content[:-32]).digest() == content[-32:]
    assert not json.loads(run(RAFTKVCTL, "check", "-ojson", file).stdout)["stale"]

    restored = make_node()
    result = run(RAFTKVD, restored.name, f"--config={restored.configuration}", f"--restore={file}")
    assert result.returncode == 0, result.stderr
    restored.start()
    assert {key: item[0] for key, item in restored.contents(b"saved/").items()} == values
    assert urls(connect(restored)) == {restored.name: [f"http://{restored.etcd_address}"]}


def test_the_urls_of_members_are_known_while_they_are_down(make_cluster, connect):
    cluster = make_cluster(3)
    first, second, third = cluster.nodes
    for node, setting in [(second, "AdvertiseEtcd=https://b.example.org:2379"), (third, "ListenEtcd=")]:
        node.stop()
        node.configuration.write_text(f"{node.configuration.read_text()}[Node]\n{setting}\n")
        node.start()
    expected = dict(nodeA=[f"http://{first.etcd_address}"], nodeB=["https://b.example.org:2379"], nodeC=[])
    wait_until("the changes are published", lambda: urls(connect(first, Json)) == expected)
    for node in cluster.nodes:
        node.stop()
    first.start()
    assert urls(connect(first)) == expected
    assert connect(first).call("Status").errors == ["etcdserver: no leader"]
    assert page(first, "/health") == (503, {"health": "false", "reason": "RAFT NO LEADER"})
    assert page(first, "/health?serializable=true") == HEALTHY


@pytest.mark.parametrize("setting", ["AdvertiseClients", "AdvertisePeers"])
def test_a_wildcard_is_advertised_with_the_host_of_the_node(make_node, setting):
    node = make_node()
    node.configuration.write_text(f"[Node]\nListenEtcd=0.0.0.0:2379\n{setting}=a.example.org:1\n")
    result = run(RAFTKVD, node.name, f"--config={node.configuration}", "--check-config")
    assert "AdvertiseEtcd=a.example.org:2379" in result.stdout, result.stderr


def test_a_member_that_differs_is_corrupt_until_the_alarm_is_disarmed(make_cluster, connect):
    cluster = make_cluster(3, ["Repair=no", *PATIENT])
    leader, damaged = cluster.leader(), cluster.followers()[0]
    alarm = f"memberID:{damaged.status().id} alarm:CORRUPT"
    cluster.put(leader, b"key", FRAGILE)
    cluster.wait_until_all_are_equal()
    damaged.stop()
    damage_unnoticed(damaged)
    damaged.start()
    cluster.wait_until_all_have_met()
    cluster.wait_until_all_are_equal()
    assert etcdctl(leader, "alarm", "list") == ""
    cluster.change("verify")
    wait_until("it is unhealthy", lambda: page(damaged, "/health")[1]["reason"] == "ALARM CORRUPT")
    assert page(damaged, "/health?exclude=CORRUPT") == page(leader, "/health") == HEALTHY
    assert alarm in connect(damaged).call("Status").errors[0]
    assert "back up another member" in error_of(connect(damaged).stream("Snapshot", {}).receive)[1]
    damaged.stop()
    assert etcdctl(leader, "alarm", "list").strip() == etcdctl(leader, "alarm", "disarm").strip() == alarm
    assert etcdctl(leader, "alarm", "list") == ""


@needs_mounts
def test_nospace_is_listed_only_while_writes_are_refused(small_disks, connect):
    cluster, disks = small_disks
    client, (first, second) = connect(cluster.leader()), cluster.followers()
    disks[first.name].fill(leave=0)
    wait_until("it is full", lambda: client.call("Put", key=b"k") and first.status().alarm == "no-space")
    wait_until("no alarm is listed", lambda: not client.call("Alarm").alarms)
    assert page(first, "/health")[1]["reason"] == "ALARM NOSPACE"
    disks[second.name].fill(leave=0)
    wait_until("both are listed", lambda: len(client.call("Alarm").alarms) == 2)
