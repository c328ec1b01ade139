"""A cluster of bench/cost-growth, with its clients."""

import itertools
import sys
import threading
from argparse import Namespace
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from typing import Any

from etcd_api import EtcdApi
from native_api import NativeApi
from sides import Raftkv

WRITE_INTERVAL = 0.02  # seconds, during a row
TRICKLE_INTERVAL = 0.25  # seconds; shorter than the pause after which a node counts as idle


class Cluster(Raftkv):
    trickle_share = 0.005

    def __init__(self, options: Namespace, size: int):
        super().__init__("raftkv", options)
        self.size = size
        self.settings = ["[Raft]", "HistorySec=365d"]
        self.old_revision = 0  # before the overwrites
        self.no_other_writer = threading.Lock()
        self.watchers: list[NativeApi] = []

    def start(self) -> None:
        super().start()
        self.natives = itertools.cycle([NativeApi(endpoint) for endpoint in self.native_endpoints])
        self.etcds = itertools.cycle([EtcdApi(endpoint) for endpoint in self.etcd_endpoints])
        self.turns = itertools.cycle(self.native_endpoints)

    def connect(self) -> NativeApi:
        return NativeApi(next(self.turns))

    def request(self, kind: str, /, **fields: Any) -> Any:
        return next(self.natives).call(kind, **fields)

    def revision(self) -> int:
        return int(self.request("put", key=b"probe").revision)

    def command(self, line: str) -> None:
        """Runs raftkvctl. The words may contain {old} and {directory}."""
        words = [word.format(old=self.old_revision, directory=self.directory) for word in line.split()]
        endpoints = f"--endpoints={','.join(self.native_endpoints)}"
        ended = self.call("src/raftkvctl/raftkvctl", endpoints, "--timeout=600", *words)
        if ended.returncode != 0 and (words[0], ended.returncode) != ("diff", 6):  # 6: there are differences
            sys.exit(f"bench: raftkvctl {line}: {ended.stderr.decode()[-1000:]}")

    @contextmanager
    def other_writer(self, interval: float = WRITE_INTERVAL) -> Iterator[None]:
        done = threading.Event()

        def write() -> None:
            with closing(NativeApi(self.native_endpoints[0])) as client:
                while not done.wait(interval):
                    with self.no_other_writer:
                        client.call("put", key=b"other")

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                yield
            finally:
                done.set()
            writer.result()
