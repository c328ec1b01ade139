"""raftkvd --salvage saves what is readable, and names the rest."""

import os
import re
import shutil
import struct

import pytest

from lib.client import Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, WITHOUT_LEAKS, run
from lib.damage import PAGE, flip, largest, lose_log, wait_until_flushed
from lib.documented import Operator, raftkvd
from lib.releases import LAST_0_1, OLDEST

LOG = "log/log.0000000001"


def put_keys(node, count, size=100, **options):
    with node.client() as client:
        for first in range(0, count, 100):
            keys = [b"key/%04d" % number for number in range(first, min(first + 100, count))]
            puts = [{"put": {"key": key, "value": os.urandom(size), **options}} for key in keys]
            client.call("transaction", operations=puts)


def fingerprint(node):
    paths = [node.data, *node.data.rglob("*")]
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in paths}


def salvage(node, **keywords):
    """Salvages the node's data, restores the node from the resulting backup, and returns the salvage
    report."""
    backup = node.data.parent / "salvaged"
    before = fingerprint(node)
    result = run(RAFTKVD, f"--config={node.configuration}", f"--salvage={backup}", node.name, **keywords)
    report = result.stdout + result.stderr
    assert result.returncode == (0 if "Nothing is missing" in report else 7), report
    assert fingerprint(node) == before
    node.wipe()
    raftkvd(node, f"--restore={backup}")
    node.start()
    return report


def assert_names_the_loss(report, before, after):
    """Checks that each salvaged key has the right value, and that the report names each lost key."""
    lost = sorted(before.keys() - after.keys())
    assert lost and after == {key: before[key] for key in after}
    assert f"Missing in total: {len(lost)} of {len(before)} keys." in report
    single = re.findall(r'Missing key: "(.*)" of revision', report)
    bounds = r'(?:from the first|(?:from|after) "(.*)") (?:to the last|(?:through|before) "(.*)")'
    ranges = re.findall("Missing keys: some or all " + bounds, report)
    for key in map(bytes.decode, lost):
        assert key in single or any(low <= key <= (high or "~") for low, high in ranges), key
    return lost


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).nodes[0]


