"""raftkvctl backup-etcd against the real etcd, and the commands of the guide to moving."""

import contextlib
import json
import os
import random
import select
import signal
import socket
import subprocess
import threading
from pathlib import Path

import pytest

from admin_client import ETCDCTL, etcdctl
from etcd_client import error_of
from documents import blocks, commands, form, section
from lib.cluster import RAFTKVCTL, RAFTKVD, environment, free_port, run
from lib.documented import raftkvd
from lib.real_etcd import RealEtcd
from lib.values import MIB
from lib.waiting import LIMIT, wait_until

GUIDE = "docs/guide/move-from-etcd.md#copy-a-running-etcd"
ALL = {"key": b"\0", "range_end": b"\0"}
PASSWORD = "correct-horse"
UNSUPPORTED = 27
FAST = ("--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4")


@pytest.fixture
def old(directory):
    with RealEtcd(directory, *FAST, f"--max-request-bytes={40 * MIB}") as server:
        yield server


@pytest.fixture
def file(directory):
    (directory / "saved").mkdir()
    return directory / "saved/etcd.backup"


def shell(script, directory, **variables):
    folders = [str(Path(program).parent) for program in (RAFTKVCTL, RAFTKVD, ETCDCTL)]
    variables["PATH"] = ":".join([*folders, os.environ["PATH"]])
    result = run("bash", "-ec", script, variables=variables, cwd=directory)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def save(url, file, *options, status=0, **keywords):
    """Returns the report and standard error."""
    result = run(RAFTKVCTL, "backup-etcd", "-ojson", url, file, *options, **keywords)
    assert result.returncode == status, result.stderr
    return json.loads(result.stdout or "null"), result.stderr


def restore(node, file):
    raftkvd(node, f"--restore={file}")
    node.start()
    return node


def items(client):
    return list(client.call("Range", **ALL).kvs)


def fill(client, keys, **fields):
    for at in range(0, len(keys), 128):
        client.call("Txn", success=[{"request_put": {"key": key, **fields}} for key in keys[at : at + 128]])


def enable_auth(client):
    client.call("UserAdd", name="root", password=PASSWORD)
    client.call("UserGrantRole", user="root", role="root")
    client.call("AuthEnable")


@contextlib.contextmanager
def interrupted(server, client, action):
    """Yields the URL of a proxy that runs `action` in the middle of the copy, and then disconnects once."""
    fill(client, [b"page/%02d" % number for number in range(40)], value=b"v")
    pending = [action]

    def relay(near):
        with near, socket.create_connection(tuple(server.etcd_address.split(":"))) as far:
            while True:
                source = select.select([near, far], [], [])[0][0]
                data = source.recv(65536)
                if pending and b"page/20" in data:
                    return pending.pop()()
                if not data:
                    return None
                (far if source is near else near).sendall(data)

    def serve():
        with contextlib.suppress(OSError):
            while True:
                relay(listener.accept()[0])

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield f"http://127.0.0.1:{listener.getsockname()[1]}"
        listener.shutdown(socket.SHUT_RDWR)
    assert not pending


def test_the_guide_moves_keys_revisions_and_leases(old, connect, make_node, directory):
    before, node = connect(old), make_node()
    leases = [before.call("LeaseGrant", ID=id_, TTL=900 + id_).ID for id_ in (0, 7, -5, 8)]
    draw = random.Random(1)
    keys = sorted({bytes(draw.choices(b"\0\1a\xfe\xff", k=draw.randint(1, 9))) for _ in range(12000)})
    fill(before, [*keys, b"k" * 4096])
    for number, lease in enumerate(leases[:3]):
        fill(before, keys[number::40], value=b"leased", lease=lease)
    header = before.call("DeleteRange", key=keys[5]).header

    [block] = blocks(section(GUIDE, "## Move the data"), "console")
    for _, command, shown in commands(block):
        command = command.replace("http://192.0.2.1:2379", old.url)
        output = shell(command.replace("raftkvd", f"raftkvd --config={node.configuration}"), directory)
        assert not shown or form(output) == form(" ".join(shown))
    node.start()
    after = connect(node)
    assert items(after) == items(before)
    for lease in leases:
        ours, theirs = (client.call("LeaseTimeToLive", ID=lease, keys=True) for client in (after, before))
        assert (ours.grantedTTL, sorted(ours.keys)) == (theirs.grantedTTL, sorted(theirs.keys))
    for client in (before, after):
        client.call("DeleteRange", key=keys[0])
        for lease in leases:
            client.call("LeaseRevoke", ID=lease)
    assert items(after) == items(before)

    new = after.call("Put", key=b"new").header
    assert new.revision > header.revision and new.raft_term > header.raft_term
    for revision in (2, header.revision, header.revision + 1):
        assert "compacted" in error_of(after.call, "Range", revision=revision, **ALL)[1]
        watch = after.stream("Watch", {"create_request": {"start_revision": revision, **ALL}})
        assert watch.receive().created and watch.receive().compact_revision > revision


def test_many_leases_are_copied_without_a_round_trip_for_each(old, connect, make_node, file, directory):
    before, trace, numbers = connect(old), directory / "trace", range(1, 601)
    for number in numbers:
        before.call("LeaseGrant", ID=number, TTL=9000 + number)
    strace = "strace", "-qq", f"--output={trace}", "--trace=sendto,sendmsg"
    variables = {"ASAN_OPTIONS": "detect_leaks=0"}
    assert run(*strace, RAFTKVCTL, "backup-etcd", old.url, file, variables=variables).returncode == 0
    assert 0 < len(trace.read_text().splitlines()) < len(numbers) / 2
    after = connect(restore(make_node(), file))
    assert all(after.call("LeaseTimeToLive", ID=number).grantedTTL == 9000 + number for number in numbers)


