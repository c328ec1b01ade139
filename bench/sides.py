"""What bench/compare measures: clusters of etcd, ZooKeeper and raftkv, and a single Redis."""

import csv
import itertools
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import urllib.request
from argparse import Namespace
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, Self, TypeVar

START_LIMIT = 120  # seconds for a cluster to be ready
IDLE_SHARE = 0.04  # a node is idle if it uses less than this share of a CPU, as with heartbeats alone
# Keep the JVM's compiler threads alive, because compiler_seconds() misses the CPU time of those that have
# ended.
JAVA = ["java", "-XX:-UseDynamicNumberOfCompilerThreads", "-cp", "/usr/share/java/zookeeper.jar"]
JVM_WARMUP_ROUNDS_MAX = 18
JVM_WARM_SHARE = 0.05  # a JVM is warm when compiling takes less than this share of its CPU time

Found = TypeVar("Found")
Result = dict[str, Any]  # as raftkv-bench prints it, with node_cpu_seconds and written_bytes


class Load(NamedTuple):
    """What the clients do."""

    operation: str  # put, get, mixed or kubernetes
    clients: int
    pipeline: int = 1  # clients that share a connection
    rate: int = 0  # operations a second that are due; 0: as answers come
    seconds: float = 0  # 0: --seconds


def require(*programs: str) -> None:
    """Ends the script if a program is missing. Call it first, so that no measurement is made in vain."""
    if missing := [name for name in dict.fromkeys(programs) if not shutil.which(name)]:
        sys.exit(f'bench: not in PATH: {", ".join(missing)}. Run "scripts/deps bench".')


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


def cpu_clock(pid: int) -> int:
    """What clock_getcpuclockid(3) returns on Linux. /proc has the same time only in steps of 10 ms."""
    return ~pid << 3 | 2


def wait_until(what: str, condition: Callable[[], Found]) -> Found:
    end = time.monotonic() + START_LIMIT
    while time.monotonic() < end:
        if found := condition():
            return found
        time.sleep(0.02)
    sys.exit(f"bench: {what} within {START_LIMIT} s did not happen")


