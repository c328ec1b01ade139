"""raftkvctl pull."""

import json
import os
import re
import shutil
import struct
from pathlib import Path

import pytest

from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.ctl import Ctl
from lib.protocol import raftkv
from lib.pulling import Site, write_tree
from lib.rights import needs_namespaces, refusal_of
from lib.small_disks import needs_mounts, own_mounts
from lib.waiting import LIMIT, wait_until

NOT_FOUND, INVALID = 10 + raftkv.ERROR_CODE_NOT_FOUND, 10 + raftkv.ERROR_CODE_INVALID_ARGUMENT
ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"


@pytest.fixture
def site(cluster, directory):
    return Site(cluster, directory)


def test_the_command_runs_only_if_the_resulting_files_differ(site):
    words = ["--prepare=rm -f notes && cat list/* > all", *site.command]
    files = {"list/a": "a\0\udcff", "list/b c\n": "b", ".empty": ""}
    site.push(files)
    assert re.fullmatch(r"pulled 4 files, revision \d+\n", site.pull(*words).stdout)
    assert site.files() == {**files, "all": "a\0\udcffb"} and len(site.runs()) == 1
    before = (site.target / "list/a").stat()

    site.push({**files, "notes": "deleted by --prepare"})
    assert site.pull(*words).stdout.endswith(", unchanged\n") and len(site.runs()) == 1
    site.push({"list/a": files["list/a"]})
    result = json.loads(site.pull("--output=json", *words).stdout)
    assert result == {"revision": int(site.runs()[1]), "files": 2, "changed": True}
    after = (site.target / "list/a").stat()
    assert (after.st_ino, after.st_mtime_ns) == (before.st_ino, before.st_mtime_ns)

    (site.target / "all").write_text("edited here")
    site.pull(*words)
    assert site.files()["all"] == files["list/a"] and len(site.runs()) == 3


@pytest.mark.parametrize(
    ("prepare", "report"),
    [
        ("echo changed > a; seq 100000; echo typo >&2; exit 3", "100000\ntypo\n.*ended with status 3"),
        ("ln -s /etc/passwd x", "symbolic link.*: x"),
        ("mkdir d; ln -s .. d/up; ln -s d/up/.. x", "symbolic link.*: x"),
        ("ln a x", "hard link"),
        ("mkfifo x", "special file"),
    ],
)
def test_a_rejected_version_leaves_the_old_one(site, prepare, report):
    site.push({"a": "1"})
    site.pull("--prepare=mkdir on && ln -s ../a on/a")
    site.push({"a": "1", "b": "2"})
    assert re.search(report, site.pull(f"--prepare={prepare}", *site.command, status=1).stderr)
    assert site.files() == {"a": "1", "on/a": "1"} and not site.runs()


def test_a_check_that_hangs_is_killed_with_its_children(site):
    site.push({"a": "1"})
    with site.following("--timeout=1", "--prepare=setsid sleep 1000 & echo pid $!; wait") as follower:
        status = follower.wait_for("(--timeout=), and was killed. pid")
        assert not Path(f"/proc/{status.split()[-1]}").exists()
    assert site.files() == {}


@needs_namespaces
def test_the_check_sees_the_candidate_at_the_path_of_the_directory(site):
    def pull_as(*wrapper):
        with RAFTKVCTL.open("rb") as file:  # which another user may be unable to reach by its path
            return run(
                *wrapper, f"/proc/self/fd/{file.fileno()}", *site.ctl.where, "pull", site.prefix, site.target,
                f"--prepare=cat a {site.target}/a", pass_fds=[file.fileno()],
            )  # fmt: skip

    site.push({"a": "1"})
    assert pull_as().stderr == "11\n"
    site.push({"a": "2"})
    warning, seen = pull_as("setpriv", "--bounding-set=-sys_admin").stderr.splitlines()
    assert "No private mount namespace" in warning and seen == "21"

    user = ["setpriv", "--reuid=4000", "--regid=4000", "--clear-groups"]
    site.target = site.directory / "home/target"
    os.chown(write_tree(site.target.parent, {}), 4000, 4000)
    assert ("No private" if refusal_of(*user, "unshare", "-Urm") else "22\n") in pull_as(*user).stderr
    assert "belongs to another user" in pull_as().stderr


