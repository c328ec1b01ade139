"""raftkvctl proxy. tests/clients/test_proxied_services.py runs real clients through it."""

import math
import os
import re
import resource
import shutil
import signal
import socket
import stat
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from documents import REPOSITORY
from lib.certificates import Authority
from lib.cluster import RAFTKVCTL, free_port, run
from lib.faults import needs_preload, restart_with_fault
from lib.http_clients import Http2, field, framed, read_to_end
from lib.local_proxy import LocalProxy, encoded
from lib.locks import Program, endpoints
from lib.proxy import Proxy
from lib.releases import build_release
from lib.secured import reload
from lib.waiting import PATIENT, SANITIZED, wait_until

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to act as another account")

USAGE = 2
NOT_LOOPBACK = "0.0.0.0", "[::]", "", "192.0.2.1", "db-1"
MIB = 1 << 20
CURL = ["curl", "--silent", "--noproxy", "*"]
WITHOUT_PROXY = "00a60164"  # release 0.13.0


def as_account(number):
    return ["setpriv", f"--reuid={number}", f"--regid={number}", "--clear-groups"]


def proxy_of(secured, directory, *words, **options):
    first = secured.cluster.nodes[0].client_address
    return LocalProxy(directory, f"--endpoints={first}", *words, RAFTKV_TLS=str(secured.user), **options)


def node_in_use(cluster, proxy):
    return next(node for node in cluster.nodes if node.client_address == proxy.member())


