"""The dimension "clients" of bench/cost-growth: each job through each client, with each kind of data."""

import json
import math
import os
import random
import resource
import select
import signal
import subprocess
import sys
from argparse import Namespace
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import IO, NamedTuple

import measuring
from cost_growth_rows import CACHE
from etcd_api import EtcdApi
from measuring import attempt, cell, print_head, print_row
from sides import BenchSide, Etcd, Raftkv, Result, require, wait_until

SIZE, VALUE_SIZE, BATCH = 2000, 1000, 100
KINDS, FILES = ("text", "binary", "ttl"), ("public", "private")
COMMAND_LINES = "raftkvctl", "bus"
IN_ETCD3 = "list", "watch", "get", "put", "delete", "transaction", "delete_prefix", "lease", "lock"
GROWTH_MAX, SHARE_MAX, REQUESTS_A_KEY_MAX = 15, 0.5, 0.05
LIMITED_BY_CACHE = "get", "verify"  # jobs that may grow as CACHE allows
SILENCE_SECONDS = 30
GOOD_STATUSES = 0, 6, 12, 128 + signal.SIGINT  # 6: there are differences; 12: no pull is running
HERE = Path(__file__).resolve().parent
BUS = """<busconfig><listen>{}</listen><policy context="default">
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""


class Job(NamedTuple):
    client: str  # raftkvctl, bus, library, blocking or asyncio
    words: str  # the names in braces are replaced; see Site.expand()
    of_etcd: str = ""  # the same job for etcdctl, or for python3-etcd3
    kinds: tuple[str, ...] = ("text",)
    until: str = ""  # for a command that keeps running: the output after which it is interrupted
    stdin: str = ""  # a file
    is_pipelined: bool = False  # it has many requests in flight, so their number is not that of round trips


class Cost(NamedTuple):
    cpu_seconds: float  # of the client and the node
    peak_mib: float  # of the client
    requests: int


def of_library(client: str, names: str, kinds: tuple[str, ...] = ("text",)) -> list[Job]:
    has_rival = IN_ETCD3 if client == "blocking" else ()
    return [Job(client, name, name if name in has_rival else "", kinds) for name in names.split()]


def of_python(client: str) -> list[Job]:
    return [
        *of_library(client, "list watch scan count mirror", KINDS),
        *of_library(client, "get put update delete transaction delete_prefix lease lock elect register"),
    ]


def of_commands(client: str) -> list[Job]:
    """The commands that work over TCP and D-Bus. The last jobs delete the keys and bring them back."""
    job = partial(Job, client)
    watch = "watch --prefix={kind}/ --from-revision={first}"
    jobs = [
        job("get {kind}/000001", "get {kind}/000001"),
        job("put single 1", "put single 1"),
        job("delete single", "del single"),
        job("txn", "txn", stdin="{directory}/transaction"),
        job("list {kind}/", "get --prefix {kind}/", KINDS),
        job("list {kind}/ -o json", "get --prefix {kind}/ -w json", KINDS),
        job("list {kind}/ --keys-only", "get --prefix {kind}/ --keys-only"),
        job("history versions"),
        job(watch, "watch --prefix {kind}/ --rev={first}", KINDS, until="{last}"),
        job("lease grant 3600", "lease grant 3600"),
        job("lease renew 1", "lease keep-alive --once 1"),
        job("lease show 1", "lease timetolive --keys 1"),
        job("lease list", "lease list"),
        job("usage {kind}/"),
        job("status", "endpoint status"),
        job("health", "endpoint health"),
        job("member list", "member list"),
        *map(job, ("stats", "metrics", "clients", "verify")),
        job("backup {directory}/saved", "snapshot save {directory}/saved"),
        job("diff --prefix={kind}/ --source={directory}/saved", "", KINDS),
        job("delete --prefix={kind}/", "del --prefix {kind}/", KINDS),
        job("revert --prefix={kind}/ --to={old} --ttl=1h --yes", "", ("text", "binary")),
        job("revert --prefix={kind}/ --to={old} --ttl=1h --yes", "", ("ttl",), is_pipelined=True),
        job("import {directory}/saved --prefix={kind}/", "", ("text", "binary")),
    ]
    return [each._replace(of_etcd="") for each in jobs] if client == "bus" else jobs


JOBS = [
    *of_library("library", "list watch count mirror", KINDS),
    *of_library("library", "history leases get put transaction session delete lease lock register"),
    *of_library("library", "gets-at-once puts-at-once watches-at-once delete-range status times"),
    *of_python("blocking"),
    *of_python("asyncio"),
    Job("raftkvctl", "lock job -- true", "lock job true"),
    Job("raftkvctl", "elect job --value=chosen -- true"),
    Job("raftkvctl", "backup-etcd http://{etcd} {directory}/copied"),
    *of_commands("raftkvctl"),
    *of_commands("bus"),
    Job("raftkvctl", "check {directory}/saved"),
    Job("raftkvctl", "import {directory}/keys.json"),
    Job("raftkvctl", "diff --prefix=text/ --source={directory}/keys.json"),
    Job("raftkvctl", "diff --prefix=text/ --source-cluster=same"),
    Job("raftkvctl", "import --prefix=text/ --source-cluster=same"),
    Job("raftkvctl", "delete --prefix=text/0"),
    Job("raftkvctl", "revert --prefix=text/ --source-cluster=same --to={old} --yes"),
    Job("raftkvctl", "delete --prefix=tex"),
    Job("raftkvctl", "revert --prefix=text/ --source={directory}/keys.json --yes"),
    Job("raftkvctl", "archive {directory}/archive", until="Saved a base"),
    Job("raftkvctl", "push {directory}/{kind} {kind}/ --yes --diff", "", FILES),
    Job("raftkvctl", "pull {kind}/ {directory}/pulled-{kind}", "", FILES),
    Job("raftkvctl", "push {directory}/{kind} {kind}/ --yes", "", FILES),
    Job("raftkvctl", "rollout {kind}/", "", ("public",)),
    Job("raftkvctl", "lease revoke 2", "lease revoke 2"),
    Job("raftkvctl", "compact {old}", "compaction {old}"),
]


class NodeOnBus(Raftkv):
    def start(self) -> None:
        self.settings = ["[Raft]", "HistorySec=365d"]  # like etcd, however long the run takes
        self.bus = f"unix:path={self.directory}/bus"
        (file := self.directory / "bus.conf").write_text(BUS.format(self.bus))
        self.spawn("dbus", ["dbus-daemon", "--nofork", f"--config-file={file}"])
        wait_until("the start of the bus", (self.directory / "bus").exists)
        super().start()


def read_until(stream: IO[bytes], text: bytes) -> bool:
    """Returns False if the stream ends or falls silent before the text."""
    seen = b""
    while text not in seen:
        if not select.select([stream], [], [], SILENCE_SECONDS)[0] or not (
            more := os.read(stream.fileno(), 1 << 20)
        ):
            return False
        seen = seen[-len(text) :] + more
    return True


class Site:
    """A single node of either system, with the same data."""

    def __init__(self, side: BenchSide, size: int, etcd: BenchSide):
        """`etcd` has the same size, and is the source of backup-etcd."""
        self.side, self.size, self.etcd = side, size, etcd
        self.api = EtcdApi(side.etcd_endpoints[0])
        with ThreadPoolExecutor(32) as pool:
            list(pool.map(self.grant, range(1, size + 1)))
            list(pool.map(self.add_version, range(size // 4)))
        self.first = {kind: self.fill(kind) for kind in KINDS}
        self.old = self.api.revision()
        self.write_inputs()

    def grant(self, lease: int) -> None:
        self.api.call("Lease/LeaseGrant", "LeaseGrantRequest", ID=lease, TTL=36000)

    def add_version(self, number: int) -> None:
        self.api.call("KV/Put", "PutRequest", key=b"versions", value=b"%d" % number)

    def fill(self, kind: str) -> int:
        """Returns the revision of the first put."""

        def put(number: int) -> dict[str, object]:
            value = random.randbytes(VALUE_SIZE)
            if kind != "binary":
                value = value.hex().encode()[:VALUE_SIZE]
            lease = number + 1 if kind == "ttl" else 0
            return {"request_put": {"key": f"{kind}/{number:06}".encode(), "value": value, "lease": lease}}

        first = self.api.revision() + 1
        for start in range(0, self.size, BATCH):
            self.api.call("KV/Txn", "TxnRequest", success=map(put, range(self.size)[start : start + BATCH]))
        return first

    def write_inputs(self) -> None:
        directory = self.side.directory
        puts = "".join(f"put batch/{number} 1\n" for number in range(BATCH))
        (directory / "transaction").write_text(f"\n{puts}\n\n" if isinstance(self.side, Etcd) else puts)
        if not isinstance(self.side, Raftkv):
            return
        (directory / "keys.json").write_text(json.dumps(self.side.control("list", "text/")))
        (named := directory / ".config/raftkv/clusters/same").mkdir(parents=True)
        (named / "client.conf").write_text(f"[Client]\nEndpoints={self.side.endpoints[0]}\n")
        for kind, mode in zip(FILES, (0o644, 0o600)):
            (directory / kind).mkdir()
            for number in range(self.size // 4):
                (file := directory / kind / str(number)).write_text(f"{number}\n" * 100)
                file.chmod(mode)

    def expand(self, text: str, kind: str) -> str:
        return text.format(
            kind=kind, old=self.old, first=self.first.get(kind), last=f"{kind}/{self.size - 1:06}",
            directory=self.side.directory, etcd=self.etcd.endpoints[0],
        )  # fmt: skip

    def command(self, job: Job, kind: str) -> list[str]:
        side, is_etcd = self.side, isinstance(self.side, Etcd)
        words = [self.expand(word, kind) for word in (job.of_etcd if is_etcd else job.words).split()]
        if job.client not in COMMAND_LINES:
            python = [sys.executable, str(HERE / "cost_growth_python.py"), "etcd3" if is_etcd else job.client]
            program = [str(side.options.build / "bench/library-jobs")] if job.client == "library" else python
            return [*program, *words, side.endpoints[0], f"{kind}/", str(self.size), str(self.first[kind])]
        route = [f"--endpoints={side.endpoints[0]}"]
        if isinstance(side, Raftkv):
            route = [f"--bus={side.bus}", "--node=n0"] if job.client == "bus" else route
            return [str(side.options.build / "src/raftkvctl/raftkvctl"), *route, "--timeout=600", *words]
        return ["etcdctl", *route, "--command-timeout=600s", *words]

    def environment(self) -> dict[str, str]:
        options, variables = self.side.options, self.side.environment
        variables["HOME"] = str(self.side.directory)  # for --source-cluster=
        variables["LD_LIBRARY_PATH"] = str(options.build / "src/library")
        variables["PYTHONPATH"] = str(HERE.parent / "python")
        variables["PYTHONPYCACHEPREFIX"] = str(options.directory / f"raftkv-bench-{os.getuid()}")
        variables.pop("PYTHONDONTWRITEBYTECODE", None)  # an installed package is compiled too
        return variables

    def run(self, job: Job, kind: str) -> float:
        """Returns the client's peak memory in MiB."""
        peak, errors = self.side.directory / "peak", self.side.directory / "errors"
        command = timed(self.command(job, kind), peak)
        with open(self.expand(job.stdin, kind) or os.devnull) as stdin, errors.open("w") as stderr:
            client = subprocess.Popen(
                command, stdin=stdin, stdout=subprocess.PIPE if job.until else subprocess.DEVNULL,
                stderr=subprocess.STDOUT if job.until else stderr, env=self.environment(), process_group=0,
            )  # fmt: skip
        is_complete = True
        if client.stdout:
            is_complete = read_until(client.stdout, self.expand(job.until, kind).encode())
            os.killpg(client.pid, signal.SIGINT)  # time(1) ignores it
        client.communicate()
        if not is_complete or client.returncode not in GOOD_STATUSES:
            sys.exit(f"bench: {' '.join(command)}: {client.returncode}: {errors.read_text()[-1000:]}")
        return int(peak.read_text()) / 1024

    def requests(self) -> int:
        return requests_in(self.side.control("stats")) if isinstance(self.side, Raftkv) else 0

    def cost(self, job: Job, kind: str) -> Cost:
        requests = self.requests()
        before = sum(self.side.cpu_seconds()) + cpu_seconds_of_children()
        peak = self.run(job, kind)
        spent = self.side.wait_until_idle() + cpu_seconds_of_children() - before
        return Cost(spent, peak, self.requests() - requests - 1)


