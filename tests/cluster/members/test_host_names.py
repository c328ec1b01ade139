"""Host names, on a machine whose network, /etc/hosts and name servers are the test's own."""

import os
import re
import subprocess
import sys

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.processes import start_child
from lib.waiting import wait_until

pytestmark = pytest.mark.skipif(os.getuid() != 0, reason="needs root for a network namespace")

QUICK = ["[Raft]", "ElectionTimeoutSec=200ms", "HeartbeatSec=40ms"]

# /etc/hosts as Debian's installer writes it.
HOSTS = """127.0.0.1 localhost
127.0.1.1 here.example here
::1 localhost ip6-localhost ip6-loopback
"""

# The only address besides loopback is IPv6, and the name server never responds.
MACHINE = r"""
import fcntl, os, socket, struct, subprocess, sys
directory = sys.argv[1]
for name in filter(lambda name: os.path.exists(f"/etc/{name}"), ("hosts", "host.conf", "resolv.conf")):
    subprocess.run(["mount", "--bind", f"{directory}/{name}", f"/etc/{name}"], check=True)
SIOCSIFFLAGS, SIOCSIFADDR, IFF_UP = 0x8914, 0x8916, 1
with socket.socket() as any_socket, socket.socket(socket.AF_INET6) as ipv6:
    fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", IFF_UP))
    address = socket.inet_pton(socket.AF_INET6, "2001:db8::1")
    fcntl.ioctl(ipv6, SIOCSIFADDR, struct.pack("16sIi", address, 128, socket.if_nametoindex("lo")))
name_server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
name_server.bind(("127.0.0.9", 53))
print("ready", flush=True)
sys.stdin.read()
"""


