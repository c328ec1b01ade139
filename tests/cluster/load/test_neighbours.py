"""One application cannot lock out the others, and its load is attributed to it and not to them."""

import json
import socket
import time
from contextlib import ExitStack, closing
from http.client import HTTPConnection, HTTPSConnection

import pytest
from h2.errors import ErrorCodes
from h2.events import ConnectionTerminated, StreamReset

from lib.certificates import client_context
from lib.client import Client, Refused
from lib.cluster import RAFTKVCTL, free_port, run
from lib.http_clients import Http2, field, framed
from lib.tokens import fast_password
from lib.waiting import LIMIT, PATIENT, wait_until
from lib.watching import Watch

TOKEN = fast_password()
USERS = ["culprit", "victim", "third", "fourth", "fifth"]
CONNECTIONS, RESERVE = 100, 20


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


def log_in(stack, node, user):
    client = stack.enter_context(node.client())
    client.call("authenticate", user=user, password=TOKEN)
    return client


def create_users(stack, node, users):
    """Returns the administrator's connection."""
    client = stack.enter_context(node.client())
    for user in users:
        client.call("set_user", user=dict(name=user, roles=["app"]), password=TOKEN)
    client.call("set_user", user=dict(name="admin", roles=["admin"]), password=TOKEN)
    client.call("set_role", role=dict(name="admin", administer=True))
    client.call("authenticate", user="admin", password=TOKEN)
    client.call("set_role", role=dict(name="app", permissions=[dict(range={}, read=True, write=True)]))
    return client


def leak(connect):
    """Opens connections until one is refused, and returns those that were accepted."""
    opened = []
    with pytest.raises(Refused, match="BUSY.*Nothing happened"):
        for _ in range(CONNECTIONS + 1):
            opened.append(connect())
    return opened


