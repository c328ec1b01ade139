"""Requests, probes, the status and the unit's text agree on a node's condition."""

import json
from signal import SIGCONT, SIGSTOP

import pytest

from lib.client import Refused
from lib.ctl import ctl
from lib.scraping import fetch, listen, metrics_of, wait_until_ready
from lib.supervisor import Supervisor
from lib.waiting import PATIENT, wait_until


def test_a_removed_node_says_so_everywhere_and_gives_no_verdict(make_cluster, directory):
    cluster = make_cluster(3, PATIENT)
    leader, (removed, _) = cluster.leader(), cluster.followers()
    cluster.put(leader, b"key", b"value")
    cluster.change("remove_server", through=leader, name=removed.name)
    removed.wait_until_it_has_left()
    port, supervisor = listen(removed), Supervisor(directory)
    removed.start(NOTIFY_SOCKET=str(supervisor.path))

    for page in "/readyz", "/readyz/serializable_read", "/readyz/non_learner":
        status, text = fetch(port, page)
        assert status == 503 and "the node was removed from its cluster" in text
    assert fetch(port, "/livez")[0] == 200
    wait_until("the unit says so", lambda: supervisor.last_status() == "STATUS=removed from its cluster")
    for request, fields in ("get", {"key": b"key", "stale": True}), ("watch", {"keys": [b"key"]}):
        with removed.client() as client, pytest.raises(Refused, match="is not a member"):
            client.call(request, **fields)
    for bus in False, True:
        status = json.loads(ctl(removed, "-o", "json", "status", bus=bus).stdout)
        assert [(member["name"], member["role"]) for member in status["members"]] == [(removed.name, "none")]
        assert status["health"]["state"] == "unknown" and "is removed" in status["health"]["problems"][0]
    assert "is unknown" in ctl(removed, "status").stderr

    def state():
        return json.loads(ctl(removed, "-o", "json", "--timeout=0.5", "health").stdout)["state"]

    wait_until("health gives no verdict either", lambda: state() == "unknown")
    assert not [name for name in metrics_of(removed) if name.startswith("health")]

    cluster.change("add_voter", through=leader, name=removed.name, peer_address=removed.peer_address)
    wait_until_ready(port)
    wait_until("it is a member again", lambda: "follower of" in supervisor.last_status())


def test_an_empty_node_gives_no_verdict(make_node):
    node = make_node()
    node.start()
    assert json.loads(ctl(node, "-o", "json", "status").stdout)["health"]["state"] == "unknown"
    wait_until("health agrees", lambda: '"state": "unknown"' in ctl(node, "-o", "json", "health").stdout)
    assert ctl(node, "health").returncode == 15


def test_late_answers_are_no_outage(make_cluster):
    cluster = make_cluster(3, ["[Raft]", "ElectionTimeoutSec=30"])
    leader, (asked, other) = cluster.leader(), cluster.followers()
    wait_until("all answer", lambda: ctl(asked, "health", "--strict").returncode == 0)
    for late in [leader], [leader, other]:
        for node in late:
            node.send_signal(SIGSTOP)
        try:
            with asked.client() as client:
                health = client.call("status", cluster=True, timeout_ms=200).health
            verdict = json.loads(ctl(asked, "-o", "json", "--timeout=0.5", "health").stdout)
        finally:
            for node in late:
                node.send_signal(SIGCONT)
        assert "too few answers" in health.problems[0] and verdict["state"] == "unknown"
