"""Metrics, probes, health --strict, the list of clients and the log of slow requests."""

import http.client
import json
import re
import socket
import time
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from lib.certificates import client_context
from lib.client import Client
from lib.clocks import DAY, Clock
from lib.cluster import run
from lib.ctl import ctl
from lib.faults import needs_preload, start_on_hanging_disk
from lib.scraping import fetch, listen, metrics_of, parse, scrape, wait_until_ready
from lib.secured import ask, reload, says
from lib.waiting import LIMIT, PATIENT, SANITIZED, wait_until
from lib.watching import Watch


def assert_promtool_is_silent(text):
    result = run("promtool", "check", "metrics", input=text)
    assert (result.returncode, result.stdout + result.stderr) == (0, "")


def test_metrics_and_stats_agree_over_tcp_and_dbus(cluster):
    leader = cluster.leader()
    cluster.put(leader, b"key", b"value")
    text = ctl(leader, "metrics").stdout
    assert_promtool_is_silent(text)
    stats = json.loads(ctl(leader, "-o", "json", "stats").stdout)
    for metrics in parse(text), parse(ctl(leader, "metrics", bus=True).stdout):
        assert metrics["keys"] == stats["state.keys"] > 0
        assert metrics['requests_total{request="put",outcome="OK"}'] == stats["requests.answered.put.OK"]
        assert (metrics["is_leader"], metrics["voters_reachable"]) == (1, 3)
        assert metrics["leader_changes_total"] >= 1
        assert metrics["process_open_fds"] > 10 and metrics["process_resident_memory_bytes"] > 1 << 20
    assert metrics_of(cluster.followers()[0])["is_leader"] == 0


def test_commands_that_succeed_count_as_no_failure(make_cluster):
    """A command sends the revocation of its session as it exits, and does not wait for the answer."""
    cluster = make_cluster(3, PATIENT)
    for node in cluster.leader(), cluster.followers()[0]:
        for words in ["put", "key", "1"], ["get", "key"], ["delete", "key"], ["lock", "job", "--", "true"]:
            assert ctl(node, *words).returncode == 0
        with node.client() as client:
            wait_until("the sessions have ended", lambda: not client.call("leases").leases)
        assert not [name for name in metrics_of(node) if 'outcome="Cancelled"' in name]


@pytest.mark.parametrize("key", ["ListenMetrics", "ListenEtcd"])
def test_the_pages_answer_without_a_leader(make_node, key):
    node = make_node()
    port = listen(node, key)
    node.start()
    assert fetch(port, "/livez") == (200, "ok\n")
    assert fetch(port, "/readyz") == (503, "the node is not a member of a cluster\n")
    assert scrape(port)["has_leader"] == 0
    assert fetch(port, "/other")[0] == 404


def test_a_port_in_use_is_named(make_node):
    node = make_node()
    port = listen(node)
    with socket.create_server(("127.0.0.1", port)):
        status, said = node.fails_to_start()
    assert status == 1 and f"127.0.0.1:{port}" in said


def test_with_tls_and_roles_metrics_are_public_and_clients_are_not(secured):
    node = secured.make_node(bootstrap=True)
    port = listen(node)
    node.start()
    wait_until_ready(port)
    for command in "user set alice all", "user token alice", "role set all administer", "put secret secret":
        assert ask(node, secured.user, *command.split()).returncode == 0
    _, text = fetch(port, "/metrics")
    assert_promtool_is_silent(text)
    assert "alice" not in text and "secret" not in text
    expiry = parse(text)['certificate_expiry_timestamp_seconds{kind="node"}']
    assert round((expiry - time.time()) / 86400) == 30
    assert " alice " in ask(node, secured.user, "clients").stdout
    assert ask(node, secured.user, "user", "set", "bob").returncode == 0
    bob = secured.authority.sign(secured.cluster.directory / "bob", "bob", "clientAuth")
    assert "PermissionDenied" in ask(node, bob, "clients").stderr


