"""The injected faults. Each is a context manager for a Site, and is over when its block has ended."""

import os
import resource
import signal
from contextlib import contextmanager, suppress
from itertools import count

from lib.clocks import YEAR, back_to_1970
from lib.outages.site import CLIENT_DISK
from lib.processes import processes_of
from lib.waiting import wait_until

FAULTS = {}
CLOCK_ERRORS = {
    "in 1970": back_to_1970,
    "a year ahead": lambda: YEAR,
    "twenty years ahead": lambda: 20 * YEAR,
}
# These programs keep their limit of descriptors. The singleton's guard needs descriptors to stop the unit,
# and service-manager stands in for systemd.
KEEP_DESCRIPTORS = ("guard", "service-manager")
LOWEST_LIMIT = 4  # not lower, because poll() fails if it gets more entries than the limit of descriptors


def fault(name, leader=1):
    """A decorator that registers a fault. `leader` is the index of the node that leads before the fault. The
    clients use node 0."""

    def add(function):
        FAULTS[name] = contextmanager(function)
        FAULTS[name].leader = leader
        return FAULTS[name]

    return add


@contextmanager
def frozen(node):
    node.pause()
    yield
    node.resume()


def cut_clients(site):
    """Cuts the clients' connections, because a client needs files and descriptors only for a new one."""
    peer_ports = [node.peer_port for node in site.cluster.nodes]
    for proxy in site.proxies:
        if proxy.target not in peer_ports:
            proxy.cut()


@fault("frozen leader")
def frozen_leader(site):
    with frozen(site.cluster.nodes[1]):
        yield


@fault("frozen node")
def frozen_node(site):
    with frozen(site.node):
        yield


@fault("power loss", leader=0)
def power_loss(site):
    """Pauses the node and then kills it, so that it never executes the requests sent meanwhile."""
    site.node.pause()
    yield
    site.kill(site.node)
    site.launch(site.node)


@fault("all down")
def all_down(site):
    site.kill(*site.cluster.nodes)
    yield
    site.launch(*site.cluster.nodes)


@fault("no DNS")
def no_dns(site):
    """The nodes restart, so that they and their clients need new connections."""
    site.name_server.answers = False
    site.kill(*site.cluster.nodes)
    site.launch(*site.cluster.nodes)
    yield
    site.name_server.answers = True


@fault("dead proxy")
def dead_proxy(site):
    """The proxies stall. Afterwards, their older connections stay open, but never carry anything again."""
    for proxy in site.proxies:
        proxy.passes.clear()
        proxy.strand()
    yield
    for proxy in site.proxies:
        proxy.passes.set()


@fault("hung bus")
def hung_bus(site):
    site.machine.bus.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        site.machine.bus.process.send_signal(signal.SIGCONT)


def clients_of(site):
    programs = [program for name, program in site.programs.items() if name not in KEEP_DESCRIPTORS]
    running = [program.process for program in programs if program.process.poll() is None]
    return [pid for process in running for pid in processes_of(process.pid)]


def limit_descriptors(site, limit_of):
    for pid in clients_of(site):
        with suppress(ProcessLookupError, FileNotFoundError):
            hard = resource.prlimit(pid, resource.RLIMIT_NOFILE)[1]
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit_of(pid), hard))


@fault("no descriptor")
def no_descriptor(site):
    limit_descriptors(site, lambda pid: LOWEST_LIMIT)
    cut_clients(site)
    yield
    limit_descriptors(site, lambda pid: resource.getrlimit(resource.RLIMIT_NOFILE)[0])


@fault("one descriptor")
def one_descriptor(site):
    """Leaves clients one free descriptor: enough to connect, but not to read their TLS files."""

    def leaving_one(pid):
        used = os.listdir(f"/proc/{pid}/fd")
        return max(LOWEST_LIMIT, 1 + next(number for number in count() if str(number) not in used))

    with no_descriptor(site):
        wait_until("the connections are closed", lambda: not site.programs["application"].has_socket())
        limit_descriptors(site, leaving_one)
        yield


@fault("no certificate")
def no_certificate(site):
    files = list(site.path(CLIENT_DISK).glob("*/tls.crt"))
    for file in files:
        file.rename(file.with_suffix(".away"))
    cut_clients(site)
    yield
    for file in files:
        file.with_suffix(".away").rename(file)


@contextmanager
def full(site, disk):
    """Makes a file system full, by shrinking it to the size of its contents."""

    def shrink():
        status = os.statvfs(site.path(disk))
        return site.resize(disk, (status.f_blocks - status.f_bfree) * status.f_frsize)

    wait_until("the disk is full", shrink)  # shrink() fails if a file has just grown
    yield
    assert site.resize(disk, "4G")


@fault("client's disk")
def full_client_disk(site):
    with full(site, CLIENT_DISK):
        yield


@fault("nodes' disks")
def full_node_disks(site):
    with full(site, site.node_disk):
        yield


@contextmanager
def wrong_clock(site, error, from_the_start):
    """Sets the site's clock. With `from_the_start`, the node or the clients' units start again with it."""
    site.clock.set(CLOCK_ERRORS[error]())
    if from_the_start and site.clock_of == "client":
        for program in site.programs.values():
            if program.restarter:
                program.process.kill()
    elif from_the_start:
        site.kill(site.node)
        site.launch_without_waiting(site.node)
    cut_clients(site)
    yield
    site.clock.set(0)