class Machine:
    def __init__(self, directory):
        self.hosts = directory / "hosts"
        self.hosts.write_text(HOSTS)
        (directory / "host.conf").write_text("multi on\n")
        # The resolver's timeout is longer than any test waits.
        servers = "nameserver 127.0.0.9\n" * 3
        (directory / "resolv.conf").write_text(f"{servers}options timeout:30 attempts:5\n")
        self.process = start_child(
            ["unshare", "--mount", "--net", sys.executable, "-c", MACHINE, str(directory)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        if self.process.stdout.readline() != b"ready\n":
            pytest.skip("needs a network namespace with IPv6")
        self.enter = ["nsenter", f"--target={self.process.pid}", "--mount", "--net"]

    def start(self, node, *settings):
        node.settings = settings
        node.write_configuration()
        node.launch(self.enter)
        wait_until("the node is ready", lambda: " is ready: " in node.said() or not node.is_running())
        assert node.is_running(), node.said()

    def asks(self, endpoint, *words):
        command = [RAFTKVCTL, f"--endpoints={endpoint}", "--timeout=60", *(words or ["status"])]
        return run(*self.enter, *command).returncode == 0

    def count_voters(self, endpoint):
        listed = run(*self.enter, RAFTKVCTL, f"--endpoints={endpoint}", "member", "list")
        return listed.stdout.split().count("voter")

    def wait_for_hellos(self, endpoint, count):
        """Waits until the node at `endpoint` has sent at least `count` more hellos. The node must have no
        links."""
        totals = set()

        def has_sent_them():
            metrics = run(*self.enter, RAFTKVCTL, f"--endpoints={endpoint}", "metrics").stdout
            totals.update(re.findall(r"^raftkv_peer_sent_bytes_total (\d+)", metrics, re.MULTILINE))
            return len(totals) > count

        wait_until("it has sent the hellos", has_sent_them, interval=0.25)

    def add_names(self, *lines):
        self.hosts.write_text(HOSTS + "".join(f"{line}\n" for line in lines))


@pytest.fixture
def machine(directory):
    machine = Machine(directory)
    yield machine
    machine.process.communicate()


def test_what_listens_on_localhost_is_found_at_both_of_its_addresses(machine, make_node):
    node = make_node(bootstrap=True)
    machine.start(node, "ListenClients=localhost:4711", "ListenPeers=localhost:4712")
    assert all(machine.asks(f"{host}:4711") for host in ("127.0.0.1", "[::1]", "localhost"))
    assert "other machines cannot reach" not in node.said()
    node.stop()


def test_a_name_of_loopback_is_reached_where_all_other_addresses_are_ipv6(machine, make_node):
    node = make_node(bootstrap=True)
    machine.start(node, "ListenClients=127.0.1.1:4711")
    assert machine.asks("here:4711")
    node.stop()


def test_a_node_says_that_its_own_name_is_reached_by_this_machine_only(machine, make_node):
    node = make_node(bootstrap=True)
    machine.start(node, "ListenPeers=here:4712")
    assert "ListenPeers=here:4712 is a loopback address, which other machines cannot reach" in node.said()
    node.stop()


def test_a_node_stops_while_no_name_server_answers(machine, make_node):
    node = make_node()
    machine.start(node, "Join=db1.example:4712 db2.example:4712")
    node.stop()


def listening_at(host):
    return f"ListenClients={host}:4711", f"ListenPeers={host}:4712", "AllowJoin=voter"


def test_nodes_join_through_one_name_for_all_machines(machine, make_node):
    """Each joining node first reaches itself or the other empty node under that name."""
    hosts = "127.0.0.1", "127.0.0.2", "127.0.0.13"
    machine.add_names(*(f"{host} all.example" for host in hosts))
    joiners = [make_node(name) for name in ("nodeB", "nodeC")]
    for node, host in zip(joiners, hosts):
        machine.start(node, *listening_at(host), "Join=all.example:4712")
    machine.start(make_node(bootstrap=True), *listening_at(hosts[-1]))
    for node in joiners:
        wait_until(f"{node.name} joins", lambda node=node: "is joining cluster" in node.said())


def test_members_that_start_without_their_names_give_nobody_up(machine, make_node):
    nodes = {f"127.0.0.1{n}": make_node(f"db{n}", bootstrap=n == 1) for n in (1, 2, 3)}
    first, second, third = nodes
    names = [f"{host} {node.name}.example" for host, node in nodes.items()]

    def start_all():
        for host, node in nodes.items():
            join = [] if node.bootstrap else [f"Join={first}:4712"]
            advertise = f"AdvertisePeers={node.name}.example:4712"
            machine.start(node, *listening_at(host), advertise, *join, *QUICK)

    machine.add_names(*names)
    start_all()
    wait_until("all are voters", lambda: machine.count_voters(f"{first}:4711") == 3)
    wait_until("all know that", lambda: all(machine.asks(f"{host}:4711", "put", "k", "v") for host in nodes))
    for node in nodes.values():
        node.kill()
    machine.add_names()
    start_all()
    # A node that searches for moved members contacts the address in Join= again only after it has processed
    # the previous answer.
    for host in (second, third):
        machine.wait_for_hellos(f"{host}:4711", 3)
    machine.add_names(*names)
    assert not any("no longer looks for" in node.said() for node in nodes.values())
    nodes[first].kill()
    wait_until("the others take writes", lambda: machine.asks(f"{second}:4711,{third}:4711", "put", "k", "v"))


def test_the_timeout_of_backup_etcd_ends_a_lookup_that_hangs(machine, directory):
    words = ["--timeout=1", "backup-etcd", "http://unanswered.example:2379", directory / "backup"]
    result = run(*machine.enter, RAFTKVCTL, *words)
    assert result.returncode != 0 and "the lookup of its name timed out" in result.stderr


def test_a_short_timeout_names_the_lookup_that_hangs(machine):
    result = run(*machine.enter, RAFTKVCTL, "--endpoints=unanswered.example:4711", "--timeout=1", "get", "k")
    assert result.returncode != 0 and "Name resolution timed out" in result.stderr
