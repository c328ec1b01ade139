"""The dimension "clients" of bench/cost-growth: each job through each client, with each kind of data."""

import os
import random
import resource
import subprocess
import sys
from argparse import Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

import measuring
from etcd_api import EtcdApi
from measuring import attempt, cell, print_head, print_row
from sides import BenchSide, Etcd, Raftkv, require, wait_until

SIZE, VALUE_SIZE = 2000, 1000
KINDS = "text", "binary", "ttl"
GROWTH_MAX, SHARE_MAX = 15, 0.5
HERE = Path(__file__).resolve().parent
BUS = """<busconfig><listen>{}</listen><policy context="default">
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""


class Job(NamedTuple):
    client: str  # raftkvctl, bus, blocking or asyncio
    words: str  # {kind}, {old} and {directory} are replaced
    of_etcd: str = ""  # the same job for etcdctl, or for python3-etcd3
    kinds: tuple[str, ...] = KINDS


class Cost(NamedTuple):
    cpu_seconds: float  # of the client and the node
    peak_mib: float  # of the client
    requests: int


def of_tools(client: str) -> list[Job]:
    """The last jobs delete the keys and bring them back."""
    once = ("text",)
    return [
        Job(client, "get {kind}/000001", "get {kind}/000001", once),
        Job(client, "put single 1", "put single 1", once),
        Job(client, "list {kind}/", "get --prefix {kind}/"),
        Job(client, "list {kind}/ -o json", "get --prefix {kind}/ -w json"),
        Job(client, "list {kind}/ --keys-only", "get --prefix {kind}/ --keys-only", once),
        Job(client, "lease list", "lease list", ("ttl",)),
        Job(client, "usage {kind}/", "", once),
        Job(client, "backup {directory}/saved", "snapshot save {directory}/saved", once),
        Job(client, "diff --prefix={kind}/ --source={directory}/saved"),
        Job(client, "delete --prefix={kind}/"),
        Job(client, "revert --prefix={kind}/ --to={old} --ttl=1h --yes"),
        Job(client, "import {directory}/saved --prefix={kind}/", "", ("text", "binary")),
    ]


FILES = ("public", "private")
JOBS = [
    *(Job("blocking", name, name) for name in ("list", "watch")),
    *(Job("blocking", name) for name in ("scan", "count", "mirror")),
    *(Job("blocking", name, name, ("text",)) for name in ("get", "put", "transaction", "delete", "lock")),
    *(Job("blocking", name, "", ("text",)) for name in ("update", "register")),
    *(Job("asyncio", name) for name in ("list", "mirror")),
    *(Job("asyncio", name, "", ("text",)) for name in ("get", "put", "update", "delete")),
    *of_tools("raftkvctl"),
    *(job._replace(of_etcd="") for job in of_tools("bus")),
    Job("raftkvctl", "push {directory}/{kind} {kind}/ --yes --diff", "", FILES),
    Job("raftkvctl", "pull {kind}/ {directory}/pulled-{kind}", "", FILES),
    Job("raftkvctl", "push {directory}/{kind} {kind}/ --yes", "", FILES),
]


class NodeOnBus(Raftkv):
    def start(self) -> None:
        self.bus = f"unix:path={self.directory}/bus"
        (file := self.directory / "bus.conf").write_text(BUS.format(self.bus))
        self.spawn("dbus", ["dbus-daemon", "--nofork", f"--config-file={file}"])
        wait_until("the start of the bus", (self.directory / "bus").exists)
        super().start()


class Site:
    """A single node of either system, with the same data."""

    def __init__(self, side: BenchSide, size: int):
        self.side, self.size = side, size
        self.api = EtcdApi(side.etcd_endpoints[0])
        self.first = {kind: self.fill(kind) for kind in KINDS}
        self.old = self.api.revision()
        for kind, mode in zip(FILES, (0o644, 0o600)):
            (side.directory / kind).mkdir()
            for number in range(size // 4):
                (file := side.directory / kind / str(number)).write_text(f"{number}\n" * 100)
                file.chmod(mode)

    def fill(self, kind: str) -> int:
        """Returns the revision of the first put."""

        def put(number: int) -> None:
            value = random.randbytes(VALUE_SIZE)
            lease = number + 1 if kind == "ttl" else 0
            if lease:
                self.api.call("Lease/LeaseGrant", "LeaseGrantRequest", ID=lease, TTL=36000)
            if kind != "binary":
                value = value.hex().encode()[:VALUE_SIZE]
            self.api.call(
                "KV/Put", "PutRequest", key=f"{kind}/{number:06}".encode(), value=value, lease=lease
            )

        first = self.api.revision() + 1
        with ThreadPoolExecutor(32) as pool:
            list(pool.map(put, range(self.size)))
        return first

    def command(self, job: Job, kind: str) -> list[str]:
        side, is_etcd = self.side, isinstance(self.side, Etcd)
        text = job.of_etcd if is_etcd else job.words
        words = [word.format(kind=kind, old=self.old, directory=side.directory) for word in text.split()]
        if job.client in ("blocking", "asyncio"):
            program = [
                sys.executable,
                str(HERE / "cost_growth_python.py"),
                "etcd3" if is_etcd else job.client,
            ]
            return [*program, text, side.endpoints[0], f"{kind}/", str(self.size), str(self.first[kind])]
        route = [f"--endpoints={side.endpoints[0]}"]
        if isinstance(side, Raftkv):
            route = [f"--bus={side.bus}", "--node=n0"] if job.client == "bus" else route
            return [str(side.options.build / "src/raftkvctl/raftkvctl"), *route, "--timeout=600", *words]
        return ["etcdctl", *route, "--command-timeout=600s", *words]

    def requests(self) -> int:
        counts = self.side.control("stats") if isinstance(self.side, Raftkv) else {}
        return sum(count for name, count in counts.items() if name.startswith("requests.answered."))

    def cpu_seconds(self) -> float:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        return sum(self.side.cpu_seconds()) + children.ru_utime + children.ru_stime

    def cost(self, job: Job, kind: str) -> Cost:
        library = {"LD_LIBRARY_PATH": str(self.side.options.build / "src/library")}
        variables = self.side.environment | library | {"PYTHONPATH": str(HERE.parent / "python")}
        variables["PYTHONPYCACHEPREFIX"] = str(self.side.options.directory / f"raftkv-bench-{os.getuid()}")
        variables.pop("PYTHONDONTWRITEBYTECODE", None)  # an installed package is compiled too
        command = ["time", "--quiet", "--format=%M", *self.command(job, kind)]
        self.side.wait_until_idle()
        requests, before = self.requests(), self.cpu_seconds()
        ended = subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, env=variables)
        spent = self.cpu_seconds() - before
        if ended.returncode not in (0, 6):  # 6: there are differences
            sys.exit(f"bench: {' '.join(command)}: {ended.stderr.decode()[-1000:]}")
        return Cost(spent, int(ended.stderr.split()[-1]) / 1024, self.requests() - requests - 1)


def report(job: Job, kind: str, small: Site, large: Site, etcd: Site) -> None:
    title = f"{job.client}: " + job.words.replace("{directory}/", "").format(kind=kind, old="OLD")
    title += "" if kind in title or len(job.kinds) == 1 else f", {kind}"
    with attempt(title):
        usual, tenfold = small.cost(job, kind), large.cost(job, kind)
        growth = tenfold.cpu_seconds / usual.cpu_seconds
        share = tenfold.cpu_seconds / etcd.cost(job, kind).cpu_seconds if job.of_etcd else 0
        is_over = growth > GROWTH_MAX or share > SHARE_MAX
        if is_over:
            measuring.failures.append(title)
        times = cell(1000 * usual.cpu_seconds), cell(1000 * tenfold.cpu_seconds), f"{growth:.1f}"
        rest = cell(tenfold.peak_mib), tenfold.requests, f"{share:.2f}" if share else ""
        print_row(title, *times, *rest, "**too much**" if is_over else "")


def measure(options: Namespace, selects: Callable[[str], object]) -> None:
    require("dbus-daemon", "etcdctl", "time", options.etcd)
    size = max(40, int(SIZE * options.scale))
    sizes = size, 10 * size, 10 * size
    with ExitStack() as running:
        kinds = NodeOnBus, NodeOnBus, Etcd
        sides = [running.enter_context(kind("clients", options, nodes=1)) for kind in kinds]
        sites = [Site(side, size) for side, size in zip(sides, sizes)]
        costs = f"CPU ms at {sizes[0]:,}", f"at {sizes[1]:,}", "ratio"
        print_head("clients", *costs, "peak MiB", "requests", "of etcd's CPU", "")
        for job in JOBS:
            for kind in job.kinds if selects(f"{job.client}: {job.words}") else ():
                report(job, kind, *sites)
