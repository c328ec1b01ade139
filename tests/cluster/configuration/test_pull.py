"""raftkvctl pull."""

import json
import os
import re
import shutil
from pathlib import Path

import pytest

from lib.cluster import RAFTKVD, run
from lib.ctl import Ctl
from lib.protocol import raftkv
from lib.pulling import Site, write_tree
from lib.rights import needs_namespaces, refusal_of
from lib.small_disks import needs_mounts
from lib.waiting import LIMIT, wait_until

NOT_FOUND, INVALID = 10 + raftkv.ERROR_CODE_NOT_FOUND, 10 + raftkv.ERROR_CODE_INVALID_ARGUMENT


@pytest.fixture
def site(cluster, directory):
    return Site(cluster, directory)


@pytest.fixture
def open_site(make_cluster, directory):
    """A site whose node serves every account."""
    return Site(make_cluster(1, ["[TLS]", "AllowPlain=yes"]), directory)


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
    assert after.st_mtime_ns == before.st_mtime_ns
    assert after.st_nlink == 1, "cron ignores a file that has another name"

    (site.target / "all").write_text("edited here")
    site.pull(*words)
    assert site.files()["all"] == files["list/a"] and len(site.runs()) == 3


@pytest.mark.parametrize("files", [{"a": "edited", "b": "1"}, {"a": "1"}], ids=["edited", "deleted"])
def test_the_command_runs_for_a_change_that_was_made_by_hand_before_its_push(site, files):
    site.push({"a": "1", "b": "1"})
    site.pull(*site.command)
    (site.target / "a").write_text(files["a"])
    if "b" not in files:
        (site.target / "b").unlink()
    site.push(files)
    assert "unchanged" not in site.pull(*site.command).stdout and len(site.runs()) == 2
    assert "unchanged" in site.pull(*site.command).stdout and len(site.runs()) == 2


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


def what_the_check_sees(site, *wrapper):
    """Pulls a file's change from "old" to "new", and returns what the --prepare command printed."""
    prepare = f"--prepare=echo relative: $(cat a), absolute: $(cat {site.target}/a)"
    for value in ("old", "new"):
        site.push({"a": value})
        result = site.pull_through(wrapper, prepare)
    return result.stderr


@needs_namespaces
def test_the_check_sees_the_candidate_at_the_path_of_the_directory(site):
    assert what_the_check_sees(site) == "relative: new, absolute: new\n"


@needs_namespaces
def test_a_check_that_would_see_the_old_files_is_refused(site):
    wrapper = "setpriv", "--bounding-set=-sys_admin"
    with pytest.raises(AssertionError, match="No private mount namespace"):
        what_the_check_sees(site, *wrapper)
    assert site.files() == {}
    site.push({"a": "new"})
    assert site.pull_through(wrapper, "--prepare=cat a", "--prepare-is-relative").stderr == "new\n"


@needs_namespaces
def test_the_check_of_an_ordinary_user_runs_in_a_user_namespace(open_site):
    user = open_site.move_to_user()
    if refusal_of(*user, "unshare", "-Urm"):
        with pytest.raises(AssertionError, match="No private mount namespace"):
            what_the_check_sees(open_site, *user)
    else:
        assert "relative: new, absolute: new" in what_the_check_sees(open_site, *user)


@needs_namespaces
def test_the_directory_of_another_users_pull_is_refused(open_site):
    open_site.push({"a": "1"})
    open_site.pull_through(open_site.move_to_user())
    assert "belongs to another user" in open_site.pull(status=1).stderr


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


@needs_mounts
def test_a_mount_point_is_refused_with_a_directory_to_use_instead(site):
    site.push({"a": "old"})
    assert re.search("is a mount point.*target/current", site.in_memory("pull $PWD").stderr)


@needs_mounts
def test_a_full_disk_keeps_the_old_version_until_there_is_space(site):
    site.push({"a": "old"})
    result = site.in_memory("""
        pull current; put a new
        cat /dev/zero > filler; pull current; echo full: $(cat current/a)
        rm filler; pull current; echo freed: $(cat current/a)
    """)
    assert result.stdout.splitlines() == ["full: old", "freed: new"]
    assert re.search("was rejected: .*No space left on device", result.stderr)


@needs_mounts
def test_a_bind_mount_of_the_parent_shows_later_versions(site):
    site.push({"a": "old"})
    script = "pull current; mount --bind . ../source; put a new; pull current; cat ../source/current/a"
    assert site.in_memory(script).stdout == "new"


def test_a_prefix_that_has_lost_its_pushed_keys_counts_as_empty(site):
    site.push({"shop": "1"})
    site.pull()
    site.ctl("delete", f"--prefix={site.prefix}")
    site.ctl("put", f"{site.prefix}backend", "up", "--ttl=1h")
    refusal = site.pull(status=NOT_FOUND).stderr
    assert site.files() == {"shop": "1"}
    os.unlink(re.search(r"If that is intended, delete (\S+),", refusal)[1])
    site.pull()
    assert site.files() == {"backend": "up"}


def test_a_prefix_that_only_ever_had_backends_is_pulled(site):
    site.push({"of another prefix": "1"})
    site.pull()
    site.prefix += "backends/"
    for name in "ab":
        site.ctl("put", site.prefix + name, "up", "--ttl=1h")
        site.pull()
    assert site.files() == {"a": "up", "b": "up"}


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


def test_the_folder_keys_of_consul_are_ignored(make_cluster, directory):
    ctl = Ctl(f"--endpoints={make_cluster(1).nodes[0].client_address}")
    for key in "app/", "app/db/", "app/empty/":
        ctl("put", key, "")
    ctl("pull", "app/", directory / "files", status=NOT_FOUND)
    ctl("put", "app/db/options", "")
    ctl("pull", "app/", directory / "files")
    assert os.listdir(directory / "files") == ["db"] and (directory / "files/db/options").read_text() == ""
    ctl("put", "app/db/", "a value")
    ctl("pull", "app/", directory / "files", status=INVALID)
