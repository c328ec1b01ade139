"""All members get new addresses at once, and clones of a whole cluster."""

import shutil

from lib.backup_file import crc32c
from lib.cluster import Node, free_port
from lib.waiting import wait_until

QUICK = ["[Raft]", "ElectionTimeoutSec=200ms", "HeartbeatSec=40ms"]
EXIT_STATUS_WRONG_DIRECTORY = 4


def tell_addresses(nodes):
    for node in nodes:
        node.bootstrap = False
        node.settings = ["Join=" + " ".join(other.peer_address for other in nodes), *QUICK]
        node.write_configuration()


def clone(node, directory):
    directory.mkdir(exist_ok=True)
    copy = Node(directory, node.name)
    shutil.copytree(node.data, copy.data, ignore=shutil.ignore_patterns("ballast"))
    return copy


def has_addresses(node, nodes):
    with node.client() as client:
        listed = {(m.peer_address, m.client_address) for m in client.members(stale=True).members}
    return all((other.peer_address, other.client_address) in listed for other in nodes)


def stopped_cluster(make_cluster):
    cluster = make_cluster(3, QUICK)
    cluster.put(cluster.leader(), b"key", b"value")
    cluster.wait_until_all_are_equal()
    cluster.kill_all_at_once()
    return cluster


def write_redirections(node, redirections):
    """Writes the node's file "addresses". Each redirection is a member's id, its configured address, and the
    address in use or "-"."""
    lines = "".join("%016x=%s %s\n" % redirection for redirection in redirections).encode()
    (node.data / "addresses").write_bytes(lines + b"checksum=%08x\n" % crc32c(lines))


def test_the_cluster_returns_at_new_addresses(make_cluster):
    cluster = stopped_cluster(make_cluster)
    for node in cluster.nodes:
        node.client_port, node.peer_port = free_port(), free_port()
    tell_addresses(cluster.nodes)
    cluster.start_all()
    wait_until("the addresses are updated", lambda: has_addresses(cluster.nodes[0], cluster.nodes))
    assert b"key" in cluster.nodes[0].contents()
    cluster.put(cluster.nodes[1], b"key", b"moved")


def test_members_that_have_abandoned_each_other_in_error_are_linked_again(make_cluster):
    """Writes the files that releases up to 0.9.0 wrote if the members' names did not resolve at start."""
    cluster = make_cluster(3, QUICK)
    ids = {node: node.status().id for node in cluster.nodes}
    cluster.kill_all_at_once()
    first, *others = cluster.nodes
    for node, other in others, others[::-1]:
        write_redirections(node, [(ids[other], other.peer_address, "-")])
        node.settings = [f"Join={first.peer_address}", *QUICK]
        node.write_configuration()
        node.start()
    cluster.assert_serves()
    assert all("Found member" in node.said() for node in others)


def test_a_member_at_the_former_address_of_another_stays_redirected(make_cluster):
    """A node reviews its redirections when it starts. No leader is elected, so the configuration keeps the
    former addresses."""
    cluster = make_cluster(4, QUICK)
    ids = {node: node.status().id for node in cluster.nodes}
    cluster.wait_until_all_are_equal()
    cluster.kill_all_at_once()
    asking, gone, moved, abandoned = cluster.nodes
    former = moved.peer_address
    moved.peer_port = gone.peer_port
    write_redirections(
        asking,
        [
            (ids[gone], gone.peer_address, "-"),
            (ids[moved], former, moved.peer_address),
            (ids[abandoned], abandoned.peer_address, "-"),
        ],
    )
    for node in moved, asking, abandoned:
        node.bootstrap = False
        node.settings = [f"Join={asking.peer_address}", "[Raft]", "ElectionTimeoutSec=1min"]
        node.write_configuration()
        node.launch()
        node.wait_until_it_answers()
    wait_until("the last member is found", lambda: f"Found member {abandoned.name}" in asking.said())
    assert f"Found member {moved.name} at {former}" not in asking.said()


def test_clones_stop_beside_their_originals_or_else_never_link_to_them(make_cluster):
    cluster = stopped_cluster(make_cluster)
    beside = [clone(node, cluster.directory / "beside") for node in cluster.nodes]
    apart = [clone(node, cluster.directory / "apart") for node in cluster.nodes[:2]]
    cluster.outsiders += beside + apart
    tell_addresses(beside)
    tell_addresses(apart)

    # Two clones that find no original consider themselves the cluster.
    for node in apart:
        node.launch()
    for node in apart:
        node.wait_until_it_answers()
        wait_until("the clones have moved", lambda node=node: has_addresses(node, apart))
        assert f"no longer looks for nodeC at {cluster.nodes[2].peer_address}" in node.said()
        node.kill()
        node.start()

    # The third original must not mistake the clones for members that have moved.
    third = cluster.nodes[2]
    before = len(third.said())
    third.start()
    with apart[0].client() as client:
        wait_until("the clones serve again", lambda: client.put(b"key", b"clone"))
        # A follower relays a write before it has applied its log, which has the list of members.
        wait_until("the clone knows all members again", lambda: len(client.status(cluster=True).members) == 3)
        assert [m.answers for m in client.status(cluster=True).members].count(True) == 2
    assert third.status().leader == "" and apart[0].peer_address not in third.said()[before:]

    for node in cluster.nodes[:2]:
        node.start()
    for node in beside:
        node.launch()
    assert [node.wait_for_exit() for node in beside] == [EXIT_STATUS_WRONG_DIRECTORY] * 3
    cluster.outsiders = apart
    cluster.wait_until_all_are_equal()
    assert has_addresses(third, cluster.nodes) and third.contents()[b"key"][0] == b"value"