def test_keys_that_cannot_be_files_are_named(site):
    site.push({"a": "1"})
    site.pull()
    names = ["../x", "b/../../x", "/x", "", "b/", "b//c", ".", "a/b", "x\0y", "x" * 256, "d/" * 65 + "f"]
    with site.cluster.leader().client() as client:
        for name in names:
            key = site.prefix + name
            client.put(key.encode(), b"odd")
            assert key[:100].replace("\0", r"\x00") in site.pull(status=INVALID).stderr
            client.delete(key.encode())
        client.delete(f"{site.prefix}a".encode())
    assert "There is no key below" in site.pull(status=NOT_FOUND).stderr
    assert site.files() == {"a": "1"} and not list(site.directory.rglob("x"))


def test_files_of_others_are_never_deleted_or_written(site):
    outside = write_tree(site.directory / "outside", {"b": "mine"})
    site.push({"a": "1", "d/b": "1"})
    write_tree(site.target, {"a": "mine"})
    assert "has not written, and would delete: a." in site.pull(status=1).stderr
    assert not list(site.directory.glob(".*"))
    shutil.rmtree(site.target)
    site.target.symlink_to(outside)
    assert "symbolic link" in site.pull(status=1).stderr
    site.target.unlink()
    site.pull()

    site.push({"a": "2", "d/b": "2"})
    shutil.rmtree(site.target / "d")
    (site.target / "d").symlink_to(outside)
    assert "would delete: d." in site.pull(status=1).stderr
    (site.target / "d").rename(site.target / "a")
    for _ in range(2):  # the second deletes the old version
        site.pull()
    assert site.files() == {"a": "2", "d/b": "2"} and (outside / "b").read_text() == "mine"


def acl(user, mask):
    """The owner, one more user and the mask have access; the group has none."""
    entries = [(1, mask | 2, -1), (2, 5, user), (4, 0, -1), (16, mask, -1), (32, 0, -1)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *entry) for entry in entries)


@needs_namespaces
def test_files_get_the_permissions_of_the_directory(site):
    def modes():
        found = {path.name: path.stat() for path in [site.target, *site.target.rglob("*")]}
        assert {(status.st_uid, status.st_gid) for status in found.values()} == {(4000, 4001)}
        return {name: f"{status.st_mode & 0o7777:o}" for name, status in found.items()}

    prepare = "--prepare=touch new wide narrow; chmod 4777 wide; chmod 600 narrow; chmod 777 ."
    expected = {"target": "2750", "d": "2750", "key": "640", "new": "640", "wide": "750", "narrow": "600"}
    site.push({"d/key": "secret"})
    os.chown(write_tree(site.target, {}), 4000, 4001)
    site.target.chmod(0o2750)
    os.setxattr(site.directory, DEFAULT_ACL, acl(4003, 5))
    site.pull(prepare, umask=0o077)
    assert modes() == expected and ACL not in os.listxattr(site.target / "d/key")
    assert (site.directory / ".target.raftkv").stat().st_mode & 0o777 == 0o700
    shutil.rmtree(site.target)
    site.pull(prepare, umask=0)
    assert modes() == expected

    os.setxattr(site.target, ACL, acl(4002, 5))
    site.pull(prepare)
    assert [os.getxattr(site.target / name, ACL) for name in (".", "d/key")] == [acl(4002, 5), acl(4002, 4)]
    assert "unchanged" in site.pull(prepare).stdout


@needs_mounts
def test_on_a_small_mounted_disk(site):
    script = """
        pull() { "$0" $ROUTE pull $PREFIX "$1" 2>&1; }
        cd target && pull $PWD && exit
        pull current && mount --bind . ../source
        "$0" $ROUTE put ${PREFIX}a two
        cat /dev/zero > filler; pull current; cat current/a
        rm filler; pull current; cat ../source/current/a
    """
    site.push({"a": "one"})
    variables = {"ROUTE": site.ctl.where[0], "PREFIX": site.prefix}
    mounts = own_mounts(write_tree(site.target, {}), 1 << 20)
    output = run(*mounts, "sh", "-c", script, RAFTKVCTL, variables=variables, cwd=site.directory).stdout
    assert re.search(r"mount point.*target/current.*No space left on device.\nonepulled.*two$", output, re.S)


