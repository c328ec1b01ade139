"""Who changed a key, how far its history reaches, and which machine causes the load."""

import re
import signal
import socket

import pytest

from lib.client import Client, Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, free_port, run
from lib.ctl import over_tcp
from lib.etcd_command import RAFTKV_ETCD
from lib.http_clients import Http2, field, framed
from lib.protocol import raftkv
from lib.terminal import Terminal
from lib.tokens import fast_password
from lib.waiting import LIMIT, PATIENT, wait_until

SETTINGS = ["LogWrites=app/ nginx/", *PATIENT]
SECRET = b"a secret value"
TOKEN = fast_password()


def logged(node):
    """The key, operation, revision and cause of each logged write."""
    found = re.findall(r'notice: Key "(.*)": (put|delete) at revision (\d+) (.*)\.$', node.said(), re.M)
    return [(key, operation, int(revision), cause) for key, operation, revision, cause in found]


def omitted(node):
    return sum(map(int, re.findall(r"notice: (\d+) writes? (?:was|were) not logged", node.said())))


def put_all(client, keys):
    for start in range(0, len(keys), 100):
        client.call("transaction", operations=[dict(put=dict(key=key)) for key in keys[start:][:100]])


def reload_with(node, *settings):
    reloads = node.said().count("was read again")
    node.settings = settings
    node.write_configuration()
    node.send_signal(signal.SIGHUP)
    wait_until("it has reloaded", lambda: node.said().count("was read again") > reloads)


def test_the_leader_logs_each_change_once_with_its_client(make_cluster):
    cluster = make_cluster(2, SETTINGS)
    leader, [follower] = cluster.leader(), cluster.followers()
    by = f"by an anonymous client from 127.0.0.7 via {follower.name}"
    with Client(follower.client_port, source="127.0.0.7") as client:
        expected = [("app/a", "put", client.put(b"app/a", SECRET).revision, by)]
        client.put(b"app", SECRET)
        client.delete(b"app/missing")
        with pytest.raises(Refused, match="COMPARE_FAILED"):
            client.put(b"app/a", SECRET, only_if=dict(exists=False))

        nested = dict(transaction=dict(operations=[dict(delete=dict(key=b"app/a"))]))
        revision = client.call(
            "transaction",
            compares=[dict(key=b"app/a", exists=False)],
            operations=[dict(put=dict(key=b"app/untaken"))],
            otherwise=[dict(put=dict(key=b"other")), dict(put=dict(key=b'nginx/"\n\0\xff\\')), nested],
        ).revision
        expected += [(r"nginx/\x22\n\x00\xff\\", "put", revision, by), ("app/a", "delete", revision, by)]

        lease = client.call("grant_lease", ttl_ms=600000).lease
        retried = raftkv.Request(id=99, session=lease, number=1, put=dict(key=b"app/b", lease=lease))
        for _ in range(2):
            client.send_frame(retried.SerializeToString())
            revision = client.receive().put.revision
        expected += [("app/b", "put", revision, by)]
        revision = client.call("revoke_lease", lease=lease).revision
        expected += [("app/b", "delete", revision, f"because its lease was revoked {by}")]
    assert logged(leader) == expected and not logged(follower)

    cluster.bus.call(follower.name, "KV.Put", "ss", "app/bus", SECRET.decode())
    assert re.fullmatch(rf"by root \(D-Bus, uid \d+\) via {follower.name}", logged(leader)[-1][3])
    over_tcp(leader)("put", "app/brief", "", "--ttl=3")
    wait_until("the expiry is logged", lambda: logged(leader)[-1][3] == "because its lease expired")
    assert SECRET.decode() not in leader.said()


def test_a_reload_changes_the_prefixes_also_for_the_etcd_port(make_cluster):
    port = free_port()
    listen = f"ListenEtcd=127.0.0.1:{port}"
    node = make_cluster(1, [listen]).leader()
    with socket.create_connection(("127.0.0.1", port), LIMIT, ("127.0.0.8", 0)) as connection:
        grpc = Http2(connection)
        for number, prefixes in enumerate(["a/", "b/", "", ""]):
            for key in b"a/%d" % number, b"b/%d" % number:
                assert grpc.call("/etcdserverpb.KV/Put", framed(field(1, key)))["grpc-status"] == "0"
            reload_with(node, listen, f"LogWrites={prefixes}")
    assert [key for key, _, _, cause in logged(node) if "from 127.0.0.8" in cause] == ["a/1", "b/2"]


