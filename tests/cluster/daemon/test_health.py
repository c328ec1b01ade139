"""The verdict on the cluster's health in each interface, and the checks of the probes."""

import json
import threading

import pytest

from lib.cluster import RAFTKVCTL, Node
from lib.ctl import ctl
from lib.faults import needs_preload, start_on_hanging_disk
from lib.proxy import Proxy
from lib.scraping import fetch, listen, metrics_of, wait_until_ready
from lib.terminal import Terminal
from lib.waiting import LIMIT, PATIENT, wait_until


def verdicts(node):
    """The state and the tolerated failures according to status, D-Bus and the metrics."""
    found = [json.loads(ctl(node, "-o", "json", "status", bus=bus).stdout)["health"] for bus in (False, True)]
    metrics = metrics_of(node)
    states = [name.split('"')[1] for name, value in metrics.items() if name.startswith("health{") and value]
    return {
        *((health["state"], health["tolerated_failures"]) for health in found),
        tuple(node.bus.call(node.name, "Node.GetHealth")[:2]),
        (*states, metrics.get("tolerated_failures")),
    }


def wait_for_verdict(node, state, tolerated):
    wait_until(f"the cluster is {state}", lambda: verdicts(node) == {(state, tolerated)}, LIMIT + 10)


def health_of(node, *options):
    """The exit status of the command health, the state and the tolerated failures."""
    result = ctl(node, "-o", "json", "health", *options)
    health = json.loads(result.stdout)
    return result.returncode, health["state"], health.get("tolerated_failures")


def problems_of(node):
    return json.loads(ctl(node, "-o", "json", "status").stdout)["health"]["problems"]


def on_terminal(node, command):
    with Terminal(RAFTKVCTL, f"--endpoints={node.client_address}", command) as terminal:
        return terminal.wait()


def test_all_interfaces_agree_as_members_fail(make_cluster):
    cluster = make_cluster(3, PATIENT)
    leader, (first, second) = cluster.leader(), cluster.followers()
    wait_for_verdict(first, "healthy", 1)
    assert "The cluster is healthy, and tolerates the failure of 1 voter." in on_terminal(first, "status")
    assert ctl(first, "health", "--strict").returncode == 0
    version = ctl(first, "--version").stdout.split()[1]
    assert on_terminal(first, "status").count(f" {version} ") == 3
    assert version not in ctl(first, "status").stdout

    second.stop()
    wait_for_verdict(first, "degraded", 0)
    assert f"{second.name} does not answer" in on_terminal(first, "health")
    plain = ctl(leader, "health")
    assert (plain.returncode, plain.stdout) == (0, f"healthy: a majority follows {leader.name}\n")
    assert len(ctl(leader, "status").stdout.splitlines()) == 4

    first.stop()
    wait_for_verdict(leader, "unavailable", 0)
    assert health_of(leader, "--timeout=0.5") in [(15, "unavailable", 0), (17, "unavailable", 0)]
    assert health_of(first, "--timeout=0.5") == (1, "unavailable", 0)


def test_no_failure_is_tolerated_while_the_followers_cannot_reach_each_other(make_cluster):
    cluster = make_cluster(2, PATIENT)
    leader, (follower,) = cluster.leader(), cluster.followers()
    passes = {node.name: threading.Event() for node in cluster.nodes}
    passes[leader.name].set()
    with Proxy(diallers=passes) as proxy:
        settings = (f"AdvertisePeers={proxy.address}", *PATIENT)
        far = Node(cluster.directory, "far", cluster.bus, settings=settings)
        cluster.outsiders.append(far)
        proxy.target = far.peer_port
        far.start()
        assert ctl(leader, f"--timeout={LIMIT}", "add-voter", far.name, proxy.address).returncode == 0
        expected = [f"{follower.name} cannot reach far"]
        wait_until("only that link is missing", lambda: problems_of(leader) == expected)
        assert health_of(leader, "--strict") == (22, "degraded", 0)
        passes[follower.name].set()
        wait_for_verdict(leader, "healthy", 1)
        far.stop()