def cpu_seconds_of_children() -> float:
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return children.ru_utime + children.ru_stime


def timed(command: list[str], peak: Path) -> list[str]:
    """Makes the command write its peak memory to a file, in KiB."""
    return ["time", "--quiet", "--format=%M", f"--output={peak}", *command]


def requests_in(statistics: Result) -> int:
    return sum(count for name, count in statistics.items() if name.startswith("requests.answered."))


def sizes_for(options: Namespace) -> tuple[int, int]:
    size = max(40, int(SIZE * options.scale))
    return size, 10 * size


def print_title(dimension: str, sizes: tuple[int, int]) -> None:
    costs = f"CPU ms at {sizes[0]:,}", f"at {sizes[1]:,}", "ratio"
    print_head(dimension, *costs, "peak MiB", "requests", "of etcd's CPU", "")


def print_costs(
    title: str, usual: Cost, tenfold: Cost, of_etcd: float, requests_max: float,
    growth_max: float = GROWTH_MAX,
) -> None:  # fmt: skip
    """`of_etcd` is in CPU seconds, and 0 if etcd has no such job. Notes a missed target as a failure."""
    growth = tenfold.cpu_seconds / usual.cpu_seconds
    share = tenfold.cpu_seconds / of_etcd if of_etcd else 0
    is_missed = {
        "grows too fast": growth > growth_max,
        "too many requests": tenfold.requests > requests_max,
        "too close to etcd": share > SHARE_MAX,
    }
    if missed := [target for target in is_missed if is_missed[target]]:
        measuring.failures.append(title)
    times = cell(1000 * usual.cpu_seconds), cell(1000 * tenfold.cpu_seconds), f"{growth:.1f}"
    rest = cell(tenfold.peak_mib), tenfold.requests, f"{share:.2f}" if share else ""
    print_row(title, *times, *rest, ", ".join(f"**{target}**" for target in missed))