def test_a_sole_voter_whose_log_was_deleted_is_salvaged_as_documented(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    (node.data / LOG).unlink()
    put_keys(node, 200)
    before, revision = node.contents(), node.status().applied_index
    node.stop()
    assert "raftkvd --salvage=" in node.fails_to_start()[1]
    said = Operator(cluster, cluster.directory / "salvaged").carry_out("### Salvage a damaged node")
    assert f"Missing revisions: all after {revision}, if there were any" in said[0]
    assert "Missing key" not in said[0]
    assert node.contents() == before
    with node.client() as client:
        assert client.put(b"next", b"").revision > revision


def test_the_log_adds_what_the_state_lacks_up_to_a_damaged_record(node):
    put_keys(node, 10)
    wait_until_flushed(node)
    node.stop()
    shutil.copytree(node.data / "state", node.data.parent / "earlier")
    node.start()
    with node.client() as client:
        revisions = [client.put(b"late/%d" % number, b"value %d" % number).revision for number in range(5)]
    node.stop()
    shutil.rmtree(node.data / "state")
    shutil.move(node.data.parent / "earlier", node.data / "state")
    flip(node.data / LOG, (node.data / LOG).read_bytes().index(b"value 3"))
    report = salvage(node)
    assert f"Missing revisions: {revisions[3]} to {revisions[4]}, because" in report
    assert list(node.contents(b"late/")) == [b"late/0", b"late/1", b"late/2"]


@pytest.mark.parametrize("pattern", ["identity", "lock", "state/current", "*/*/manifest", "*/*/*.keys"])
def test_nothing_is_missing_if_another_file_can_stand_in(node, pattern):
    put_keys(node, 300)
    before = node.contents()
    node.stop()
    for file in node.data.glob(pattern):
        file.unlink()
    assert "Nothing is missing." in salvage(node)
    assert node.contents() == before


@pytest.mark.parametrize("suffix, size", [(".keys", 100), (".values", 1000)])
def test_lost_keys_are_named_and_their_lease_still_ends(node, suffix, size):
    with node.client() as client:
        lease = client.call("grant_lease", ttl_ms=3_600_000).lease
    put_keys(node, 1000, size, lease=lease)
    before = node.contents()
    node.stop()
    lose_log(node)
    flip(largest(node, suffix), 2 * PAGE + 100)
    report = salvage(node)
    assert len(assert_names_the_loss(report, before, node.contents())) < 150
    with node.client() as client:
        client.call("revoke_lease", lease=lease)
    assert not node.contents()


def test_an_older_value_does_not_pass_for_the_current_one(node):
    put_keys(node, 300)
    wait_until_flushed(node)
    with node.client() as client:
        client.put(b"key/0010", b"newer")
        client.delete(b"key/0200")
    before = node.contents()
    node.stop()
    lose_log(node)
    max(node.data.glob("state/*/*.keys")).unlink()
    report = salvage(node)
    assert assert_names_the_loss(report, before, node.contents()) == [b"key/0010"]


def as_root(node, *words):
    result = run(RAFTKVCTL, f"--bus={node.bus.address}", f"--node={node.name}", *words)
    assert result.returncode == 0, result.stderr
    return result.stdout


def enable_roles(node):
    as_root(node, "user", "set", "alice", "admin", "--account=4242")
    as_root(node, "role", "set", "admin", "administer")


@pytest.mark.parametrize("changed", [False, True], ids=["unchanged", "changed"])
def test_older_roles_are_kept_only_if_the_log_shows_no_change(node, changed):
    enable_roles(node)
    as_root(node, "user", "set", "bob", "admin")
    node.stop()
    node.start()
    as_root(node, "put", "key", "value")
    if changed:
        as_root(node, "user", "remove", "bob")
    node.stop()
    # Damage the log too. Otherwise the salvage would replay all of it.
    flip(node.data / LOG, (node.data / LOG).read_bytes().index(b"nodeA"))
    for file in node.data.glob("state/*/*.keys"):
        if b"value" in file.read_bytes():
            flip(file, PAGE + 100)
    assert ("Missing users and roles" in salvage(node)) == changed
    assert ("bob" in as_root(node, "user", "list")) != changed


def test_lost_roles_do_not_open_the_cluster(node):
    enable_roles(node)
    node.stop()
    lose_log(node)
    for file in node.data.glob("state/*/*.keys"):
        flip(file, PAGE + 100)
    report = salvage(node)
    role = re.search(r"Missing users and roles: .* role (salvage-\d+) keeps", report)[1]
    with node.client() as client, pytest.raises(Refused, match="UNAUTHENTICATED"):
        client.put(b"key", b"value")
    as_root(node, "user", "set", "bob", role, "--account=4242")
    assert "bob" in as_root(node, "user", "list")


def test_a_key_whose_lease_is_lost_gets_a_short_one(node):
    with node.client() as client:
        lease = client.call("grant_lease", ttl_ms=3_600_000).lease
    put_keys(node, 1000, lease=lease)
    node.stop()
    lose_log(node)
    for file in node.data.glob("state/*/*.keys"):
        if (at := file.read_bytes().rfind(b"L" + lease.to_bytes(8, "big"))) > 0:
            flip(file, at)
            flip(file, at - PAGE)
    assert "Missing leases: 1 that have keys" in salvage(node)
    with node.client() as client:
        assert client.call("get", key=b"key/0000").item.lease == lease
        client.call("revoke_lease", lease=lease)
    assert not node.contents()


LEAF, BRANCH, OVERFLOW = 5, 3, 7


def pages_of(file, kind):
    """Maps the offset of each B-tree page of this kind to the keys that start its items. It follows the
    page's index, because the unused part of a page may have copies of other records."""
    content, pages = file.read_bytes(), {}
    for start in range(PAGE, len(content), PAGE):
        count, page_kind = struct.unpack_from("=H3xB", content, start + 20)
        if page_kind == kind:
            items = struct.unpack_from(f"={count}H", content, start + 32)[::2]
            pages[start] = [content[start + item + 3 :][:8] for item in items]
    return pages


@pytest.mark.parametrize("release", [OLDEST, LAST_0_1])
def test_the_directory_of_an_earlier_release_loses_only_damaged_keys(
    unpack_recording, make_node, directory, release
):
    recording = unpack_recording("pages", release)
    node, before = make_node(ports=recording.ports(0)), recording.facts["contents"]
    lose_log(node)
    original = shutil.copytree(node.data, directory / "original")
    file = next(node.data.glob("state/*/keys"))
    keys_on = pages_of(file, LEAF)
    leaves, [root] = sorted(keys_on, key=keys_on.get), pages_of(file, BRANCH)
    large = next(page for page in pages_of(file, OVERFLOW) if file.read_bytes()[page + 32 :][:4] != b"key/")
    keys_on |= {root: [], large: [b"key/0150"]}

    for pages in [], [leaves[1], leaves[3], leaves[-1]], [root, leaves[0], leaves[2], large]:
        for page in pages:
            flip(file, page + PAGE - 100)
        if not pages:
            flip(node.data / "state/current", 10)
            flip(file.with_name("flushed"), 10)
        report = salvage(node, variables=WITHOUT_LEAKS)
        assert "Missing leases" not in report
        if pages:
            lost = assert_names_the_loss(report, before, node.contents())
            assert lost == sorted(key for page in pages for key in keys_on[page]), report
        else:
            assert node.contents() == before and "Missing key" not in report
        node.stop()
        shutil.rmtree(node.data)
        shutil.copytree(original, node.data)
        (node.data.parent / "salvaged").unlink()


def test_what_cannot_be_salvaged_leaves_no_file(node):
    backup = node.data.parent / "salvaged"
    assert "is in use" in raftkvd(node, f"--salvage={backup}", status=1)
    node.stop()
    assert "outside the data directory" in raftkvd(node, f"--salvage={node.data}/log/backup", status=1)
    assert "File exists" in raftkvd(node, f"--salvage={node.configuration}", status=1)
    lose_log(node)
    shutil.rmtree(node.data / "state")
    assert "neither a readable state nor a log" in raftkvd(node, f"--salvage={backup}", status=1)
    assert not backup.exists()