def test_the_status_shows_the_revision_and_why_a_later_one_was_rejected(site):
    with site.following("--prepare=! grep typo a", *site.command) as follower:
        assert follower.wait_for("There is no key").startswith("Waiting for the first copy.")
        assert "READY" not in follower.state
        site.push({"a": "1"})
        wait_until("the command has run", site.runs)
        site.push({"a": "a typo"})
        pattern = rf"At revision {site.runs()[0]}. Revision \d+ was rejected: .* status 1. a typo"
        assert re.fullmatch(pattern, follower.wait_for("a typo")) and follower.state["READY"] == "1"
        site.target.chmod(0o700)
        site.push({"a": "a secret typo"})
        assert "secret" not in follower.wait_for("Its output is in the journal")
        assert "Another pull is running" in site.pull(status=1).stderr


def test_bursts_are_combined_and_the_same_value_runs_nothing(site):
    def register():
        site.ctl("put", f"{site.prefix}web", "up", "--ttl=1h")

    register()
    with site.following(f"--prepare=echo check >> {site.log}", NOTIFY_SOCKET="") as follower:
        site.wait_for({"web": "up"})
        for _ in range(20):
            register()
        site.push({"n": ""})
        site.wait_for({"web": "up", "n": ""})
        assert len(site.runs()) == 2, follower.said()
        with site.cluster.leader().client() as client:
            for number in range(200):
                client.send("put", key=f"{site.prefix}{number}".encode())
            for number in range(200):
                client.receive()
        site.wait_for(site.keys())
        assert len(site.runs()) < 20


def test_a_failed_command_is_repeated(site):
    command = ["--", "sh", "-c", f"rm {site.directory}/allowed && {site.command[-1]}"]
    site.push({"a": "1"})
    assert "The command ended with status 1" in site.pull(*command, status=1).stderr
    site.pull()
    assert "cannot be started: no-such: No such file" in site.pull("--", "no-such", status=1).stderr
    with site.following(*command) as follower:
        follower.wait_for("The command ended with status 1")
        (site.directory / "allowed").touch()
        wait_until("it has succeeded", lambda: re.fullmatch(r"At revision \d+.", follower.status()))
    site.pull(*command)
    assert len(site.runs()) == 1


def test_outages_are_waited_out_and_a_restored_cluster_is_followed(make_cluster, directory):
    site = Site(make_cluster(1), directory)
    (node,) = site.cluster.nodes
    site.push({"a": "saved"})
    site.ctl("backup", directory / "backup")
    site.push({"b": "1"})
    site.pull()
    node.stop()
    assert "no node could be reached" in site.pull(status=1).stderr
    with site.following("--timeout=2") as follower:
        assert follower.wait_for("Cannot read the keys").startswith("At revision")
        assert follower.state["READY"] == "1" and site.files() == {"b": "1"}
        node.start()
        site.push({"b": "2"})
        wait_until("it has reconnected", lambda: follower.status() and site.files() == {"b": "2"})
        node.stop()
        follower.wait_for("Cannot read the keys")
        node.wipe()
        restore = [f"--restore={directory}/backup", "--continue-revisions"]
        assert run(RAFTKVD, *node.command()[1:], *restore).returncode == 0
        node.start()
        wait_until("it has followed", lambda: follower.status() and site.files() == {"a": "saved"})


def test_corrected_endpoints_are_used_once_the_cluster_is_gone(site, make_cluster):
    def point_to(cluster):
        path.write_text(f"[Client]\nEndpoints={cluster.nodes[0].client_address}\n")

    old, path = make_cluster(1), site.directory / "client.conf"
    site.push({"a": "new"})
    site.ctl = Ctl(f"--config={path}")
    point_to(old)
    site.push({"a": "old"})
    with site.following("--timeout=2", NOTIFY_SOCKET=""):
        site.wait_for({"a": "old"})
        old.nodes[0].stop()
        point_to(site.cluster)
        site.wait_for({"a": "new"})


def test_it_ends_if_its_work_directory_is_deleted(site):
    site.push({"a": "1"})
    with site.following() as follower:
        follower.wait_for("At revision")
        (site.directory / ".target.raftkv").rename(site.directory / "deleted")
        site.push({"a": "2"})
        assert follower.process.wait(LIMIT) == 1 and "Start pull again" in follower.said()
