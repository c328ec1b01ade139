"""raftkv-etcd starts on the directory that etcd's own restore has written."""

import fcntl
import os
import re
import shutil
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest

from admin_client import etcdctl
from etcd_client import Grpc, fill
from lib.backup_file import make_backup
from lib.cluster import run
from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.newer_etcdutl import find_etcdutl
from lib.protocol import snapshot
from lib.real_etcd import ETCDUTL, RealEtcd, restore_member
from lib.waiting import wait_until

FAST = {"heartbeat-interval": 20, "election-timeout": 200}
QUICK_ETCD = ("--heartbeat-interval=10", "--election-timeout=100")
CONVERTING = "Converting the restored snapshot"
WAL = "member/wal/0000000000000000-0000000000000000.wal"
NOBODY = 65534


def items(client):
    return list(client.call("Range", key=b"\0", range_end=b"\0").kvs)


def files(top):
    return {str(path.relative_to(top)): path.stat().st_mtime_ns for path in top.rglob("*")}


def copy(source, member):
    member.remove_data()
    run("cp", "-a", "--sparse=always", source, member.data, check=True)


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """A snapshot of etcd, and a directory into which it was restored without further options."""
    place = tmp_path_factory.mktemp("etcd")
    old = SimpleNamespace(file=place / "etcd.db", restored=place / "restored")
    with RealEtcd(place, *QUICK_ETCD) as server:
        client = Grpc(server.etcd_address)
        fill(client, b"key/", 50, b"first")
        fill(client, b"key/", 20, b"second")
        old.lease = client.call("LeaseGrant", TTL=900).ID
        client.call("Put", key=b"leased", lease=old.lease)
        old.revision = client.call("DeleteRange", key=b"key/0000030").header.revision
        etcdctl(server, "snapshot", "save", old.file)
        old.items = items(client)
        client.close()
    run(ETCDUTL, "snapshot", "restore", old.file, "--data-dir", old.restored, check=True)
    return old


@pytest.fixture
def members(directory):
    made = [Member(directory, name) for name in ("etcd-1", "etcd-2", "etcd 3")]
    for member in made:
        member.settings.update(FAST)
    yield made
    for member in made:
        if member.is_running():
            member.stop()


@pytest.fixture
def member(old, members):
    """Its name and URL are not those of the restore."""
    copy(old.restored, members[0])
    return members[0]


def test_three_members_form_one_cluster_and_convert_once(old, members, connect):
    for member in members:
        restore_member(member, old.file, members)
    # As on the machines of kubeadm, these flags are those of each member's very first start.
    members[0].settings["initial-cluster"] = initial_cluster(members[:1])
    members[1].settings["initial-cluster-state"] = "existing"
    for member in members:
        member.launch()
    for member in members:
        wait_until("it is ready", member.is_ready)
        assert sorted(os.listdir(member.data)) == ["proxy", "raftkv"]
        assert "no checksum" not in member.said()
    for member in members:
        client = connect(member)
        assert items(client) == old.items
        lease = client.call("LeaseTimeToLive", ID=old.lease, keys=True)
        assert (lease.grantedTTL, list(lease.keys)) == (900, [b"leased"])
    assert len(client.call("MemberList").members) == 3
    client.call("Put", key=b"new")
    for member in members:
        member.kill()
        member.launch()
    for member in members:
        wait_until("it is ready", member.is_ready)
        assert items(connect(member))[-1].key == b"new" and member.said().count(CONVERTING) == 1


def test_members_with_another_token_do_not_form_a_cluster(old, members):
    for member in members[:2]:
        restore_member(member, old.file, members, f"--initial-cluster-token={member.name}")
        member.launch()
    wait_until("it objects", lambda: "not restored from the same data" in members[0].said())
    assert not members[0].is_ready()


