"""QuotaBytes= and --quota-backend-bytes."""

import json
from contextlib import closing
from http.client import HTTPConnection
from signal import SIGHUP

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVCTL, free_port, run
from lib.etcd_command import Member
from lib.waiting import LIMIT, PATIENT, wait_until

RESERVE = 16384
VALUE = bytes(9998)  # 10,000 bytes with its key


def fill(client, first, end):
    for number in range(first, end):
        client.put(b"%02d" % number, VALUE)


def assert_is_full(client, value=b""):
    with pytest.raises(Refused, match="NO_SPACE.*quota"):
        client.put(b"one more", value)


def take_all(client, pattern):
    """Takes locks until one is refused, and returns the bytes that they use. `pattern` makes each key from a
    number and the lease."""
    lease = client.call("grant_lease", ttl_ms=3600000).lease
    with pytest.raises(Refused, match="NO_SPACE"):
        for number in range(100):
            key = pattern % (number, lease)
            client.put(key, bytes(1024 - len(key)), lease=lease, only_if=dict(exists=False))
    return number * 1024


def wait_for_alarm(cluster, name):
    wait_until(f"the alarm is '{name}'", lambda: {node.status().alarm for node in cluster.nodes} == {name})


def test_only_growth_is_refused_and_only_until_keys_are_deleted(make_cluster):
    cluster = make_cluster(3, ["[Raft]", "QuotaBytes=100000"])
    ctl = [RAFTKVCTL, f"--endpoints={cluster.nodes[0].client_address}"]
    with cluster.followers()[0].client() as client:
        fill(client, 0, 8)
        wait_for_alarm(cluster, "quota-near")
        wait_until("it is only a warning", lambda: run(*ctl, "health", "--strict").returncode == 0)
        fill(client, 8, 10)
        assert_is_full(client)
        wait_for_alarm(cluster, "quota-reached")
        lease = client.call("grant_lease", ttl_ms=600000).lease
        client.put(b"00", VALUE, lease=lease)
        assert not client.call("renew_leases", leases=[lease]).ended
    assert run(*ctl, "txn", input="put new value\nput other value").returncode == 20
    cluster.kill_all_at_once()
    cluster.start_all()
    with cluster.leader().client() as client:
        assert_is_full(client)
    assert run(*ctl, "txn", input="put new value\ndelete 01\ndelete 02\ndelete 03").returncode == 0
    wait_for_alarm(cluster, "")
    cluster.wait_until_all_are_equal()


def test_the_alarm_ends_if_only_one_write_was_too_large(make_cluster):
    cluster = make_cluster(1, ["[Raft]", "QuotaBytes=100000"])
    with cluster.leader().client() as client:
        fill(client, 0, 8)
        with pytest.raises(Refused, match="NO_SPACE"):
            client.put(b"large", 3 * VALUE)
        wait_for_alarm(cluster, "quota-reached")
        client.put(b"00", VALUE)
    wait_for_alarm(cluster, "quota-near")


def test_health_fails_at_the_quota_without_a_recent_refusal(make_cluster):
    cluster = make_cluster(1, ["[Raft]", "QuotaBytes=100000"])
    health = [RAFTKVCTL, f"--endpoints={cluster.leader().client_address}", "health"]
    with cluster.leader().client() as client:
        fill(client, 0, 10)
        wait_until("health fails", lambda: run(*health).returncode == 22)
        client.put(b"00", VALUE[1000:])
    wait_until("health succeeds", lambda: run(*health).returncode == 0)


def test_a_new_member_raises_no_alarm_for_an_earlier_refusal(make_cluster):
    cluster = make_cluster(1, ["[Raft]", "QuotaBytes=100000", *PATIENT])
    with cluster.leader().client() as client:
        fill(client, 0, 9)
        assert_is_full(client, 2 * VALUE)
        new = cluster.make_node()
        new.start()
        cluster.add(new)
        cluster.wait_until_all_are_equal()
        wait_until("it has an alarm", lambda: new.status().alarm)
        assert new.status().alarm == "quota-near" and "are refused. Delete" not in new.said()
        assert_is_full(client, 2 * VALUE)
    wait_for_alarm(cluster, "quota-reached")


def test_revert_restores_keys_that_fit_only_after_its_deletes(make_cluster):
    node = make_cluster(1, ["[Raft]", "QuotaBytes=9000"]).leader()
    ctl = [RAFTKVCTL, f"--endpoints={node.client_address}"]

    def create(prefix):
        for first in range(0, 800, 100):
            lines = (f"put {prefix}{number:03} value\n" for number in range(first, first + 100))
            assert run(*ctl, "txn", input="".join(lines)).returncode == 0

    create("k/a")
    before, revision = run(*ctl, "list", "--keys-only").stdout, node.status().applied_index
    run(*ctl, "delete", "--prefix=k/")
    create("k/b")
    result = run(*ctl, "revert", "--prefix=k/", f"--to={revision}", "--yes")
    assert result.returncode == 0, result.stderr
    assert "k/a799" in before and run(*ctl, "list", "--keys-only").stdout == before


