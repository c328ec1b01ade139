"""Who may read the files of raftkvctl pull."""

import os
import random
import shutil
import struct

import pytest

from lib.pulling import Site, write_tree
from lib.rights import needs_namespaces
from lib.small_disks import needs_mounts

ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"


@pytest.fixture
def site(cluster, directory):
    made = Site(cluster, directory)
    write_tree(made.target, {}).chmod(0o755)
    return made


def described(path):
    status = path.stat()
    return f"{status.st_uid}:{status.st_gid} {status.st_mode & 0o7777:o}"


def acl(user, mask):
    """An encoded ACL in which the owner, one more user and the mask have access, and the group has none."""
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


def readers(top, name):
    """The groups whose members can read a file; "other" stands for all the rest."""
    def allows(path, group, bit):
        status = path.stat()
        return status.st_mode & (bit << 3 if status.st_gid == group else bit)

    above = [path for path in (top / name).parents if path.is_relative_to(top)]
    return {group for group in (4001, 4002, "other")
            if allows(top / name, group, 4) and all(allows(path, group, 1) for path in above)}  # fmt: skip


@needs_namespaces
@pytest.mark.parametrize("seed", [1, 2, 3, *(pytest.param(n, marks=pytest.mark.long) for n in range(4, 60))])
def test_no_file_ever_gains_a_reader(site, seed):
    """A file gains no reader from a new version, from being absent for a version, or from the deletion of the
    directory."""
    generator, names, known = random.Random(seed), ["a", "b", "d/a", "d/b", "d/e/a", "f/a"], {}
    for step in range(15):
        site.push({name: str(generator.randrange(2)) for name in generator.sample(names, 4)})
        site.pull(generator.choice(["--prepare=echo > made", "--prepare=install /dev/null made"]))
        for name in site.files():
            assert readers(site.target, name) <= known.get(name, {4001, 4002, "other"}), (step, name)
        path = generator.choice([site.target, *sorted(site.target.rglob("*"))])
        is_deleted = generator.random() < 0.2
        if not is_deleted and path.stat().st_mode & 0o4:
            os.chown(path, 0, generator.choice([4001, 4002]))
            path.chmod(path.stat().st_mode & generator.choice([0o700, 0o750, 0o710]))
        known |= {name: readers(site.target, name) for name in site.files()}
        if is_deleted:
            shutil.rmtree(site.target)


@needs_namespaces
def test_new_files_get_the_permissions_of_a_private_subdirectory(site):
    private = write_tree(site.target / "private", {})
    os.chown(private, 4000, 4001)
    private.chmod(0o710)
    for files in ({"public": ""}, {"public": "", "private/key": ""}):
        site.push(files)
        site.pull()
    assert (described(private), described(private / "key")) == ("4000:4001 710", "4000:4001 640")
    assert described(site.target / "public") == "0:0 644"
    assert "unchanged" in site.pull().stdout


@needs_namespaces
def test_opening_the_directory_opens_its_files_but_not_its_subdirectories(site):
    site.push({"a": "1", "d/a": "1"})
    site.target.chmod(0o700)
    site.pull()
    os.chown(site.target, 0, 4001)
    site.target.chmod(0o750)
    site.pull("--prepare=false", status=1)
    site.pull()
    assert (readers(site.target, "a"), readers(site.target, "d/a")) == ({4001}, set())


@needs_namespaces
@pytest.mark.parametrize(
    ("prepare", "name", "expected"),
    [
        ("chown 4000:4001 a; chmod 640 a", "a", "4000:4001 640"),
        ("chown 0:0 a", "a", "0:0 644"),
        ("touch new; chgrp 4001 new", "new", "4005:4001 644"),
        ("rm a; touch a", "a", "4005:4005 644"),
        ("chmod +x a", "a", "4005:4005 755"),
        ("chgrp 4001 d; chmod 2750 d", "d", "4005:4001 2750"),
        ("chmod 711 d", "d/a", "4005:4005 644"),
        ("chmod 700 .", ".", "4005:4005 700"),
        ("chgrp 4001 .", ".", "4005:4001 755"),
    ],
)
def test_what_prepare_sets_is_kept(site, prepare, name, expected):
    os.chown(site.target, 4005, 4005)
    site.push({"a": "1", "d/a": "1"})
    site.pull()
    assert site.pull(f"--prepare={prepare}").stderr == ""
    assert described(site.target / name) == expected
    assert "unchanged" in site.pull(f"--prepare={prepare}").stdout


@needs_namespaces
def test_an_acl_that_prepare_sets_is_kept(site):
    os.setxattr(site.log, ACL, acl(4002, 4))
    site.push({"a": "1"})
    site.pull(f"--prepare=cp --attributes-only --preserve=mode {site.log} a")
    assert os.getxattr(site.target / "a", ACL) == acl(4002, 4)


@needs_namespaces
def test_a_mode_beyond_that_of_the_directory_is_reduced_with_a_warning(site):
    site.push({"a": "1"})
    assert '"a" the mode 666, which is more than' in site.pull("--prepare=chmod 666 a").stderr
    assert described(site.target / "a") == "0:0 644"


@needs_namespaces
def test_an_ordinary_user_can_edit_a_file_and_make_it_read_only_each_time(make_cluster, directory):
    site = Site(make_cluster(1, ["[TLS]", "AllowPlain=yes"]), directory)
    user = site.move_to_user()
    for value in "12":
        site.push({"a": value})
        site.pull_through(user, "--prepare=echo >> a && chmod 400 a")
    assert described(site.target / "a") == "4000:4000 400"


@needs_mounts
@pytest.mark.parametrize(
    ("private", "modes"), [("app", "700 700 600"), ("app/d", "755 700 600"), ("elsewhere", "755 755 644")]
)
def test_a_directory_in_memory_has_its_permissions_after_a_reboot(site, private, modes):
    site.push({"d/key": "secret"})
    site.in_memory(f"install -d -m 700 {private}; pull app")
    for _ in range(2):
        assert site.in_memory("pull app; stat -c %a app app/d app/d/key").stdout.split() == modes.split()


@needs_mounts
def test_permissions_that_a_reboot_would_lose_are_warned_of(site):
    site.push({"key": "secret"})
    result = site.in_memory("mkdir -m 700 app; pull app", XDG_STATE_HOME="/dev/null")
    assert result.returncode == 0 and result.stderr.count("A reboot loses the permissions") == 1


def test_a_damaged_record_is_refused(site):
    site.push({"key": "secret"})
    site.target.chmod(0o700)
    site.pull()
    record = site.directory / ".target.raftkv/private"
    record.write_bytes(record.read_bytes()[:-1])
    assert f"{record} is damaged" in site.pull(status=1).stderr
