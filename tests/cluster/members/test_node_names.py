"""Nodes whose names are host names."""

from lib.cluster import RAFTKVCTL, run
from lib.faults import ctl_patiently
from lib.waiting import PATIENT, wait_until

BUS_NAMES = {"db-1.example": "db-1.example", "2db.3rd": "-2db.-3rd"}


def test_host_names_work_in_a_cluster_and_on_the_bus(make_cluster):
    cluster = make_cluster(1, PATIENT)
    first, bus = cluster.nodes[0], cluster.bus
    for name, bus_name in BUS_NAMES.items():
        node = cluster.make_node(name)
        node.start()
        cluster.add(node)
        wait_until(f"{name} is on the bus", lambda: bus.call(bus_name, "Node.GetStatus"))
        result = run(RAFTKVCTL, f"--bus={bus.address}", f"--node={name}", "put", "key", name)
        assert result.returncode == 0, result.stderr
    path = "/org/raftkv1/member/_2db_3rd"
    shown = bus.busctl("get-property", "org.raftkv1.nodeA", path, "org.raftkv1.Member", "Name")
    assert shown.stdout == 's "2db.3rd"\n'
    assert ctl_patiently(first, "transfer-leadership", "2db.3rd").stdout.count("2db.3rd") == 1

    similar = cluster.make_node("db_1_example")
    refused = ctl_patiently(first, "add-voter", similar.name, similar.peer_address)
    assert "too similar to that of member db-1.example" in refused.stderr
