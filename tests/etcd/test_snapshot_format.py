"""What "etcdctl snapshot save" gets from raftkv-etcd, for etcd's tools and for raftkv's."""

import hashlib
import json
import os
from pathlib import Path
from signal import SIGKILL, SIGTERM

import pytest

from admin_client import etcdctl
from etcd_client import EtcdError, fill
from lib.backup_file import make_backup
from lib.cluster import RAFTKVCTL, WITHOUT_LEAKS, run
from lib.documented import raftkvd
from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.newer_etcdutl import find_etcdutl
from lib.protocol import command, raftkv, snapshot
from lib.real_etcd import ETCDUTL, RealEtcd, restore_member
from lib.small_disks import MOUNT_XFS, needs_mounts, own_disk
from lib.values import MIB
from lib.waiting import wait_until

FAST = {"heartbeat-interval": 20, "election-timeout": 200}
OWN_FORMAT = "A snapshot is sent in raftkv's format"


def items(client):
    return list(client.call("Range", key=b"\0", range_end=b"\0").kvs)


def output(*words, **options):
    result = run(*words, **options)
    assert result.returncode == 0, result.stderr
    return result.stdout


def checked(file, **options):
    return json.loads(output(RAFTKVCTL, "--output=json", "check", file, **options))


def save(member, name="saved.db"):
    file = member.journal.with_name(name)
    etcdctl(member, "snapshot", "save", file)
    return file


def is_of_raftkv(file):
    return file.read_bytes().startswith(b"RAFTKVBK")


def unnamed_files(member):
    """The temporary files that the member has open."""
    found = []
    for link in Path(f"/proc/{member.process.pid}/fd").iterdir():
        try:
            found.append(os.readlink(link))
        except FileNotFoundError:
            pass
    return [path for path in found if path.startswith(f"{member.data}/raftkv/#")]


@pytest.fixture
def members(directory):
    made = [Member(directory, name) for name in ("etcd-1", "etcd-2", "etcd-3")]
    for member in made:
        member.settings.update(FAST)
    yield made
    for member in made:
        if member.is_running():
            member.stop()


@pytest.fixture
def member(members):
    members[0].start()
    return members[0]


def start_all(members):
    for member in members:
        member.launch()
    for member in members:
        wait_until("it is ready", member.is_ready)


def test_etcds_tools_back_up_and_restore_three_members(members, connect, directory):
    for member in members:
        member.settings["initial-cluster"] = initial_cluster(members)
    start_all(members)
    client = connect(members[1])
    fill(client, b"key/", 300, b"v" * 5000)
    fill(client, b"key/", 20, b"again")
    leases = [client.call("LeaseGrant", ID=number, TTL=900).ID for number in (0, -5)]
    client.call("Put", key=b"leased", lease=leases[0])
    revision = client.call("DeleteRange", key=b"key/0000030").header.revision
    before, file = items(client), save(members[1])
    status = json.loads(output(ETCDUTL, "snapshot", "status", file, "--write-out=json"))
    assert revision <= status["revision"] == checked(file)["index"]

    # The second restore is of a restored cluster, whose revisions follow the clock.
    for options in [], ["--bump-revision=1000000000", "--mark-compacted"] if find_etcdutl() else []:
        for member in members:
            member.stop()
        for member in members:
            member.remove_data()
            restore_member(member, file, members, *options, tool=find_etcdutl() or ETCDUTL)
        start_all(members)
        for member in members:
            assert items(connect(member)) == before and "system clock" not in member.said()
        client = connect(members[2])
        assert [client.call("LeaseTimeToLive", ID=lease).grantedTTL for lease in leases] == [900, 900]
        least = checked(file)["index"] + (1000000000 if options else 0)
        assert client.call("LeaseGrant", TTL=900).header.revision > least
        file = save(members[2])

    output(ETCDUTL, "snapshot", "restore", file, "--data-dir", directory / "etcd")
    with RealEtcd(directory, "--heartbeat-interval=10", "--election-timeout=100") as server:
        assert items(connect(server)) == before
        assert checked(save(server))["kind"] == "etcd-snapshot"


