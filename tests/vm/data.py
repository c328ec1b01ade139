"""The scenario of a cluster in use: writes, merges, snapshots, backups and restores."""

import shlex
from dataclasses import dataclass, field
from functools import cache
from random import Random

from guest import GuestClient
from lib.protocol import raftkv
from scenario import Scenario

PREFIX, KEYS = b"data/", 24
VALUE_SIZES = [30, 300, 3000, 6000, 50_000]  # on both sides of the limit for large values
FILLER = b"filling\n"
TIMEOUT_MS = 3000
# Repairs are off, so that a damaged member fails the test even if the others have its data.
SETTINGS = ["Repair=no", "AllowJoin=voter", "StateCacheBytes=1M"]
SETTINGS += ["[Raft]", "ElectionTimeoutSec=600ms", "HeartbeatSec=200ms"]
SETTINGS += ["TrailingEntries=2", "HistoryBytes=1M"]
BACK_UP = "RAFTKV_TLS=no raftkvctl --output=json --endpoints=127.0.0.1:5010 backup --require-leader"


@cache
def change(number):
    """The key and the value of a write. The value None deletes the key."""
    random = Random(number)
    key = PREFIX + b"%d" % random.randrange(KEYS)
    return key, None if random.random() < 0.15 else random.randbytes(random.choice(VALUE_SIZES))


def contents_after(writes):
    latest = dict(change(number) for number in range(writes))
    return {key: value for key, value in latest.items() if value is not None}


@dataclass(frozen=True)
class Known:
    writes: int = 0
    backups: dict = field(default_factory=dict)  # the revision of each file
    generation: int = 0  # how many restores have begun. Each has new data directories
    restoring: str = ""  # the backup of an unfinished restore


