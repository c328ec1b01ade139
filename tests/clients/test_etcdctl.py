"""etcdctl's commands for keys, watches, leases, locks and elections. tests/etcd has those for users and
maintenance."""

import json

import pytest

from lib.waiting import LIMIT, PATIENT, wait_until
from programs import kill_leader


class Etcdctl:
    """Each command gets the endpoints of all nodes, whether they run or not."""

    def __init__(self, programs, cluster):
        self.programs, self.cluster = programs, cluster
        endpoints = ",".join(node.etcd_address for node in cluster.nodes)
        limits = [f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s"]
        self.command = ["etcdctl", f"--endpoints={endpoints}", *limits]

    def __call__(self, line, **options):
        return " ".join(self.programs.run(*self.command, *line.split(), **options).split())

    def json(self, line):
        return json.loads(self(f"--write-out=json {line}"))

    def start(self, line):
        return self.programs.start("etcdctl", *self.command, *line.split())

    def wait_for_queue(self, prefix, count):
        wait_until(f"{count} are queued", lambda: self.json(f"get --prefix {prefix}").get("count") == count)


@pytest.fixture
def etcdctl(programs, make_cluster):
    return Etcdctl(programs, make_cluster(3, PATIENT))


def test_keys_watches_leases_locks_and_elections_survive_the_leader(etcdctl):
    first = etcdctl.json("put fruit/pear green")["header"]["revision"]
    watch = etcdctl.start(f"watch --prefix fruit/ --rev={first}")
    lease = etcdctl("lease grant 3600").split()[1]
    assert etcdctl(f"put fruit/fig ripe --lease={lease}") == "OK"
    assert etcdctl("put fruit/pear yellow --prev-kv") == "OK fruit/pear green"
    watch.wait_for_output("yellow")
    holders = [etcdctl.start("lock door --ttl=3600"), etcdctl.start("elect chair ann")]
    holders[0].wait_for_output("door/")
    holders[1].wait_for_output("ann")
    waiter = etcdctl.start("lock door --ttl=3600")
    etcdctl.wait_for_queue("door/", 2)

    kill_leader(etcdctl.cluster)
    etcdctl.cluster.leader()

    assert etcdctl("get --prefix fruit/") == "fruit/fig ripe fruit/pear yellow"
    assert etcdctl("get --prefix fruit/ --sort-by=CREATE --limit=1 --keys-only") == "fruit/pear"
    assert etcdctl(f"get --prefix fruit/ --rev={first}") == "fruit/pear green"
    swap = 'value("fruit/pear") = "yellow"\n\nput fruit/pear brown\n\nget fruit/pear\n\n'
    assert etcdctl("txn", stdin=swap) == "SUCCESS OK"
    assert etcdctl("txn", stdin=swap) == "FAILURE fruit/pear brown"
    assert "TTL(3600)" in etcdctl(f"lease keep-alive --once {lease}")
    assert "[fruit/fig]" in etcdctl(f"lease timetolive --keys {lease}")
    etcdctl(f"lease revoke {lease}")
    assert "requested lease not found" in etcdctl(f"put k v --lease={lease}", succeeds=False)
    assert etcdctl("del --prefix fruit/") == "1"
    watch.wait_for_output("DELETE\nfruit/pear")
    puts = "PUT fruit/pear green PUT fruit/fig ripe PUT fruit/pear yellow PUT fruit/pear brown"
    assert watch.output().split() == f"{puts} DELETE fruit/fig DELETE fruit/pear".split()

    candidate = etcdctl.start("elect chair bob")
    etcdctl.wait_for_queue("chair/", 2)
    observer = etcdctl.start("elect --listen chair")
    observer.wait_for_output("ann")
    assert "door/" not in waiter.output() and "chair/" not in candidate.output()
    for holder in holders:
        holder.process.terminate()
    waiter.wait_for_output("door/")
    candidate.wait_for_output("bob")
    observer.wait_for_output("bob")

    etcdctl(f"compaction {etcdctl.json('put k v')['header']['revision']}")
    assert "has been compacted" in etcdctl(f"get k --rev={first}", succeeds=False)
    assert "has been compacted" in etcdctl(f"watch k --rev={first}", succeeds=False)
    assert len(etcdctl.json("member list")["members"]) == 3
