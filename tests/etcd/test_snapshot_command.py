"""raftkv-etcd snapshot status and restore, with files of the real etcd."""

import gzip
import json
import os
import re
import shutil
from types import SimpleNamespace

import pytest

from admin_client import etcdctl
from advice import check_advice
from documents import blocks, section
from etcd_client import Grpc, fill
from lib.cluster import RAFTKVCTL, run
from lib.documented import raftkvd
from lib.etcd_command import RAFTKV_ETCD, Member, initial_cluster
from lib.real_etcd import ETCDUTL, RealEtcd
from lib.waiting import wait_until

FAST = {"heartbeat-interval": 20, "election-timeout": 200}


def items(client):
    return list(client.call("Range", key=b"\0", range_end=b"\0").kvs)


def snapshot(*words, status=0, stderr=False):
    result = run(RAFTKV_ETCD, "snapshot", *words)
    assert result.returncode == status, result.stderr
    return result.stdout if status == 0 and not stderr else result.stderr


def restore(member, file, members, *words, **keywords):
    flags = [f"--{name}={member.settings[name]}" for name in ("name", "data-dir")]
    flags += ["--initial-advertise-peer-urls", member.peer_url, "--initial-cluster", initial_cluster(members)]
    return snapshot("restore", file, *flags, *words, **keywords)


def is_initial_member(member):
    return "is ready" in member.journal.read_text().partition("with the restored data")[2]


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """Two snapshots, and the database that etcd has left."""
    place = tmp_path_factory.mktemp("etcd")
    old = SimpleNamespace(early=place / "early.db", file=place / "late.db")
    old.database = place / "etcd/member/snap/db"
    with RealEtcd(place, "--heartbeat-interval=10", "--election-timeout=100") as server:
        client = Grpc(server.etcd_address)
        fill(client, b"key/", 300, b"v" * 100)
        etcdctl(server, "snapshot", "save", old.early)
        client.call("Put", key=b"late", lease=client.call("LeaseGrant", TTL=900).ID)
        etcdctl(server, "snapshot", "save", old.file)
        old.items = items(client)
        client.close()
    return old


@pytest.fixture
def members(directory):
    made = [Member(directory, name) for name in ("etcd-1", "etcd-2", "etcd-3")]
    for member in made:
        member.settings.update(FAST)
    yield made
    for member in made:
        if member.is_running():
            member.stop()


@pytest.mark.parametrize("form", ["simple", "table", "json", "fields"])
def test_the_status_is_that_of_etcdutl(old, form):
    words = ["-w", form, "snapshot", "status", old.file]
    borders = str.maketrans("─│┌┬┐├┼┤└┴┘", "-|+++++++++")  # etcdutl 3.7 draws boxes
    assert run(RAFTKV_ETCD, *words).stdout == run(ETCDUTL, *words, check=True).stdout.translate(borders)


def test_members_form_one_cluster_only_with_the_same_data(old, members, connect):
    first, second, odd = members
    for member in members:
        restore(member, old.early if member is odd else old.file, members)
    # As on the machines of kubeadm, these flags are those of each member's very first start.
    first.settings["initial-cluster"] = initial_cluster([first])
    second.settings["initial-cluster"] = initial_cluster([first, second])
    second.settings |= {"initial-cluster-state": "existing", "name": odd.name}
    for member in (odd, first, second):
        member.launch()
    for member in members:
        wait_until("it objects", lambda: "not restored from the same data" in member.journal.read_text())
    odd.stop()
    wait_until("two form the cluster", lambda: is_initial_member(first) and is_initial_member(second))
    assert items(connect(first)) == items(connect(second)) == old.items
    assert connect(first).call("Put", key=b"new").header.revision > 2**40

    assert "not empty" in restore(odd, old.file, members, status=1)
    odd.remove_data()
    restore(odd, old.file, members)
    odd.start()
    wait_until("its own copy is removed", lambda: not (odd.data / "raftkv/initial").exists())
    first.stop()
    assert [item.key for item in items(connect(odd))[-2:]] == [b"late", b"new"]