def test_a_range_delete_is_logged_for_each_key(make_cluster):
    node = make_cluster(1, SETTINGS).leader()
    keys = [f"{prefix}/{number:04}" for prefix in ("app", "nginx") for number in range(1000)]
    with node.client() as client:
        put_all(client, [b"a", b"b", b"z", *(key.encode() for key in keys)])
        revision = client.call("delete", range={"from": b"a"}).revision
    node.stop()
    deletes = [entry[:3] for entry in logged(node) if entry[1] != "put"]
    assert deletes == [(key, "delete", revision) for key in keys]


def test_busy_keys_leave_room_for_others_and_all_omissions_are_counted(make_cluster):
    node = make_cluster(1, SETTINGS).leader()
    pushed = [b"nginx/%d" % number for number in range(500)]
    with node.client() as client, Client(node.client_port, source="127.0.0.9") as person:
        for _ in range(200):
            put_all(client, [b"app/busy%d" % number for number in range(50)])
        put_all(client, pushed)
        person.put(b"app/busy0", b"")
        assert [entry[0].encode() for entry in logged(node)[-501:]] == [*pushed, b"app/busy0"]
        wait_until("all writes are accounted for", lambda: len(logged(node)) + omitted(node) == 10501)
        assert 'not logged for the key "app/busy' in node.said()
        before = omitted(node)
        put_all(client, [b"app/%d" % number for number in range(10000)])
    node.stop()
    assert len(logged(node)) + omitted(node) == 20501 and omitted(node) > before


def test_keys_that_a_whole_fleet_writes_leave_room_for_others(make_cluster):
    node = make_cluster(1, SETTINGS).leader()
    for machine in range(1, 251):
        with Client(node.client_port, source=f"127.0.1.{machine}") as client:
            put_all(client, [b"app/busy%d" % number for number in range(24)])
    with node.client() as client:
        put_all(client, [b"nginx/%d" % number for number in range(500)])
    assert sum(entry[0].startswith("nginx/") for entry in logged(node)) == 500


def test_mistaken_prefixes_are_reported(directory):
    def check(value):
        (directory / "n.conf").write_bytes(b"[Node]\nLogWrites=" + value)
        return run(RAFTKVD, f"--config={directory}/n.conf", "--check-config", "n")

    for value in b'a/ "b c/"', b"a\x01", b"a\xff", b"a" * 4096:
        result = check(value)
        assert result.returncode == 78 and "expected key prefixes" in result.stderr
    for value in b"a/,b/", b"a/*":
        result = check(value)
        assert result.returncode == 0 and "spaces separate the prefixes" in result.stderr


def test_health_compares_lists_that_are_too_long_to_copy(make_cluster):
    prefixes = [f"application{number}/" for number in range(100)]
    cluster = make_cluster(2, ["LogWrites=" + " ".join(prefixes), *PATIENT])
    for changed, differs in (prefixes[::-1], False), ([*prefixes[:-1], "applicationXX/"], True):
        reload_with(cluster.nodes[1], "LogWrites=" + " ".join(changed), *PATIENT)
        assert ("values of LogWrites=" in over_tcp(cluster.leader())("health").stderr) == differs


def test_raftkv_etcd_takes_the_prefixes_as_a_list(directory):
    for value in "/registry/secrets/,app/", "/registry/secrets/ app/":
        flags = [f"--data-dir={directory}/data", f"--raftkv-log-writes={value}"]
        result = run(RAFTKV_ETCD, *flags, "--print-config")
        assert "\nLogWrites=/registry/secrets/ app/\n" in result.stdout


def history_on_a_terminal(node, *words):
    with Terminal(RAFTKVCTL, f"--endpoints={node.client_address}", "history", *words) as terminal:
        return terminal.wait()


