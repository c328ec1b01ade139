"""raftkvctl archive and the "changes" request: outages, gaps, bases and retention."""

import os
import resource
import shutil
import time
from subprocess import PIPE, Popen

import pytest

from documents import blocks, section
from lib.archiver import Archiver, end_of, numbers_in
from lib.client import Refused
from lib.cluster import RAFTKVCTL, RAFTKVD, run
from lib.ctl import ctl
from lib.damage import flip
from lib.scraping import metrics_of
from lib.secured import ask
from lib.small_disks import Disk, needs_mounts, own_mounts
from lib.values import MIB
from lib.waiting import LIMIT, wait_until


def over_tcp(*nodes):
    return "--endpoints=" + ",".join(node.client_address for node in nodes)


def over_bus(node):
    return f"--bus={node.bus.address}", f"--node={node.name}"


def restore(node, path):
    node.bootstrap = False
    node.write_configuration()
    result = run(RAFTKVD, f"--config={node.configuration}", f"--restore={path}", node.name)
    assert result.returncode == 0, result.stderr
    node.start()


def assert_restores(archiver, make_node, node):
    """The archive has the node's keys, leases and users."""
    copy = make_node("copy")
    restore(copy, archiver.place)
    assert copy.contents() == node.contents()
    for words in ["user", "list"], ["role", "list"]:
        assert ctl(copy, *words).stdout == ctl(node, *words).stdout
    with copy.client() as ours, node.client() as theirs:
        leases = [[(each.id, each.key_count) for each in c.call("leases").leases] for c in (ours, theirs)]
    assert leases[0] == leases[1]


def test_nothing_is_missed_while_the_archiver_or_a_leader_is_down(make_cluster, make_node, directory):
    cluster = make_cluster(3)
    leader, follower = cluster.leader(), cluster.followers()[0]
    with Archiver(directory, "--timeout=1") as archiver:
        archiver.start(over_tcp(*cluster.nodes))
        archiver.wait_until_it_has(cluster.put(leader, b"before", b"1").revision)
        archiver.kill()

        with leader.client() as client:
            kept, ended = (client.call("grant_lease", ttl_ms=600000).lease for _ in range(2))
            for lease in kept, ended:
                client.put(b"leased/%d" % lease, os.urandom(700000), lease=lease)
            client.call("revoke_lease", lease=ended)
            puts = [{"put": {"key": b"large/%d" % i, "value": os.urandom(800000)}} for i in range(4)]
            client.call("transaction", operations=puts)
        assert ctl(leader, "user", "set", "ada", "readers").returncode == 0

        leader.kill()
        archiver.start(*over_bus(follower))
        archiver.wait_until_it_has(cluster.put(follower, b"after", b"2").revision)
        next(node for node in cluster.running() if node is not follower).kill()
        archiver.wait_until_it_says("Cannot archive changes")
        leader.start()
        archiver.wait_until_it_says("Archiving changes again")
        cluster.put(follower, b"just before the stop", b"3")
        archiver.stop()
    assert len(archiver.files("base")) == 1 and not archiver.files("gap")
    assert not list(archiver.place.glob(".*"))
    cluster.wait_until_all_are_equal()
    assert_restores(archiver, make_node, follower)


def test_an_idle_cluster_is_not_written_to_and_the_lag_outlives_the_archiver(make_cluster, directory):
    node = make_cluster(1).nodes[0]
    assert metrics_of(node)["archive_lag_seconds"] == 0
    with Archiver(directory, over_tcp(node)) as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revision, started = node.status().applied_index, time.time()
        second = run(RAFTKVCTL, over_tcp(node), "archive", archiver.place)
        assert second.returncode == 1 and "Another archiver" in second.stderr
        wait_until("time advances", lambda: metrics_of(node)["archive_timestamp_seconds"] > started - 1)
        assert node.status().applied_index == revision
    lag = metrics_of(node)["archive_lag_seconds"]
    wait_until("the lag grows", lambda: metrics_of(node)["archive_lag_seconds"] > lag)


