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
from lib.cluster import run
from lib.etcd_command import Member, initial_cluster
from lib.newer_etcdutl import find_etcdutl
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
    assert 0 < connect(member).call("Put", key=b"new").header.revision - old.revision - 2**51 < 100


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
