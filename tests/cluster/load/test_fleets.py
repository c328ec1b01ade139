"""Many agents, watches and roles on one node, and many clients that reconnect at once."""

import json
import resource
import socket
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from lib.client import Refused
from lib.cluster import BUILD, RAFTKVCTL, environment, free_port, run
from lib.tokens import fast_password
from lib.waiting import LIMIT, PATIENT, SANITIZED, wait_until

TOKEN = fast_password()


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


def test_a_fleet_comes_back_after_restarts(directory):
    """Checks only the benchmark's goals that do not depend on the load of the machine."""
    record = directory / "rows"
    record.touch()
    result = run(
        Path(__file__).parents[3] / "bench/fleet", f"--build={BUILD}", f"--directory={directory}",
        "--clients=50", "--locks=5", "--ttl=60", "--slow-handshakes=100", "--same-order", "--pause=0",
        f"--limit={LIMIT}", f"--record={record}",
        timeout=10 * LIMIT, variables={"PYTHONDONTWRITEBYTECODE": "1"},
    )  # fmt: skip
    print(result.stdout, result.stderr)
    rows = [json.loads(line)["figures"] for line in record.read_text().splitlines()]
    assert len(rows) == 4
    total = {name: sum(row[name] for row in rows) for name in rows[0]}
    assert total["not back"] == total["events lost"] == total["locks lost"] == 0
    assert 50 <= total["handshakes"] <= 3 * 50 * len(rows)


def test_the_clients_of_a_stopped_node_spread_over_the_members(make_cluster):
    cluster = make_cluster(3, PATIENT)
    *others, given = cluster.nodes
    command = [BUILD / "bench/fleet-clients", "80", "0", "0", given.client_address]

    def all_have(counter):
        print(file=fleet.stdin, flush=True)
        return set(fleet.stdout.readline().split()[::4]) == {counter}

    def connections(node):
        return Path("/proc/net/tcp").read_text().count(f":{node.client_port:04X} 01 ")

    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env=environment(), **pipes) as fleet:
        wait_until("all watches have started", lambda: all_have("0"))
        given.stop()
        cluster.put(others[0], b"counter", b"x")
        wait_until("all watches have resumed", lambda: all_have("1"))
        assert min(map(connections, others)) >= 5


@pytest.mark.long
def test_ten_thousand_agents_of_one_user_have_ten_watches_each(node):
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most < 12000:
        pytest.skip("needs 12,000 open files")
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
    node.start(wrapper=["prlimit", "--nofile=592"])  # leaves 80 descriptors for clients
    with ExitStack() as stack:
        for _ in range(63):  # the etcd port may use 70 descriptors, of which 7 are reserved for other users
            connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), LIMIT))
            connection.sendall(b"POST /v3/lease/leases HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}")
            assert connection.recv(4096).startswith(b"HTTP/1.1 200")
        for _ in range(10):  # the client port may use the remaining 17, less the same reserve of 7
            stack.enter_context(node.client()).status()
        with pytest.raises(Refused, match="BUSY"), node.client() as client:
            client.status()