def test_leaked_connections_leave_room_for_other_users_and_the_administrator(make_cluster, stack):
    node = make_cluster(1, [f"MaxConnections={CONNECTIONS}"]).leader()
    admin = create_users(stack, node, USERS)
    wait_until("no other connection is left", lambda: admin.call("clients").total == 1)
    held = [leak(lambda: log_in(stack, node, user)) for user in [*USERS, "admin"]]
    assert [len(clients) for clients in held] == [CONNECTIONS - 1 - RESERVE // 2, 5, 3, 0, 0, 1]
    assert "Refusing new clients of culprit" in node.said()
    assert f"MaxConnections= is {CONNECTIONS}." in node.said()
    for client in sum(held, []):
        client.list()
    for client in held[1]:
        client.close()
    wait_until("their slots are free again", lambda: log_in(stack, node, "fourth"))


def test_a_client_whose_user_is_refused_reconnects_slowly(make_cluster, directory, stack):
    node = make_cluster(1, ["MaxConnections=20"]).leader()
    admin = create_users(stack, node, ["culprit"])
    wait_until("no other connection is left", lambda: admin.call("clients").total == 1)
    leak(lambda: log_in(stack, node, "culprit"))
    password = directory / "password"
    password.touch(0o600)
    password.write_text(TOKEN)
    options = [f"--endpoints={node.client_address}", "--user=culprit", f"--password-file={password}"]

    def logins():
        return sum(row.requests for row in admin.call("clients").users if row.user == "culprit")

    before, started = logins(), time.monotonic()
    assert run(RAFTKVCTL, *options, "--timeout=2", "put", "key", "value").returncode != 0
    assert logins() - before <= 2 + 10 * (time.monotonic() - started)


def test_the_login_counts_rather_than_a_shared_certificate(secured, authority, directory, stack):
    port = free_port()
    secured.cluster.settings = ["MaxConnections=20", f"ListenEtcd=127.0.0.1:{port}"]
    secured.start(1)
    node = secured.cluster.leader()
    create_users(stack, node, ["host", "culprit", "victim"])
    shared = client_context(authority.sign(directory / "host", "host", "clientAuth"))

    def connect(user):
        client = stack.enter_context(Client(node.client_port, tls=shared))
        client.call("members")
        client.call("verify_leader")
        client.call("authenticate", user=user, password=TOKEN)

    def etcd_serves(user):
        connection = HTTPSConnection("127.0.0.1", port, timeout=LIMIT, context=shared)
        stack.callback(connection.close)
        connection.request("POST", "/v3/auth/authenticate", json.dumps(dict(name=user, password=TOKEN)))
        headers = dict(Authorization=json.load(connection.getresponse())["token"])
        connection.request("POST", "/v3/kv/range", json.dumps(dict(key="YQ==")), headers)
        return "header" in json.load(connection.getresponse())

    leak(lambda: connect("culprit"))
    assert "Refusing new clients of culprit" in node.said()
    assert not all(etcd_serves("culprit") for _ in range(20))
    for user in "victim", "admin":
        connect(user)
        assert etcd_serves(user)


def test_silent_connections_do_not_take_the_reserve(make_cluster, stack):
    node = make_cluster(1, [f"MaxConnections={CONNECTIONS}"]).leader()
    create_users(stack, node, ["victim"])
    silent = [stack.enter_context(node.client()) for _ in range(CONNECTIONS + 300)]
    victim = log_in(stack, node, "victim")
    last = stack.enter_context(node.client())
    assert silent[CONNECTIONS].is_closed_by_the_node()
    assert last.receive().error.nothing_happened
    victim.list()


def test_certificates_tell_programs_apart_without_access_control(secured, authority, directory, stack):
    secured.cluster.settings = ["MaxConnections=10"]
    secured.start(1)
    node = secured.cluster.leader()

    def connect(context):
        return stack.enter_context(Client(node.client_port, tls=context)).list()

    leak(lambda: connect(node.tls))
    connect(client_context(authority.sign(directory / "bob", "bob", "clientAuth")))


def test_the_etcd_port_has_a_reserve_too(make_cluster, stack):
    port = free_port()
    node = make_cluster(1, [f"MaxConnections={CONNECTIONS}", f"ListenEtcd=127.0.0.1:{port}"]).leader()
    create_users(stack, node, ["culprit", "victim"])

    def post(path, body, **headers):
        connection = stack.enter_context(closing(HTTPConnection("127.0.0.1", port, timeout=LIMIT)))
        connection.request("POST", path, json.dumps(body), headers)
        return json.load(connection.getresponse())

    def token_of(user):
        return post("/v3/auth/authenticate", dict(name=user, password=TOKEN))["token"]

    def is_served(token):
        return "header" in post("/v3/kv/range", dict(key="YQ=="), Authorization=token)

    token = token_of("culprit")
    assert sum(is_served(token) for _ in range(CONNECTIONS)) == CONNECTIONS - 1 - RESERVE // 2
    grpc = Http2(stack.enter_context(socket.create_connection(("127.0.0.1", port), LIMIT)))
    grpc.start("/etcdserverpb.KV/Put", headers=[("token", token)])
    assert grpc.wait(StreamReset).error_code == ErrorCodes.REFUSED_STREAM
    assert b"limit of connections" in grpc.wait(ConnectionTerminated).additional_data
    assert is_served(token_of("victim")) and is_served(token_of("admin"))


# Loads that cost more than the victim's gets, with fewer requests on any one connection.


def large_lists(connect, admin):
    client = connect()
    for _ in range(10):
        client.list(b"large/")


def scans(connect, admin):
    client = connect()
    for _ in range(20):
        client.list(b"small/", min_create_revision=1 << 40)


def large_puts(connect, admin):
    connect().put(b"blob", bytes(500000))


def range_compares(connect, admin):
    compares = [dict(range=dict(prefix=b"small/"), version=1)] * 10
    connect().call("transaction", compares=compares, operations=[dict(put=dict(key=b"done"))])


def watches(connect, admin):
    watch = Watch(connect(), [b"watched"])
    for _ in range(10):
        watch.until(admin.put(b"watched", bytes(300000)).revision)


def many_connections(connect, admin):
    for _ in range(20):
        connect().get(b"small/0")


def test_the_culprit_ranks_above_the_victim_on_every_member(make_cluster, stack):
    cluster = make_cluster(2, PATIENT)
    leader, follower = cluster.leader(), cluster.followers()[0]
    loads = [large_lists, scans, large_puts, range_compares, watches, many_connections]
    admin = create_users(stack, leader, [load.__name__ + end for load in loads for end in ("", "_victim")])
    admin.put(b"large/0", bytes(500000))
    for first in range(0, 1000, 100):
        puts = [dict(put=dict(key=b"small/%d" % n)) for n in range(first, first + 100)]
        admin.call("transaction", operations=puts)
    nearby = log_in(stack, follower, "admin")

    def ranking(client):
        return wait_until("all report", lambda: not (r := client.call("clients")).missing_members and r)

    for load in loads:
        culprit, victim = load.__name__, load.__name__ + "_victim"
        client = log_in(stack, follower, victim)
        for _ in range(50):
            client.get(b"small/0")
        load(lambda: log_in(stack, follower, culprit), admin)
        for rows in ranking(admin).users, ranking(nearby).clients:
            names = [row.user for row in rows]
            assert names.index(culprit) < names.index(victim), rows


def test_clients_shows_closed_connections_and_refused_writes(make_cluster):
    cluster = make_cluster(2, ["[Raft]", "QuotaBytes=1000", *PATIENT])
    leader, follower = cluster.leader(), cluster.followers()[0]
    ctl = [RAFTKVCTL, f"--endpoints={leader.client_address}", "clients"]

    def listed():
        return json.loads(run(*ctl, "--output=json").stdout)

    with leader.client() as client:
        client.call("set_user", user=dict(name="nightly"), password=TOKEN)
    for node in leader, follower:
        with ExitStack() as stack, pytest.raises(Refused, match="NO_SPACE"):
            log_in(stack, node, "nightly").put(b"key", bytes(2000))
    expected = dict(user="nightly", requests=4, refused_writes=2, connections=0).items()
    wait_until("it is listed", lambda: any(expected <= row.items() for row in listed()["users"]))
    result = run(*ctl)
    assert "nightly" in result.stderr and "COST" not in result.stdout
    follower.pause()
    try:
        assert listed()["missing_members"] == [follower.name]
    finally:
        follower.resume()


def test_a_connection_is_charged_to_the_user_who_logs_in(make_cluster, stack):
    cluster = make_cluster(2, PATIENT)
    admin = create_users(stack, cluster.leader(), ["culprit"])
    admin.call("set_user", user=dict(name="slow"), password="not a token")
    follower = cluster.followers()[0]

    def cost(user):
        answer = wait_until("all report", lambda: not (r := admin.call("clients")).missing_members and r)
        return sum(row.cost_microseconds for row in answer.users if row.user == user)

    before = cost("127.0.0.1")
    for user, password in [("slow", "not a token")] + [("culprit", TOKEN)] * 30:
        with follower.client() as client:
            with pytest.raises(Refused, match="UNAUTHENTICATED"):
                client.call("authenticate", user="", password=TOKEN)
            client.call("authenticate", user=user, password=password)
    assert cost("127.0.0.1") - before < cost("culprit") / 4


def test_an_etcd_client_without_a_user_is_counted_by_its_address(make_cluster):
    port = free_port()
    node = make_cluster(1, [f"ListenEtcd=127.0.0.1:{port}"]).leader()
    with socket.create_connection(("127.0.0.1", port), LIMIT, ("127.0.0.2", 0)) as connection:
        grpc = Http2(connection)
        for method, value in ("Put", field(2, bytes(300))), ("Range", b""):
            outcome = grpc.call(f"/etcdserverpb.KV/{method}", framed(field(1, b"a") + value))
            assert outcome["grpc-status"] == "0"
    with node.client() as client:
        [row] = [row for row in client.call("clients").users if row.user == "127.0.0.2"]
    assert row.requests == 2 and 300 <= row.received_bytes < 400 and 300 <= row.read_bytes < 400
