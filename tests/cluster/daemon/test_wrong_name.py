"""A start under a wrong name creates no second node."""

import pytest

from lib.cluster import RAFTKVD, run
from lib.machines import Machine, write

OTHER_PORTS = ["[Node]", "ListenClients=127.0.0.1:4721", "ListenPeers=127.0.0.1:4722"]
EX_CONFIG = 78


@pytest.fixture
def machine(directory):
    made = Machine(directory)
    yield made
    made.close()


def configured(machine):
    write(machine.etc / "real.conf", "[Node]", "ListenClients=127.0.0.2:4711")


def member_elsewhere(machine):
    write(machine.etc / "real.conf", *OTHER_PORTS, "Bootstrap=yes", f"DataDirectory={machine.directory}/data")
    machine.launch("real")
    machine.ok("put", "key", "value")


def waiting_without_file(machine):
    machine.launch("real")


def stopped_member_without_file(machine):
    machine.launch("real")
    machine.bus.call("real", "Cluster.CreateCluster", "a{sv}", "0")
    machine.stop("real")


@pytest.mark.parametrize(
    "prepare", [configured, member_elsewhere, waiting_without_file, stopped_member_without_file]
)
def test_a_new_node_without_a_file_is_refused_beside_another(machine, prepare):
    prepare(machine)
    write(machine.etc / "pasted.conf.d/history.conf", "[Raft]", "HistorySec=1d")
    for name in "typo", "pasted":
        result = run(*machine.enter, RAFTKVD, name, variables=machine.variables)
        assert result.returncode == EX_CONFIG and f"the node real, but none named {name}" in result.stderr
        assert not (machine.data / name).exists()


def test_the_first_node_needs_no_file_whatever_is_started_before_or_after_it(machine):
    write(machine.etc / "second.conf", *OTHER_PORTS)
    machine.launch("second")
    stopped_member_without_file(machine)
    machine.bus.call("second", "Cluster.CreateCluster", "a{sv}", "0")
    machine.launch("real")


def test_a_node_in_no_cluster_misleads_raftkvctl_only_while_it_runs(machine):
    machine.launch("typo")
    write(machine.etc / "real.conf", *OTHER_PORTS, "Bootstrap=yes")
    machine.launch("real")
    assert machine.ok("status", XDG_STATE_HOME="")["node"] == "typo"
    machine.stop("typo")
    assert machine.ok("status", XDG_STATE_HOME="")["node"] == "real"