def test_the_survivor_of_a_lost_majority_gives_a_stale_snapshot(members, connect):
    for member in members:
        member.settings["initial-cluster"] = initial_cluster(members)
    start_all(members)
    survivor = members[0]
    connect(survivor).call("Put", key=b"key")
    before = items(connect(survivor))
    for member in members[1:]:
        member.kill()
    file = save(survivor)
    assert checked(file)["stale"]
    assert "may lack acknowledged writes" in run(RAFTKV_ETCD, "snapshot", "status", file).stderr
    survivor.stop()
    survivor.remove_data()
    output(ETCDUTL, "snapshot", "restore", file, "--data-dir", survivor.data)
    survivor.start()
    assert items(connect(survivor)) == before


def test_raftkvs_commands_treat_it_as_a_backup(member, connect, directory):
    fill(connect(member), b"key/", 51, b"value")
    fill(connect(member), b"key/", 5, b"again")  # etcd's format has the keys in the order of their revisions
    file, backup = save(member), directory / "raftkv.backup"
    ctl = [RAFTKVCTL, f"--endpoints={member.client_address}"]
    output(*ctl, "backup", backup)
    assert not is_of_raftkv(file) and is_of_raftkv(backup)

    nowhere = {"variables": {"TMPDIR": str(directory / "missing")}}
    ours, theirs = checked(backup), checked(file, **nowhere)
    assert list(ours) == list(theirs) and theirs["size"] == file.stat().st_size
    assert {name for name in ours if ours[name] != theirs[name]} <= {"size", "taken", "index"}
    assert json.loads(output("sh", "-c", 'cat "$1" | "$0" -ojson check -', RAFTKVCTL, file)) == theirs
    status = json.loads(output(RAFTKV_ETCD, "snapshot", "status", file, "-w", "json", **nowhere))
    of_backup = json.loads(output(RAFTKV_ETCD, "snapshot", "status", backup, "-w", "json"))
    assert status == of_backup | {"revision": theirs["index"], "totalKey": 51, "totalSize": theirs["size"]}
    assert "51 keys" in output(RAFTKV_ETCD, "snapshot", "export", file, directory / "exported.db")
    restored = run(RAFTKV_ETCD, "snapshot", "restore", file, "--data-dir", directory / "restored")
    assert "Restored 51 keys" in restored.stdout and f"cluster {ours['cluster_id']} at 2" in restored.stderr

    before = member.contents()
    for words in ["revert", "--prefix=key/", f"--source={file}", "--yes"], ["import", file]:
        connect(member).call("DeleteRange", key=b"key/", range_end=b"key0")
        assert "key/0000050" in run(*ctl, "diff", "--prefix=key/", f"--source={file}").stdout
        output(*ctl, *words)
        assert member.contents().keys() == before.keys()

    content = file.read_bytes()
    for old in b"value", ours["version"].encode():
        file.write_bytes(content.replace(old, b"x" * len(old)))
        assert "damaged" in run(RAFTKVCTL, "check", file).stderr
        words = ["restore", file, "--skip-hash-check", "--data-dir", directory / "damaged"]
        assert "damaged" in run(RAFTKV_ETCD, "snapshot", *words).stderr


def test_commands_that_only_read_need_no_writable_directory(member, connect, directory):
    """The keys are too long to be sorted without a temporary file."""
    keys = fill(connect(member), b"k" * 4000, 8500, b"value")
    file, nowhere = save(member), {"variables": {"TMPDIR": str(directory / "missing")}}
    assert not is_of_raftkv(file)
    status = [RAFTKV_ETCD, "snapshot", "status", file]
    assert output(*status, **nowhere) == output(*status)
    assert checked(file, **nowhere)["records"] == len(keys)
    piped = output("sh", "-c", 'cat "$1" | "$0" -ojson check -', RAFTKVCTL, file, **nowhere)
    assert json.loads(piped)["records"] == len(keys)
    ctl, last = [RAFTKVCTL, f"--endpoints={member.client_address}"], "k" * 4000 + "0008499"
    for words in ["revert", f"--source={file}", "--yes"], ["import", file]:
        assert connect(member).call("DeleteRange", key=last.encode()).deleted == 1
        assert "0008499" in run(*ctl, "diff", f"--prefix={last}", f"--source={file}", **nowhere).stdout
        output(*ctl, *words, f"--prefix={last}", **nowhere)
        assert connect(member).call("Range", key=last.encode()).count == 1


