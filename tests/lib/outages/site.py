"""Three nodes with TLS, and their clients, in namespaces of their own.

Members and clients reach a node only by its host name, and through a proxy. The test connects directly."""

import ctypes
import os
import re
import socket
import struct
import subprocess
import threading
from contextlib import ExitStack, contextmanager, suppress
from itertools import count
from pathlib import Path
from signal import SIGKILL

from documents import REPOSITORY

from lib.certificates import HOSTS, Authority, client_context
from lib.client import Refused
from lib.clocks import Clock
from lib.cluster import Cluster, assert_no_complaint, environment, free_port
from lib.machines import Machine, write
from lib.processes import start_child
from lib.proxy import Proxy
from lib.secured import introduce_alice
from lib.waiting import LIMIT, wait_until

NAMES = ["a", "b", "c"]
CLIENT_DISK = Path("/run")


@contextmanager
def in_network_of(pid):
    """Enters the network namespace of a process. Threads and processes started in the block inherit it."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net") as own, open(f"/proc/{pid}/ns/net") as other:
        assert setns(other.fileno(), 0) == 0
        try:
            yield
        finally:
            assert setns(own.fileno(), 0) == 0


class NameServer:
    """A name server that resolves every name to 127.0.0.1."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        self.answers = True
        threading.Thread(target=self._serve, daemon=True).start()

    def close(self):
        self.socket.sendto(b"", self.socket.getsockname())

    def _serve(self):
        with self.socket:
            while (received := self.socket.recvfrom(512))[0]:
                if self.answers:
                    self.socket.sendto(self._answer(received[0]), received[1])

    @staticmethod
    def _answer(query):
        """See RFC 1035, section 4.1."""
        question = query[12 : query.index(0, 12) + 5]
        is_for_ipv4 = question[-4:-2] == b"\0\1"
        record = struct.pack(">HHHIH4B", 0xC00C, 1, 1, 0, 4, 127, 0, 0, 1) if is_for_ipv4 else b""
        return query[:2] + struct.pack(">5H", 0x8180, 1, is_for_ipv4, 0, 0) + question + record


class Program:
    """A client's process, with its output in a file. With `unit`, the name of a unit template in systemd/,
    the process is restarted as that template specifies."""

    def __init__(self, site, name, words, unit=None, **variables):
        self.command = [str(word) for word in (*site.machine.enter, *words)]
        self.variables = environment(**site.variables | variables)
        self.output = site.directory / f"{name}.log"
        self.is_closing = threading.Event()
        self._start()
        self.restarter = unit and threading.Thread(target=self._restart, args=[unit])
        if self.restarter:
            self.restarter.start()

    def _start(self):
        with self.output.open("a") as output:
            self.process = start_child(
                self.command, self.variables, stdin=subprocess.PIPE, stdout=output, stderr=output, bufsize=0
            )

    def _restart(self, unit):
        text = (REPOSITORY / f"systemd/{unit}@.service.in").read_text()
        final = re.search(r"^RestartPreventExitStatus=(.*)", text, re.M)[1].split()
        number, suffix = re.search(r"^RestartSec=(\d+)(.*)", text, re.M).groups()
        pause = int(number) * {"ms": 0.001, "": 1, "s": 1, "min": 60}[suffix]
        while str(self.process.wait()) not in final and not self.is_closing.wait(pause):
            self.process.stdin.close()
            self._start()

    def said(self):
        return self.output.read_text()

    def has_socket(self):
        return any("socket:" in os.readlink(link) for link in Path(f"/proc/{self.process.pid}/fd").iterdir())

    def has_failed(self):
        return self.process.poll() not in (None, 0)

    def close(self):
        self.is_closing.set()
        self.process.kill()
        while self.restarter and self.restarter.is_alive():
            self.process.kill()
            self.restarter.join(0.05)
        self.process.wait(LIMIT)
        self.process.stdin.close()
        assert_no_complaint(self.said())