class Side:
    """A system under test: its processes, their resource usage, and the program that measures them. As a
    context manager, it starts the processes and writes all keys."""

    programs: tuple[str, ...] = ()  # those that it takes from PATH
    open_loop = True  # whether the measuring program supports --rate
    tls = False
    trickle_share = 0.0  # the share of a CPU for writes that never stop; 0 if there are none

    def __init__(self, title: str, options: Namespace, keys: int = 0, nodes: int = 3, cache: int = 0):
        """`cache` is the size of the cache for raftkv's state, in bytes; 0 selects raftkv's default."""
        self.title = title
        self.options = options
        self.keys, self.nodes, self.cache = keys or options.keys, nodes, cache
        self.processes: list[subprocess.Popen[bytes]] = []
        self.endpoints: list[str] = []  # for the load
        self.etcd_endpoints: list[str] = []
        self.seeds = itertools.count(1)  # new keys in each round, so that they are not cached
        self.settings: list[str] = []  # further lines of raftkv's configuration, or options of etcd
        self.launcher: list[str] = []  # a command that executes the one after it
        self.saved: Path | None = None  # what save() wrote, to start from a copy of it

    def __enter__(self) -> Self:
        self.directory = Path(tempfile.mkdtemp(prefix="raftkv-bench-", dir=self.options.directory))
        try:
            if self.saved:
                shutil.copytree(self.saved, self.directory, dirs_exist_ok=True)
            self.start()
            if self.keys:
                self.load()
                self.settle()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop(signal.SIGKILL)
        shutil.rmtree(self.directory)

    @property
    def user_certificates(self) -> Path | None:
        """With TLS, the directory that has a client's ca.crt, tls.crt and tls.key."""
        return self.directory / "user" if self.tls else None

    def start(self) -> None:
        raise NotImplementedError

    def load(self) -> None:
        """Writes all keys."""
        raise NotImplementedError

    def run(self, load: Load, endpoints: list[str]) -> Result:
        raise NotImplementedError

    def settle(self) -> None:
        """Does the work that writes have left for later, so that it counts for this side and does not disturb
        the next one."""

    def wait_until_idle(self) -> float:
        """Waits until the processes hardly run for --idle seconds, and write nothing but a trickle.

        Returns the CPU seconds that they had used together when that period began."""
        while True:
            written, cpu = self.written_bytes(), sum(self.cpu_seconds())
            time.sleep(self.options.idle)
            allowed = (IDLE_SHARE + self.trickle_share) * self.options.idle * len(self.processes)
            is_written = self.trickle_share or self.written_bytes() == written
            if is_written and sum(self.cpu_seconds()) - cpu < allowed:
                return cpu

    def save(self, place: Path) -> None:
        """Copies the data while the processes are stopped."""
        self.stop(signal.SIGTERM)
        os.rename(shutil.copytree(self.directory, f"{place}.partial"), place)
        self.saved = place
        self.start()

    def addresses(self, count: int) -> list[str]:
        """Returns addresses for the nodes. The first call picks free ports. Later calls return the same
        addresses, because the nodes have stored them in their data."""
        file = self.directory / "addresses"
        if not file.exists():
            file.write_text(" ".join(f"127.0.0.1:{port}" for port in free_ports(count)))
        return file.read_text().split()

    def spawn(self, name: str, command: list[str]) -> None:
        with open(self.directory / f"{name}.log", "wb") as log:
            self.processes.append(subprocess.Popen([*self.launcher, *command], stdout=log, stderr=log))

    def kill(self, number: int) -> None:
        self.processes[number].kill()
        self.processes[number].wait()

    def restart(self, number: int) -> None:
        with open(self.directory / f"n{number}.log", "ab") as log:
            self.processes[number] = subprocess.Popen(self.processes[number].args, stdout=log, stderr=log)

    def io_bytes(self, name: str) -> float:
        """The counter `name` of /proc/PID/io, averaged over the processes."""
        texts = [Path(f"/proc/{process.pid}/io").read_text().split() for process in self.processes]
        return sum(int(words[words.index(f"{name}:") + 1]) for words in texts) / len(texts)

    def written_bytes(self) -> float:
        """What a process has written to the disk, on average."""
        return self.io_bytes("write_bytes")

    def cpu_seconds(self) -> list[float]:
        """The CPU time of each process."""
        return [time.clock_gettime(cpu_clock(process.pid)) for process in self.processes]

    def memory(self, name: str) -> list[float]:
        """The field `name` of /proc/PID/status for each process, in MiB, the largest first."""
        sizes = []
        for process in self.processes:
            found = re.search(
                rf"^{name}:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text(), re.MULTILINE
            )
            sizes.append(int(found[1]) / 1024 if found else 0.0)
        return sorted(sizes, reverse=True)

    def check_alive(self) -> None:
        for process in self.processes:
            if process.poll() is not None:
                said = "".join(log.read_text()[-1000:] for log in self.directory.glob("*.log"))
                sys.exit(f"{said}bench: a process of {self.title} has ended")

    def stop(self, how: signal.Signals) -> None:
        while self.processes:
            self.processes[-1].send_signal(how)
            self.processes.pop().wait()

    def measure(self, load: Load, first: int = 0) -> Result:
        """Runs a load. Its clients are assigned to the nodes round-robin, starting with node `first`."""
        self.check_alive()
        first %= len(self.endpoints)
        before, written = self.cpu_seconds(), self.written_bytes()
        result = self.run(load, self.endpoints[first:] + self.endpoints[:first])
        if load.operation != "get":
            self.settle()
        self.check_alive()
        result["node_cpu_seconds"] = [now - then for now, then in zip(self.cpu_seconds(), before)]
        result["written_bytes"] = self.written_bytes() - written
        return result

    def syncs(self, seconds: float = 0) -> list[int]:
        """How often each process syncs during a run of puts. Exits if one never does."""
        tracers = []
        for process in self.processes:
            command = ["strace", "-f", "-c", "-e", "trace=fsync,fdatasync", "-p", str(process.pid)]
            tracers.append(
                subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
            )
        for tracer in tracers:
            assert tracer.stderr
            tracer.stderr.readline()  # it has attached
        self.measure(Load("put", 16, seconds=seconds))
        counts = []
        for tracer in tracers:
            tracer.send_signal(signal.SIGINT)
            table = tracer.communicate()[1]
            calls = re.findall(r"^\s*[\d.]+\s+[\d.]+\s+\d+\s+(\d+)\s.*f(?:data)?sync$", table, re.MULTILINE)
            counts.append(sum(map(int, calls)))
        if 0 in counts:
            sys.exit(f"compare: a process of {self.title} has not synced its data, or strace may not see it")
        return sorted(counts, reverse=True)