@needs_mounts
def test_a_comparison_needs_no_free_space(members, connect):
    member, other = members[:2]
    member.start()
    fill(connect(member), b"key/", 30, os.urandom(100000))
    with own_disk(other) as disk:
        disk.fill(leave=MIB)
        words = [RAFTKVCTL, f"--endpoints={member.client_address}", "diff", "--prefix=key/"]
        output(*disk.inside, *words, f"--source={save(member)}", variables={"TMPDIR": str(other.data)})


def test_it_holds_all_that_a_backup_holds(members, directory, make_node):
    """etcd's format has no fractions of TTLs, no sessions, and no unfinished range deletes."""

    def shared(kind, number, message, rest=b""):
        return kind + number.to_bytes(8, "big") + rest, message.SerializeToString()

    def key(name, revision):
        return snapshot.SnapshotRecord(key=name, create_revision=2, modify_revision=revision, version=1)

    member, first = members[0], directory / "first.backup"
    delete = shared(b"D", 20, command.StoredDelete(revision=20, range=dict(prefix=b"a/")))
    first.write_bytes(make_backup([key(b"a/again", 30), key(b"a/hidden", 10)], 30, 1, shared=[delete]))
    output(RAFTKV_ETCD, "snapshot", "restore", first, "--data-dir", member.data)
    member.start()
    with member.client() as client:
        session = client.call("grant_lease", ttl_ms=900500).lease
        client.put(b"leased", b"", lease=session)
        written = put_once(client, session)
    file, node = save(member), make_node()
    assert not is_of_raftkv(file)
    raftkvd(node, f"--restore={file}")
    node.start()
    assert node.contents() == member.contents() and list(node.contents()) == [b"a/again", b"leased", b"once"]
    with node.client() as client:
        assert client.call("leases", lease=session).leases[0].ttl_ms == 900500
        assert put_once(client, session) == written


def put_once(client, session):
    request = raftkv.Request(id=1, session=session, number=1, put=dict(key=b"once", value=b"1"))
    client.send_frame(request.SerializeToString())
    response = client.receive()
    assert response.HasField("put"), response
    return response.put.revision


# ---- what it costs ----


def finish(stream, first):
    """Returns the whole file, of which `first` is the first response."""
    content = first.blob + b"".join(response.blob for response in iter(stream.receive, None))
    assert hashlib.sha256(content[:-32]).digest() == content[-32:]
    return content