def test_a_connection_whose_certificate_expires_soon_is_named_to_users_and_scrapes(secured):
    secured.start(2)
    asked, used = secured.cluster.nodes
    used.stop()
    port = listen(used)
    used.start()
    for command in "user set alice all", "user token alice", "role set all administer":
        assert ask(asked, secured.user, *command.split()).returncode == 0

    def connect(name, start, end):
        directory = secured.cluster.directory / f"{name}{end}"
        secured.authority.sign_renewable(directory, name, "clientAuth", start * DAY, end * DAY)
        client = Client(used.client_port, tls=client_context(directory))
        assert not client.status().self.expiring_clients, "the caller has no user"
        return client

    def warnings(command):
        return json.loads(ask(asked, secured.user, "-o", "json", command).stdout).get("warnings", [])

    def expiries():
        found = re.findall(r"(?m)^raftkv_client_certificate_expiry\w+(.*) (.*)", fetch(port, "/metrics")[1])
        return {labels: round((float(value) - time.time()) / DAY) for labels, value in found}

    wait_until_ready(port)
    with connect("web", -17, 3), connect("shop", -38, 2), connect("shop", -19, 1) as stranger:
        [warning] = wait_until("it warns", lambda: warnings("health"))
        assert warning.startswith(f"user shop at 127.0.0.1 is connected to {used.name} with")
        assert "a certificate that expires at" in warning
        assert warning in ask(asked, secured.user, "-o", "json", "status").stdout
        for command in "health", "status":
            assert warning in ask(asked, secured.user, command).stderr
            assert warning in ctl(asked, command, bus=True).stderr
        assert expiries() == {'{user="shop",address="127.0.0.1"}': 1}
        assert "shop" not in stranger.call("metrics").text
        assert not stranger.status(cluster=True).health.warnings
    wait_until("the warning ends with the connections", lambda: not warnings("health") and not expiries())


@needs_preload
def test_a_connection_is_named_from_the_last_tenth_of_its_certificate_on(secured, directory):
    node, clock = secured.make_node(bootstrap=True), Clock(directory / "clock")
    node.start(**clock.variables)
    shop = secured.authority.user(directory, "shop", days=10)

    def warned_after(days):
        clock.set(int(days * DAY))
        with node.client() as client:
            warnings = client.status(cluster=True).health.warnings
        return [re.match(r"user (\w+) .* that (\w+) at", warning).groups() for warning in warnings]

    with Client(node.client_port, tls=shop) as program:
        program.status()
        assert warned_after(8.5) == []
        assert warned_after(9.5) == [("shop", "expires")]
        assert not program.status(cluster=True).health.warnings, "the connection that asks is left out"
        assert warned_after(11) == [("shop", "expired")]


def test_scrapes_take_little_cpu_and_no_disk_io_and_ignore_slow_clients(make_node):
    node = make_node(bootstrap=True)
    port = listen(node)
    node.start()
    wait_until_ready(port)

    def disk_io():
        return re.findall(r"^(?:read|write)_bytes.*", Path(f"/proc/{node.process.pid}/io").read_text(), re.M)

    def scrapes_without_io():
        before = disk_io()
        return all(scrape(port) for _ in range(20)) and disk_io() == before

    with ExitStack() as stack:
        for _ in range(200):
            stack.enter_context(socket.create_connection(("127.0.0.1", port))).sendall(b"GET /met")
        wait_until("the work of the start is over", scrapes_without_io)
    cpu = [scrape(port)["process_cpu_seconds_total"] for _ in range(51)]
    # A scrape takes under 5 ms of CPU time, which is half a percent at one scrape a second.
    assert SANITIZED or (cpu[-1] - cpu[0]) / 50 < 0.005


@needs_preload
@pytest.mark.parametrize("probe", ["/readyz", pytest.param("/livez", marks=pytest.mark.long)])
def test_a_hung_disk_shows_in_probes_metrics_and_the_journal(make_node, probe):
    node = make_node(bootstrap=True, settings=["SlowRequestSec=0"])
    port = listen(node)
    switch = start_on_hanging_disk(node)
    wait_until_ready(port)
    node.configuration.write_text(node.configuration.read_text() + "SlowRequestSec=2s\n")
    reload(node)
    with node.client() as client:
        switch.touch()
        try:
            client.send("put", timeout_ms=LIMIT * 2000, key=b"secret", value=b"secret")
            hangs = (503, "a disk operation hangs\n")
            wait_until("the probe fails", lambda: fetch(port, probe) == hangs, LIMIT + 30, interval=0.2)
            assert scrape(port)["disk_stall_seconds"] >= 5
            assert metrics_of(node)["disk_stall_seconds"] >= 5
        finally:
            switch.unlink()
        assert client.receive().put.revision > 0
        says(node, f"Slow request: put by nobody (TCP 127.0.0.1:{client.socket.getsockname()[1]})")
    assert re.search(r"\d{4} ms writing the log", node.said()) and "secret" not in node.said()
    wait_until_ready(port)


