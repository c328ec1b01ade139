"""What bench/compare measures beside each other: clusters of etcd and raftkv, and a single Redis."""

import csv
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request
from argparse import Namespace
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

NODES = 3
START_LIMIT = 30  # seconds for a cluster to be ready
TICKS = os.sysconf("SC_CLK_TCK")

Result = dict[str, Any]  # as raftkv-bench prints it, and node_cpu_seconds


class Load(NamedTuple):
    """What the clients do."""

    operation: str  # put or get
    clients: int
    pipeline: int = 1  # clients that share a connection
    rate: int = 0  # operations a second that are due; 0: as answers come


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [s.getsockname()[1] for s in sockets]
    for s in sockets:
        s.close()
    return ports


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + START_LIMIT
    while time.monotonic() < end:
        if condition():
            return
        time.sleep(0.1)
    sys.exit(f"compare: {what} within {START_LIMIT} s did not happen")


class Side:
    """Processes, what they use, and the program that measures them."""

    open_loop = True  # whether that program can do --rate

    def __init__(self, title: str, directory: Path, options: Namespace):
        self.title = title
        self.directory = directory
        self.options = options
        self.processes: list[subprocess.Popen[bytes]] = []
        self.endpoints: list[str] = []
        directory.mkdir()

    def start(self) -> None:
        raise NotImplementedError

    def run(self, load: Load, endpoints: list[str]) -> Result:
        raise NotImplementedError

    def spawn(self, name: str, command: list[str]) -> None:
        with open(self.directory / f"{name}.log", "wb") as log:
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log))

    def cpu_seconds(self) -> float:
        total = 0.0
        for process in self.processes:
            fields = Path(f"/proc/{process.pid}/stat").read_text().rsplit(")", 1)[1].split()
            total += (int(fields[11]) + int(fields[12])) / TICKS
        return total

    def memory(self, name: str) -> list[float]:
        """MiB of each process, the largest first; name is a line of /proc/PID/status."""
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
                sys.exit(f"compare: a node of {self.title} has ended; see {self.directory}")

    def stop(self) -> None:
        for process in self.processes:
            if process.poll() is None:
                process.send_signal(signal.SIGTERM)
        for process in self.processes:
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()

    def measure(self, load: Load, first: int = 0) -> Result:
        """The clients go to all nodes in turn, beginning with the one of this number."""
        self.check_alive()
        first %= len(self.endpoints)
        before = self.cpu_seconds()
        result = self.run(load, self.endpoints[first:] + self.endpoints[:first])
        self.check_alive()
        result["node_cpu_seconds"] = self.cpu_seconds() - before
        return result

    def syncs(self) -> list[int]:
        """How often each process has asked for its data to be on the disk within a second of puts."""
        if not shutil.which("strace"):
            return []
        tracers = []
        for process in self.processes:
            command = ["strace", "-f", "-c", "-e", "trace=fsync,fdatasync", "-p", str(process.pid)]
            tracers.append(
                subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
            )
        self.measure(Load("put", 16))
        counts = []
        for tracer in tracers:
            tracer.send_signal(signal.SIGINT)
            table = tracer.communicate()[1]
            calls = re.findall(r"^\s*[\d.]+\s+[\d.]+\s+\d+\s+(\d+)\s.*f(?:data)?sync$", table, re.MULTILINE)
            counts.append(sum(map(int, calls)))
        return sorted(counts, reverse=True)


class BenchSide(Side):
    """Measured by the loop of bench/engine.c."""

    program = ""

    def run(self, load: Load, endpoints: list[str]) -> Result:
        command = [
            str(self.options.build / "bench" / self.program), load.operation,
            f"--endpoints={','.join(endpoints)}",
            f"--clients={load.clients}", f"--pipeline={load.pipeline}", f"--seconds={self.options.seconds}",
            f"--value-size={self.options.value_size}", f"--keys={self.options.keys}", "--output=json",
        ]  # fmt: skip
        if load.rate:
            command.append(f"--rate={load.rate}")
        limit = self.options.seconds + 300
        output = subprocess.run(command, stdout=subprocess.PIPE, timeout=limit, check=False).stdout
        result: Result = json.loads(output)
        return result


