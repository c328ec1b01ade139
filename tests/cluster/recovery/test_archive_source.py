"""diff, revert and import read an archive at a point, and the examples of the guides."""

import json
import re
import shlex
import time

from advice import check_advice
from documents import blocks, commands, form, section
from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL, run
from lib.ctl import ctl
from lib.documented import Operator, raftkvd
from lib.waiting import wait_until

EXAMPLES = [
    ("guide/recovery.md#undo-a-mistake", "## From an archive or a backup"),
    ("guide/backups.md#continuous-archive", "## Check an archive"),
    ("guide/backups.md#guarantees-and-limits", "## Points of an archive"),
]
DIFFERS, INCOMPLETE = 6, 7


def values(node):
    return {key: value for key, (value, _) in node.contents().items()}


def next_second():
    """Returns a time after all earlier changes and before all later ones."""
    second = int(time.time()) + 1
    wait_until("the next second begins", lambda: time.time() > second)
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(second))


def test_diff_revert_and_import_read_a_point_that_the_history_has_lost(make_cluster, directory):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, f"--endpoints={node.client_address}") as archiver, node.client() as client:
        client.put(b"app/in the base", b"0")
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        first = client.put(b"app/a", b"1").revision
        client.put(b"other", b"1")
        second = client.put(b"app/a", b"2").revision
        client.call("delete", range={"prefix": b"app/"})
        last = client.put(b"app/new", b"3").revision
        archiver.stop()
        assert ctl(node, "compact", str(client.put(b"app/later", b"4").revision)).returncode == 0
    source = f"--source={archiver.place}"

    def differences(*points, where=node.client_address):
        result = run(RAFTKVCTL, f"--endpoints={where}", "-ojson", "diff", "--prefix=app/", source, *points)
        assert result.returncode == DIFFERS, result.stderr
        found = json.loads(result.stdout)
        return found["from_revision"], [each["change"] for each in found["differences"]]

    assert differences() == (last, ["added"])
    assert differences(f"--from={first}") == (first, ["deleted", "deleted", "added", "added"])
    without_node = differences(f"--from={first}", f"--to={second}", where=node.peer_address)
    assert without_node == (first, ["changed"])

    assert ctl(node, "revert", "app/a", source, f"--to={first}", "--yes").returncode == 0
    assert values(node) == {b"app/a": b"1", b"app/later": b"4", b"app/new": b"3", b"other": b"1"}
    assert ctl(node, "revert", "--prefix=app/", source, f"--to={second}", "--yes").returncode == 0
    assert values(node) == {b"app/a": b"2", b"app/in the base": b"0", b"other": b"1"}

    assert ctl(node, "delete", "other").returncode == 0
    assert ctl(node, "import", archiver.place, f"--until={first}").returncode == 0
    assert values(node) == {b"app/a": b"1", b"app/in the base": b"0"}
    assert f"was at revision {last}." in ctl(node, "import", archiver.place, "--prefix=app/").stderr
    assert "The archive has no keys" in ctl(node, "import", archiver.place, "--prefix=none/").stderr
    expected = {b"app/a": b"1", b"app/in the base": b"0", b"app/new": b"3"}
    assert values(node) == expected

    (directory / "export").write_text(ctl(node, "list", "--output=json").stdout)
    for words, reason in (
        (["revert", "app/a", source, f"--to={last + 1}", "--yes"], f"that works is revision {last}"),
        (["import", archiver.files("base")[0], f"--until={first}"], "needs the directory of an archive"),
        (["import", directory / "export", f"--until={first}"], "requires the directory of an archive"),
        (["import", cluster.directory], "archive"),
        (["import", archiver.files("changes")[0]], "Name its directory"),
        (["check", archiver.files("changes")[0]], "Name its directory"),
        (["archive", archiver.place, "--retention=7"], "with a unit"),
        (["archive", archiver.place, "--base-interval=0s"], "with a unit"),
        (["archive", node.data], "is the data directory of a node"),
    ):
        result = ctl(node, *words)
        assert result.returncode != 0 and reason in result.stderr, words
    assert values(node) == expected


