"""raftkv-etcd snapshot export: the real etcd restores and serves what it writes."""

import json
import os
import random
import re
import shlex
import struct
import time
from contextlib import contextmanager

import pytest

from admin_client import READ, READWRITE, WRITE, etcdctl
from advice import check_advice
from documents import blocks, section
from etcd_client import error_of, fill
from lib import figures
from lib.backup_file import make_backup
from lib.cluster import RAFTKVCTL, run
from lib.etcd_command import RAFTKV_ETCD
from lib.protocol import command, raftkv, snapshot
from lib.real_etcd import ETCDUTL, RealEtcd
from lib.terminal import Terminal
from lib.values import MIB
from lib.waiting import BUILD, SANITIZED, wait_until

ALL = {"key": b"\0", "range_end": b"\0"}
REVISION = 2**45


@pytest.fixture
def place(directory):
    """A directory that has only raftkv.backup and what the export leaves."""
    (directory / "export").mkdir()
    return directory / "export"


def export(place, *options, files=("raftkv.backup", "etcd.db"), status=0, wrapper=(), **keywords):
    result = run(*wrapper, RAFTKV_ETCD, "snapshot", "export", *files, *options, cwd=place, **keywords)
    assert result.returncode == status, result.stderr
    return result.stdout + result.stderr


def etcdutl(place, *words):
    result = run(ETCDUTL, "snapshot", *words, cwd=place)
    assert result.returncode == 0, result.stderr
    return result.stdout


def revision_of_snapshot(place):
    """The snapshot's revision according to etcd's tool, which also checks the structure of the file."""
    return json.loads(etcdutl(place, "status", "etcd.db", "--write-out=json"))["revision"]


@contextmanager
def restored(place):
    if not (place / "etcd").exists():
        etcdutl(place, "restore", "etcd.db", "--data-dir=etcd")
    (place / "etcd.journal").unlink(missing_ok=True)
    with RealEtcd(place, "--heartbeat-interval=10", "--election-timeout=100", "--bcrypt-cost=4") as server:
        yield server


def items(client):
    return list(client.call("Range", **ALL).kvs)


# ---- backups of a node ----


def test_the_guide_leads_back_with_revisions_and_leases(make_cluster, connect, place):
    node = make_cluster(1).leader()
    ours = connect(node)
    leases = [ours.call("LeaseGrant", ID=number, TTL=900 + number).ID for number in (0, 7, -5)]
    fill(ours, b"many/", 2100, b"v" * 2100)  # the tree gets three levels
    for number in random.Random(1).choices(range(30), k=60):
        ours.call("Put", key=b"\1\xff%d" % number, value=bytes(number), lease=[0, *leases][number % 4])
    ours.call("Put", key=b"large" + b"k" * 4091, value=bytes(2 * MIB))
    ours.call("Put", key=b"gone")
    last = ours.call("DeleteRange", key=b"gone").header.revision

    script = "".join(
        blocks(section("docs/guide/move-from-etcd.md#go-back-to-etcd", "## Export a snapshot"), "sh")
    )
    script += (
        "\n" + blocks(section("docs/guide/move-from-etcd.md#move-from-etcd", "### With raftkv-etcd"), "sh")[0]
    )
    (place / "etcd").mkdir()
    script = script.replace("etcdutl", shlex.quote(str(ETCDUTL)))
    script = script.replace("raftkv-etcd", shlex.quote(str(RAFTKV_ETCD)))
    script = script.replace("https://192.0.2.1:2379", f"http://{node.etcd_address} --dial-timeout=3m")
    script = re.sub("(?s) --name=.* &&", " &&", script.replace("/var/lib/etcd", "etcd"))
    result = run("bash", "-ec", script, cwd=place)
    assert result.returncode == 0 and "--max-request-bytes" in result.stderr, result.stderr
    # The warning about --max-request-bytes is expected, because of the large key.
    check_advice(script, re.sub(".*--max-request-bytes.*", "", result.stderr))
    revision = revision_of_snapshot(place)
    assert revision >= last and f"revision {revision} " in result.stdout
    assert (place / "etcd.db").stat().st_mode & 0o777 == 0o600
    assert (place / "etcd.db").stat().st_size < 1.1 * (place / "raftkv.backup").stat().st_size

    with restored(place) as server:
        theirs = connect(server)
        assert items(theirs) == items(ours)
        assert "compacted" in error_of(theirs.call, "Range", revision=revision - 1, **ALL)[1]
        assert theirs.call("Put", key=b"many/new").header.revision == revision + 1
        for lease in leases:
            here, there = (client.call("LeaseTimeToLive", ID=lease, keys=True) for client in (ours, theirs))
            assert (here.grantedTTL, sorted(here.keys)) == (there.grantedTTL, sorted(there.keys))
        for client in ours, theirs:
            client.call("LeaseRevoke", ID=leases[0])
            deleted = client.call("DeleteRange", key=b"many/", range_end=b"many0")
        theirs.call("Compact", revision=deleted.header.revision, physical=True)
        etcdctl(server, "defrag")
    with restored(place) as server:
        assert items(connect(server)) == items(ours)
    assert run(RAFTKVCTL, "check", place / "etcd.db").returncode == 0


