"""What raftkvctl says about the locks of others: the overview of singletons, and the warning of revert."""

import json

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(1)


def queue(cluster, places):
    """Puts the keys of a queue, with each of their values in turn. Later places get lower lease IDs, so key
    order is not queue order."""
    with cluster.leader().client() as client:
        for number, (key, *values) in enumerate(places):
            lease = 9000 - number
            client.call("grant_lease", ttl_ms=3600000, lease=lease)
            for value in values:
                client.put(key.format(lease).encode(), value, lease=lease)


def test_the_overview_lists_singletons_and_no_other_locks(cluster):
    assert json.loads(over_tcp(cluster.leader())("--output=json", "singleton").stdout) == {"singletons": []}
    queue(cluster, [
        ("locks/web.service/{}", b"b 1 web.service starting", b"b 1 web.service"),
        ("locks/web.service/{}", b"c 1 web.service"),
        ("locks/web.service/{}", b"x 1 sleep"), ("locks/web.service/{}", b"a 1 web.service"),
        ("locks/job.timer/{}", b"", b"\x1b\xff 1 job.timer restarting"),
        ("locks/new.service/{}", b"a 1 new.service"),
        ("locks/held.service/{}", b""), ("locks/held.service/{}", b"a 1 held.service"),
        ("locks/other.service/{}", b"a 1 sleep"), ("locks/sleep/{}", b"a 1 sleep"), ("locks/{}", b""),
    ])  # fmt: skip
    with cluster.leader().client() as client:
        for number in range(3):  # more than one page
            client.put(b"locks/large/%d" % number, b"x" * 3_000_000)
    table = over_tcp(cluster.leader())("singleton").stdout
    assert [line.split() for line in table.splitlines()] == [
        ["UNIT", "STATE", "HOST", "STANDBY"],
        ["held.service", "blocked", "-", "a"],
        ["job.timer", "restarting", r"\x1b\xff", "-"],
        ["new.service", "starting", "a", "-"],
        ["web.service", "active", "b", "c", "a"],
    ]
    bus = [f"--bus={cluster.bus.address}", f"--node={cluster.leader().name}"]
    assert run(RAFTKVCTL, *bus, "singleton").stdout == table
    web = json.loads(over_tcp(cluster.leader())("--output=json", "singleton").stdout)["singletons"][-1]
    assert web.pop("token") > 0
    assert web == {"unit": "web.service", "state": "active", "host": "b", "standby": ["c", "a"]}
    for words in ["--guard"], ["--ttl=5"], ["--output=json", "web"]:
        result = run(RAFTKVCTL, "singleton", *words)
        assert result.returncode == 2 and words[0].split("=")[0] in result.stderr
    result = run(RAFTKVCTL, "singleton", "list")
    assert result.returncode == 2 and '"raftkvctl singleton" without an argument' in result.stderr


def test_revert_leaves_the_keys_of_locks_alone(cluster):
    point = over_tcp(cluster.leader()).json("put", "app/colour", "blue")["revision"]
    locks = ["elections/primary/{}", "locks/a/{}", "locks/a/{}", "locks/b/{}", "m[u]tex/{:x}", "own/name/{}"]
    queue(cluster, [(key, b"") for key in [*locks, "services/web"]])
    over_tcp(cluster.leader())("put", "locks/notes/text", "has no lease")
    result = over_tcp(cluster.leader())("revert", "--match=*", f"--to={point}", "--yes")
    assert "reverted 2 keys" in result.stdout and f"are left alone: {len(locks)}." in result.stderr
    left = over_tcp(cluster.leader())("list", "--keys-only").stdout.split()
    assert len(left) == 1 + len(locks) and "services/web" not in left