class BenchSide(Side):
    """A side that is measured by the loop of bench/engine.c."""

    program = ""
    state_directory = ""  # within a data directory: the data without the log

    @property
    def environment(self) -> dict[str, str]:
        """The environment for the programs of the build."""
        return {**os.environ, "RAFTKV_TLS": str(self.user_certificates or "no"), "RAFTKV_CONFIG": "none"}

    def call(self, program: str, *words: str) -> subprocess.CompletedProcess[bytes]:
        """Runs a program of the build."""
        command = [self.options.build / program, *words]
        return subprocess.run(command, capture_output=True, env=self.environment)

    def background_work(self) -> dict[str, float]:
        """How often the first node has done each kind of background work."""
        return {}

    def make_certificates(self) -> None:
        """Creates certificates for mutual TLS, in the directories user, n0, n1 and so on."""
        self.issue_certificate("authority", "authority")
        self.issue_certificate("user", "user", "bench")
        for i in range(self.nodes):
            self.issue_certificate(f"n{i}", "node", f"n{i}")

    def issue_certificate(self, directory: str, kind: str, *name: str) -> None:
        words = ["certificate", kind, *name, f"--directory={self.directory / directory}"]
        words += [] if kind == "authority" else [f"--authority={self.directory}/authority"]
        self.call("src/raftkvctl/raftkvctl", *words).check_returncode()

    def bench(self, load: Load, endpoints: list[str], *more: str) -> Result:
        program, operation = self.program, load.operation
        if operation == "kubernetes":
            program, operation = "kubernetes-bench", "put"
        folder = "src/bench" if program == "raftkv-bench" else "bench"
        ended = self.call(
            f"{folder}/{program}", operation, f"--endpoints={','.join(endpoints)}",
            f"--clients={load.clients}", f"--pipeline={load.pipeline}", f"--keys={self.keys}",
            f"--value-size={self.options.value_size}", "--output=json", *more,
        )  # fmt: skip
        if ended.returncode != 0:
            sys.exit(f"bench: {program} has failed: {ended.stderr.decode()}{ended.stdout.decode()}")
        result: Result = json.loads(ended.stdout)
        return result

    def load(self) -> None:
        self.bench(Load("get", 64, pipeline=64), self.endpoints, "--warmup=0", "--seconds=0.5")

    def run(self, load: Load, endpoints: list[str]) -> Result:
        seconds = load.seconds or self.options.seconds
        warmup = 1 if self.tls else seconds / 5  # the handshakes are not counted
        more = [f"--seconds={seconds}", f"--warmup={warmup}", "--loaded", f"--seed={next(self.seeds)}"]
        more += [f"--rate={load.rate}"] if load.rate else []
        more += ["--reads=50"] if load.operation == "mixed" else []
        return self.bench(load, endpoints, *more)


class Etcd(BenchSide):
    program = "etcd-bench"
    state_directory = "member/snap"

    def command(self, i: int, client: str, peer: str, members: str) -> list[str]:
        command = [
            self.options.etcd, "--name", f"n{i}", "--data-dir", str(self.directory / f"data{i}"),
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", members, "--initial-cluster-token", self.title,
            "--logger", "zap", "--log-level", "error", "--quota-backend-bytes", str(8 << 30),
            *self.settings,
        ]  # fmt: skip
        files = self.directory / f"n{i}"
        for port in ("--", "--peer-") if self.tls else ():
            command += [f"{port}cert-file={files}/tls.crt", f"{port}key-file={files}/tls.key"]
            command += [f"{port}trusted-ca-file={files}/ca.crt", f"{port}client-cert-auth"]
        return command

    def start(self) -> None:
        addresses = self.addresses(2 * self.nodes)
        urls = [("https://" if self.tls else "http://") + address for address in addresses]
        clients, peers = urls[: self.nodes], urls[self.nodes :]
        members = ",".join(f"n{i}={peer}" for i, peer in enumerate(peers))
        if self.tls:
            self.make_certificates()
        for i, (client, peer) in enumerate(zip(clients, peers)):
            self.spawn(f"n{i}", self.command(i, client, peer, members))
        self.endpoints = self.etcd_endpoints = addresses[: self.nodes]
        for client in clients:
            wait_until(f"{self.title} getting ready", partial(self.is_healthy, client))

    def background_work(self) -> dict[str, float]:
        with urllib.request.urlopen(f"http://{self.endpoints[0]}/metrics", timeout=60) as answer:
            words = answer.read().decode().split()
        return {"snapshots": float(words[words.index("etcd_snap_fsync_duration_seconds_count") + 1])}

    def is_healthy(self, url: str) -> bool:
        self.check_alive()
        context, files = None, self.directory / "user"
        if self.tls:
            context = ssl.create_default_context(cafile=files / "ca.crt")
            context.load_cert_chain(files / "tls.crt", files / "tls.key")
        try:
            with urllib.request.urlopen(f"{url}/health", timeout=1, context=context) as answer:
                return bool(json.load(answer)["health"] == "true")
        except OSError:
            return False


