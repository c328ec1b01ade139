"""raftkvctl lock and elect in the background, and the queues in which they wait."""

import subprocess
from pathlib import Path
from signal import SIGTERM
from typing import Any

from lib.cluster import RAFTKVCTL, Cluster, assert_no_complaint, environment, run
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until


class Program:
    """A context manager for a running program, with its output in a file."""

    def __init__(self, directory: Path, name: str, *words: Any, **variables: str) -> None:
        self.output = directory / name
        with self.output.open("w") as output:
            self.process = start_child(
                [str(word) for word in words], stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                env=environment(**variables), cwd=directory,
            )  # fmt: skip

    def __enter__(self) -> "Program":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait(LIMIT)

    def said(self) -> str:
        return self.output.read_text()

    def lines(self, count: int) -> list[str]:
        wait_until(f"{self.output.name} has {count} lines", lambda: self.said().count("\n") >= count)
        return self.said().splitlines()

    def wait(self) -> int:
        status = self.process.wait(LIMIT)
        assert_no_complaint(self.said())
        return status

    def end(self, number: int = SIGTERM) -> int:
        self.process.send_signal(number)
        return self.wait()


def endpoints(cluster: Cluster) -> str:
    return f"--endpoints={','.join(node.client_address for node in cluster.nodes)}"


def ask_cluster(cluster: Cluster, *words: Any) -> Any:
    return run(RAFTKVCTL, endpoints(cluster), *words)


def queue(cluster: Cluster, folder: str) -> list[str]:
    """The values below a folder, in the order in which their keys were created."""
    with cluster.running()[0].client() as client:
        items = client.list(folder.encode()).items
    return [item.value.decode() for item in sorted(items, key=lambda item: item.create_revision)]


def waits_for(cluster: Cluster, folder: str, count: int) -> None:
    wait_until(f"{folder} has {count} keys", lambda: len(queue(cluster, folder)) == count)