@pytest.mark.skipif(not find_etcdutl(), reason="needs etcdutl, which scripts/test etcd fetches")
def test_the_revision_is_bumped(old, members, connect):
    member = members[0]
    options = f"--bump-revision={2**51}", "--mark-compacted"
    restore_member(member, old.file, [member], *options, tool=find_etcdutl())
    member.start()
    assert items(connect(member)) == old.items and "system clock" not in member.said()
    assert 0 < connect(member).call("Put", key=b"new").header.revision - old.revision - 2**51 < 2**46


@pytest.mark.parametrize("tool", [find_etcdutl(), RAFTKV_ETCD], ids=["etcdutl", "raftkv-etcd"])
def test_a_second_restore_with_a_bump_starts_above_the_first(member, connect, directory, tool):
    """The revisions of the snapshot are close to the clock, so the bump decides."""
    if not tool:
        pytest.skip("needs etcdutl, which scripts/test etcd fetches")
    member.start()
    last = connect(member).call("Put", key=b"saved").header.revision + 10**9
    etcdctl(member, "snapshot", "save", directory / "saved.db")
    for _ in range(2):
        member.stop()
        member.remove_data()
        options = f"--bump-revision={10**9}", "--mark-compacted"
        said = restore_member(member, directory / "saved.db", [member], *options, tool=tool)
        member.start()
        revisions = [connect(member).call("Put", key=b"new").header.revision for _ in range(5)]
        assert revisions[0] > last
        last = revisions[-1]
    assert "ahead of the clock" in said + member.said()


@pytest.mark.skipif(not find_etcdutl(), reason="needs etcdutl, which scripts/test etcd fetches")
def test_the_tools_of_two_versions_restore_the_same_data(member, members, connect, directory):
    """etcdutl resets the snapshot's term, and the etcdctl 3.4 of Debian 12 keeps it."""
    if "version: 3.4." not in run("/usr/bin/etcdctl", "version").stdout:
        pytest.skip("needs etcdctl 3.4")
    member.start()
    assert connect(member).call("Put", key=b"new").header.raft_term > 1
    before = items(connect(member))
    etcdctl(member, "snapshot", "save", directory / "saved.db")
    member.stop()
    member.remove_data()
    for each, tool in zip(members, ["/usr/bin/etcdctl", find_etcdutl()]):
        restore_member(each, directory / "saved.db", members, tool=tool)
        each.launch()
    for each in members[:2]:
        wait_until("it is ready or objects", lambda: each.is_ready() or "the same data" in each.said())
        assert each.is_ready() and items(connect(each)) == before


@pytest.mark.parametrize(
    "tool, checksum",
    [(ETCDUTL, 2899290729055158777), (RAFTKV_ETCD, 6712538667952767545)],
    ids=["etcd", "raftkv-etcd"],
)
def test_restored_data_has_the_checksum_of_released_versions(members, directory, tool, checksum):
    """Otherwise a member that is restored late could not join. The numbers are from 0.11.0 and etcdutl."""
    member, backup, file = members[0], directory / "backup", directory / "exported.db"
    key = snapshot.SnapshotRecord(key=b"key", create_revision=2, modify_revision=2, version=1)
    backup.write_bytes(make_backup([key], 30, 7))
    run(RAFTKV_ETCD, "snapshot", "export", backup, file, check=True)
    listed = "--initial-cluster=default=http://localhost:2380,b=http://127.0.0.1:1"
    run(tool, "snapshot", "restore", file, "--data-dir", member.data, listed, check=True)
    assert "was restored for the members" in member.fails_to_start()[1]
    assert f"data={checksum}\n" in (member.data / "raftkv/initial/cluster").read_text()


@pytest.mark.parametrize("tool", [ETCDUTL, RAFTKV_ETCD], ids=["etcd", "raftkv-etcd"])
@pytest.mark.parametrize("has_waited", [False, True])
def test_force_new_cluster_starts_a_restored_member_alone(old, members, connect, tool, has_waited):
    first, second, _ = members
    restore_member(first, old.file, members, tool=tool)
    if has_waited:
        first.launch_until_it_says("Waiting for a majority")
        first.stop()
    first.settings["initial-cluster"] = initial_cluster(members)
    for forced in "true", None:
        first.settings["force-new-cluster"] = forced
        first.start()
        assert items(connect(first)) == old.items
        assert len(connect(first).call("MemberList").members) == 1
        if forced:
            first.kill()
    connect(first).call("MemberAdd", peerURLs=[second.peer_url])
    second.settings |= {"initial-cluster": initial_cluster(members[:2]), "initial-cluster-state": "existing"}
    second.start()
    assert items(connect(second)) == old.items