def test_one_member_takes_any_name_and_its_own_snapshot(old, members, connect, directory, make_node):
    member, successor, _ = members
    connection = ["--endpoints=https://127.0.0.1:1", "--cacert", "ca.crt", "--insecure-transport=false"]
    run(RAFTKV_ETCD, *connection, "--data-dir", member.data, "snapshot", "restore", old.file, check=True)
    member.start()
    assert items(connect(member)) == old.items
    saved = directory / "raftkv.db"
    etcdctl(member, "snapshot", "save", saved)
    status = json.loads(snapshot("status", saved, "--write-out=json"))
    assert status["totalKey"] == len(old.items) and status["totalSize"] > 30000

    assert run(RAFTKV_ETCD, "snapshot", "status", saved).stderr == ""
    stale = directory / "stale.db"
    run(RAFTKVCTL, f"--endpoints={member.client_address}", "backup", "--stale", stale, check=True)
    for words in (["status"], ["restore", "--data-dir", directory / "stale"]):
        assert "may lack acknowledged writes" in run(RAFTKV_ETCD, "snapshot", *words, stale).stderr
    assert "may lack acknowledged writes" in raftkvd(make_node(), f"--restore={stale}")

    restore(successor, saved, [successor], f"--bump-revision={2**51}", "--mark-compacted=true")
    successor.start()
    assert items(connect(successor)) == old.items
    assert connect(successor).call("Put", key=b"new").header.revision > status["revision"] + 2**51


def test_revisions_can_continue_just_above_those_of_etcd(old, members, connect, make_node):
    last = max(item.mod_revision for item in old.items)
    first, second, late = members
    for member in (first, second):
        restore(member, old.file, members, "--continue-revisions")
        member.launch()
    wait_until("two form the cluster", lambda: is_initial_member(first) and is_initial_member(second))
    first.wait_until_it_answers()
    assert last < connect(first).call("Put", key=b"new").header.revision < last + 100
    restore(late, old.file, members, "--continue-revisions")
    late.start()
    wait_until("its own copy is removed", lambda: not (late.data / "raftkv/initial").exists())
    assert items(connect(late))[:-1] == old.items

    node = make_node()
    assert f"continue after {last + 1}." in raftkvd(node, f"--restore={old.file}", "--continue-revisions")
    node.start()
    assert last < connect(node).call("Put", key=b"new").header.revision < last + 100


def test_the_guides_move_prints_no_advice(old, directory):
    script = "".join(
        blocks(section("docs/guide/move-from-etcd.md#move-from-etcd", "## Move with a snapshot"), "sh")
    )
    script = script.replace("etcdctl snapshot save", 'cp "$0"').replace("/var/lib/", "")
    script = script.replace("etcdutl", "raftkv-etcd")
    shutil.copytree(old.database.parents[1], directory / "etcd/member")
    path = f"{RAFTKVCTL.parent}:{RAFTKV_ETCD.parent}:{os.environ['PATH']}"
    result = run("bash", "-ec", script, old.file, cwd=directory, variables={"PATH": path})
    assert result.returncode == 0 and "Restored" in result.stdout, result.stderr
    check_advice(script, result.stderr)


each_restore_of_the_guides = pytest.mark.parametrize(
    "guide, heading",
    [
        ("move-from-etcd.md#move-from-etcd", "### With raftkv-etcd"),
        ("kubernetes.md#with-kubeadm", "## Move a kubeadm cluster"),
        ("kubernetes.md#with-kubeadm", "## Back up and restore"),
        ("kubernetes.md#with-kubeadm", "## Go back to etcd"),
    ],
)


def restore_of(guide, heading, directory):
    [script] = [text for text in blocks(section(f"docs/guide/{guide}", heading), "sh") if " restore " in text]
    return script.replace("/var/lib", str(directory)).replace("etcdutl", "raftkv-etcd")


@each_restore_of_the_guides
def test_a_restore_of_a_guide_keeps_the_data_behind_a_link(old, directory, guide, heading):
    """Otherwise the data would silently move from its own disk to that of /var/lib."""
    target = directory / "disk/data"
    (target / "member").mkdir(parents=True)
    (directory / "etcd").symlink_to(target)
    (directory / "image").write_text("etcd")
    script = restore_of(guide, heading, directory)
    script = re.sub(r"(?s) restore \S+ (\S+) .*? &&", r' restore "$0" \1 &&', script)
    variables = {"PATH": f"{RAFTKV_ETCD.parent}:{os.environ['PATH']}"}
    result = run("bash", "-c", script, old.file, cwd=directory, variables=variables)
    assert (directory / "etcd").is_symlink() and (target / "raftkv").exists(), result.stderr
    assert [path.parent != target for path in target.parent.glob("*/member")] == [True]


