"""Data that the programs of each release have written, so that tests can open it without building them.

To record that of a new release: PYTHONPATH=tests /usr/bin/python3 -m lib.released_data COMMIT"""

import json
import sys

import pytest

from lib.client import Refused
from lib.cluster import Node, make_directory, run
from lib.protocol import raftkv
from lib.recordings import RECORDED
from lib.releases import RELEASES, build_any_release
from lib.waiting import wait_until
from lib.watching import Watch, described

ENDINGS = ["stop", "kill"]
HOUR_MS = 3600 * 1000
CHOSEN_LEASE = 1 << 60
LOGIN = {"user": "alice", "password": "correct horse"}


class Data:
    """Fills a node with everything that its release can store, and checks it later."""

    def __init__(self, release):
        self.release = release
        self.has_leases_and_users = RELEASES[release] >= 3
        self.has_old_versions = RELEASES[release] >= 5
        self.time = self.lease = None

    def write_to(self, node):
        with node.client() as client:
            for number in range(300):
                client.put(b"key/%d" % (number % 200), bytes([number % 256]) * (number * 37))
            client.put(b"\x00\xff" * 2048, b"large" * 200_000)
            client.call("snapshot")  # after a kill, later writes may be only in the log
            self.changed_at = client.put(b"key/1", b"changed").revision
            self.deleted_at = client.delete(b"key/2").revision
            if self.has_old_versions:
                client.call("compact", revision=self.changed_at - 1)
                client.call("grant_lease", ttl_ms=HOUR_MS, lease=CHOSEN_LEASE)
            if RELEASES[self.release] >= 6:
                self.time = client.call("revision_time", revision=self.deleted_at).time
                assert self.time
            if self.has_leases_and_users:
                self.add_lease_and_user(client)
            self.items = client.list_all()
        assert len(self.items) == 200 + self.has_leases_and_users

    def add_lease_and_user(self, client):
        self.lease = client.call("grant_lease", ttl_ms=HOUR_MS).lease
        client.put(b"leased", b"value", lease=self.lease)
        client.call("set_user", user=raftkv.User(name="alice", roles=["admin"]), password=LOGIN["password"])
        client.call("authenticate", **LOGIN)
        everything = raftkv.Permission(range=raftkv.KeyRange(), read=True, write=True)
        role = raftkv.AccessRole(name="admin", administer=True, permissions=[everything])
        client.call("set_role", role=role)

    def save(self, directory):
        numbers = {name: getattr(self, name) for name in ("changed_at", "deleted_at", "lease", "time")}
        (directory / "numbers.json").write_text(json.dumps(numbers))
        (directory / "items").write_bytes(raftkv.ListResponse(items=self.items).SerializeToString())

    def load(self, directory):
        vars(self).update(json.loads((directory / "numbers.json").read_text()))
        self.items = list(raftkv.ListResponse.FromString((directory / "items").read_bytes()).items)

    def ctl(self, program, node, *words):
        password = node.configuration.with_name("password")
        password.touch(0o600)
        password.write_text(LOGIN["password"])
        login = ["--user=alice", f"--password-file={password}"] if self.has_leases_and_users else []
        result = run(program, f"--endpoints={node.client_address}", *login, *words)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def log_in(self, node):
        client = node.client()
        if self.has_leases_and_users:
            with pytest.raises(Refused, match="UNAUTHENTICATED"):
                client.get(b"key/1")
            client.call("authenticate", **LOGIN)
        return client

    def assert_is_on(self, node):
        with self.log_in(node) as client:
            assert client.list_all() == self.items
            assert client.put(b"new", b"").revision > max(item.modify_revision for item in self.items)
            if self.has_leases_and_users:
                (lease,) = client.call("leases", lease=self.lease).leases
                assert (lease.ttl_ms, list(lease.keys)) == (HOUR_MS, [b"leased"])
                assert client.call("revoke_lease", lease=self.lease).deleted == 1
            if self.has_old_versions:
                assert client.call("leases", lease=CHOSEN_LEASE).leases[0].ttl_ms == HOUR_MS

    def assert_history_is_on(self, node):
        changes = [(self.changed_at, b"key/1", b"changed"), (self.deleted_at, b"key/2", None)]
        with Watch(self.log_in(node), [b"key/1", b"key/2"], from_revision=self.changed_at) as watch:
            assert described(watch.until(self.deleted_at)) == changes
        if self.has_old_versions:
            with self.log_in(node) as client:
                assert client.get(b"key/1", revision=self.changed_at - 1) == bytes([201]) * 201 * 37
                with pytest.raises(Refused, match="COMPACTED"):
                    client.get(b"key/1", revision=self.changed_at - 2)
                if self.time:
                    assert client.call("revision_time", revision=self.deleted_at).time == self.time


def fill_released_node(node, release):
    node.program = build_any_release(release) / "src/daemon/raftkvd"
    node.start()
    wait_until("it leads", lambda: node.status().leader)
    data = Data(release)
    data.write_to(node)
    return data


def record(release):
    """Records a directory for each of ENDINGS, with the expected contents and nodeA's data directory. The one
    for "stop" also has a backup."""
    directory = make_directory()
    for ending in ENDINGS:
        place = directory / ending
        place.mkdir()
        node = Node(directory, "nodeA", bootstrap=True, data=place / "nodeA")
        data = fill_released_node(node, release)
        data.save(place)
        if ending == "stop":
            data.ctl(build_any_release(release) / "src/raftkvctl/raftkvctl", node, "backup", place / "backup")
        getattr(node, ending)()
    files = ["-C", directory, "--exclude=ballast", *ENDINGS]  # that file only reserves space
    run("tar", "-cJf", RECORDED / f"{release}.tar.xz", *files, check=True)


def unpack(release, ending, directory):
    archive = RECORDED / f"{release}.tar.xz"
    run("tar", "-xf", archive, "-C", directory, "--no-same-owner", "--strip-components=1", ending, check=True)
    data = Data(release)
    data.load(directory)
    return data


if __name__ == "__main__":
    record(sys.argv[1])