def test_idle_seconds_take_no_files_and_can_be_restored(make_cluster, make_node, directory):
    def can_restore(second):
        result = ctl(node, "diff", "key", f"--source={archiver.place}", f"--from=@{second}")
        return result.returncode == 0

    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, over_tcp(node)) as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        archiver.wait_until_it_has(cluster.put(node, b"key", b"value").revision)
        files, second = archiver.files("changes"), archiver.last_time() + 5
        archiver.wait_until_it_has_time(second)
        archiver.kill()
        assert len(archiver.files("changes")) <= len(files) + 1  # one that was combined
        assert can_restore(second) and not can_restore(archiver.last_time() + 1)
        assert ctl(node, "check", archiver.place).returncode == 0

        # Those seconds also outlast a gap.
        other = make_node("other", bootstrap=True)
        other.start()
        archiver.options = [over_tcp(other)]
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        archiver.wait_until_it_has_time(archiver.last_time() + 2)
        archiver.stop()
        assert archiver.files("gap") and can_restore(second)
        assert not list(archiver.place.glob("*.idle"))


def test_a_full_disk_only_delays_the_archive(make_cluster, make_node, directory):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cluster.put(node, b"in the base", os.urandom(20000))
    with Archiver(directory, over_tcp(node)) as archiver:

        def limit_files(size):
            resource.prlimit(archiver.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))

        node.pause()
        archiver.start()
        limit_files(10000)
        node.resume()
        archiver.wait_until_it_says("Cannot take a base")
        limit_files(resource.RLIM_INFINITY)
        archiver.wait_until_it_says("Saved a base")
        limit_files(10000)
        revision = cluster.put(node, b"key", os.urandom(20000)).revision
        archiver.wait_until_it_says("Cannot archive changes")
        assert all(numbers_in(file.name)[-1] < revision for file in archiver.files("changes"))
        limit_files(resource.RLIM_INFINITY)
        archiver.wait_until_it_has(revision)
        archiver.stop()
    assert not archiver.files("gap")
    assert_restores(archiver, make_node, node)


def test_each_break_in_the_history_is_a_gap_with_a_new_base(make_cluster, make_node, directory):
    cluster = make_cluster(1)
    node, image = cluster.nodes[0], directory / "image"
    with Archiver(directory, over_tcp(node)) as archiver:

        def assert_gap(count, reason):
            archiver.start()
            archiver.wait_until_it_says("Saved a base")
            assert reason in archiver.said()
            assert (len(archiver.files("gap")), len(archiver.files("base"))) == (count, count + 1)

        assert_gap(0, "")
        archiver.stop()
        revisions = [cluster.put(node, b"key", b"%d" % i).revision for i in range(3)]
        assert ctl(node, "compact", str(revisions[-1])).returncode == 0
        assert_gap(1, "history has only the changes after")
        assert "several timelines" in ctl(node, "import", archiver.place, "--dry-run").stderr

        # Roll the node back so that the election afterwards reuses the revision of the archive's last put.
        node.pause()
        shutil.copytree(node.data, image)
        node.resume()
        lost = cluster.put(node, b"lost", b"in the rollback").revision
        archiver.stop()
        node.stop()
        node.wipe()
        image.rename(node.data)
        node.start()
        assert cluster.put(node, b"other", b"change").revision > lost
        assert_gap(2, "rolled back")

        archiver.stop()
        node.stop()
        node.wipe()
        restore(node, archiver.place)
        assert_gap(3, "it was restored")
        cluster.put(node, b"last", b"change")
        archiver.stop()
    assert_restores(archiver, make_node, node)
    assert "several clusters" in ctl(node, "import", archiver.place, "--dry-run").stderr


def test_old_files_are_removed_only_before_a_good_base(make_cluster, make_node, directory):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, over_tcp(node)) as archiver:
        archiver.start("--base-interval=100ms")
        for count in range(3):
            revision = cluster.put(node, b"key", b"%d" % count).revision

            def is_saved():
                saved = archiver.said().split("Saved a base at revision ")[1:]
                return any(int(text.partition(":")[0]) >= revision for text in saved)

            wait_until("a base has the write", is_saved)
        archiver.stop()
        *_, good, newest = archiver.files("base")
        newest.write_bytes(newest.read_bytes()[:-1])

        # The node has no room for a backup yet, so no new base can replace the good one.
        wait_until("the damaged base is in the past", lambda: time.time() > newest.stat().st_mtime + 1.5)
        with node.client() as first, node.client() as second:
            for client in first, second:
                client.call("backup")
            archiver.start("--retention=1ms")
            archiver.wait_until_it_says(f"The oldest base is now {good.name}")
            assert archiver.files("base") == [good, newest] and "is damaged" in archiver.said()
        wait_until("a new base replaces both", lambda: not good.exists() and not newest.exists())
        cluster.put(node, b"key", b"3")
        archiver.stop()
    assert_restores(archiver, make_node, node)