def test_history_says_on_a_terminal_where_it_starts(make_cluster):
    node = make_cluster(1).leader()
    ctl = over_tcp(node)
    ctl("put", "gone", "value")
    ctl("delete", "gone")
    assert "so it is complete" in history_on_a_terminal(node, "gone")
    revision = ctl.json("put", "other", "value")["revision"]
    ctl("compact", revision)
    for key in "gone", "other":
        assert re.search(rf"starts at revision {revision} \(.+\)\. Earlier", history_on_a_terminal(node, key))
    piped = ctl("history", "gone")
    assert "starts" not in piped.stdout + piped.stderr + history_on_a_terminal(node, "gone", "--output=json")


def test_history_reports_the_same_events_as_a_watch(make_cluster):
    node = make_cluster(1).leader()
    with node.client() as client, node.client() as watcher:
        watcher.call("watch", keys=[b"key"])
        lease = client.call("grant_lease", ttl_ms=600000).lease
        attach = dict(put=dict(key=b"first", lease=lease))
        for kind, fields in [
            ("delete", dict(key=b"key")),
            ("delete", dict(range=dict(prefix=b"k"))),
            ("transaction", dict(operations=[attach, dict(delete=dict(key=b"key"))])),
            ("revoke_lease", dict(lease=lease)),
        ]:
            client.put(b"key", b"value", lease=lease)
            client.call(kind, **fields)
        watched = []
        while len(watched) < 8:
            watched += watcher.receive().watch.events
        events = client.call("history", key=b"key").events
    for event in events:
        event.ClearField("time")
    assert events[::-1] == watched and events[0].ended_lease == lease
    assert f"delete (lease {lease} ended)" in history_on_a_terminal(node, "key")


def test_clients_names_the_costliest_machine_of_a_user(make_cluster):
    cluster = make_cluster(3, PATIENT)
    asked, *others = cluster.nodes
    with asked.client() as client:
        client.call("set_user", user=dict(name="shop"), password=TOKEN)
    cluster.wait_until_all_are_equal()

    def poll(node, source, count):
        for _ in range(count):
            with Client(node.client_port, source=source) as client:
                client.call("authenticate", user="shop", password=TOKEN)

    def load():
        listed = wait_until("all report", lambda: not (r := ctl.json("clients"))["missing_members"] and r)
        [row] = [row for row in listed["users"] if row["user"] == "shop"]
        return row["address"], row["address_cost_microseconds"] / row["cost_microseconds"]

    ctl = over_tcp(asked)
    # 127.0.0.6 causes the most load in total, but not on any single member. 127.0.0.1 counts as a different
    # machine on each member.
    for node in others:
        poll(node, "127.0.0.6", 10)
        poll(node, "127.0.0.1", 15)
    for number in range(100, 150):
        poll(others[0], f"127.0.0.{number}", 1)
    assert load() == ("127.0.0.6", pytest.approx(0.2, abs=0.01))
    poll(others[1], "127.0.0.1", 10)
    assert load()[0] == f"127.0.0.1 on {others[1].name}"
    wait_until("it is shown", lambda: f"127.0.0.1 on {others[1].name} (0.0" in ctl("clients").stderr)


def test_the_machine_that_logs_in_first_is_not_blamed_for_the_password_check(make_cluster):
    node = make_cluster(1).leader()
    with node.client() as admin:
        admin.call("set_user", user=dict(name="shop"), password="slow to check")
        for source in ["127.0.0.5"] + 5 * ["127.0.0.6"]:
            with Client(node.client_port, source=source) as client:
                client.call("authenticate", user="shop", password="slow to check")
        assert [row.address for row in admin.call("clients").users if row.user == "shop"] == ["127.0.0.6"]


@pytest.mark.parametrize("value, warns", [("yes", True), ("on", True), ("all", True), ("yes/", False)])
def test_a_value_of_log_writes_that_looks_like_a_switch_gets_a_warning(tmp_path, value, warns):
    (tmp_path / "node.conf").write_text(f"[Node]\nLogWrites={value}\n")
    result = run(RAFTKVD, "--check-config", f"--config={tmp_path}/node.conf", "nodeA")
    assert result.returncode == 0
    assert ("node.conf:2: LogWrites= takes key prefixes" in result.stderr) == warns, result.stderr