class EtcdWithTls(Etcd):
    tls = True


class Raftkv(BenchSide):
    program = "raftkv-bench"
    state_directory = "state"
    baseline = False
    bus = "none"

    def start(self) -> None:
        addresses = self.addresses(3 * self.nodes)
        self.native_endpoints, peers = addresses[0::3], addresses[1::3]
        self.etcd_endpoints = addresses[2::3]
        self.endpoints = self.etcd_endpoints if self.program == "etcd-bench" else self.native_endpoints
        if self.tls:
            self.make_certificates()
        for i, peer in enumerate(peers):
            (self.directory / f"n{i}.conf").write_text(
                f"[Node]\nListenClients={self.native_endpoints[i]}\nListenPeers={peer}\n"
                f"ListenEtcd={self.etcd_endpoints[i]}\n"
                f"DataDirectory={self.directory}/data{i}\nBootstrap={'yes' if i == 0 else 'no'}\n"
                + (f"StateCacheBytes={self.cache}\n" if self.cache else "")
                + "".join(f"{line}\n" for line in self.settings)
            )
        self.launch()
        for i in () if self.saved else range(1, self.nodes):
            wait_until("adding a voter", partial(self.control, "add-voter", f"n{i}", peers[i]))

    def launch(self) -> None:
        """Returns when the cluster serves."""
        daemon = str((self.options.baseline if self.baseline else self.options.build) / "src/daemon/raftkvd")
        for i in range(self.nodes):
            file = self.directory / f"n{i}.conf"
            self.spawn(f"n{i}", [daemon, f"n{i}", f"--config={file}", f"--bus={self.bus}"])
        wait_until(f"{self.title} getting ready", partial(self.control, "health"))

    def settle(self) -> None:
        for endpoint in self.native_endpoints:
            self.call("src/raftkvctl/raftkvctl", f"--endpoints={endpoint}", "snapshot").check_returncode()

    def background_work(self) -> dict[str, float]:
        statistics = self.control("stats")
        return {name: statistics[f"{name}.count"] for name in ("snapshots", "merges")}

    def control(self, *words: str) -> Result:
        """What raftkvctl prints; empty when it fails."""
        self.check_alive()
        endpoint = f"--endpoints={self.native_endpoints[0]}"
        ended = self.call("src/raftkvctl/raftkvctl", endpoint, "--output=json", *words)
        return json.loads(ended.stdout) if ended.returncode == 0 else {}


class RaftkvWithTls(Raftkv):
    tls = True


class RaftkvWithGrpc(Raftkv):
    """Measured through its etcd port, with the same client as etcd."""

    program = "etcd-bench"


class NewMember(Raftkv):
    """An empty node that waits to be added to a cluster."""

    def start(self) -> None:
        client, self.peer = self.addresses(2)
        self.native_endpoints, file = [client], self.directory / "new.conf"
        file.write_text(
            f"[Node]\nListenClients={client}\nListenPeers={self.peer}\nDataDirectory={self.directory}/data\n"
        )
        daemon = str(self.options.build / "src/daemon/raftkvd")
        self.spawn(self.title, [daemon, self.title, f"--config={file}", "--bus=none"])


class Baseline(Raftkv):
    """Another build of raftkvd, such as an earlier release."""

    baseline = True


class BaselineWithGrpc(Baseline, RaftkvWithGrpc):
    pass


class BaselineWithTls(Baseline):
    tls = True