def test_a_forced_member_starts_above_the_cluster_that_the_others_have_formed(old, members, connect):
    late, *others = members
    for member in members:
        restore_member(member, old.file, members, tool=RAFTKV_ETCD)
    for member in others:
        member.launch()
    for member in others:
        wait_until("it is ready", member.is_ready)
    lost = connect(others[0]).call("Put", key=b"lost").header.revision
    for member in others:
        member.kill()
    late.settings["force-new-cluster"] = "true"
    late.start()
    assert connect(late).call("Put", key=b"new").header.revision > lost


def test_force_new_cluster_changes_nothing_while_the_member_runs(old, members):
    first = members[0]
    restore_member(first, old.file, members)
    first.launch_until_it_says("Waiting for a majority")
    listed = (first.data / "raftkv/initial/cluster").read_text()
    assert "in use by another process" in run(*first.command(), "--force-new-cluster").stderr
    assert (first.data / "raftkv/initial/cluster").read_text() == listed


def test_the_log_may_be_in_a_directory_of_its_own(old, members, connect, directory):
    member = members[0]
    member.settings["wal-dir"] = directory / "wal"
    restore_member(member, old.file, [member], "--wal-dir", directory / "wal")
    for _ in range(2):
        member.start()
        assert items(connect(member)) == old.items
        member.stop()


@pytest.mark.skipif(os.getuid() != 0, reason="needs root")
@pytest.mark.parametrize("given_away", [".", "member"])
def test_root_converts_as_the_owner(old, member, connect, given_away):
    member.settings["force-new-cluster"] = "true"  # which writes a file too
    member.data.chmod(0o755)
    run("chown", "-R", f"{NOBODY}:{NOBODY}", member.data / given_away, check=True)
    member.start(ASAN_OPTIONS="detect_leaks=0")  # the leak check cannot trace a process with two user IDs
    assert items(connect(member)) == old.items
    member.stop()
    assert {path.stat().st_uid for path in (member.data / "raftkv").rglob("*")} == {NOBODY}


# ---- what is refused ----


def refusal(member):
    before = files(member.data)
    status, said = member.fails_to_start()
    assert status == 78 and files(member.data) == before
    return said


def test_a_directory_on_which_etcd_has_run_is_refused(old, member, directory):
    with RealEtcd(directory, *QUICK_ETCD, f"--data-dir={member.data}") as server:
        assert "holds data of etcd" in member.fails_to_start()[1]
        etcdctl(server, "put", "later", "write")
        etcdctl(server, "defrag")  # commits the write to the database
    assert os.listdir(member.data) == ["member"]
    # After a crash, the later entries may be only in the log.
    used = (member.data / "member/snap/db").read_bytes()
    shutil.copy(old.restored / "member/snap/db", member.data / "member/snap")
    assert "holds data of etcd" in refusal(member)
    copy(old.restored, member)
    (member.data / "member/snap/db").write_bytes(used)
    assert "holds data of etcd" in refusal(member)


def test_an_incomplete_or_damaged_log_is_refused(member):
    with open(member.data / WAL, "rb") as file:
        log = file.read(4096)
    at = log.index(b"localhost")
    for content in b"", log[:at], log[: len(log.rstrip(b"\0")) - 1], log[:at] + b"X" + log[at + 1 :]:
        (member.data / WAL).write_bytes(content)
        assert "holds data of etcd" in refusal(member)


