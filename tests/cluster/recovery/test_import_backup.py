"""raftkvctl import brings keys back from a backup into a running cluster."""

import re
import struct

import pytest

from lib.backup_file import make_backup
from lib.cluster import RAFTKVCTL, run
from lib.protocol import command, raftkv, snapshot


@pytest.fixture
def ctl(cluster):
    def call(*words, variables=(), **options):
        variables = {"RAFTKV_ENDPOINTS": cluster.nodes[0].client_address, **dict(variables)}
        return run(RAFTKVCTL, *words, variables=variables, **options)

    cluster.put(cluster.nodes[0], b"k", b"v")
    return call


@pytest.fixture
def client(cluster):
    with cluster.nodes[0].client() as connected:
        yield connected


def stored(client, prefix):
    return {item.key: item.value for item in client.list_all(prefix)}


def record(key, revision=2):
    return snapshot.SnapshotRecord(key=key, create_revision=2, modify_revision=revision, version=1)


def numbered(prefix):
    """Returns enough records for several chunks and several transactions."""
    return [record(prefix + b"%03d" % number) for number in range(300)]


def tombstone(revision, **keys):
    stored_delete = command.StoredDelete(revision=revision, range=raftkv.KeyRange(**keys))
    return b"D" + struct.pack(">Q", revision), stored_delete.SerializeToString()


def test_a_deleted_prefix_comes_back_and_other_keys_stay(ctl, client, tmp_path):
    saved = {b"app/": b"", b"app/a": b"1", b"app/large": b"x" * (4 << 20), b"app/\xff": b"\0\1"}
    for key, value in {**saved, b"app": b"old", b"app0": b"old"}.items():
        client.put(key, value)
    client.put(b"app/lock", b"", lease=client.call("grant_lease", ttl_ms=600_000).lease)
    ctl("backup", tmp_path / "backup", check=True)
    ctl("delete", "--prefix=app", check=True)
    client.put(b"app/a", b"changed")
    client.put(b"app/new", b"new")

    result = ctl("import", "--prefix=app/", tmp_path / "backup")
    assert result.stdout == "imported 4 keys, left out 1 with a lease\n"
    assert re.fullmatch(r"raftkvctl: The data is that of cluster .* ago\.\n", result.stderr)
    assert stored(client, b"app") == {**saved, b"app/new": b"new"}


def test_keys_hidden_by_an_unfinished_range_delete_stay_deleted(ctl, client, tmp_path):
    items = [record(b"gone"), *numbered(b"gone/a/"), record(b"gone/a/again", 7), *numbered(b"gone/b/")]
    shared = [tombstone(5, prefix=b"gone/a/"), tombstone(8, **{"from": b"gone/b/001", "to": b"gone/b/299"})]
    (tmp_path / "backup").write_bytes(make_backup(items, 9, 1, shared=shared))
    assert ctl("import", tmp_path / "backup").stdout == "imported 4 keys\n"
    assert list(stored(client, b"gone")) == [b"gone", b"gone/a/again", b"gone/b/000", b"gone/b/299"]


@pytest.mark.parametrize("piped", [False, True])
@pytest.mark.parametrize("damage", ["cut", "checksum", "tombstone", "no range"])
def test_a_damaged_backup_writes_nothing(ctl, client, tmp_path, damage, piped):
    name, _ = tombstone(5)
    shared = {"tombstone": [(name, b"\xff")], "no range": [(name, b"\x08\x05")]}.get(damage, [])
    data = make_backup(numbered(b"bad/") + numbered(b"later/"), 9, 1, shared=shared)
    data = {"cut": data[:-100], "checksum": data[:-1] + bytes([data[-1] ^ 1])}.get(damage, data)
    (tmp_path / "backup").write_bytes(data)
    result = ctl("import", "--prefix=bad/", "-" if piped else tmp_path / "backup", input=data, text=False)
    assert result.returncode == 11 and b"damaged" in result.stderr and b"No key was written" in result.stderr
    assert not stored(client, b"bad/")


def test_a_backup_from_a_pipe_resumes_and_leaves_no_file(ctl, client, tmp_path):
    data = make_backup(numbered(b"before/") + numbered(b"pipe/"), 9, 1)

    def pipe(directory):
        words = "import", "--prefix=pipe/", "--skip=298", "-"
        return ctl(*words, input=data, text=False, variables={"TMPDIR": str(directory)})

    result = pipe(tmp_path / "missing")
    assert result.returncode == 1 and b"TMPDIR" in result.stderr
    assert pipe(tmp_path).stdout == b"imported 2 keys\n"
    assert list(stored(client, b"pipe/")) == [b"pipe/298", b"pipe/299"]
    assert not list(tmp_path.iterdir())


def test_a_prefix_that_selects_nothing_is_reported(ctl, tmp_path):
    (tmp_path / "backup").write_bytes(make_backup([record(b"a")], 9, 1))
    result = ctl("import", "--prefix=typo/", tmp_path / "backup")
    assert result.stdout == "imported 0 keys\n" and "no keys with this prefix" in result.stderr
    result = ctl("import", "--prefix=a", "-", input='{"items": [{"key": "b", "value": ""}]}')
    assert result.returncode == 7 and "The export has no keys with this prefix" in result.stderr
