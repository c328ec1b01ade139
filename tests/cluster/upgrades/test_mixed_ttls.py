"""Puts with a TTL in clusters that have members of 0.10.0, which do not know ttl_ms."""

from itertools import product

import pytest

from lib import python_package
from lib.client import Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.ctl import ctl, over_tcp
from lib.relay import LOSE_ANSWER, PASS, Relay
from lib.releases import LAST_0_1, build_release
from lib.waiting import LIMIT, PATIENT, wait_until

HOUR = 3600
COMPARE_FAILED = 14


@pytest.fixture
def released(monkeypatch):
    monkeypatch.setenv("RAFTKV_TLS", "no")
    return build_release("c808d954") / "src"


def restart_as(node, program):
    node.stop()
    node.program = program
    node.start()


def make_leader(cluster, node):
    cluster.wait_until_all_have_met()
    if cluster.leader() is not node:
        cluster.change("transfer_leadership", name=node.name)
    assert cluster.leader() is node


@pytest.fixture
def mixed(make_cluster, released):
    """The first two members run this version, and the third runs 0.10.0."""
    cluster = make_cluster(3, PATIENT)
    restart_as(cluster.nodes[2], released / "daemon/raftkvd")
    make_leader(cluster, cluster.nodes[0])
    return cluster


def lease_of(cluster, key):
    with cluster.leader().client() as client:
        [lease] = client.call("leases", lease=client.call("get", key=key.encode()).item.lease or 1).leases
    return lease


def leases_of(cluster):
    with cluster.leader().client() as client:
        return {lease.id for lease in client.call("leases").leases if lease.ttl_ms >= HOUR * 1000}


def python_client(address):
    return python_package.load().Client(address, config="none", timeout=LIMIT)


def put_through(node, interface, key, if_absent=False):
    """Returns whether the put has taken effect. The relay keeps the clients from finding other members."""
    raftkv, words = python_package.load(), ["put", key, "up", "--ttl=1h", *["--if-absent"] * if_absent]
    with Relay(node.client_port, PASS) as relay:
        if interface == "python":
            with python_client(relay.address) as store:
                try:
                    return bool(store.put(key, "up", ttl=HOUR, only_if=[raftkv.Missing(key)] * if_absent))
                except raftkv.CompareFailed:
                    return False
        if interface == "bus":
            result = ctl(node, *words, bus=True)
        else:
            result = run(RAFTKVCTL, f"--endpoints={relay.address}", *words)
    assert result.returncode in (0, COMPARE_FAILED), result.stderr
    return result.returncode == 0


@pytest.mark.parametrize("leader", [0, 2], ids=["new leader", "old leader"])
def test_each_client_gives_a_key_one_lease_through_each_member(mixed, leader):
    make_leader(mixed, mixed.nodes[leader])
    leases = set()
    for node, interface in product(mixed.nodes[1:], ["port", "bus", "python"]):
        key = f"{node.name}/{interface}"
        assert put_through(node, interface, key)
        first = lease_of(mixed, key)
        assert put_through(node, interface, key) and not put_through(node, interface, key, if_absent=True)
        assert put_through(node, interface, f"{key}/new", if_absent=True)
        again, other = lease_of(mixed, key), lease_of(mixed, f"{key}/new")
        assert again.id == first.id and again.ttl_ms == other.ttl_ms == HOUR * 1000
        leases |= {first.id, other.id}
    wait_until("no other leases are left", lambda: leases_of(mixed) == leases)
    over_tcp(mixed.nodes[0])("verify")


def test_a_follower_does_not_forward_the_field_to_an_old_leader(mixed):
    make_leader(mixed, mixed.nodes[2])
    with mixed.nodes[0].client() as client:
        with pytest.raises(Refused, match="UNSUPPORTED.*ttl_ms"):
            client.put(b"key", b"", ttl_ms=1000)
        with pytest.raises(Refused, match="UNSUPPORTED.*ttl_ms"):
            client.call("transaction", operations=[dict(put=dict(key=b"key", ttl_ms=1000))])
        assert not client.list(b"").items