def test_an_archive_of_several_clusters_keeps_them_and_their_leases_apart(make_cluster, directory):
    node = make_cluster(1).nodes[0]

    def fill():
        with node.client() as client:
            leases = [client.call("grant_lease", ttl_ms=600_000, lease=id).lease for id in (7, 8)]
            leases.append(client.call("grant_lease", ttl_ms=600_000).lease)
            for number, lease in enumerate(leases):
                client.put(b"m/%d" % number, b"", lease=lease)
        return leases

    def archive_until_now():
        archiver.start()
        archiver.wait_until_it_says("Saved a base")

    def revert(*point):
        assert ctl(node, "delete", "--prefix=m/").returncode == 0
        return ctl(node, "revert", "--prefix=m/", f"--source={archiver.place}", "--yes", *point)

    with Archiver(directory, f"--endpoints={node.client_address}") as archiver:
        archive_until_now()
        leases = fill()
        with node.client() as client:
            point = [client.put(b"other", b"").revision for _ in range(20)][-1]
        archiver.stop()
        old_id = node.status().cluster_id

        # The node loses its data, and then grants leases that are identical to the old ones.
        node.stop()
        node.wipe()
        node.start()
        archive_until_now()
        fill()
        archiver.stop()
    result = revert(f"--to={point}")
    assert result.returncode == INCOMPLETE and result.stdout.count("from another cluster") == 3
    new_id = node.status().cluster_id
    for command in ["import", archiver.place], ["diff", "--match=*", f"--source={archiver.place}"]:
        assert "InvalidArgument: The archive's end is ambiguous" in ctl(node, *command).stderr

    node.stop()
    node.wipe()
    said = raftkvd(node, f"--restore={archiver.place}", status=1)
    assert f"ambiguous: cluster {new_id:016x} ends at" in said and not node.data.exists()
    assert f"does not replace cluster {old_id:016x}, which ends at revision {point} " in said
    said = raftkvd(node, f"--restore={archiver.place}", f"--until={point - 1}")
    assert "several" not in said and f"goes on to revision {point};" in said
    node.start()
    with node.client() as client:
        client.call("revoke_lease", lease=8)
        client.call("grant_lease", ttl_ms=600_000, lease=8)
        assert revert(f"--to={point}").returncode == INCOMPLETE
        assert [item.lease for item in client.list_all(b"m/")] == [7, leases[2]]


def test_the_examples_of_the_guide_work(make_cluster, directory):
    cluster = make_cluster(2)
    node = cluster.nodes[0]
    endpoints = {"RAFTKV_ENDPOINTS": node.client_address}

    def adapted(text):
        text = text.replace("/srv/raftkv.archive", str(archiver.place)).replace("1041", str(revision))
        return text.replace("2026-03-01 14:30:00", moment)

    def forms(lines):
        lines = [re.sub(r"\d+ (s|min|h) ago", "AGE", line) for line in lines]
        return [form(re.sub(r"(\d\d:\d\d:\d\d) [\w+-]+", r"\1", line)) for line in lines]

    with Archiver(directory, f"--endpoints={node.client_address}") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revision = cluster.put(node, b"app/colour", b"blue").revision
        moment = next_second()
        assert ctl(node, "delete", "--prefix=app/").returncode == 0
        archiver.wait_until_it_has(cluster.put(node, b"later", b"write").revision)
        for page, heading in EXAMPLES:
            for block in blocks(section(f"docs/{page}", heading), "console"):
                for _, command, shown in commands(block):
                    result = run(RAFTKVCTL, *shlex.split(adapted(command))[1:], variables=endpoints)
                    assert forms((result.stderr + result.stdout).splitlines()) == forms(shown), command
                    check_advice(command, result.stderr)
        assert values(node) == {b"app/colour": b"blue", b"later": b"write"}

        cluster.kill_all_at_once()
        for member in cluster.nodes:
            member.wipe()
        Operator(cluster, adapt=adapted).carry_out("### Restore an archive", adding=["nodeB"])
        cluster.wait_until_all_are_equal()
        assert cluster.nodes[1].contents() == {b"app/colour": (b"blue", revision)}
        wait_until("the new cluster has a base", lambda: len(archiver.files("base")) == 2)
        old_point = f"--source={archiver.place}", f"--from={revision}"
        assert ctl(node, "diff", "app/colour", *old_point).returncode == 0