def test_a_lost_base_is_replaced_and_no_progress_is_reported_meanwhile(make_cluster, make_node, directory):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, over_tcp(node)) as archiver:

        def assert_replaced(harm, reason):
            cluster.put(node, b"key", reason.encode())
            with node.client() as first, node.client() as second:  # the node allows only two backups
                for client in first, second:
                    client.call("backup")
                harm()
                archiver.wait_until_it_says(reason)
                reported = metrics_of(node)["archive_timestamp_seconds"]
                archiver.wait_until_it_has_time(archiver.last_time() + 3)
                assert metrics_of(node)["archive_timestamp_seconds"] == reported
            wait_until("it reports again", lambda: metrics_of(node)["archive_timestamp_seconds"] > reported)

        def restart_with_damage():
            archiver.stop()
            flip(archiver.files("base")[0], 60)
            archiver.start()

        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        assert_replaced(archiver.files("base")[0].unlink, "needs a new base: The last base has been removed")
        assert_replaced(restart_with_damage, "needs a new base")

        moved = archiver.place.rename(directory / "moved")
        archiver.place.mkdir()
        assert archiver.process.wait(LIMIT) == 1 and "was removed or replaced" in archiver.said()
        moved.rename(archiver.place)
    assert_restores(archiver, make_node, node)


def test_files_that_are_truncated_under_the_archiver_lead_to_a_new_base(make_cluster, make_node, directory):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, over_tcp(node)) as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        # Within one second and at one revision, a new base would get the name of the damaged one.
        archiver.wait_until_it_has(cluster.put(node, b"before the damage", b"").revision)
        os.truncate(archiver.files("base")[0], 0)
        archiver.wait_until_it_says("needs a new base: The last base is damaged")
        wait_until("a second base", lambda: archiver.said().count("Saved a base") == 2)
        archiver.stop()

        archiver.start("--retention=30s")  # files are checked whenever they may expire
        archiver.wait_until_it_has(cluster.put(node, b"in the truncated file", b"").revision)
        archiver.wait_until_it_has(cluster.put(node, b"after it", b"").revision)
        for file in archiver.files("changes"):
            if b"in the truncated file" in file.read_bytes():
                os.truncate(file, file.stat().st_size - 1)
        archiver.wait_until_it_says("needs a new base")
        archiver.wait_until_it_says("Saved a base")
        archiver.stop()
    assert_restores(archiver, make_node, node)


def test_a_damaged_file_holds_back_the_progress_until_a_new_base(make_cluster, make_node, directory):
    def reported():
        return metrics_of(node)["archive_timestamp_seconds"]

    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, over_tcp(node)) as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revisions = []
        for key in b"in the damaged file", b"after it":
            revisions.append(cluster.put(node, key, b"").revision)
            archiver.wait_until_it_has(revisions[-1])
        archiver.stop()
        files = archiver.files("changes")
        ends = map(end_of, files + archiver.files("base"))
        restorable = max(second for second, revision in ends if revision < revisions[0])
        for file in files:
            if b"in the damaged file" in file.read_bytes():
                file.write_bytes(b"")

        with node.client() as first, node.client() as second:  # the node allows only two backups
            for client in first, second:
                client.call("backup")
            archiver.start()
            archiver.wait_until_it_says("needs a new base")
            wait_until("that is reported", lambda: reported() == restorable)
        archiver.wait_until_it_says("Saved a base")
        wait_until("it reports progress", lambda: reported() > restorable)
        archiver.stop()
    assert_restores(archiver, make_node, node)


def test_a_password_file_is_read_again_when_the_password_is_refused(make_cluster, directory):
    node, file = make_cluster(1).nodes[0], directory / "password"
    login = "--user=alice", f"--password-file={file}"
    assert ctl(node, "user", "set", "alice", "admin").returncode == 0
    file.write_text(ctl(node, "user", "token", "alice").stdout)
    assert ctl(node, "role", "set", "admin", "administer").returncode == 0
    with Archiver(directory, over_tcp(node), *login) as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        token = ctl(node, *login, "user", "token", "alice").stdout
        archiver.wait_until_it_says("Cannot archive changes")
        file.write_text(token)
        archiver.wait_until_it_says("Archiving changes again")


