"""More connections than the limit of open files allows, on every port."""

import re
import resource
import socket
from contextlib import ExitStack

import pytest

from lib.cluster import free_port
from lib.waiting import LIMIT, wait_until

# For each limit of open files, the number of descriptors that connections must leave free. The node needs
# them for more files of the state, and for links to more members.
FOR_THE_NODE = {1024: 300, 512: 300, 256: 200, 64: 16}
FLOOD = 700


def queued_at(port):
    """How many connections the listener has not accepted yet."""
    with open("/proc/net/tcp") as table:
        rows = (line.split() for line in table)
        listener = next(row for row in rows if row[1].endswith(f":{port:04X}") and row[3] == "0A")
    return int(listener[4].split(":")[1], 16)


@pytest.mark.parametrize("open_files", FOR_THE_NODE)
def test_connections_on_all_ports_leave_descriptors_to_the_store_and_the_peers(make_node, open_files):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 5 * FLOOD:
        pytest.skip("needs a higher limit of open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    etcd, metrics = free_port(), free_port()
    settings = [f"ListenEtcd=127.0.0.1:{etcd}", f"ListenMetrics=127.0.0.1:{metrics}"]
    node = make_node(bootstrap=True, settings=settings)
    node.start(wrapper=["prlimit", f"--nofile={open_files}"])
    newcomer = make_node(name="nodeB")
    newcomer.start()
    ports = (node.client_port, etcd, metrics, node.peer_port)
    with node.client() as client, ExitStack() as flood:
        client.put(b"before", b"1")
        node.pause()  # so that all arrive before the first of them times out
        for port in ports * FLOOD:
            flood.enter_context(socket.create_connection(("127.0.0.1", port), LIMIT))
        node.resume()
        wait_until("all are accepted", lambda: not any(map(queued_at, ports)))
        used = {row.name: row.number for row in client.call("stats").statistics}["process.open_fds"]
        assert used <= open_files - FOR_THE_NODE[open_files]
        client.call("snapshot")
        client.call("add_voter", name=newcomer.name, peer_address=newcomer.peer_address)
        client.put(b"after", b"2")
    assert "Refusing new clients" in node.said() and "many open files" not in node.said()
    refusals = re.findall("Refusing new clients.*", node.said())
    assert max(line.count("limit of open files") for line in refusals) == 1, refusals
    assert "MaxConnections= is" not in node.said()