@pytest.mark.parametrize("voters", [1, 2])
def test_it_is_not_safe_to_stop_one_of_fewer_than_three_voters(make_cluster, voters):
    leader = make_cluster(voters, PATIENT).leader()
    wait_until("it is ready", lambda: "degraded" not in ctl(leader, "health", "--strict").stderr)
    strict = ctl(leader, "health", "--strict")
    assert strict.returncode == 22 and "tolerates no failure" in strict.stderr
    assert ctl(leader, "health").returncode == 0
    wait_for_verdict(leader, "healthy", 0)


@needs_preload
def test_a_cluster_is_unavailable_while_its_leader_completes_no_write(make_cluster):
    cluster = make_cluster(2, PATIENT)
    leader, [follower] = cluster.leader(), cluster.followers()
    follower.stop()
    switch = start_on_hanging_disk(follower)
    cluster.put(leader, b"key", b"value")
    switch.touch()
    try:
        with leader.client() as client:
            client.send("put", timeout_ms=LIMIT * 2000, key=b"key", value=b"waits")
            wait_for_verdict(leader, "unavailable", 0)
            assert metrics_of(leader)["ready"] == 0
    finally:
        switch.unlink()
    wait_until("it serves", lambda: metrics_of(leader)['health{state="unavailable"}'] == 0)


@pytest.mark.parametrize("key", ["ListenMetrics", "ListenEtcd"])
def test_the_probes_have_the_checks_of_etcd(make_cluster, key):
    cluster = make_cluster(1)
    node = cluster.make_node()
    port = listen(node, key)
    node.start()
    cluster.change("add_nonvoter", name=node.name, peer_address=node.peer_address)
    wait_until_ready(port)
    passed = "[+]data_corruption ok\n[+]linearizable_read ok\n[+]serializable_read ok\n"
    assert fetch(port, "/readyz?verbose") == (200, passed + "ok\n")
    assert fetch(port, "/readyz/non_learner") == (503, "[-]non_learner failed: the node is not a voter\n")
    assert fetch(port, "/livez/serializable_read?verbose") == (200, "[+]serializable_read ok\nok\n")
    assert fetch(port, "/livez/linearizable_read")[0] == fetch(port, "/readyz/other")[0] == 404

    cluster.nodes[0].stop()
    wait_until("it has no leader", lambda: fetch(port, "/readyz") == (503, "there is no leader\n"))
    failed = "[-]linearizable_read failed: there is no leader\n"
    assert fetch(port, "/readyz/linearizable_read?exclude=linearizable_read") == (503, failed)
    assert fetch(port, "/readyz?verbose&exclude=data_corruption&exclude=serializable_read") == (503, failed)
    assert fetch(port, "/readyz?exclude=linearizable_read") == (200, "ok\n")
    assert fetch(port, "/readyz/serializable_read") == fetch(port, "/livez") == (200, "ok\n")


@pytest.mark.parametrize("prefix", ["db", "a-machine-with-a-name-that-is-too-long-for-a-table-"])
def test_on_a_terminal_status_begins_with_the_verdict_is_sorted_and_fits(make_cluster, prefix):
    cluster = make_cluster(1)
    leader = cluster.leader()
    for number in 10, 9:
        node = cluster.make_node(f"{prefix}{number}")
        node.start()
        assert max(map(len, on_terminal(node, "status").splitlines())) <= 80
        cluster.change("add_nonvoter", through=leader, name=node.name, peer_address=node.peer_address)
    node.stop()
    lines = on_terminal(leader, "status").splitlines()
    assert lines[0].startswith("The cluster is degraded") and max(map(len, lines)) <= 80
    names = [line.split()[0].rstrip(":") for line in lines if line.startswith((prefix, leader.name))]
    assert names == [f"{prefix}9", f"{prefix}10", leader.name]
    assert ctl(leader, "status").stdout.startswith("NAME ")