@pytest.mark.parametrize("keys", [2000, pytest.param(34000, marks=pytest.mark.long)])
def test_the_memory_does_not_grow_with_the_backup(make_cluster, place, keys):
    endpoints = f"--endpoints={make_cluster(1).leader().client_address}"
    load = ["get", f"--keys={keys}", "--value-size=60000", "--clients=8", "--seconds=1", "--warmup=0"]
    assert run(BUILD / "src/bench/raftkv-bench", endpoints, *load, timeout=1800).returncode == 0
    assert run(RAFTKVCTL, endpoints, "backup", place / "raftkv.backup", timeout=1800).returncode == 0
    start = time.monotonic()
    said = export(place, wrapper=["time", "--format=%M"], timeout=1800)
    seconds, peak = round(time.monotonic() - start, 1), int(said.split()[-1]) * 1024
    size = (place / "etcd.db").stat().st_size
    figures.record("export to etcd", keys > 2000, bytes=size, peak_bytes=peak, seconds=seconds)
    assert f" {keys} keys" in said and size > keys * 60000 and revision_of_snapshot(place) > keys
    assert SANITIZED or peak < 100e6
    assert ("--quota-backend-bytes" in said) == (keys > 2000)


# ---- backups with chosen records ----


def key(name, revision, **fields):
    return snapshot.SnapshotRecord(key=name, create_revision=2, modify_revision=revision, version=3, **fields)


def shared(kind, message, number=0, name=""):
    return kind + struct.pack(">Q", number) + name.encode(), message.SerializeToString()


def role(name, **fields):
    return shared(b"R", raftkv.AccessRole(name=name, **fields), name=name)


def user(name, *roles, account=0):
    stored = command.StoredUser(user=dict(name=name, roles=roles, account=account), password=dict(cost=1))
    return shared(b"U", stored, name=name)


def write_backup(place, keys=(), records=()):
    (place / "raftkv.backup").write_bytes(make_backup(keys, REVISION, 3, shared=sorted(records)))


ADMINISTRATOR = [role("root", administer=True), user("root", "x", "y", "z", "root")]
DISABLED = (b"O" + bytes(8), struct.pack("<Q", 1))


def log_in(connect, server, name, password):
    return connect(server, token=connect(server).call("Authenticate", name=name, password=password).token)


def test_a_user_with_the_most_certificates_is_exported(place):
    fields = dict(serial=bytes(20), issued=1, revoked=2, host="web", address="192.0.2.1")
    certificates = [dict(invitation=number + 1, **fields) for number in range(1000)]
    stored = command.StoredUser(user=dict(name="fleet", certificates=certificates))
    write_backup(place, records=[*ADMINISTRATOR, DISABLED, shared(b"U", stored, name="fleet")])
    export(place, status=7)
    assert b"fleet" in (place / "etcd.db").read_bytes()


def test_an_unfinished_range_delete_counts_and_leases_expire(connect, place):
    keys = [key(b"a/again", REVISION), key(b"a/hidden", 10), key(b"b", 10), key(b"lock", 11, lease=5)]
    records = [shared(b"D", command.StoredDelete(revision=20, range=dict(prefix=b"a/")), 20)]
    records += [shared(b"L", command.StoredLease(ttl_ms=1000), 5)]
    records += [shared(b"L", command.StoredLease(ttl_ms=900001, user=4), 6)]
    write_backup(place, keys, records)
    said = export(place, status=7)
    assert "3 keys, 2 leases, 0 users" in said and "lose their owner: 1" in said
    assert revision_of_snapshot(place) == REVISION
    with restored(place) as server:
        client = connect(server)
        assert client.call("LeaseTimeToLive", ID=6).grantedTTL == 901
        wait_until("the lease expires", lambda: [item.key for item in items(client)] == [b"a/again", b"b"])