def test_the_etcd_port_of_raftkv_is_copied_like_an_etcd(make_cluster, connect, make_node, file):
    [node] = make_cluster(1).nodes
    before = connect(node)
    before.call("Put", key=b"leased", value=b"1", lease=before.call("LeaseGrant", TTL=9000).ID)
    with node.client() as client:
        client.call("put", key=b"with a TTL", value=b"2", ttl_ms=9000000)
    assert save(node.etcd_address, file)[0]["keys"] == 2
    assert items(connect(restore(make_node(), file))) == items(before)


def test_writes_and_ended_leases_are_reported(old, connect, make_node, file):
    client = connect(old)
    client.call("Put", key=b"z", lease=client.call("LeaseGrant", ID=9, TTL=9000).ID)

    def write():
        client.call("LeaseRevoke", ID=9)
        client.call("Put", key=b"page/39", value=b"later")

    with interrupted(old, client, write) as url:
        expected = items(client)
        report, errors = save(url, file, status=7)
    assert report["written_meanwhile"] and "was written to" in errors
    assert (report["keys"], report["expired_leases"]) == (41, 1)
    after = connect(restore(make_node(), file))
    wait_until("the key of the ended lease is deleted", lambda: items(after) == expected[:-1])


def test_a_compaction_restarts_the_copy(old, connect, file):
    client = connect(old)

    def compact():
        client.call("Compact", revision=client.call("Put", key=b"a").header.revision)

    with interrupted(old, client, compact) as url:
        report, errors = save(url, file)
    assert "starting again" in errors and report["keys"] == 41 and not report["written_meanwhile"]


def test_users_are_not_dropped_silently_and_an_etcd_with_logins_is_refused(old, connect, file):
    client = connect(old)
    client.call("RoleAdd", name="app")
    assert "lacks etcd's 1 users and roles" in save(old.url, file, status=7)[1]
    file.unlink()
    enable_auth(client)
    for login in ([], ["--user=root", "--password-file=-"]):
        assert "snapshot" in save(old.url, file, *login, input=PASSWORD, status=UNSUPPORTED)[1]
    assert not list(file.parent.iterdir())


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_tls_verifies_both_sides(host, directory, authority, file):
    own = authority.sign(directory / "server", "server", hosts="IP:127.0.0.1")
    user = authority.sign(directory / "root", "root", "clientAuth")
    serving = [f"--cert-file={own}/tls.crt", f"--key-file={own}/tls.key", f"--trusted-ca-file={own}/ca.crt"]
    options = [f"--cacert={user}/ca.crt", f"--cert={user}/tls.crt", f"--key={user}/tls.key"]
    with RealEtcd(directory, *FAST, *serving, "--client-cert-auth", scheme="https") as server:
        if host == "localhost":
            assert "not match" in save(server.url.replace("127.0.0.1", host), file, *options, status=22)[1]
            return
        assert "not trusted" in save(server.url, file, *options[1:], status=22)[1]
        assert "--cert" in save(server.url, file, options[0], status=22)[1]
        assert "https" in save(server.etcd_address, file, status=22)[1]
        etcdctl(server, *options, "put", "k", "v", scheme="https")
        assert save(server.url, file, *options)[0]["keys"] == 1
        for command in ("user add root:secret", "user grant-role root root", "auth enable"):
            etcdctl(server, *options, *command.split(), scheme="https")
        assert "snapshot" in save(server.url, file, *options, status=UNSUPPORTED)[1]


def test_data_above_the_limits_is_named(old, connect, file):
    client = connect(old)
    client.call("LeaseGrant", ID=0xABC, TTL=900)
    client.call("Put", key=b"k" * 4097)
    client.call("Put", key=b"value", value=bytes(4 * MIB + 1))
    for number in range(16):  # a page of these also exceeds the limit on a response
        client.call("Put", key=b"a%d" % number, value=bytes(4 * MIB), lease=0xABC)
    key, value, lease, _ = save(old.url, file, status=18)[1].splitlines()
    assert "has 4097 bytes" in key and '"value" has 4194305 bytes' in value and "abc has 16 keys" in lease
    assert not os.listdir(file.parent)


def test_a_signal_or_a_failed_write_leaves_the_earlier_backup(old, connect, file):
    file.write_text("earlier")
    started = []
    with interrupted(old, connect(old), lambda: wait_until("it runs", lambda: started)[0].terminate()) as url:
        started.append(subprocess.Popen([RAFTKVCTL, "backup-etcd", url, file], env=environment()))
        assert started[0].wait(LIMIT) == -signal.SIGTERM
    result = run("prlimit", "--fsize=200", RAFTKVCTL, "backup-etcd", old.url, file)
    assert result.returncode == 1 and f"{file}: File too large" in result.stderr
    assert os.listdir(file.parent) == [file.name] and file.read_text() == "earlier"


def test_invalid_arguments_are_explained(file):
    address = f"127.0.0.1:{free_port()}"
    assert "refused" in save(f"http://{address}/", file, status=22)[1]
    assert "secret" not in save(f"http://root:secret@{address}", file, status=2)[1]
    assert "together" in save(address, file, "--cert=c", status=2)[1]
    assert "https" in save(f"http://{address}", file, "--cacert=c", status=2)[1]
    assert "No such file" in save(address, file, f"--cacert={file}", status=11)[1]
    assert "standard output" in save(address, "-", status=2)[1]
