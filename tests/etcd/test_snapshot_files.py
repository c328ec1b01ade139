"""Snapshots and databases of the real etcd, as input of raftkvd --restore, check and import."""

import json
import random
from types import SimpleNamespace

import pytest

from admin_client import READ, READWRITE, WRITE, etcdctl
from etcd_client import Grpc, error_of, fill
from lib.cluster import RAFTKVCTL, run
from lib.documented import raftkvd
from lib.real_etcd import RealEtcd
from lib.tokens import fast_password

FAST = ("--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4")
PASSWORDS = {"root": "secret", "shop": "p\u00e4ss " * 12}
ROLES = {
    "app": [(READWRITE, b"a/", b"a0"), (READ, b"b", b"f"), (WRITE, b"x", b"\0")],
    "one": [(READ, b"-key", b"")],
}
LEASES = {7: 907, -5: 895, 2**62: 1000}


def items(client):
    return list(client.call("Range", key=b"\0", range_end=b"\0").kvs)


def write_keys(client):
    draw = random.Random(1)
    for lease, ttl in LEASES.items():
        client.call("LeaseGrant", ID=lease, TTL=ttl)
    keys = fill(client, b"a/\xff\0", 2000, b"v" * 300)
    client.call("Put", key=b"large", value=draw.randbytes(2**20))
    client.call("Put", key=b"k" * 9000)
    client.call("Compact", revision=client.call("Put", key=b"k" * 4096).header.revision, physical=True)
    for _ in range(60):
        client.call("Put", key=draw.choice(keys[:30]), value=b"new", lease=draw.choice([0, 7, -5]))
        client.call("DeleteRange", key=draw.choice(keys[:60]))
    client.call("DeleteRange", key=b"k" * 9000)


def add_accounts(client):
    for name, password in {**PASSWORDS, "no good": "x"}.items():
        client.call("UserAdd", name=name, password=password)
    client.call("UserAdd", name="certified", options={"no_password": True})
    for role, permissions in {**ROLES, "bad role": [(READ, b"\0", b"\0")]}.items():
        client.call("RoleAdd", name=role)
        client.call("UserGrantRole", user="shop", role=role)
        for kind, key, end in permissions:
            client.call("RoleGrantPermission", name=role, perm=dict(permType=kind, key=key, range_end=end))
    client.call("UserGrantRole", user="root", role="root")


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """The files of an etcd that has been stopped: before and after authentication was turned on."""
    place = tmp_path_factory.mktemp("etcd")
    old = SimpleNamespace(open=place / "open.db", closed=place / "closed.db")
    old.database = place / "etcd/member/snap/db"
    with RealEtcd(place, *FAST) as server:
        client = Grpc(server.etcd_address)
        write_keys(client)
        add_accounts(client)
        old.items = items(client)
        old.roles = {role: client.call("RoleGet", role=role).perm for role in ROLES}
        etcdctl(server, "snapshot", "save", old.open)
        old.revision = client.call("DeleteRange", key=b"large").header.revision
        client.call("Compact", revision=old.revision, physical=True)
        client.call("AuthEnable")
        client.close()
        etcdctl(server, "--user=root:secret", "snapshot", "save", old.closed)
        old.while_running = run(RAFTKVCTL, "check", old.database)
        server.process.terminate()
        server.process.wait()
    return old


def test_keys_and_leases_are_restored(old, make_node, connect):
    node = make_node()
    said = raftkvd(node, f"--restore={old.open}", status=7)
    assert "with 3 leases, 3 users and 3 roles. Authentication is off." in said and "may lack" not in said
    node.start()
    client = connect(node)
    assert items(client) == old.items
    for lease, ttl in LEASES.items():
        found = client.call("LeaseTimeToLive", ID=lease, keys=True)
        assert found.grantedTTL == ttl
        assert found.keys == [item.key for item in old.items if item.lease == lease]
    client.call("LeaseRevoke", ID=7)
    assert items(client) == [item for item in old.items if item.lease != 7]
    client.call("AuthEnable")
    assert "user name is empty" in error_of(items, client)[1]