@each_restore_of_the_guides
def test_a_failed_restore_of_a_guide_leaves_the_data_in_place(directory, guide, heading):
    """Otherwise the member would start empty. As in a terminal, the shell goes on after an error."""
    script = restore_of(guide, heading, directory)
    (directory / "etcd/member").mkdir(parents=True)
    (directory / "image").write_text("etcd")
    variables = {"PATH": f"{RAFTKV_ETCD.parent}:{os.environ['PATH']}", "snapshot": "missing.db"}
    result = run("bash", "-c", script, cwd=directory, variables=variables)
    assert result.returncode != 0 and "raftkv-etcd: " in result.stderr, result.stderr
    assert os.listdir(directory / "etcd") == ["member"]


def test_the_restore_of_kubernetes_reads_raftkvs_format(old, members, connect, directory):
    """A node sends that format if it has users or little free space."""
    member, saved = members[0], directory / "saved.db"
    member.settings |= {"data-dir": directory / "etcd", "raftkv-snapshot-format": "raftkv"}
    restore(member, old.file, [member])
    member.start()
    etcdctl(member, "snapshot", "save", saved)
    connect(member).call("Put", key=b"unsaved")
    member.stop()
    (directory / "manifests").mkdir()
    (directory / "kube-apiserver.yaml").touch()
    (directory / "etcd.yaml").write_text("".join(f"- {word}\n" for word in member.command()))
    guide = "docs/guide/kubernetes.md#with-kubeadm"
    flag = re.search(r"(?m)^flag\(\).*\n", section(guide, "## Move a kubeadm cluster"))[0]
    script = flag + blocks(section(guide, "## Back up and restore"), "sh")[-1]
    variables = {"snapshot": str(saved), "members": initial_cluster([member]), "manifests": "manifests"}
    variables["PATH"] = f"{RAFTKV_ETCD.parent}:{ETCDUTL.parent}:{os.environ['PATH']}"
    result = run("bash", "-c", script.replace("/var/lib", str(directory)), cwd=directory, variables=variables)
    assert result.returncode == 0, result.stderr
    member.start()
    assert items(connect(member)) == old.items


def test_etcd_starts_only_after_the_move_is_undone(old, members, connect, directory):
    member = members[0]
    member.settings["data-dir"] = top = directory / "etcd"
    run(ETCDUTL, "snapshot", "restore", old.file, "--data-dir", top, check=True)
    member.start()
    member.stop()
    etcd = RealEtcd(directory, "--heartbeat-interval=10", "--election-timeout=100")
    [block] = blocks(
        section("docs/guide/move-from-etcd.md#go-back-to-etcd", "## Return to etcd's old data"), "sh"
    )
    undo = ["sh", "-c", block.replace("/var/lib", str(directory))]
    # If the old data is elsewhere, the steps must not leave a directory in which etcd starts empty.
    assert run(*undo).returncode != 0 and sorted(os.listdir(top)) == ["proxy", "raftkv"]
    assert run(*etcd.command, variables={"ETCD_UNSUPPORTED_ARCH": "arm64"}).returncode != 0
    shutil.copytree(old.database.parents[2], directory / "etcd.old")
    run(*undo, check=True)
    with etcd:
        assert items(connect(etcd)) == old.items


def test_a_member_with_an_https_peer_url_can_be_restored(old, directory):
    members = [Member(directory, name, scheme="https") for name in ("first", "second")]
    assert "Restored" in restore(members[0], old.file, members)


@pytest.mark.parametrize("file", ["identity.new", "initial/cluster.new"])
def test_a_restore_that_was_killed_prevents_the_start_until_it_is_repeated(old, members, file):
    member = members[0]
    kill = ["strace", "-f", "-P", member.data / "raftkv" / file, "-e", "inject=/^rename:signal=KILL"]
    assert run(*kill, RAFTKV_ETCD, "snapshot", "restore", old.file, "--data-dir", member.data).returncode != 0
    assert (member.data / "raftkv/lock").exists()
    status, said = member.fails_to_start()
    assert status == 78 and "Run `raftkv-etcd snapshot restore` again" in said
    assert "Restored" in restore(member, old.file, [member])