def test_recent_changes_outlast_the_absence_of_their_base(make_cluster, directory):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, over_tcp(node)) as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revision = cluster.put(node, b"key", b"old").revision
        archiver.stop()
        cluster.put(node, b"key", b"new")
        [base], changes = archiver.files("base"), archiver.files("changes")
        base.rename(directory / "base")
        archiver.start("--base-interval=100ms")
        wait_until("files have expired between two bases", lambda: archiver.said().count("Saved a base") > 2)
        archiver.stop()
        assert "have no base" in archiver.said() and all(file.exists() for file in changes)
        (directory / "base").rename(base)
        assert "-old" in ctl(node, "diff", "key", f"--source={archiver.place}", f"--from={revision}").stdout

        base.unlink()
        archiver.start("--retention=1ms")
        wait_until("they expire", lambda: not any(file.exists() for file in changes))


def test_a_missing_file_of_changes_leads_to_a_new_base(make_cluster, directory):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    with Archiver(directory, over_tcp(node), "--retention=10s") as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revision = cluster.put(node, b"key", b"").revision
        archiver.wait_until_it_has(revision)

        def is_replaced():
            for file in archiver.files_with(revision):
                file.unlink(missing_ok=True)
            return f"Saved a base at revision {revision}:" in archiver.said()

        wait_until("a base replaces the missing change", is_replaced)


@needs_mounts
def test_files_expire_while_the_disk_is_full(make_cluster, directory):
    cluster, disk = make_cluster(1), directory / "disk"
    node = cluster.nodes[0]
    disk.mkdir()
    cluster.put(node, b"in each base", os.urandom(200_000))
    holding = [*own_mounts(disk, MIB), "sh", "-c", "echo; exec cat"]
    with Popen(holding, stdin=PIPE, stdout=PIPE) as holder, Archiver(directory, over_tcp(node)) as archiver:
        holder.stdout.readline()
        archiver.place = Disk(holder, disk).path / "archive"
        archiver.start("--base-interval=100ms")
        archiver.wait_until_it_says("No space left")
        revision = cluster.put(node, b"too large for the rest", os.urandom(250_000)).revision
        archiver.wait_until_it_says("add space or shorten the retention")
        archiver.kill()
        archiver.start("--retention=6s")  # longer than it took to fill the disk
        archiver.wait_until_it_has(revision)


def test_the_recipe_for_a_compaction_leaves_no_gap(make_cluster, directory):
    _, recipe = blocks(section("docs/guide/keys.md#history", "## Erase a secret"), "sh")
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    variables = dict(PATH=f"{RAFTKVCTL.parent}:{os.defpath}", RAFTKV_ENDPOINTS=node.client_address)
    with Archiver(directory, over_tcp(node)) as archiver:
        archiver.start()
        archiver.wait_until_it_says("Saved a base")
        revision = cluster.put(node, b"secret", b"new").revision
        # Instead of the recipe's "sleep 5", wait until the archive has the revision.
        before, after = recipe.split("sleep 5")
        barrier = run("sh", "-ec", before + "echo $revision", variables=variables).stdout.strip()
        archiver.wait_until_it_has(int(barrier))
        run("sh", "-ec", after, variables=variables | {"revision": barrier}, check=True)
        assert node.status().compacted_revision > revision
        archiver.wait_until_it_has(cluster.put(node, b"later", b"").revision)
    assert not archiver.files("gap")


def test_invalid_positions_and_callers_are_refused(secured, directory):
    secured.start(1)
    node = secured.cluster.nodes[0]
    for command in "user set alice all", "user token alice", "role set all administer", "user set bob":
        assert ask(node, secured.user, *command.split()).returncode == 0
    bob = secured.authority.sign(directory / "bob", "bob", "clientAuth")
    assert "PermissionDenied" in ask(node, bob, "archive", directory / "archive").stderr
    valid = {"cluster_id": 1, "revision": 1, "time": 1}
    with node.client() as client:
        for wrong in {"time": 0}, {"last_change": 2}, {"partial_changes": 1}, {"partial_revision": 1}:
            with pytest.raises(Refused, match="INVALID_ARGUMENT"):
                client.call("changes", after=valid | wrong)
