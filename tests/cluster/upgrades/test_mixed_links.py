"""Links between this version and 0.9.0, which knows neither pings nor receipts, or 0.10.0."""

from lib.proxied import Proxied
from lib.releases import build_release
from lib.waiting import wait_until

WITHOUT_RECEIPTS = "21ec84d5"
WITHOUT_PROOFS = "c808d954"


def test_idle_links_stay_and_an_old_member_returns_behind_a_proxy(make_cluster):
    cluster = make_cluster(0)
    new = [cluster.make_node(), cluster.make_node()]
    cluster.program = build_release(WITHOUT_RECEIPTS) / "src/daemon/raftkvd"
    old = cluster.make_node()
    with Proxied(cluster) as proxied:
        before = {node: len(node.said()) for node in cluster.nodes}
        # Receipts are 2 s apart, so after four of them a link without receipts would count as dead.
        proxied.wait_for_receipts(new, 4)
        assert not any("link" in node.said()[start:] for node, start in before.items())
        proxied.cut_power(old)
        old.start()
        proxied.wait_until_it_works()


def test_a_member_that_knows_a_copy_goes_back_to_a_release_without_proofs(make_cluster):
    cluster = make_cluster(3)
    node = cluster.followers()[0]
    node.stop()
    runs = node.data / "runs"
    members = runs.read_text()
    runs.write_text(f"{members}copy={members.split('=')[0]} 1234abcd\n")
    node.program = build_release(WITHOUT_PROOFS) / "src/daemon/raftkvd"
    node.start()
    cluster.assert_serves()
    wait_until("it has kept the members' lines", lambda: runs.read_text() == members)
