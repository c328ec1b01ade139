"""Many agents, watches and roles on one node."""

import resource
import socket
from contextlib import ExitStack

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVCTL, free_port, run
from lib.waiting import LIMIT, PATIENT, SANITIZED

TOKEN = "raftkv-token-" + "5e" * 32


def log_in(node):
    client = node.client()
    client.call("authenticate", user="agent", password=TOKEN)
    return client


@pytest.fixture
def node(make_cluster):
    node = make_cluster(1, PATIENT).leader()
    with node.client() as client:
        client.call("set_user", user=dict(name="agent", roles=["all"]), password=TOKEN)
        client.call("set_role", role=dict(name="all", administer=True))
    return node


@pytest.mark.long
def test_ten_thousand_agents_of_one_user_have_ten_watches_each(node):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 11000:
        pytest.skip("needs 11,000 open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with ExitStack() as stack:
        agents = [stack.enter_context(log_in(node)) for _ in range(10000)]
        for agent in agents:
            for number in range(10):
                agent.send("watch", keys=[b"state/%d" % number])
        assert not any(agent.receive().HasField("error") for agent in agents for _ in range(10))
        stack.enter_context(log_in(node)).put(b"state/0", b"new")
        for agent in agents:
            while not (response := agent.receive()).watch.events:
                assert not response.HasField("error")
        assert SANITIZED or node.memory() < 400 << 20


@pytest.mark.long
def test_many_roles_can_be_created_and_listed(node):
    permissions = [dict(range=dict(prefix=b"%d/" % number), read=True, write=True) for number in range(64)]
    with log_in(node) as client:
        for number in range(1100):
            client.call("set_role", role=dict(name=f"r{number}", permissions=permissions * (number >= 700)))
    ctl = [RAFTKVCTL, f"--endpoints={node.client_address}", "--user=agent", "--password-file=-"]
    assert "r1099" in run(*ctl, "role", "list", input=TOKEN, check=True).stdout


def test_one_port_may_use_most_of_the_descriptors(make_node):
    port = free_port()
    node = make_node(bootstrap=True, settings=[f"ListenEtcd=127.0.0.1:{port}"])
    node.start(wrapper=["prlimit", "--nofile=592"])  # 80 are left for clients
    with ExitStack() as stack:
        for _ in range(70):
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), LIMIT))
            connection.sendall(b"GET /version HTTP/1.1\r\nHost: node\r\n\r\n")
            assert connection.recv(4096).startswith(b"HTTP/1.1 200")
        for _ in range(10):
            stack.enter_context(node.client()).status()
        with pytest.raises(Refused, match="BUSY"), node.client() as client:
            client.status()