def test_the_remains_of_a_restore_with_etcds_tool_are_recognized(members, connect, directory):
    member, file = members[0], directory / "nightly.db"
    member.settings["raftkv-snapshot-format"] = "raftkv"
    member.start()
    etcdctl(member, "put", "key", "value")
    etcdctl(member, "snapshot", "save", file)
    [check] = blocks(
        section("docs/guide/move-from-etcd.md#move-from-etcd", "## Check the jobs around etcd"), "yaml"
    )
    words = json.loads(check.partition("test:")[2].replace("127.0.0.1:2379", member.etcd_address))[2:]
    assert run(RAFTKVCTL, *words).returncode == 0
    member.stop()
    assert run(RAFTKVCTL, *words).returncode != 0
    shutil.rmtree(member.data)

    assert run(ETCDUTL, "snapshot", "restore", file, "--data-dir", member.data).returncode != 0
    for said in member.fails_to_start()[1], restore(member, file, [member], status=1):
        assert "Rename `member` to `member.failed`" in said and "snapshot save" not in said
    (member.data / "member").rename(member.data / "member.failed")
    assert "would create an empty cluster" in member.fails_to_start()[1]
    said = restore(member, file, [member], stderr=True)
    assert re.search(r"of cluster \w{16} at 2\d{3}-", said)
    member.start()
    assert [item.value for item in items(connect(member))] == [b"value"]


def test_mistakes_are_refused(old, members, directory):
    first, second, third = members
    damaged = directory / "damaged.db"
    damaged.write_bytes(old.file.read_bytes()[:-1] + bytes([old.file.read_bytes()[-1] ^ 1]))
    assert "SHA-256" in snapshot("status", damaged, status=1)
    assert "SHA-256" in restore(first, damaged, members, status=1)
    assert "--skip-hash-check" in restore(first, old.database, members, "--skip-hash-check=false", status=1)
    assert "not listed" in restore(first, old.file, [second, third], status=1)
    for content, words in ((b"", "is empty"), (gzip.compress(b"x"), "gzip"), (b"log", "snapshot of etcd")):
        (directory / "other").write_bytes(content)
        assert words in snapshot("status", directory / "other", status=1)
    assert f"the file {old.database} of" in snapshot("status", old.database.parents[2], status=1)
    assert "must be simple" in snapshot("status", old.file, "-w", "protobuf", status=2)
    assert "etcdctl snapshot save" in snapshot("save", damaged, status=2)
    assert [path.name for path in first.data.iterdir()] == ["restore-unfinished"]
    status, said = first.fails_to_start()
    assert status == 78 and "Run `raftkv-etcd snapshot restore` again" in said
    of_etcd = old.database.parents[2]
    assert "holds data of etcd" in snapshot("restore", old.file, "--data-dir", of_etcd, status=1)

    restore(first, damaged, members, "--skip-hash-check")
    assert sorted(path.name for path in first.data.iterdir()) == ["proxy", "raftkv"]
    restore(second, old.database, members, "--skip-hash-check")
    first.settings["initial-advertise-peer-urls"] = "http://127.0.0.1:1"
    assert "was restored for the members etcd-1=" in run(*first.command()).stderr
    assert not (first.data / "raftkv/identity").exists()


def test_a_new_user_never_gets_the_id_of_an_imported_one(directory, members, connect, make_node):
    """The IDs could collide: imported users are numbered from 1, and a new user's ID is the revision of its
    creation."""
    users, file = 40, directory / "users.db"
    with RealEtcd(directory, "--heartbeat-interval=10", "--election-timeout=100") as server:
        client = connect(server)
        for number in range(users):
            client.call("UserAdd", name=f"user{number}", options={"no_password": True})
        assert client.call("Put", key=b"old").header.revision < users / 2
        etcdctl(server, "snapshot", "save", file)
    member, node = members[0], make_node()
    restore(member, file, [member], "--continue-revisions")
    raftkvd(node, f"--restore={file}", "--continue-revisions")
    for restored in member, node:
        restored.start()
        assert users < connect(restored).call("Put", key=b"new").header.revision < users + 100
