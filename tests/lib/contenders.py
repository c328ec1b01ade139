"""Programs that take one lock in turn and write to one file, while nodes fail."""

import os
import subprocess
from collections import Counter
from contextlib import suppress
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP
from threading import Event
from typing import Any, NamedTuple

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, Cluster, Node, environment, free_port
from lib.processes import signal_process, start_child
from lib.proxy import Proxy
from lib.waiting import LIMIT, wait_until

TTL = 4  # seconds

# Takes the lock repeatedly, until the file "ended" exists.
PROGRAM = """
while [ ! -e ended ]; do
    raftkvctl lock turns --ttl=$TTL -- sh turn $1
    echo $? >> statuses
done
"""

# Runs under the lock, and rewrites the file with one more line. The flock on "alive" detects a command of
# another holder that still runs. Repeats while the file "stay" exists, and ignores SIGTERM.
TURN = """
trap '' TERM
exec 8>> alive
flock -n 8 || echo $RAFTKV_LOCK_TOKEN >> overlaps
while
    if ! { cat result; echo $RAFTKV_LOCK_TOKEN; } | store-with-token result $RAFTKV_LOCK_TOKEN; then
        echo $RAFTKV_LOCK_TOKEN >> rejected
        exit 1
    fi
    echo $RAFTKV_LOCK_TOKEN >> stored
    read -r _ _ _ raftkvctl _ < /proc/$PPID/stat
    echo "$1 $RAFTKV_LOCK_TOKEN $raftkvctl $PPID $$" > holder~
    mv holder~ holder
    [ -e stay ]
do
    sleep 0.05
done
"""


class Holder(NamedTuple):
    program: int
    token: int
    raftkvctl: int  # process ids
    supervisor: int
    command: int

    def signal(self, *processes: int, number: int) -> None:
        for process in processes:
            with suppress(ProcessLookupError):
                signal_process(process, number)

    def command_state(self) -> str:
        """The state of the holder's command, as in proc_pid_stat(5); "X" if the process is gone."""
        try:
            return Path(f"/proc/{self.command}/stat").read_text().rpartition(")")[2].split()[0]
        except (FileNotFoundError, ProcessLookupError):
            return "X"