def test_an_old_follower_passes_the_field_on_and_refuses_it_on_the_bus(mixed):
    old = mixed.nodes[2]
    with old.client() as client:
        client.put(b"key", b"", ttl_ms=HOUR * 1000)
    assert lease_of(mixed, "key").ttl_ms == HOUR * 1000
    call = "call", f"org.raftkv1.{old.name}", "/org/raftkv1", "org.raftkv1.KV", "PutWithOptions", "vva{sv}"
    refused = old.bus.busctl(*call, "s", "key", "s", "", "1", "ttl_ms", "t", "1000")
    assert 'does not accept "ttl_ms"' in refused.stderr


@pytest.mark.parametrize("first, second", [(0, 2), (2, 0)], ids=["to old", "to new"])
def test_a_put_takes_effect_once_if_the_leader_changes_before_its_retry(mixed, first, second):
    make_leader(mixed, mixed.nodes[first])
    fates = [PASS] * (first == 2) + [LOSE_ANSWER, PASS]  # an old leader makes the first attempt fail
    with Relay(mixed.nodes[1].client_port, *fates) as relay, python_client(relay.address) as store:
        relay.before_loss = lambda: make_leader(mixed, mixed.nodes[second])
        revision = store.put("key", "up", ttl=HOUR)
        item = store.get_item("key")
        assert mixed.leader() is mixed.nodes[second]
    assert (item.version, item.modify_revision) == (1, revision)
    assert lease_of(mixed, "key").ttl_ms == HOUR * 1000


def test_a_cluster_goes_back_after_such_puts(make_cluster, released, directory):
    cluster, old_ctl = make_cluster(3, PATIENT), released / "client/raftkvctl"
    cluster.wait_until_all_have_met()
    for program, ttl in product([RAFTKVCTL, old_ctl, RAFTKVCTL], ["1h", "2h"]):
        assert ctl(cluster.leader(), "put", "long", "up", f"--ttl={ttl}", program=program).returncode == 0
    over_tcp(cluster.leader())("put", "brief", "up", "--ttl=5")
    over_tcp(cluster.leader())("backup", directory / "backup")
    run(old_ctl, "check", directory / "backup", check=True)
    cluster.kill_all_at_once()
    for node in cluster.nodes:
        node.program = released / "daemon/raftkvd"
    cluster.start_all()
    assert lease_of(cluster, "long").ttl_ms == 2 * HOUR * 1000
    wait_until("the key has expired", lambda: not cluster.leader().contents(b"brief"))
    for program in old_ctl, RAFTKVCTL:
        assert ctl(cluster.leader(), "put", "long", "up", "--ttl=1h", program=program).returncode == 0
        assert lease_of(cluster, "long").ttl_ms == HOUR * 1000
    restart_as(cluster.nodes[0], RAFTKVD)
    cluster.wait_until_all_have_met()
    over_tcp(cluster.nodes[0])("verify")


def test_round_ids_stay_available_and_their_leases_need_no_keys(make_cluster, released):
    def grant_all():
        with cluster.leader().client() as client:
            for lease in ids:
                client.call("grant_lease", lease=lease, ttl_ms=HOUR * 1000)

    rounds = {2**bits for bits in range(32, 63)} | {digit * 10**15 for digit in range(1, 10)}
    ids = {number + offset for number in rounds for offset in (-1000, -1, 0)}
    cluster = make_cluster(0)
    cluster.program = released / "daemon/raftkvd"
    cluster.start(1)
    grant_all()
    restart_as(cluster.nodes[0], RAFTKVD)
    with cluster.leader().client() as client:
        client.put(b"key", b"", ttl_ms=HOUR * 1000)
        unused = lease_of(cluster, "key").id
        client.delete(b"key")
        wait_until("unused key leases have ended", lambda: unused not in leases_of(cluster))
        assert leases_of(cluster) == ids
        for lease in ids:
            client.call("revoke_lease", lease=lease)
    grant_all()


def test_python_puts_and_updates_on_a_node_that_chooses_all_ids_itself(make_cluster, monkeypatch):
    monkeypatch.setenv("RAFTKV_TLS", "no")
    cluster = make_cluster(0)
    cluster.program = build_release(LAST_0_1) / "src/daemon/raftkvd"
    cluster.start(1)
    with python_client(cluster.nodes[0].client_address) as store:
        store.put("seen", "up", ttl=HOUR)
        lease = store.get_item("seen").lease
        assert store.update("seen", str.upper) == "UP" and store.get_item("seen").lease == lease != 0