def test_users_keep_their_rights_but_not_their_passwords(connect, place):
    permissions = [
        dict(range={"from": b"x"}, write=True),
        dict(range=dict(prefix=b"a/"), read=True, write=True),
        dict(range={"from": b"k", "to": b"k\0"}, read=True),
        dict(range=dict(to=b"\0"), read=True),  # matches no key, whereas in etcd this end means all keys
    ]
    records = [role("staff", administer=True), role("root", permissions=permissions)]
    write_backup(place, records=[*records, user("admin", "x", "staff", account=1000), user("shop", "root")])
    assert "--root-password-file" in export(place, status=1)
    for password, reason in ("", "empty"), ("x" * 73, "72 bytes"):
        assert reason in export(place, "--root-password-file=-", input=password, status=1)
    assert os.listdir(place) == ["raftkv.backup"]

    said = export(place, "--root-password-file=-", input="sécret\n", status=7)
    for words in "3 users, 3 roles", "user shop cannot be converted", "Unix account", "renamed", "is added":
        assert words in said
    with restored(place) as server:
        assert "user name is empty" in error_of(items, connect(server))[1]
        for name, password in ("root", "wrong"), ("shop", ""), ("admin", "sécret"):
            assert "authentication failed" in error_of(log_in, connect, server, name, password)[1]
        for name in "admin", "shop":
            log_in(connect, server, "root", "sécret").call("UserChangePassword", name=name, password="new")
        admin, shop = (log_in(connect, server, name, "new") for name in ("admin", "shop"))
        assert admin.call("UserList").users == ["admin", "root", "shop"]
        found = [(p.permType, p.key, p.range_end) for p in admin.call("RoleGet", role="root:limited").perm]
        assert found == [(READWRITE, b"a/", b"a0"), (READ, b"k", b""), (WRITE, b"x", b"\0")]
        shop.call("Put", key=b"a/1")
        for method, fields in ("Range", dict(key=b"b")), ("UserList", {}):
            assert "permission denied" in error_of(shop.call, method, **fields)[1]


def test_authentication_that_is_off_stays_off(connect, place):
    write_backup(place, records=[*ADMINISTRATOR, DISABLED])
    said = export(place, status=7)
    assert "Authentication is off" in said and "user root cannot be converted" in said
    with restored(place) as server:
        assert connect(server).call("UserGet", name="root").roles == ["root", "x", "y", "z"]


def test_a_terminal_shows_the_progress_and_asks_for_the_password(connect, place):
    write_backup(place, records=ADMINISTRATOR)
    words = ["snapshot", "export", place / "raftkv.backup", place / "etcd.db"]
    with Terminal(RAFTKV_ETCD, *words, controlling=True) as terminal:
        for prompt in "Password of root: ", "again: ":
            terminal.wait_for(prompt)
            os.write(terminal.ours, b"typed\n")
        shown = terminal.wait()
    assert "bytes  checking the backup" in shown and "typed" not in shown
    with restored(place) as server:
        assert log_in(connect, server, "root", "typed").call("RoleList").roles == ["root"]


def test_an_export_says_when_it_replaces_a_file(place):
    write_backup(place)
    assert "Replaced" not in export(place)
    assert "Replaced the existing file etcd.db" in export(place)


def test_a_failed_export_leaves_no_file(place):
    backup = place / "raftkv.backup"
    for record in (b"L", b""), (b"R", b"\xff"), (user("a")[0], b""), (role("a")[0], role("b")[1]):
        write_backup(place, records=[record])
        assert "is damaged" in export(place, status=1)
    write_backup(place, [key(b"k", 10, value=b"value")])
    sound = backup.read_bytes()
    for damaged in sound[:-1], sound.replace(b"value", b"valve"):
        backup.write_bytes(damaged)
        assert "is damaged at byte" in export(place, status=1)
    backup.write_bytes(sound)
    assert "File too large" in export(place, wrapper=["prlimit", "--fsize=20000"], status=1)
    assert "the backup itself" in export(place, files=[backup, backup.name], status=1)
    assert "standard output" in export(place, files=[backup, "-"], status=2)
    assert "BACKUP FILE" in export(place, files=[backup], status=2)
    assert os.listdir(place) == [backup.name] and backup.read_bytes() == sound

    export(place, files=["-", "etcd.db"], input=sound, text=False)
    assert "of etcd already" in export(place, files=["etcd.db", "again.db"], status=1)