class Contenders:
    """A context manager for `count` programs, each with its own proxies to the nodes."""

    def __init__(self, cluster: Cluster, count: int, directory: Path) -> None:
        self.directory = directory
        self.expected: set[int] = set()  # tokens of holders that started while another was suspended
        (directory / "program").write_text(PROGRAM)
        (directory / "turn").write_text(TURN)
        for name in ("result", "stored", "overlaps", "rejected", "statuses"):
            (directory / name).touch()
        self.ways = [[Proxy(node.client_port) for node in cluster.nodes] for _ in range(count)]
        path = f"{RAFTKVCTL.parent}:{REPOSITORY / 'examples'}:{os.environ['PATH']}"
        self.processes = []
        for number, way in enumerate(self.ways):
            first = number % len(way)
            endpoints = ",".join(proxy.address for proxy in way[first:] + way[:first])
            with (directory / "said").open("a") as said:
                self.processes.append(start_child(
                    ["sh", "program", str(number)], stdin=subprocess.DEVNULL, stdout=said, stderr=said,
                    env=environment(PATH=path, RAFTKV_ENDPOINTS=endpoints, TTL=str(TTL)), cwd=directory,
                    start_new_session=True,
                ))  # fmt: skip

    def __enter__(self) -> "Contenders":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            if process.poll() is None:
                os.killpg(process.pid, SIGKILL)
                process.wait(LIMIT)
        for proxy in sum(self.ways, []):
            proxy.__exit__()

    def tokens(self, name: str) -> list[int]:
        return [int(line) for line in (self.directory / name).read_text().split()]

    def turns(self) -> int:
        return len(set(self.tokens("stored")))

    def go_on(self, turns: int) -> None:
        wanted = self.turns() + turns
        wait_until("the lock goes from hand to hand", lambda: self.turns() >= wanted)

    # Failures of the holder

    def staying(self) -> Holder:
        """Makes the next holder keep the lock, and returns that holder."""
        (self.directory / "stay").touch()
        (self.directory / "holder").unlink(missing_ok=True)
        wait_until("somebody has the lock", (self.directory / "holder").exists)
        return self.holder()

    def holder(self) -> Holder:
        return Holder(*map(int, (self.directory / "holder").read_text().split()))

    def wait_for_next(self, last: Holder) -> None:
        wait_until("the next one has the lock", lambda: self.holder().token > last.token)

    def cut_holder_off(self) -> None:
        holder = self.staying()
        for proxy in self.ways[holder.program]:
            proxy.passes.clear()
        self.wait_for_next(holder)
        (self.directory / "stay").unlink()
        for proxy in self.ways[holder.program]:
            proxy.passes.set()

    def suspended(self) -> Holder:
        holder = self.staying()
        everyone = (holder.raftkvctl, holder.supervisor, holder.command)
        holder.signal(*everyone, number=SIGSTOP)
        wait_until("it is stopped, or has ended", lambda: holder.command_state() in "TXZ")
        if holder.command_state() == "T":
            return holder
        holder.signal(*everyone, number=SIGCONT)
        return self.suspended()  # that holder had just lost the lock

    def suspend_holder(self) -> None:
        """Suspends the holder until another program has the lock. Then resumes the holder's command first,
        before the processes that would kill it, and waits until its write is rejected."""
        holder = self.suspended()
        self.wait_for_next(holder)
        holder.signal(holder.command, number=SIGCONT)
        wait_until("its write is rejected", lambda: holder.token in self.tokens("rejected"))
        self.expected.add(self.holder().token)
        (self.directory / "stay").unlink()
        holder.signal(holder.supervisor, holder.raftkvctl, number=SIGCONT)

    # The end

    def end(self) -> dict[str, Any]:
        """Stops the programs, and compares the writes that they recorded with the file."""
        (self.directory / "ended").touch()
        for process in self.processes:
            process.wait(LIMIT)
        written, stored = Counter(self.tokens("result")), Counter(self.tokens("stored"))
        assert self.tokens("result") == sorted(written.elements()), "an older holder wrote after a newer one"
        for token in written | stored:
            # A killed command may not have recorded its last write.
            assert 0 <= written[token] - stored[token] <= 1, f"{token}: {written[token]}, {stored[token]}"
        assert set(self.tokens("overlaps")) <= self.expected, "a command began before the last one was dead"
        statuses = Counter((self.directory / "statuses").read_text().split())
        return {
            "turns": len(written), "writes": written.total(), "rejected": len(self.tokens("rejected")),
            **{f"status {status}": count for status, count in statuses.items()},
        }  # fmt: skip


class Network:
    """Nodes whose ports for peers have proxies in front, so that one can be cut off from the others."""

    def __init__(self, cluster: Cluster, size: int = 3, hidden: bool = False) -> None:
        """Starts the nodes of a cluster that has none yet. If they are `hidden`, the member list does not
        lead clients to them, so that clients too can be cut off."""
        self.passes = {f"node{chr(ord('A') + i)}": Event() for i in range(size)}
        self.proxies = {}
        for name, passes in self.passes.items():
            passes.set()
            node = cluster.make_node(name, bootstrap=not cluster.nodes)
            proxy = self.proxies[name] = Proxy(node.peer_port, self.passes)
            node.settings = (f"AdvertisePeers={proxy.address}", *node.settings)
            if hidden:
                node.settings = (f"AdvertiseClients=127.0.0.1:{free_port()}", *node.settings)
            node.write_configuration()
            node.start()
            if cluster.nodes:
                cluster.change("add_voter", name=name, peer_address=proxy.address)
            cluster.outsiders.remove(node)
            cluster.nodes.append(node)

    def cut_off(self, node: Node) -> None:
        """Blocks the node's peer traffic in both directions."""
        self.passes[node.name].clear()
        self.proxies[node.name].passes.clear()

    def heal(self) -> None:
        for name, passes in self.passes.items():
            passes.set()
            self.proxies[name].passes.set()

    def close(self) -> None:
        self.heal()
        for proxy in self.proxies.values():
            proxy.__exit__()