def test_a_reload_stops_a_client_and_lets_it_go_on(make_cluster):
    cluster = make_cluster(1)
    node = cluster.leader()

    def reload(quota, alarm):
        node.settings = ["[Raft]", f"QuotaBytes={quota}"]
        node.write_configuration()
        node.send_signal(SIGHUP)
        wait_for_alarm(cluster, alarm)

    with node.client() as client:
        fill(client, 0, 5)
        reload(1000, "quota-reached")
        assert_is_full(client)
        assert take_all(client, b"lock/%d/%d") == RESERVE
        client.put(b"00", b"shorter")
        reload(0, "")
        fill(client, 5, 6)


@pytest.mark.parametrize("quota", [1000, 3 * RESERVE])
@pytest.mark.parametrize("leased", [False, True])
def test_data_above_a_lowered_quota_leaves_the_whole_reserve(make_cluster, quota, leased):
    cluster = make_cluster(1)
    node = cluster.leader()
    with node.client() as client:
        lease = client.call("grant_lease", ttl_ms=3600000).lease if leased else 0
        client.put(b"k", bytes(4 * RESERVE - 1), lease=lease)
    node.settings = ["[Raft]", f"QuotaBytes={quota}"]
    node.write_configuration()

    def restart():
        node.stop()
        node.start()
        with node.client() as client:
            client.call("leases")  # waits until the leader has read them

    def take_reserve():
        with node.client() as client:
            return [take_all(client, pattern) for pattern in (b"%d/%d/leader", b"lock/%d/%d")]

    if leased and quota > RESERVE:
        node.send_signal(SIGHUP)  # after a restart, this data would count as locks
    else:
        restart()
    wait_for_alarm(cluster, "quota-reached")
    assert take_reserve() == [RESERVE // 2] * 2
    if not leased:
        restart()
    assert take_reserve() == [0, 0]


def test_the_flag_of_etcd_spares_data_that_is_already_larger(make_cluster):
    cluster = make_cluster(0)
    node = Member(cluster.directory, "default")
    cluster.nodes.append(node)
    node.start()
    with node.client() as client:
        fill(client, 0, 11)
    node.stop()
    node.settings["quota-backend-bytes"] = 100000
    node.start()
    with node.client() as client:
        fill(client, 11, 12)
        wait_for_alarm(cluster, "quota-near")
        client.delete(b"00")
        client.delete(b"01")
        assert_is_full(client)
    wait_for_alarm(cluster, "quota-reached")
    assert "NOSPACE" in run("etcdctl", f"--endpoints={node.client_address}", "alarm", "list").stdout
    with node.client() as client:
        client.delete(b"02")
        assert take_all(client, b"lock/%d/%d") == 9 * 1024
    node.stop()
    node.start()
    with node.client() as client:
        assert_is_full(client)  # the locks have not suspended the quota


def test_locks_have_a_bounded_reserve_that_other_writes_cannot_exhaust(make_cluster):
    etcd = f"127.0.0.1:{free_port()}"
    node = make_cluster(1, [f"ListenEtcd={etcd}", "[Raft]", "QuotaBytes=30000"]).leader()
    with node.client() as client:
        fill(client, 0, 3)
        lease = client.call("grant_lease", ttl_ms=3600000).lease
        lock = dict(key=b"lock/%d" % lease, lease=lease, only_if=dict(exists=False))
        for difference in dict(lease=0), dict(only_if=None), dict(value=bytes(4096)):
            with pytest.raises(Refused, match="NO_SPACE"):
                client.call("put", **lock | difference)
        with pytest.raises(Refused, match="NO_SPACE"):
            puts = [dict(put=dict(key=lock["key"], lease=lease)), dict(put=dict(key=b"data"))]
            client.call("transaction", compares=[dict(key=b"data", exists=False)], operations=puts)
        assert take_all(client, b"event/%d/%d/other") == RESERVE // 2
        run(RAFTKVCTL, f"--endpoints={node.client_address}", "lock", "job", "--", "true", check=True)
        run("etcdctl", f"--endpoints={etcd}", "lock", "job", "true", check=True)
        campaign = json.dumps(dict(name="am9i", lease=lease, value="bWU=")).encode()
        with closing(HTTPConnection(etcd, timeout=LIMIT)) as connection:
            connection.request("POST", "/v3/election/campaign", campaign)
            assert "leader" in json.load(connection.getresponse())
        assert take_all(client, b"lock/%d/%x") == RESERVE // 2 - 1024
        assert_is_full(client)