def memory(proxy):
    status = Path(f"/proc/{proxy.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) * 1024


def descriptors(proxy):
    return len(os.listdir(f"/proc/{proxy.process.pid}/fd"))


@pytest.fixture
def alone(secured):
    """A cluster of one node with TLS."""
    secured.start(1)
    return secured


# ---- the command line ----


def test_a_command_gets_the_address_and_decides_the_status(cluster):
    script = f"""set -e; test "$ETCD_ENDPOINTS" = "$ETCDCTL_ENDPOINTS"; ulimit -Sn; "{RAFTKVCTL}" put child 1
        curl -sf --noproxy '*' "$ETCD_ENDPOINTS/v3/kv/range" -d '{{"key": "{encoded("child")}"}}'; exit 42"""
    result = run("prlimit", "--nofile=512:", RAFTKVCTL, endpoints(cluster), "proxy", "--", "sh", "-c", script)
    assert (result.returncode, result.stderr) == (42, "")
    assert result.stdout.startswith("512\n") and f'"value":"{encoded("1")}"' in result.stdout
    assert run(RAFTKVCTL, endpoints(cluster), "proxy", "--", "/nonexistent").returncode == 127


def test_a_command_gets_the_signals_and_keeps_the_proxy_until_it_exits(cluster, directory):
    script = """if True:
        import signal, socket
        signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP, signal.SIGTERM})
        print("runs", flush=True)
        signal.sigwait({signal.SIGHUP})
        print("reloads", flush=True)
        signal.sigwait({signal.SIGTERM})
        connection = socket.socket(socket.AF_UNIX)
        connection.connect("etcd.sock")
        connection.sendall(b"GET /health HTTP/1.0\\r\\n\\r\\n")
        print(connection.makefile().read())
        raise SystemExit(3)"""
    words = RAFTKVCTL, endpoints(cluster), "proxy", "--listen=./etcd.sock", "--", sys.executable, "-c", script
    with Program(directory, "service", *words) as service:
        service.lines(1)
        service.process.send_signal(signal.SIGHUP)
        assert service.lines(2) == ["runs", "reloads"]
        assert service.end() == 3 and '"health":"true"' in service.said()
    assert not (directory / "etcd.sock").exists()


def test_a_command_does_not_start_without_a_cluster(directory):
    result = run(RAFTKVCTL, f"--endpoints=127.0.0.1:{free_port()}", "proxy", "--", "touch", directory / "ran")
    assert result.returncode == 1 and "Connection refused" in result.stderr
    assert not (directory / "ran").exists()


@pytest.mark.parametrize(
    "words, said",
    [
        ([], "needs --listen="),
        (["true"], 'put "--" before the command'),
        *(([f"--listen={host}:2379"], "only this machine") for host in NOT_LOOPBACK),
        (["--listen=http://127.0.0.1:2379"], "such as 127.0.0.1:23790"),
        (["--listen=/" + "a" * 107], "at most 107 bytes"),
        (["--listen=127.0.0.1:0", "--user=alice"], "--user cannot be used"),
        (["--listen=127.0.0.1:0", "--bus=system", "--node=nodeA"], "--bus cannot be used"),
        (["--directory=.", "--", "true"], "--directory cannot be used with a command"),
    ],
)
def test_wrong_usage_is_refused(words, said):
    result = run(RAFTKVCTL, "proxy", *words, variables={"RAFTKV_ENDPOINTS": f"127.0.0.1:{free_port()}"})
    assert result.returncode == USAGE and said in result.stderr, result.stderr


def test_an_address_in_use_keeps_the_unit_from_restarting(cluster):
    """A proxy that kept trying would take the port as soon as its holder restarts."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        result = run(RAFTKVCTL, endpoints(cluster), "proxy", f"--listen=127.0.0.1:{taken.getsockname()[1]}")
    assert "in use" in result.stderr and "LISTEN=" in result.stderr
    unit = (REPOSITORY / "systemd/raftkv-proxy@.service.in").read_text()
    assert f"\nRestartPreventExitStatus={result.returncode}\n" in unit


def test_a_socket_is_private_and_replaces_only_a_stale_one(cluster, directory):
    path = directory / "etcd.sock"

    def fails_to_listen():
        return "in use" in run(RAFTKVCTL, endpoints(cluster), "proxy", f"--listen={path}").stderr

    path.write_text("precious")
    assert fails_to_listen() and path.read_text() == "precious"
    path.unlink()
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind(str(path))
    without_umask = "sh", "-c", 'umask 0; exec "$@"', "-"
    with LocalProxy(directory, endpoints(cluster), listen=path, wrapper=without_umask) as proxy:
        assert proxy.url == f"unix://{path}" and stat.S_IMODE(path.stat().st_mode) == 0o600
        assert fails_to_listen()
        proxy.put("key")
    assert not path.exists()


# ---- who is served, and as whom ----


@needs_root
def test_the_proxy_of_a_directory_serves_only_root_and_its_owner(alone, directory):
    files = shutil.copytree(alone.user, directory / "shop")
    (files / "client.conf").write_text(f"[Client]\nEndpoints={alone.cluster.nodes[0].client_address}\n")
    for path in files, *files.iterdir():
        os.chown(path, 4000, 4000)
    # The leak check cannot inspect a process that has changed its account.
    variables = {"RAFTKV_CONFIG": "", "ASAN_OPTIONS": "detect_leaks=0"}
    with LocalProxy(directory, f"--directory={files}", **variables) as proxy:
        assert "Uid:\t4000\t4000\t4000\t4000" in Path(f"/proc/{proxy.process.pid}/status").read_text()
        for account in 0, 4000, 4001:
            body = f'{{"key": "{encoded(str(account))}"}}'
            run(*as_account(account), *CURL, f"{proxy.url}/v3/kv/put", "-d", body)
        assert set(alone.cluster.nodes[0].contents()) == {b"0", b"4000"}
        proxy.wait_for("Refused a program: the connection belongs to another account.* user ID is 4000")
        os.chown(files, 4001, 4001)
        assert proxy.wait() == 1 and "has a new owner" in proxy.said()


def test_a_new_connection_has_the_current_certificate_and_ca(alone, directory):
    [node], new = alone.cluster.nodes, Authority(directory, "new")
    both = alone.authority.certificate.read_text() + new.certificate.read_text()
    with proxy_of(alone, directory) as proxy, proxy.connect() as gateway:
        changes = gateway.watch("key")
        for files in new.sign(alone.files(node), node.name), new.sign(alone.user, "bob", "clientAuth"):
            (files / "ca.crt").write_text(both)
        reload(node)
        proxy.put("key", "both")
        assert next(changes) == b"both"
        (alone.files(node) / "ca.crt").write_text(new.certificate.read_text())
        reload(node)
        assert list(changes) == []
        proxy.put("key", "new")


def test_a_proxy_without_a_certificate_is_told_so(secured, directory):
    secured.cluster.settings = ["[TLS]", "ClientCertificates=allow"]
    secured.start(1)
    for name in "tls.crt", "tls.key":
        (secured.user / name).unlink()
    with proxy_of(secured, directory) as proxy:
        proxy.wait_for("does not serve etcd's API, because the client has no certificate")


def test_every_member_is_listed_at_the_proxy(make_cluster, directory, monkeypatch):
    monkeypatch.setattr("lib.cluster.Node.serves_etcd", True)
    with LocalProxy(directory, endpoints(make_cluster(2))) as proxy, proxy.connect() as gateway:
        members = gateway.call("cluster/member/list")["members"]
        assert [member["clientURLs"] for member in members] == [[proxy.url]] * 2


def test_a_member_with_one_port_for_both_protocols_is_served(make_node, directory):
    node = make_node(bootstrap=True, settings=["ClientsOnEtcdPort=yes"])
    node.configuration.write_text(node.configuration.read_text().replace("ListenClients=", "ListenEtcd="))
    node.start()
    with LocalProxy(directory, f"--endpoints={node.client_address}") as proxy, proxy.connect() as gateway:
        proxy.put("key")
        assert gateway.call("cluster/member/list")["members"][0]["clientURLs"] == [proxy.url]


# ---- failures ----


def test_frozen_members_are_left_and_no_request_is_repeated(secured, directory):
    secured.start(3)
    cluster = secured.cluster
    with proxy_of(secured, directory) as proxy:
        for turn in "abc":
            revision = proxy.put("key", "before")
            with proxy.connect() as watcher, proxy.connect() as writer:
                changes = watcher.watch("key", revision)
                assert next(changes) == b"before" and writer.status_of("/version") == 200
                frozen = node_in_use(cluster, proxy)
                frozen.pause()
                writer.send_call("kv/put", key=encoded(f"unanswered-{turn}"))
                assert list(changes) == [] and read_to_end(writer.socket) == b""
            proxy.put("key", turn)
            with proxy.connect() as gateway:
                assert "kvs" not in gateway.call("kv/range", key=encoded(f"unanswered-{turn}"))
                assert next(gateway.watch("key", revision + 1)) == turn.encode()
            frozen.resume()
            cluster.wait_until_all_are_equal()


def test_the_proxy_outlasts_all_the_members_that_it_started_with(secured, directory):
    secured.start(1)
    cluster = secured.cluster
    with proxy_of(secured, directory) as proxy:
        for _ in range(2):
            old, new = cluster.nodes[0], secured.make_node()
            new.start()
            cluster.add(new)
            asked = members_requests(old)
            wait_until("the proxy has asked for the members since", lambda: members_requests(old) > asked + 1)
            cluster.change("remove_server", name=old.name)
            old.wait_until_it_has_left()
            cluster.outsiders.append(cluster.nodes.pop(0))
            proxy.put("key")
            assert proxy.member() == new.client_address


def members_requests(node):
    with node.client() as client:
        text = client.call("metrics").text
    return sum(map(int, re.findall(r'^raftkv_requests_total{request="members".*} (\d+)', text, re.M)))


def test_a_connection_waits_for_the_cluster_until_its_timeout(make_node, directory):
    node = make_node(bootstrap=True)
    endpoint = f"--endpoints={node.client_address}"
    with LocalProxy(directory, endpoint, "--timeout=0.2") as proxy:
        with proxy.open_socket() as connection:
            assert read_to_end(connection) == b""
    with LocalProxy(directory, endpoint, "--timeout=1h") as proxy, proxy.connect() as early:
        early.request("GET", "/version")
        node.start()
        assert early.getresponse().status == 200


@needs_preload
def test_a_member_that_cannot_serve_watches_is_left(make_cluster, directory):
    cluster = make_cluster(3)
    sick = cluster.nodes[0]
    switch = restart_with_fault(cluster, sick, "HANGING_DISK")
    with LocalProxy(directory, f"--endpoints={sick.client_address}") as proxy, proxy.connect() as gateway:
        changes = gateway.watch("key")
        switch.touch()
        try:
            proxy.put("other")
            assert list(changes) == []
            wait_until("it moves", lambda: proxy.put("other") and proxy.member() != sick.client_address)
            with proxy.connect() as again:
                assert next(again.watch("key", proxy.put("key", "seen"))) == b"seen"
        finally:
            switch.unlink()


@pytest.mark.parametrize("fault", ["silent", "refusing"])
def test_a_member_that_answers_but_takes_no_new_connection_is_left(cluster, directory, fault):
    """As behind a firewall that passes only established connections, or at the limit of connections."""
    with Proxy(cluster.nodes[0].client_port) as line:
        with LocalProxy(directory, f"--endpoints={line.address}", "--timeout=1h") as proxy:
            proxy.put("key")
            if fault == "silent":
                line.swallows = math.inf
            else:
                line.target = free_port()
            with proxy.connect() as gateway:
                gateway.request("GET", "/version")
                wait_until("it moves", lambda: proxy.member() != line.address)
            proxy.put("key")


def test_an_old_member_is_named_and_passed_over(secured, directory):
    cluster = secured.cluster
    ours, cluster.program = cluster.program, build_release(WITHOUT_PROXY) / "src/daemon/raftkvd"
    cluster.settings = ["BootstrapWaitSec=0", *PATIENT]
    secured.start(1)
    [old], cluster.program = cluster.nodes, ours
    too_old = f"{old.client_address}: This member is too old for the proxy. Upgrade it to raftkv 0.14.0"
    with proxy_of(secured, directory) as proxy:
        proxy.wait_for(re.escape(too_old))
        new = secured.make_node()
        new.start()
        cluster.add(new)
        proxy.put("key")
        assert proxy.member() == new.client_address and proxy.said().count("too old") == 1


# ---- load ----


def test_a_thousand_connections_are_served_and_released(alone, directory):
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with proxy_of(alone, directory, "--timeout=1h", wrapper=["prlimit", "--nofile=1024:"]) as proxy:
        proxy.member()
        idle = descriptors(proxy)
        with ExitStack() as stack:
            gateways = [stack.enter_context(proxy.connect()) for _ in range(1000)]
            for gateway in gateways:
                gateway.start_watch("key")
            watches = [gateway.changes() for gateway in gateways]
            proxy.put("key", "to all")
            assert [next(changes) for changes in watches] == [b"to all"] * 1000
            assert SANITIZED or memory(proxy) < 64 * MIB
        wait_until("all are closed", lambda: descriptors(proxy) <= idle)


def test_connections_beyond_the_limit_wait(cluster, directory):
    with LocalProxy(directory, endpoints(cluster), wrapper=["prlimit", "--nofile=130"]) as proxy:
        with proxy.connect() as first, proxy.connect() as second:
            second.request("GET", "/version")
            proxy.wait_for("The limit of 1 connections is reached")
            assert first.status_of("/version") == 200
            first.close()
            assert second.getresponse().status == 200


def test_a_slow_reader_holds_up_only_itself(alone, directory):
    values = [bytes([number]) * MIB for number in range(16)]
    with proxy_of(alone, directory) as proxy, proxy.connect() as slow, proxy.connect() as quick:
        unread, read = slow.watch("key"), quick.watch("key")
        before = memory(proxy)
        for value in values:
            proxy.put("key", value)
            assert next(read) == value
        assert SANITIZED or memory(proxy) < before + 2 * MIB
        assert all(next(unread) == value for value in values)


def test_grpc_and_a_half_closed_connection_pass(cluster, directory):
    with LocalProxy(directory, endpoints(cluster)) as proxy:
        with proxy.open_socket() as connection:
            trailers = Http2(connection).call("/etcdserverpb.KV/Put", framed(field(1, b"key")))
            assert trailers["grpc-status"] == "0"
        with proxy.open_socket() as connection:
            connection.sendall(b"GET /health HTTP/1.0\r\n\r\n")
            connection.shutdown(socket.SHUT_WR)
            assert b'"health":"true"' in read_to_end(connection)