class Site(ExitStack):
    call_seconds = 0.5  # the timeout of the test's own requests
    lock_options = ()  # for the held lock and the singleton

    def __init__(self, directory, clock_of=None):
        """`clock_of` is the machine that `self.clock` applies to: "client", or the clients' node as a
        "signer" or as a "follower", which lacks the CA's key."""
        super().__init__()
        self.directory, self.clock_of = directory, clock_of
        self.clock = clock_of and Clock(directory / "clock")
        self.programs = {}
        self.clients = {}  # the test's connections, by the process of their node
        self.numbers = count(1)

    def open(self):
        self.machine = Machine(self.directory / "machine")
        self.callback(self.machine.close)
        self.enter_context(in_network_of(self.machine.holder.pid))
        write(self.machine.directory / "etc/nsswitch.conf", "hosts: files dns")
        write(self.machine.directory / "etc/resolv.conf", "nameserver 127.0.0.1")
        self.name_server = NameServer()
        self.callback(self.name_server.close)
        self.authority = Authority(self.directory, days=3650)
        self.tls = CLIENT_DISK / "tls"
        self.authority.sign(self.path(self.tls), "alice", "clientAuth")
        self.proxies = []
        self._start_nodes()
        self.node = self.cluster.nodes[0]  # the node that the clients use first
        self.archive_route = ["--bus=system", f"--node={self.node.name}"]
        self.endpoints = ",".join(node.advertised for node in self.cluster.nodes)
        self.variables = self.machine.variables | {"RAFTKV_TLS": self.tls, "RAFTKV_ENDPOINTS": self.endpoints}
        if self.clock_of == "client":
            self.variables |= self.clock.variables

    def path(self, path):
        """Translates a path in the site's mount namespace into one that the test can open."""
        return Path(f"/proc/{self.machine.holder.pid}/root{path}")

    def _mount(self, *words):
        return subprocess.run([*self.machine.enter, "mount", "--no-mtab", *words]).returncode == 0

    def resize(self, disk, size):
        """Resizes a file system. Returns False if its contents are larger than `size`."""
        return self._mount("-o", f"remount,size={size}", disk)

    # The nodes

    def _behind_proxy(self, name, port):
        self.proxies.append(self.enter_context(Proxy(port)))
        return self.proxies[-1].address.replace("127.0.0.1", f"{name}.example")

    def _start_nodes(self):
        self.cluster = cluster = Cluster(self.machine.bus)
        self.callback(self._close_cluster)
        self.node_disk = self.directory / "nodes"
        self.node_disk.mkdir()
        assert self._mount("-t", "tmpfs", "-o", "size=4G", "tmpfs", self.node_disk)
        cluster.nodes = [cluster.make_node(name, data=self.node_disk / name) for name in NAMES]
        cluster.outsiders.clear()
        peers = {node.name: self._behind_proxy(node.name, node.peer_port) for node in cluster.nodes}
        signing = self.authority.copy_to(self.directory / "signing")
        for node in cluster.nodes:
            etcd_port = free_port()
            node.etcd_address = f"127.0.0.1:{etcd_port}"
            node.advertised_etcd = self._behind_proxy(node.name, etcd_port)
            node.advertised = self._behind_proxy(node.name, node.client_port)
            node.settings = [
                f"AdvertiseClients={node.advertised}", f"AdvertisePeers={peers[node.name]}",
                "InitialCluster=" + " ".join(f"{name}={address}" for name, address in peers.items()),
                "ReserveBytes=32M", "[TLS]", f"SigningDirectory={signing}", "CertificateLifetimeSec=20d",
            ]  # fmt: skip
            if self.clock_of == "follower" and node.name == NAMES[0]:
                node.settings = node.settings[: node.settings.index("[TLS]")]
            node.write_configuration()
            hosts = f"{HOSTS},DNS:{node.name}.example"
            self.authority.sign(cluster.directory / node.name, node.name, hosts=hosts)
            node.tls = client_context(self.path(self.tls))
        self.launch(*cluster.nodes)
        wait_until(
            "alice is a user", lambda: not introduce_alice(cluster.leader(), self.authority, self.directory)
        )
        cluster.wait_until_all_have_met()

    def _close_cluster(self):
        for node in self.cluster.running():
            node.kill()
        self.cluster.close()

    def launch_without_waiting(self, node):
        has_clock = self.clock_of in ("signer", "follower") and node.name == NAMES[0]
        node.launch(self.machine.enter, **self.clock.variables if has_clock else {})

    def launch(self, *nodes):
        for node in nodes:
            self.launch_without_waiting(node)
        for node in nodes:
            node.wait_until_it_answers()

    def kill(self, *nodes):
        for node in nodes:
            node.send_signal(SIGKILL)
        for node in nodes:
            node.kill()
            node.paused = False

    def make_leader(self, node):
        def leads():
            if self.cluster.leader() is node:
                return True
            self.call("transfer_leadership", name=node.name)

        wait_until(f"{node.name} is the leader", leads)

    # Requests of the test

    def call(self, kind, node=None, **fields):
        """Sends one request with a short timeout, and does not retry it."""
        awake = [node for node in self.cluster.running() if not node.paused]
        if not awake:
            raise ConnectionRefusedError("no node runs")
        node = node or awake[-1]
        limit = self.call_seconds + 1.5
        client = self.clients.pop(node.process.pid, None) or self.enter_context(node.client(limit=limit))
        try:
            response = client.call(kind, timeout_ms=int(1000 * self.call_seconds), **fields)
        except BaseException:
            client.close()
            raise
        self.clients[node.process.pid] = client
        return response

    def insist(self, kind, **fields):
        return wait_until(f"{kind} succeeds", lambda: self.call(kind, **fields))

    def attempt(self, kind, **fields):
        """Like call(), but returns None if the request fails."""
        with suppress(OSError, EOFError, Refused):
            return self.call(kind, **fields)

    def write_event(self):
        return self.attempt("put", key=b"events/%d" % next(self.numbers), value=b"")

    # The clients

    def start(self, name, *words, **options):
        self.programs[name] = Program(self, name, words, **options)
        self.callback(self.programs[name].close)
        return self.programs[name]

    def describe(self):
        """The last lines of all programs and nodes."""
        said = {name: program.said() for name, program in self.programs.items()}
        said |= {f"node {node.name}": node.said() for node in self.cluster.nodes}
        return "".join(f"\n---- {name}\n" + "\n".join(text.splitlines()[-12:]) for name, text in said.items())
