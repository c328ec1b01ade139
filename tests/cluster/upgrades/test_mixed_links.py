"""Links between this version and 0.9.0, which knows neither pings nor receipts."""

from lib.proxied import Proxied
from lib.releases import build_release

WITHOUT_RECEIPTS = "21ec84d5"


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