class Etcd(BenchSide):
    program = "etcd-bench"

    def start(self) -> None:
        ports = free_ports(2 * NODES)
        clients, peers = ports[:NODES], ports[NODES:]
        members = ",".join(f"n{i}=http://127.0.0.1:{peers[i]}" for i in range(NODES))
        for i in range(NODES):
            client, peer = f"http://127.0.0.1:{clients[i]}", f"http://127.0.0.1:{peers[i]}"
            command = [
                self.options.etcd, "--name", f"n{i}", "--data-dir", str(self.directory / f"n{i}"),
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", members, "--initial-cluster-token", self.title,
                "--logger", "zap", "--log-level", "error", "--quota-backend-bytes", str(8 << 30),
            ]  # fmt: skip
            self.spawn(f"n{i}", command)
        self.endpoints = [f"127.0.0.1:{port}" for port in clients]
        for port in clients:
            wait_until(f"{self.title} getting ready", lambda p=port: self.is_healthy(p))  # type: ignore[misc]

    def is_healthy(self, port: int) -> bool:
        self.check_alive()
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/health", timeout=1) as answer:
                return bool(json.load(answer)["health"] == "true")
        except OSError:
            return False


class Raftkv(BenchSide):
    program = "raftkv-bench"

    def start(self) -> None:
        ports = free_ports(2 * NODES)
        clients, peers = ports[:NODES], ports[NODES:]
        self.endpoints = [f"127.0.0.1:{port}" for port in clients]
        for i in range(NODES):
            configuration = self.directory / f"n{i}.conf"
            configuration.write_text(
                f"[Node]\nName=n{i}\nListenClients=127.0.0.1:{clients[i]}\n"
                f"ListenPeers=127.0.0.1:{peers[i]}\nDataDirectory={self.directory / f'n{i}'}\n"
                f"Bootstrap={'yes' if i == 0 else 'no'}\n"
            )
            daemon = str(self.options.build / "src/daemon/raftkvd")
            self.spawn(f"n{i}", [daemon, f"n{i}", f"--config={configuration}", "--bus=none"])
        wait_until(f"{self.title} getting ready", lambda: self.control("status"))
        for i in range(1, NODES):
            words = ["add-voter", f"n{i}", f"127.0.0.1:{peers[i]}"]
            wait_until("adding a voter", lambda w=words: self.control(*w))  # type: ignore[misc]

    def control(self, *words: str) -> bool:
        self.check_alive()
        command = [
            str(self.options.build / "src/client/raftkvctl"),
            f"--endpoints={self.endpoints[0]}",
            *words,
        ]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0


class Redis(Side):
    """One server without replicas, which syncs each write before it answers.

    redis-benchmark measures it: it has one thread, and knows no rate."""

    open_loop = False

    def start(self) -> None:
        port = free_ports(1)[0]
        self.endpoints = [f"127.0.0.1:{port}"]
        command = ["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--dir", str(self.directory)]
        self.spawn("redis", [*command, "--appendonly", "yes", "--appendfsync", "always", "--save", ""])
        wait_until(f"{self.title} getting ready", lambda: self.ask("set", Load("put", 1), 1) is not None)
        self.ask("set", Load("put", 64), 10 * self.options.keys)  # so that nearly all keys are there

    def ask(self, test: str, load: Load, requests: int) -> dict[str, str] | None:
        """The line of redis-benchmark's table."""
        connections = max(1, load.clients // load.pipeline)
        command = [
            "redis-benchmark", "-p", self.endpoints[0].rsplit(":", 1)[1], "-t", test, "-c", str(connections),
            "-P", str(load.pipeline), "-n", str(requests), "-d", str(self.options.value_size),
            "-r", str(self.options.keys), "--csv",
        ]  # fmt: skip
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        lines = list(csv.DictReader(result.stdout.splitlines()))
        return lines[0] if result.returncode == 0 and lines else None

    def run(self, load: Load, endpoints: list[str]) -> Result:
        """redis-benchmark takes a number of requests, not a time: a short run before says how many."""
        test = "set" if load.operation == "put" else "get"
        trial = self.ask(test, load, 50 * load.clients)
        requests = int(float(trial["rps"]) * self.options.seconds) + 1 if trial else 1
        line = self.ask(test, load, requests)
        if not line:
            sys.exit(f"compare: redis-benchmark has failed; see {self.directory}")
        latency = {"p50": float(line["p50_latency_ms"]), "p99": float(line["p99_latency_ms"])}
        done = requests + 50 * load.clients
        return {
            "throughput": float(line["rps"]),
            "latency_ms": latency,
            "errors": {},
            "operations_in_all": done,
        }


SIDES: dict[str, type[Side]] = {"etcd": Etcd, "redis": Redis, "raftkv": Raftkv}