@pytest.mark.parametrize("count, size", [(30000, 1200), (2400, 17000), (40, MIB)])
def test_each_key_is_written_once(member, connect, directory, count, size):
    client = connect(member)
    lease = client.call("LeaseGrant", TTL=900).ID
    fill(client, b"z/", 100, b"leased", lease=lease)
    fill(client, b"key/", count, os.urandom(size))
    fill(client, b"key/", count // 10, os.urandom(size))
    tasks = Path(f"/proc/{member.process.pid}/task")
    before = set(tasks.iterdir())
    stream = client.stream("Snapshot", {})
    first = stream.receive()
    written = sum(int((task / "io").read_text().split()[3]) for task in set(tasks.iterdir()) - before)
    content = finish(stream, first)
    assert len(content) / 2 < written < 1.2 * len(content)

    # An export writes the whole database to a file.
    file, exported = directory / "saved.db", directory / "exported.db"
    file.write_bytes(content)
    assert f"{count + 100} keys" in output(RAFTKV_ETCD, "snapshot", "export", file, exported)
    assert content.startswith(exported.read_bytes()[:-32])


@needs_mounts
def test_the_node_only_lends_the_space(members, connect):
    member, size, kept = members[0], 60 * MIB, 80 * MIB  # ReserveBytes= and a quarter of it

    def start_download():
        stream = client.stream("Snapshot", {})
        first = stream.receive()
        assert not first.blob.startswith(b"RAFTKVBK")
        wait_until("the node sees the files", lambda: member.status().free_bytes < disk.free() + MIB)
        return stream, first

    with own_disk(member, 600 * MIB) as disk:
        member.start()
        client = connect(member)
        key = fill(client, b"key/", 60, os.urandom(MIB))[0]
        old = client.call("Range", key=key).kvs[0]
        fill(client, b"key/", 60, os.urandom(MIB))
        client.call("MemberAdd", peerURLs=[members[1].peer_url], isLearner=True)
        with member.client() as native:
            native.call("snapshot")
        wait_until("the ballast exists", lambda: (disk.path / "raftkv/ballast").stat().st_size >= 32 * MIB)
        disk.fill(leave=kept + size * 6 // 5)
        stream, first = start_download()
        client.call("Put", key=b"meanwhile")
        assert len(finish(stream, first)) > size
        assert client.call("Range", key=key, revision=old.mod_revision).kvs[0] == old
        assert "cannot catch up" not in member.said()

        wait_until("the files are closed", lambda: not unnamed_files(member))
        etcdctl(member, "snapshot", "save", disk.path / "own.db")
        assert not is_of_raftkv(disk.path / "own.db")
        (disk.path / "own.db").unlink()

        wait_until("the files are closed", lambda: not unnamed_files(member))
        together = [connect(member).stream("Snapshot", {}) for _ in range(2)]
        starts = [stream.receive() for stream in together]
        assert sorted(first.blob.startswith(b"RAFTKVBK") for first in starts) == [False, True]
        for stream, first in zip(together, starts):
            finish(stream, first)

        wait_until("the files are closed", lambda: not unnamed_files(member))
        stream, first = start_download()
        with (disk.path / "other").open("wb") as other:
            os.posix_fallocate(other.fileno(), 0, disk.free() - 40 * MIB)
        wait_until("the files are closed", lambda: not unnamed_files(member))
        with pytest.raises(EtcdError, match="the node needs the disk space"):
            finish(stream, first)
        client.call("Put", key=b"afterwards")
        assert "low on space" not in member.said()
        member.stop()


@pytest.mark.long
@needs_mounts
@pytest.mark.skipif(not Path("/dev/loop-control").exists(), reason="needs a loop device")
def test_xfs_reserves_no_further_space_for_the_conversion(members, connect):
    member = members[0]
    with own_disk(member, 1500 * MIB, MOUNT_XFS):
        member.start()
        client = connect(member)
        fill(client, b"key/", 14000, os.urandom(10000))
        stream = client.stream("Snapshot", {})
        first = stream.receive()
        links = Path(f"/proc/{member.process.pid}/fd").iterdir()
        used = sum(512 * link.stat().st_blocks for link in links if "/raftkv/#" in os.path.realpath(link))
        assert 0.5 < used / len(finish(stream, first)) < 1.2
        member.stop()


# ---- when it has raftkv's format ----


@pytest.mark.parametrize("kind", ["user", "role"])
def test_accounts_keep_raftkvs_format(member, kind):
    etcdctl(member, kind, "add", "shop", *(["--no-password"] if kind == "user" else []))
    assert is_of_raftkv(save(member)) and "has users or roles" in member.said()
    etcdctl(member, kind, "delete", "shop")
    assert not is_of_raftkv(save(member))


def test_the_setting_chooses_the_format(members, make_cluster):
    member = members[0]
    member.settings["raftkv-snapshot-format"] = "raftkv"
    member.start()
    assert is_of_raftkv(save(member)) and OWN_FORMAT not in member.said()
    assert is_of_raftkv(save(make_cluster(1).leader()))
    file = save(make_cluster(1, ["EtcdSnapshotFormat=etcd"]).leader())
    output(ETCDUTL, "snapshot", "status", file)


@needs_mounts
def test_a_snapshot_that_fits_on_the_nodes_disk_also_fits_with_more_space(members, connect):
    """These values take a quarter more in etcd's format, whose leaves are padded to pages."""
    member = members[0]
    with own_disk(member, 400 * MIB) as disk:
        member.start()
        fill(connect(member), b"key/", 3000, bytes(16500))
        with member.client() as native:
            native.call("snapshot")
        disk.wait_for_ballast()
        formats = []
        for free in 125, 135, 141, 147, 170:
            wait_until("the files are closed", lambda: not unnamed_files(member))
            disk.fill(leave=free * MIB)
            etcdctl(member, "snapshot", "save", disk.path / "own.db")
            formats.append(is_of_raftkv(disk.path / "own.db"))
            (disk.path / "own.db").unlink()
        assert formats[0] and not formats[-1]
        member.stop()


@needs_mounts
def test_the_conversion_leaves_the_reserve_alone(members, connect):
    member = members[0]
    with own_disk(member) as disk:
        member.start()
        keys = fill(connect(member), b"key/", 200, os.urandom(100000))
        assert not is_of_raftkv(save(member))
        wait_until("the files are closed", lambda: not unnamed_files(member))
        with member.client() as native:
            native.call("snapshot")
        wait_until("the ballast exists", lambda: (disk.path / "raftkv/ballast").stat().st_size >= 32 * MIB)
        disk.fill(leave=85 * MIB)  # the ballast leaves 80 MiB free
        file = save(member)
        assert is_of_raftkv(file) and checked(file)["records"] == len(keys)
        assert "MiB of free space" in member.said() and "low on space" not in member.said()
        member.stop()


def test_a_conversion_that_fails_halfway_gives_raftkvs_format(member, connect, directory):
    keys = fill(connect(member), b"key/", 30, os.urandom(100000))
    member.stop()
    # strace counts for each thread, and only the converter seeks so often.
    failing = ["-e", "trace=lseek", "-e", "inject=lseek:error=EIO:when=10+"]
    member.launch(["strace", "-D", "-f", "-o", directory / "trace", *failing], **WITHOUT_LEAKS)
    member.wait_until_it_answers()
    file = save(member)
    assert is_of_raftkv(file) and checked(file)["records"] == len(keys)
    assert "Input/output error" in member.said()
    wait_until("the files are closed", lambda: not unnamed_files(member))


# ---- clients that go away ----


@pytest.mark.parametrize("ending", [None, SIGTERM, SIGKILL])
def test_an_unfinished_download_leaves_nothing(member, connect, ending):
    client = connect(member)
    fill(client, b"key/", 40, os.urandom(MIB))
    names = set(os.listdir(member.data / "raftkv"))
    streams = [connect(member).stream("Snapshot", {}) for _ in range(2)]
    wait_until("both are being converted", lambda: len(unnamed_files(member)) >= 2)
    if ending is None:
        for stream in streams:
            stream.receive()
        with pytest.raises(EtcdError, match="already serving 2 backups"):
            client.stream("Snapshot", {}).receive()
    for stream in streams if ending != SIGKILL else ():
        stream.close()
    if ending == SIGTERM:
        member.stop()
    elif ending == SIGKILL:
        member.kill()
    else:
        wait_until("the files are closed", lambda: not unnamed_files(member))
        assert not is_of_raftkv(save(member))
    assert not {name for name in set(os.listdir(member.data / "raftkv")) - names if name.startswith(".")}


@pytest.mark.long
def test_a_client_that_stops_reading_loses_its_snapshot(member, connect):
    fill(connect(member), b"key/", 60, os.urandom(MIB))
    connect(member).stream("Snapshot", {}).receive()
    assert unnamed_files(member)
    wait_until("the files are closed", lambda: not unnamed_files(member))