@pytest.mark.parametrize("bus", [False, True])
def test_clients_shows_what_a_connection_does(cluster, bus):
    node = cluster.followers()[0]

    def listed(*options):
        answer = json.loads(ctl(node, "-o", "json", "clients", *options, bus=bus).stdout)
        return {client["address"]: client for client in answer["clients"]}

    with node.client() as busy, node.client() as other:
        first, second = (f"127.0.0.1:{client.socket.getsockname()[1]}" for client in (busy, other))
        leases = [busy.call("grant_lease", ttl_ms=3600000).lease for _ in range(3)]
        for _ in range(30):
            busy.put(b"busy", bytes(1000))
        Watch(busy, [b"quiet"])
        clients = listed()
        assert [clients[first][name] for name in ("requests", "watches", "leases")] == [34, 1, 3]
        assert clients[first]["received_bytes"] > 30000 > clients[first]["sent_bytes"] > 0
        assert list(clients).index(first) < list(clients).index(second)
        assert not bus or any(client["interface"] == "D-Bus" for client in clients.values())
        assert len(listed("--limit=1")) == 1
        other.call("renew_leases", leases=[1 << 50, leases[0]])
        other.call("revoke_lease", lease=leases[1])
        wait_until("the revocation is applied", lambda: listed()[first]["leases"] == 1)
        assert listed()[second]["leases"] == 1
    wait_until("closed connections are gone", lambda: not {first, second} & set(listed()))
    assert "at most 5000" in ctl(node, "clients", "--limit=5001", bus=bus).stderr


def test_clients_shows_etcd_connections(make_node):
    node = make_node(bootstrap=True)
    port = listen(node, "ListenEtcd")
    node.start()
    wait_until_ready(port)
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT)) as connection:
        connection.request("POST", "/v3/lease/grant", '{"TTL": 3600}')
        assert "ID" in json.load(connection.getresponse())
        connection.request("POST", "/v3/watch", '{"create_request": {"key": "YQ=="}}')
        assert b"created" in connection.getresponse().readline()
        with node.client() as client:
            [row] = [row for row in client.call("clients").clients if row.interface == "etcd"]
        assert row.address == f"127.0.0.1:{connection.sock.getsockname()[1]}"
        assert (row.leases, row.watches) == (1, 1) and row.received_bytes > 0
        assert metrics_of(node)["etcd_connections"] >= 1


def problems(node, **options):
    result = ctl(node, "-o", "json", "health", "--strict", **options)
    found = json.loads(result.stdout).get("problems", [])
    assert not found or (result.returncode == 22 and found[0] in result.stderr)
    return "; ".join(found)


def test_strict_health_names_an_alarm(secured):
    node = secured.make_node(bootstrap=True)
    # The CA expires long before this certificate.
    secured.authority.sign(secured.files(node), node.name, days=3650)
    node.start()
    problem = "nodeA has the alarm certificate-ends (certificate expires soon)"
    wait_until("it fails", lambda: problems(node, bus=True) == problem)
    assert "(certificate expires soon)" in ask(node, secured.user, "health", "--strict").stderr
    assert node.bus.property(node.name, "Alarms") == [["certificate-ends", "certificate expires soon"]]


@needs_preload
def test_strict_health_names_a_member_that_is_down_or_behind(make_cluster):
    cluster = make_cluster(3, PATIENT)
    leader, node = cluster.leader(), cluster.followers()[0]
    node.stop()
    wait_until("it fails", lambda: f"{node.name} does not answer" in problems(leader))
    assert ctl(leader, "health", f"--timeout={LIMIT}").returncode == 0
    switch = start_on_hanging_disk(node)
    wait_until("it passes", lambda: ctl(leader, "health", "--strict").returncode == 0)
    switch.touch()
    try:
        cluster.put(leader, b"key", b"value")
        wait_until("it fails", lambda: f"{node.name} is behind" in problems(leader))
        assert metrics_of(leader)[f'peer_lag_entries{{peer="{node.name}"}}'] > 0
    finally:
        switch.unlink()
