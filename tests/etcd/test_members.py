"""etcd's member calls, in the sequences that its installers use."""

import json
import re
from contextlib import suppress

import pytest

from admin_client import etcdctl
from etcd_client import EtcdError, Json, error_of
from lib.client import Refused
from lib.cluster import free_port
from lib.ctl import over_tcp
from lib.waiting import PATIENT, wait_until

NOT_FOUND = (5, "etcdserver: member not found")
URL_EXISTS = (9, "etcdserver: Peer URLs already exists")
NOT_LEARNER = (9, "etcdserver: can only promote a learner member")
NOT_READY = (9, "etcdserver: can only promote a learner member which is in sync with leader")


def url_of(node):
    return f"http://{node.peer_address}"


def unused_url():
    return f"http://127.0.0.1:{free_port()}"


def listed(client):
    return {member.ID: member for member in client.call("MemberList").members}


def raftkvctl(node, *words):
    return over_tcp(node)(*words).stdout


def join(cluster, node):
    node.settings = [f"Join={cluster.nodes[0].peer_address}", *node.settings]
    node.write_configuration()
    node.start()
    cluster.outsiders.remove(node)
    cluster.nodes.append(node)


def wait_until_unlinked(node, other):
    def is_unlinked():
        with node.client() as client:
            members = client.status(cluster=True).members
        return any(member.name == other.name and "no link" in member.error for member in members)

    wait_until(f"{node.name} has lost its link to {other.name}", is_unlinked)


def promote(client, member_id):
    with suppress(EtcdError):
        return client.call("MemberPromote", ID=member_id)
    return None


def test_a_cluster_grows_from_one_member_and_shrinks_again(make_cluster, connect):
    cluster = make_cluster(1, ["AllowJoin=no", *PATIENT])
    first, second, third = cluster.leader(), cluster.make_node(), cluster.make_node()
    client = connect(first)

    # As kubeadm does: add a learner, whose ID stays the same.
    added = client.call("MemberAdd", peerURLs=[url_of(second)], isLearner=True)
    learner = added.member.ID
    assert [(m.name, m.peerURLs[0], m.isLearner) for m in added.members] == [
        (first.name, url_of(first), False),
        ("", url_of(second), True),
    ]
    assert error_of(client.call, "MemberPromote", ID=learner) == NOT_READY
    join(cluster, second)
    wait_until("the learner has started", lambda: listed(client)[learner].clientURLs)
    assert listed(client)[learner].name == second.name and listed(client)[learner].isLearner
    second.kill()
    wait_until_unlinked(first, second)
    assert error_of(client.call, "MemberPromote", ID=learner) == NOT_READY
    second.start()
    promoted = wait_until("it is promoted", lambda: promote(client, learner))
    assert [(m.ID, m.isLearner) for m in promoted.members][1] == (learner, False)
    assert connect(second).call("Status").header.member_id == learner != second.status().id
    shown = json.loads(raftkvctl(first, "--output=json", "members"))["members"][1]
    assert (shown["role"], int(shown["etcd_id"], 16)) == ("voter", learner)

    # As the playbooks do: add a voter through a follower.
    printed = etcdctl(second, "member", "add", third.name, f"--peer-urls={url_of(third)}")
    assert f"{third.name}={url_of(third)}" in printed and f"{first.name}={url_of(first)}" in printed
    voter = int(re.search(r"Member +(\w+) added", printed)[1], 16)
    join(cluster, third)
    wait_until("it votes", lambda: cluster.member_roles().get(third.name) == "voter")
    client.call("MoveLeader", targetID=voter)
    wait_until("it leads under its ID", lambda: client.call("Status").leader == voter)

    # A wiped node does not get its old place.
    second.kill()
    second.wipe()
    second.start()
    wait_until("it is refused", lambda: "remove the member and add it again" in second.said())
    assert "A further node needs another name" in second.said()
    assert error_of(client.call, "MemberAdd", peerURLs=[url_of(second)]) == URL_EXISTS
    second.stop()
    client.call("MemberRemove", ID=learner)

    # The leader is asked to remove itself.
    assert [m.name for m in connect(third).call("MemberRemove", ID=voter).members] == [first.name]
    third.wait_until_it_has_left()
    assert error_of(client.call, "MemberRemove", ID=first.status().id) == (
        9, "etcdserver: re-configuration failed due to not enough started members")


def test_a_node_outside_a_cluster_has_no_member_list_and_no_snapshot(make_node, connect, directory):
    node = make_node()
    node.start()
    outside = "This node has not formed or joined a cluster yet."
    assert error_of(connect(node).call, "MemberList") == (14, outside)
    assert outside in etcdctl(node, "snapshot", "save", directory / "snapshot", succeeds=False)


def test_unstarted_voters_do_not_cost_the_quorum(make_cluster, connect):
    cluster = make_cluster(1, PATIENT)
    node, newcomer = cluster.leader(), cluster.make_node()
    client = connect(node)
    urls = [*(unused_url() for _ in range(30)), url_of(newcomer)]
    added = [client.call("MemberAdd", peerURLs=[url]).member for url in urls]
    assert not any(member.isLearner or member.name or member.clientURLs for member in added)
    assert error_of(client.call, "MemberAdd", peerURLs=[unused_url()]) == (
        9, "A cluster can have at most 32 members.")
    node.kill()
    node.start()
    client = connect(node)
    client.call("Put", key=b"k")

    newcomer.start()
    raftkvctl(node, "member", "add", newcomer.name, newcomer.peer_address)
    assert listed(client)[added[-1].ID].name == newcomer.name

    name = f"unstarted-{added[0].ID:016x}"
    assert re.search(rf"{name} .* unstarted \(becomes voter\)", raftkvctl(node, "members"))
    raftkvctl(node, "demote-voter", name)
    assert listed(client)[added[0].ID].isLearner
    raftkvctl(node, "member", "remove", name)
    assert set(listed(client)) == {node.status().id, *(member.ID for member in added[1:])}


