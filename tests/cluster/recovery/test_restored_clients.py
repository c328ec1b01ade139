"""Locks, elections, registrations and pulls that keep running while a backup with their keys is restored.

The leases outlast each test, so a key that disappears was removed by its client."""

import pytest

from lib.archiver import Archiver
from lib.cluster import RAFTKVCTL
from lib.console import Console
from lib.documented import raftkvd
from lib.locks import Program, ask_cluster, endpoints, queue, waits_for
from lib.protocol import raftkv
from lib.pulling import Site
from lib.relay import PASS, Relay
from lib.waiting import wait_until


class Store:
    """One node, with a backup or an archive of it."""

    def __init__(self, cluster, kind):
        self.cluster, self.kind, self.node = cluster, kind, cluster.nodes[0]
        self.address, self.saved = self.node.client_address, cluster.directory / kind

    def __enter__(self):
        self.archiver = Archiver(self.cluster.directory, endpoints(self.cluster))
        if self.kind == "archive":
            self.archiver.start()
            self.archiver.wait_until_it_has(1)
        return self

    def __exit__(self, *_):
        self.archiver.__exit__()

    def save(self):
        if self.kind == "archive":
            self.archiver.wait_until_it_has(self.cluster.put(self.node, b"saved", b"").revision)
            self.archiver.stop()
        else:
            assert ask_cluster(self.cluster, "backup", self.saved).returncode == 0

    def restore(self):
        self.node.kill()
        self.node.wipe()
        raftkvd(self.node, f"--restore={self.saved}")
        self.node.start()

    def contender(self, name, *words):
        words = (*words, "a", "--ttl=600", "--", "sh", "-c", "echo running; exec sleep 600")
        return Program(self.cluster.directory, name, RAFTKVCTL, endpoints(self.cluster), *words)


@pytest.fixture
def store(make_cluster, request):
    with Store(make_cluster(1), getattr(request, "param", "backup")) as made:
        yield made


from_both = pytest.mark.parametrize("store", ["backup", "archive"], indirect=True)


@pytest.mark.parametrize("follows", ["yes", "no"])
@pytest.mark.parametrize("afterwards", ["idle", "holds again", "broken"])
def test_a_released_lock_that_is_restored_does_not_block_its_queue(store, afterwards, follows):
    with Console(store.address) as program:
        program.send(f"follow-members {follows}", "watch idle/", "session", "lock locks/a")
        assert program.next("session") == program.next("lock") == "ok"
        store.save()
        if afterwards == "broken":
            ask_cluster(store.cluster, "delete", "--prefix=locks/")
            assert program.next("lock").startswith("failed NotFound")
        program.send("unlock")
        waits_for(store.cluster, "locks/", 0)
        if afterwards == "holds again":
            program.send("lock locks/a")
            assert program.next("lock") == "ok"
        store.restore()
        if afterwards == "holds again":
            assert program.next("lock").startswith("failed")
            program.send("unlock")
        waits_for(store.cluster, "locks/", 0)
        assert program.next("session").startswith("failed SessionEnded temporary The cluster was restored")
        program.send("session", "lock locks/a")
        assert program.next("lock") == "ok"


@from_both
def test_a_holder_and_a_waiter_keep_their_places(store):
    with Console(store.address) as holder, Console(store.address) as waiter:
        for count, program in enumerate([holder, waiter], 1):
            program.send("watch idle/", "session", "lock elections/a")
            waits_for(store.cluster, "elections/", count)
        assert holder.next("lock") == holder.next("watch") == "ok"
        store.save()
        store.restore()
        wait_until("the holder has reconnected", lambda: "Compacted" in holder.next("watch"))
        assert len(queue(store.cluster, "elections/")) == 2 and not waiter.unread["lock"]
        holder.send("unlock")
        assert waiter.next("lock") == "ok" and not holder.unread["lock"]


@pytest.mark.parametrize("words, folder", [(["lock"], "locks/"), (["elect", "--value=x"], "elections/")])
def test_a_holder_stops_if_it_is_only_a_waiter_in_the_backup(store, words, folder):
    with store.contender("first", *words) as first:
        first.lines(1)
        with store.contender("second", *words) as second:
            waits_for(store.cluster, folder, 2)
            store.save()
            first.end()
            second.lines(1)
            store.restore()
            assert second.wait() == 4 and "did not hold the lock" in second.said()


@from_both
@pytest.mark.parametrize("has_new_lease", [False, True])
def test_a_registration_owns_its_key_again(store, has_new_lease):
    with Console(store.address) as program:
        program.send("register service")
        assert program.next("registration").startswith("active")
        store.save()
        if has_new_lease:
            ask_cluster(store.cluster, "delete", "service")
            assert [program.next("registration").split()[0] for _ in range(2)] == ["inactive", "active"]
        last = store.cluster.put(store.node, b"lost", b"").revision
        store.restore()
        wait_until("it is put again", lambda: store.node.contents().get(b"service", (b"", 0))[1] > last)
        program.send("unregister")
        waits_for(store.cluster, "service", 0)


class WithoutWatches(Relay):
    def _fate_of(self, request):
        return raftkv.ERROR_CODE_PERMISSION_DENIED if request.HasField("watch") else PASS


def test_a_registration_that_may_not_watch_its_key_puts_it_again(store):
    with WithoutWatches(store.node.client_port) as relay, Console(relay.address) as program:
        program.send("register service")
        assert program.next("registration").startswith("active") and program.put("other") == "ok"
        store.save()
        last = store.node.status().applied_index
        store.restore()
        wait_until("the client has reconnected", lambda: program.put("other") == "ok")
        wait_until("it is put again", lambda: store.node.contents().get(b"service", (b"", 0))[1] > last)


@from_both
@pytest.mark.parametrize("options", [[], ["--one-at-a-time"]])
def test_a_pull_whose_command_ran_during_the_backup_reports_and_follows(store, directory, options):
    site, hold, busy = Site(store.cluster, directory), directory / "hold", directory / "busy"
    command = f"while test -e {hold}; do touch {busy}; sleep 0.1; done"

    def is_current():
        ask_cluster(store.cluster, "rollout", "--retry", site.prefix)
        return " current\n" in ask_cluster(store.cluster, "rollout", site.prefix).stdout

    site.push({"file": "first"})
    with site.following(*options, "--", "sh", "-c", command):
        wait_until("the first version is current", is_current, interval=0.3)
        hold.touch()
        site.push({"file": "second"})
        wait_until("the command runs", busy.exists)
        store.save()
        hold.unlink()
        wait_until("the second version is current", is_current, interval=0.3)
        store.restore()
        wait_until("the restored report is corrected", is_current, interval=0.3)
        site.push({"file": "third"})
        wait_until("the third version is current", is_current, interval=0.3)
        site.wait_for({"file": "third"})
