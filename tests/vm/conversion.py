"""The scenario in which raftkv-etcd converts a directory that etcd's restore has written."""

import base64
import zlib
from dataclasses import dataclass
from pathlib import Path

from guest import GuestClient
from lib.cluster import run
from lib.etcd_command import Member
from lib.real_etcd import ETCDUTL
from scenario import Scenario

# The values are on both sides of the limit for large values.
CONTENTS = {b"key/%d" % size: b"v" * size for size in (1, 30, 3000, 6000, 20_000)}
RESTORED, DATA = "/mnt/etcd.new", "/mnt/etcd"
PORT, TIMEOUT_MS = 2379, 3000
START = f"raftkv-etcd --data-dir={DATA} --heartbeat-interval=100 --election-timeout=500"


def restore_with_etcd(directory):
    """Saves and restores CONTENTS with etcd's tools. Returns the restored directory."""
    member, snapshot, restored = Member(directory, "saved"), directory / "etcd.db", directory / "restored"
    member.start()
    etcdctl = [ETCDUTL.with_name("etcdctl"), f"--endpoints={member.etcd_address}", "--dial-timeout=3m"]
    for key, value in CONTENTS.items():
        run(*etcdctl, "--command-timeout=3m", "put", key.decode(), value.decode(), check=True)
    run(*etcdctl, "snapshot", "save", snapshot, check=True)
    member.stop()
    run(ETCDUTL, "snapshot", "restore", snapshot, "--data-dir", restored, check=True)
    return restored


@dataclass(frozen=True)
class Known:
    has_written: bool = False


class Conversion(Scenario):
    """`restored` is the directory on this machine. Its copy on the volume is the only copy of the data."""

    ACTIVITIES = ["conversion", "first_start"]

    def __init__(self, volume, size, restored, syncs=True):
        super().__init__(volume, size, Known(), syncs)
        for path in restored.rglob("*"):
            if path.is_file():
                self._upload(path.read_bytes(), Path(RESTORED, path.relative_to(restored)))
        self.guest.run("sync")

    def _upload(self, content, path):
        """The zeros at the end become a hole, since etcd's log has 64 MB of them."""
        packed = base64.b64encode(zlib.compress(content.rstrip(b"\0"), wbits=31)).decode()
        self.guest.run(f"""set -e; mkdir -p {path.parent}
            echo {packed} | base64 -d | gunzip > {path}; truncate -s {len(content)} {path}""")

    def call(self, kind, **fields):
        client = GuestClient(self.guest, PORT)
        return self.persist(f"{kind} succeeds", lambda: client.call(kind, TIMEOUT_MS, **fields))

    def move_into_place(self):
        """As in the guides, nothing syncs this. It may be repeated until a write was acknowledged."""
        if not self.known.has_written:
            self.guest.run(f"test -e {DATA} || mv {RESTORED} {DATA}")

    def conversion(self):
        """raftkv-etcd ends after the conversion, because the raftkvd beside this copy does nothing."""
        self.guest.run("cd /run/nodes; cp /usr/bin/raftkv-etcd .; echo '#!/bin/sh' > raftkvd; chmod +x *")
        yield
        self.move_into_place()
        self.run(f"/run/nodes/{START}")

    def first_start(self):
        yield
        self.start("etcd", START)
        self.call("put", key=b"new", value=b"value")
        self.remember(has_written=True)

    def check(self):
        self.move_into_place()
        self.start("etcd", START)
        found = {item.key: item.value for item in self.call("list", prefix=b"").items}
        is_written = found.pop(b"new", None) == b"value"
        assert found == CONTENTS, f"the member has only {list(found)}"
        assert is_written or not self.known.has_written, "the member has lost the acknowledged write"
        assert self.guest.run(f"ls {DATA}").split() == ["proxy", "raftkv"]

    def verify(self):
        self.kill()
        self.run(f"raftkvd --verify {DATA}")