def test_users_keep_their_passwords_and_rights(old, make_node, connect, directory):
    node = make_node()
    said = raftkvd(node, f"--restore={old.closed}", status=7)
    for loss in ('user "no good" is left out', 'role "bad role" is left out', "shop loses the role"):
        assert loss in said
    node.start()

    def log_in(name, password):
        return connect(node, token=connect(node).call("Authenticate", name=name, password=password).token)

    assert "user name is empty" in error_of(items, connect(node))[1]
    root, shop = (log_in(*pair) for pair in PASSWORDS.items())
    for name, password in (("root", "Secret"), ("shop", "x" * 1000), ("certified", "x"), ("certified", "")):
        assert "authentication failed" in error_of(log_in, name, password)[1]
    assert {role: root.call("RoleGet", role=role).perm for role in ROLES} == old.roles
    shop.call("Put", key=b"a/1")
    assert log_in("shop", PASSWORDS["shop"] + "bcrypt ignores what follows 72 bytes")
    assert "permission denied" in error_of(shop.call, "Range", key=b"k")[1]

    login = [f"--endpoints={node.client_address}", "--user=root", "--password-file=-"]
    assert run(RAFTKVCTL, *login, "backup", directory / "backup", input="secret").returncode == 0
    assert (directory / "backup").read_bytes()[8] == 6, "releases without bcrypt refuse this format"
    root.call("UserChangePassword", name="shop", password=fast_password(2))
    assert "invalid auth token" in error_of(shop.call, "Put", key=b"a/1")[1]
    log_in("shop", fast_password(2)).call("Put", key=b"a/1")


def test_an_administrator_with_many_roles_and_no_password_stays_one(make_node, connect, directory):
    file, node = directory / "certified.db", make_node()
    with RealEtcd(directory, *FAST) as server:
        client = Grpc(server.etcd_address)
        client.call("UserAdd", name="root", options={"no_password": True})
        for role in (*(f"a{number}" for number in range(33)), "root"):
            client.call("RoleAdd", name=role)
            client.call("UserGrantRole", user="root", role=role)
        client.close()
        etcdctl(server, "snapshot", "save", file)
    assert raftkvd(node, f"--restore={file}", status=7).count("root loses the role") == 2
    node.start()
    client = connect(node)
    assert "root" in client.call("UserGet", name="root").roles
    client.call("AuthEnable")
    for password in ("", "x", "." * 31):
        _, text = error_of(client.call, "Authenticate", name="root", password=password)
        assert "authentication failed" in text
    for token in ("root:" + "0" * 64, "root:" + "0" * 79 + "1"):
        assert "invalid auth token" in error_of(items, connect(node, token=token))[1]


def test_the_database_of_a_stopped_member_is_read_with_a_warning(old):
    assert old.while_running.returncode != 0 and "etcd is running" in old.while_running.stderr
    member, snapshot = (run(RAFTKVCTL, "-ojson", "check", file) for file in (old.database, old.closed))
    assert "may lack the last writes" in member.stderr and "may lack" not in snapshot.stderr
    for result, kind in ((member, "etcd-member"), (snapshot, "etcd-snapshot")):
        report = json.loads(result.stdout)
        assert (report["kind"], report["auth_enabled"]) == (kind, True)
        assert (report["index"], report["records"]) == (old.revision, len(old.items) - 1)


def test_damage_is_found_before_anything_is_written(old, make_node, directory):
    good, file, node = old.open.read_bytes(), directory / "damaged.db", make_node()
    flipped = good.replace(b"v" * 300, b"w" * 300, 1)
    for data, reason in ((flipped, "SHA-256"), (good[:-1], "within a page"), (good[:65536], "should have")):
        file.write_bytes(data)
        assert reason in raftkvd(node, f"--restore={file}", status=1)
        assert not node.data.exists()


def test_a_pipe_is_checked_and_imported(old, cluster, etcd):
    data = old.open.read_bytes()
    assert run(RAFTKVCTL, "check", "-", input=data, text=False).stdout.startswith(b"snapshot of etcd, rev")
    endpoints = f"--endpoints={cluster.nodes[0].client_address}"
    result = run(RAFTKVCTL, endpoints, "import", "--prefix=lar", "-", input=data, text=False)
    origin = b"raftkvctl: The data is that of an unknown cluster at an unknown time.\n"
    assert (result.stdout, result.stderr) == (b"imported 1 key\n", origin)
    assert etcd.call("Range", key=b"large").kvs[0].value == old.items[-1].value