class Data(Scenario):
    """The nodes are n1, n2 ... with the client ports 5010, 5020 ... A node's ports for peers and metrics come
    right after its client port."""

    ACTIVITIES = ["first_start", "writes", "merge", "snapshot", "backup", "restore"]

    def __init__(self, volume, size, syncs=True):
        super().__init__(volume, size, Known(), syncs)
        self.numbers = range(1, size + 1)
        self.backups_taken = 0

    def client(self, number):
        return GuestClient(self.guest, 5000 + 10 * number)

    def call(self, kind, number=1, **fields):
        return self.persist(f"{kind} succeeds", lambda: self.client(number).call(kind, TIMEOUT_MS, **fields))

    def configure(self, number):
        """Returns the arguments of raftkvd that name the node."""
        lines = ["[Node]", f"DataDirectory=/mnt/n{number}-{self.known.generation}"]
        for last_digit, name in enumerate(["Clients", "Peers", "Metrics"]):
            lines.append(f"Listen{name}=127.0.0.1:50{number}{last_digit}")
        if self.known.generation == 0:
            lines.append("InitialCluster=" + " ".join(f"n{n}=127.0.0.1:50{n}1" for n in self.numbers))
        elif number > 1:
            lines.append("Join=127.0.0.1:5011")
        self.guest.run(f"printf '%s\\n' {shlex.join(lines + SETTINGS)} > /run/nodes/n{number}.conf")
        return f"--config=/run/nodes/n{number}.conf n{number}"

    def start_nodes(self, *numbers):
        for number in numbers or self.numbers:
            self.start(f"n{number}", f"raftkvd --bus=none {self.configure(number)}")

    def wait_until_healthy(self):
        def is_healthy():
            status = self.client(1).status(cluster=True)
            voters = [member for member in status.members if member.role == raftkv.ROLE_VOTER]
            return status.health.state == raftkv.HEALTH_STATE_HEALTHY and len(voters) == self.size

        self.persist("the cluster is healthy", is_healthy)

    def write(self, count):
        for _ in range(count):
            key, value = change(self.known.writes)
            if value is None:
                self.call("delete", key=key)
            else:
                self.call("put", key=key, value=value)
            self.remember(writes=self.known.writes + 1)

    def put_filler(self, size):
        """Puts a large value, so that the log needs new blocks. The value is not part of the checked data."""
        self.call("put", key=b"filler", value=FILLER * (size // len(FILLER)))

    def merges(self):
        def metrics():
            return self.guest.run("wget -q -O - http://127.0.0.1:5012/metrics | grep ^raftkv_merges_total")

        return self.persist("n1 has metrics", metrics)

    def back_up(self):
        """Takes a backup, and returns its path. The calls alternate between creating a file and replacing
        it."""
        path = f"/mnt/backup-{self.backups_taken // 2}"
        self.backups_taken += 1
        self.wait_until_healthy()
        saved = self.run_for_json(f"{BACK_UP} {path}")
        self.remember(backups={**self.known.backups, path: saved["index"]})
        return path

    def finish_restore(self):
        """Repeats an interrupted restore. That may fail only if the first attempt has left an intact node."""
        node = self.configure(1)
        self.run(f"raftkvd --restore={self.known.restoring} {node} || raftkvd --verify {node}")
        self.remember(restoring="")

    # The activities

    def first_start(self):
        yield
        self.start_nodes()
        self.write(2)

    def writes(self):
        yield
        self.write(15)
        self.put_filler(300_000)
        self.write(5)

    def merge(self):
        before = self.merges()
        yield
        for _ in range(50):
            self.write(2)
            self.call("snapshot")  # which flushes the table to new files
            if self.merges() != before:
                return
        raise AssertionError("n1 merges no files")

    def snapshot(self):
        """Makes the nodes remove a log file. n3 is down meanwhile, and then needs a snapshot from the
        leader."""
        installed = 0
        if self.size == 3:
            installed = self.journal("n3").count("is installed")
            self.kill("n3")
        first_file = self.guest.run(f"ls /mnt/n1-{self.known.generation}/log/log.* | head -n 1").strip()
        for _ in range(2):
            self.put_filler(4_000_000)
        if self.size == 1:
            yield
        self.put_filler(1_000_000)
        self.call("delete", key=b"filler")
        self.write(3)
        for number in self.numbers[:2]:
            self.call("snapshot", number)
        self.persist("n1 has removed a log file", lambda: not self.guest.succeeds(f"test -e {first_file}"))
        if self.size == 3:
            yield
            self.start_nodes(3)
            self.wait_until_healthy()
            self.call("list", 3, prefix=PREFIX, limit=1)
            assert self.journal("n3").count("is installed") > installed

    def backup(self):
        yield
        for _ in range(2):
            self.write(1)
            self.back_up()

    def restore(self):
        """n1 is restored, and the others join it with empty directories."""
        path = self.back_up()
        self.kill()
        self.remember(generation=self.known.generation + 1, restoring=path)
        yield
        self.finish_restore()
        self.start_nodes()
        self.wait_until_healthy()
        self.write(2)

    # Checks

    def work(self):
        self.wait_until_healthy()
        self.write(4)

    def check(self):
        """Checks that each node has all acknowledged writes, that each backup is intact, and that the cluster
        works."""
        if self.known.restoring:
            self.finish_restore()
        self.start_nodes()
        self.wait_until_healthy()
        revision = self.call("list", prefix=PREFIX, limit=1).revision
        acknowledged = self.known.writes
        for number in self.numbers:
            items = self.call("list", number, prefix=PREFIX, stale=True, min_revision=revision).items
            found = {item.key: item.value for item in items}
            # One more write may have been in flight.
            fitting = [writes for writes in range(acknowledged + 2) if contents_after(writes) == found]
            assert fitting, f"n{number} has data that no sequence of the writes explains"
            assert fitting[-1] >= acknowledged, f"n{number} has only {fitting[-1]} of {acknowledged} writes"
        self.write(1)
        self._check_backups()

    def _check_backups(self):
        present = self.guest.run("find /mnt -maxdepth 1 -name 'backup-[0-9]'").split()
        for path in {*self.known.backups, *present}:
            revision = self.run_for_json(f"raftkvctl --output=json check {path}")["index"]
            assert revision >= self.known.backups.get(path, 0), f"{path} is an older backup"

    def verify(self):
        """Kills the nodes, and reads all their files."""
        self.kill()
        for number in self.numbers:
            self.run(f"raftkvd --verify {self.configure(number)}")