def test_each_mistake_has_etcds_error(cluster, connect, transport):
    node = cluster.followers()[0]
    client = connect(node, transport)
    url, other = unused_url(), unused_url()
    member_id = client.call("MemberAdd", peerURLs=[url]).member.ID
    assert listed(client)[member_id].peerURLs == [url]
    for taken in url, url_of(node):
        assert error_of(client.call, "MemberAdd", peerURLs=[taken], isLearner=True) == URL_EXISTS
    assert error_of(client.call, "MemberUpdate", ID=member_id, peerURLs=[url_of(node)]) == URL_EXISTS
    for voter in member_id, node.status().id:
        assert error_of(client.call, "MemberPromote", ID=voter) == NOT_LEARNER
    invalid = (3, "etcdserver: given member URLs are invalid")
    for method in "MemberAdd", "MemberUpdate":
        for urls in [], ["127.0.0.1:1"], ["http://127.0.0.1"], [other + "/path"], ["http://0.0.0.0:1"]:
            assert error_of(client.call, method, peerURLs=urls) == invalid
        assert "only one" in error_of(client.call, method, peerURLs=[other, url])[1]
        assert "start with http://" in error_of(client.call, method, peerURLs=["https://127.0.0.1:1"])[1]

    assert client.call("MemberUpdate", ID=member_id, peerURLs=[other]).members[3].peerURLs == [other]
    assert len(client.call("MemberRemove", ID=member_id).members) == len(listed(client)) == 3
    for method, fields in ("MemberRemove", {}), ("MemberPromote", {}), ("MemberUpdate", dict(peerURLs=[url])):
        assert error_of(client.call, method, ID=member_id, **fields) == NOT_FOUND


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        (dict(action=0), "unknown"),
        (dict(action=6), "unknown"),
        (dict(action=1, id=1, peer_address="127.0.0.1:1"), "leave id unset"),
        (dict(action=2), "not a valid peer address"),
        (dict(action=4, id=1, peer_address="127.0.0.1:1"), "leave peer_address unset"),
    ],
)
def test_the_native_request_is_validated(cluster, fields, words):
    with cluster.leader().client() as client, pytest.raises(Refused, match=words):
        client.call("change_member", **fields)


def test_a_member_moves_after_an_update_and_removes_itself(make_cluster, connect):
    cluster = make_cluster(2, PATIENT)
    client, mover = connect(cluster.leader(), Json), cluster.followers()[0]
    member_id, port = mover.status().id, free_port()
    url = f"http://127.0.0.1:{port}"
    client.call("MemberUpdate", ID=member_id, peerURLs=[url])
    assert listed(client)[member_id].peerURLs == [url]
    assert error_of(client.call, "MemberAdd", peerURLs=[url]) == URL_EXISTS
    cluster.assert_serves()

    mover.stop()
    mover.peer_port = port
    mover.write_configuration()
    mover.start()
    wait_until("it has moved", lambda: cluster.members().members[1].peer_address == mover.peer_address)
    assert not cluster.members().members[1].next_peer_address
    assert len(connect(mover).call("MemberRemove", ID=member_id).members) == 1
    mover.wait_until_it_has_left()


@pytest.mark.parametrize("leads", [True, False])
def test_a_running_member_moves_to_an_address_at_which_it_listens_for_good(make_cluster, connect, leads):
    cluster = make_cluster(2, PATIENT)
    mover = cluster.leader() if leads else cluster.followers()[0]
    member_id, alias = mover.status().id, f"localhost:{mover.peer_port}"

    def update(address):
        connect(cluster.leader()).call("MemberUpdate", ID=member_id, peerURLs=[f"http://{address}"])

    def is_at(address):
        [member] = (member for member in cluster.members().members if member.id == member_id)
        return member.peer_address == mover.status().peer_address == address and not member.next_peer_address

    update(alias)
    wait_until("it has moved", lambda: is_at(alias))
    cluster.assert_serves()
    mover.stop()
    mover.start()
    cluster.assert_serves()
    assert is_at(alias)

    update(f"127.0.0.1:{free_port()}")
    wait_until("it warns", lambda: f"stays at {alias} until it listens" in mover.said())
    cluster.assert_serves()
    first_port = mover.peer_port
    for mover.peer_port in free_port(), first_port:
        mover.stop()
        mover.write_configuration()
        mover.start()
        wait_until("a changed setting has moved it", lambda: is_at(mover.peer_address))


def test_a_removal_that_would_cost_the_quorum_is_refused(make_cluster, connect):
    cluster = make_cluster(3)
    client, (dead, alive) = connect(cluster.leader()), cluster.followers()
    dead.kill()
    wait_until_unlinked(cluster.leader(), dead)
    refusal = error_of(client.call, "MemberRemove", ID=alive.status().id)
    assert refusal == (14, "etcdserver: unhealthy cluster")