def test_a_damaged_database_is_kept(member):
    database = member.data / "member/snap/db"
    content = database.read_bytes().replace(b"\n\x06leased", b"\xff" * 8)
    database.write_bytes(content)
    status, said = member.fails_to_start()
    assert status == 78 and "Cannot convert" in said and "is damaged at byte" in said
    assert os.listdir(member.data) == ["member"] and database.read_bytes() == content


def test_the_user_chooses_between_a_restore_and_the_nodes_data(old, member, connect, directory):
    member.start()
    connect(member).call("Put", key=b"new")
    member.stop()
    run("cp", "-a", "--sparse=always", old.restored / "member", member.data, check=True)
    assert "To start from the snapshot, move `raftkv` out" in refusal(member)
    (member.data / "raftkv").rename(directory / "earlier")
    member.start()
    assert items(connect(member)) == old.items


def test_wrong_settings_and_a_second_start_change_nothing(member):
    member.settings["host-whitelist"] = "a"
    assert "not supported" in refusal(member)
    del member.settings["host-whitelist"]
    top = os.open(member.data, os.O_RDONLY)
    fcntl.flock(top, fcntl.LOCK_EX)
    assert "Another process is converting" in member.fails_to_start()[1]
    os.close(top)
    assert os.listdir(member.data) == ["member"]


# ---- interruptions ----

CHANGES = "mkdir|rename|unlink|rmdir"


@pytest.fixture
def calls(member, directory):
    """The system calls with which a conversion changes or syncs files, each with its paths."""
    trace = directory / "trace"
    selected = f"trace=/^({CHANGES}|open|p?write|f(data)?sync|execve)"
    member.launch(["strace", "-y", "-s0", "-b", "execve", "-D", "-o", trace, "-e", selected])
    member.wait_until_it_answers()
    member.stop()
    found = []
    for line in trace.read_text().splitlines():
        call, _, rest = line.partition("(")
        paths = re.findall(rf'["<]({re.escape(str(member.data))}(?:/[^">]*)?)[">]', rest)
        if not call.startswith("open") or "O_CREAT" in rest:
            found.append((call, [Path(path) for path in paths], " = -1" not in rest))
    return found


def test_a_conversion_that_gets_no_thread_is_refused_and_can_be_repeated(old, member, connect):
    status, said = member.fails_to_start(["strace", "-o", os.devnull, "-e", "inject=/^clone:error=EAGAIN"])
    assert status == 78 and "Cannot start a thread to convert" in said
    member.start()
    assert items(connect(member)) == old.items


def test_a_kill_at_any_step_loses_nothing(old, member, calls, connect):
    counts = Counter(call for call, _, _ in calls if re.match(CHANGES, call))
    assert counts.total() > 10
    for call, count in counts.items():
        for number in range(1, count + 1):
            copy(old.restored, member)
            kill = ["strace", "-o", os.devnull, "-e", f"inject={call}:signal=KILL:when={number}"]
            assert member.fails_to_start(kill)[0] == -9
            member.start()
            assert items(connect(member)) == old.items, (call, number)
            assert not any(member.data.glob("member*"))
            member.stop()


def test_each_step_is_durable_before_the_next(member, calls):
    """A power failure may undo any change that has not been synced."""
    unsynced, steps = set(), []
    for call, paths, succeeded in calls:
        if not paths or not succeeded or paths[0].name.startswith("#"):  # "#": a file without a name
            continue
        step = str(paths[0].relative_to(member.data))
        if re.match("rename|unlink", call) and re.fullmatch(r"member|member\.[^/]*/(raftkv|snap/db)", step):
            assert not unsynced, step
            steps.append(step)
        if call.endswith("sync"):
            unsynced.discard(paths[0])
        elif "write" in call:
            unsynced.add(paths[0])
        else:
            if call.startswith("rename") and paths[0] in unsynced:
                unsynced.add(paths[1])
            if call.startswith(("rename", "unlink", "rmdir")):
                unsynced.discard(paths[0])
            if not call.startswith(("unlink", "rmdir")):
                unsynced.update(path.parent for path in paths)
    assert steps == ["member", "member.raftkv-tmp/raftkv", "member.raftkv-tmp/snap/db"]