def report(job: Job, kind: str, small: Site, large: Site, etcd: Site) -> None:
    words = job.words.replace("{directory}/", "").format(kind=kind, old="OLD", first="OLD", etcd="ETCD")
    title = f"{job.client}: {words}" + ("" if kind in words or len(job.kinds) == 1 else f", {kind}")
    counts_requests = job.client in COMMAND_LINES and not job.is_pipelined
    with attempt(title):
        print_costs(
            title, small.cost(job, kind), large.cost(job, kind),
            of_etcd=etcd.cost(job, kind).cpu_seconds if job.of_etcd else 0,
            requests_max=large.size * REQUESTS_A_KEY_MAX if counts_requests else math.inf,
            growth_max=CACHE.ratio_max if job.words in LIMITED_BY_CACHE else GROWTH_MAX,
        )  # fmt: skip


def measure(options: Namespace, selects: Callable[[str], object]) -> None:
    require("dbus-daemon", "etcdctl", "time", options.etcd)
    sizes = sizes_for(options)
    with ExitStack() as running:
        kinds = NodeOnBus, NodeOnBus, Etcd, Etcd
        sides = [running.enter_context(kind("clients", options, nodes=1)) for kind in kinds]
        small, large, _, etcd = map(Site, sides, 2 * sizes, 2 * sides[2:])
        for side in sides:
            side.settle()
            side.wait_until_idle()
        print_title("clients", sizes)
        for job in JOBS:
            for kind in job.kinds if selects(f"{job.client}: {job.words}") else ():
                report(job, kind, small, large, etcd)