class ZooKeeper(BenchSide):
    """With the timeouts of Debian's configuration. By default, it syncs each write before it responds."""

    program = "zookeeper-bench"
    programs = ("java",)

    def start(self) -> None:
        addresses = self.addresses(3 * self.nodes)
        self.endpoints = addresses[0::3]
        lines = ["tickTime=2000", "initLimit=10", "syncLimit=5"]
        lines += ["maxClientCnxns=0", "admin.enableServer=false"]
        for i, (client, peer, election) in enumerate(zip(self.endpoints, addresses[1::3], addresses[2::3])):
            lines.append(f"server.{i + 1}={peer}:{election.split(':')[1]};{client}")
        for i in range(self.nodes):
            data, file = self.directory / f"data{i}", self.directory / f"n{i}.cfg"
            data.mkdir()
            (data / "myid").write_text(f"{i + 1}\n")
            file.write_text("\n".join([f"dataDir={data}", *lines, ""]))
            self.spawn(f"n{i}", [*JAVA, "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(file)])
        for endpoint in self.endpoints:
            wait_until(f"{self.title} getting ready", partial(self.is_serving, endpoint))

    def is_serving(self, endpoint: str) -> bool:
        self.check_alive()
        host, port = endpoint.split(":")
        try:
            with socket.create_connection((host, int(port)), timeout=1) as connection:
                connection.sendall(b"srvr")
                return b"Mode: " in connection.makefile("rb").read()
        except OSError:
            return False

    def compiler_seconds(self) -> float:
        nanoseconds = 0
        for process in self.processes:
            for thread in Path(f"/proc/{process.pid}/task").iterdir():
                with suppress(FileNotFoundError, ProcessLookupError):
                    if "Compiler" in (thread / "comm").read_text():
                        nanoseconds += int((thread / "schedstat").read_text().split()[0])
        return nanoseconds / 1e9

    def load(self) -> None:
        """Writes all keys, and then keeps putting until the JVMs have compiled the code that serves puts."""
        super().load()
        for _ in range(JVM_WARMUP_ROUNDS_MAX):
            compiling, cpu = self.compiler_seconds(), sum(self.cpu_seconds())
            for clients in (24, 3):
                self.run(Load("put", clients), self.endpoints)
            share = (self.compiler_seconds() - compiling) / (sum(self.cpu_seconds()) - cpu)
            if share < JVM_WARM_SHARE:
                break
        print(f"{self.title}: compiling takes {share:.0%} of the CPU time after the warm-up", file=sys.stderr)


class Redis(Side):
    """One server without replicas, which syncs each write before it answers.

    It is measured with redis-benchmark, which has one thread and cannot send at a fixed rate."""

    programs = ("redis-server", "redis-cli", "redis-benchmark")
    open_loop = False

    def start(self) -> None:
        port = free_ports(1)[0]
        self.endpoints = [f"127.0.0.1:{port}"]
        command = ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--dir", str(self.directory)]
        self.spawn("redis", [*command, "--appendonly", "yes", "--appendfsync", "always", "--save", ""])
        # Wait with redis-cli, because redis-benchmark never ends when it finds no server.
        ping = partial(subprocess.run, ["redis-cli", "-p", str(port), "ping"], capture_output=True)
        wait_until(f"{self.title} getting ready", lambda: ping().stdout == b"PONG\n")

    def load(self) -> None:
        self.ask("set", Load("put", 256, pipeline=64), 5 * self.keys)  # random keys, of which 99 % then exist

    def ask(self, test: str, load: Load, requests: int) -> dict[str, str] | None:
        """The line of redis-benchmark's table."""
        connections = max(1, load.clients // load.pipeline)
        command = [
            "redis-benchmark", "-p", self.endpoints[0].rsplit(":", 1)[1], "-t", test, "-c", str(connections),
            "-P", str(load.pipeline), "-n", str(requests), "-d", str(self.options.value_size),
            "-r", str(self.keys), "--csv",
        ]  # fmt: skip
        result = subprocess.run(command, capture_output=True, text=True, timeout=600)
        lines = list(csv.DictReader(result.stdout.splitlines()))
        return lines[0] if result.returncode == 0 and lines else None

    def run(self, load: Load, endpoints: list[str]) -> Result:
        """redis-benchmark takes a number of requests, not a duration. A short trial run finds the number."""
        test = "set" if load.operation == "put" else "get"
        trial = self.ask(test, load, 50 * load.clients)
        requests = int(float(trial["rps"]) * (load.seconds or self.options.seconds)) + 1 if trial else 1
        line = self.ask(test, load, requests)
        if not line:
            sys.exit("bench: redis-benchmark has failed")
        latency = {"p50": float(line["p50_latency_ms"]), "p99": float(line["p99_latency_ms"])}
        done = requests + 50 * load.clients
        return {
            "throughput": float(line["rps"]),
            "latency_ms": latency,
            "errors": {},
            "operations_in_all": done,
        }


SIDES: dict[str, type[Side]] = {
    "etcd": Etcd,
    "etcd-tls": EtcdWithTls,
    "redis": Redis,
    "zookeeper": ZooKeeper,
    "baseline": Baseline,
    "baseline-grpc": BaselineWithGrpc,
    "raftkv": Raftkv,
    "raftkv-grpc": RaftkvWithGrpc,
    "raftkv-tls": RaftkvWithTls,
}
WITH_ETCD_PORT = ("etcd", "raftkv", "baseline")
WITH_TLS: dict[str, type[Side]] = {"etcd": EtcdWithTls, "raftkv": RaftkvWithTls, "baseline": BaselineWithTls}
