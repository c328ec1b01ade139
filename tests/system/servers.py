"""Debian's own servers on hosts, and an observer that sees where they run without asking systemd."""

import contextlib
import http.client
import itertools
import os
import re
import threading
import time
from pathlib import Path

from layers import root_with_layer
from singletons import ADDRESS, ADDRESS_OF_NGINX, addresses

PACKAGES = ["needrestart", "nginx", "postgresql", "redis-server"]
COMMAND_LINES = re.compile(
    rb"(?P<nginx>nginx: )|(?P<postgres>postgres: |\S*/postgres\0-D)|(?P<redis>/usr/bin/redis-server)"
)


def root_with_servers(work, root):
    """The lower directories of a host on which the servers are installed. They are cached beside `root`."""
    layer = root.with_name("-".join([root.name, *PACKAGES]))
    command = ["env", "NEEDRESTART_SUSPEND=1", "apt-get", "-y", "--no-install-recommends", "install"]
    return root_with_layer(work, root, layer, lambda host: host.run(*command, *PACKAGES, limit=900))


def fetch(web, port=8080):
    connection = http.client.HTTPConnection(web.address, port, timeout=60)
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        return response.read().decode().strip() if response.status == 200 else response.status
    except (ConnectionRefusedError, ConnectionResetError):  # "nginx -t" listens on free ports for a moment
        return None
    finally:
        connection.close()


class Observer:
    """A context manager that looks at all processes and addresses up to 20 times a second. A subject is the
    name of a group in COMMAND_LINES, or an address."""

    def __init__(self, hosts):
        self.hosts = {host.name: host for host in hosts}
        self.seen = set()  # (subject, the host's name, process)
        self.last = {}  # for each subject, the host's name and the time
        self.moves = []  # (subject, when it was last seen on the old host, and first on the new one)
        self.overlaps = set()
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.watch)

    def look(self):
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb", buffering=0) as file:
                if server := COMMAND_LINES.match(file.read(100)):
                    for name in self.hosts.keys() & Path(f"/proc/{pid}/cgroup").read_text().split("/"):
                        yield server.lastgroup, name, pid
        for name, host in self.hosts.items():
            with contextlib.suppress(OSError):
                for address in addresses(host) & {ADDRESS, ADDRESS_OF_NGINX}:
                    yield address, name, None

    def watch(self):
        while not self.ended.wait(0.05):
            seen, now = set(self.look()), time.monotonic()
            # A scan is not atomic. But two processes that two scans in a row have both seen existed together
            # at the moment between the scans.
            for a, b in itertools.combinations(seen & self.seen, 2):
                if a[0] == b[0] and a[1] != b[1]:
                    self.overlaps.add((a[0], *sorted([a[1], b[1]])))
            self.seen = seen
            for subject in {subject for subject, _, _ in seen}:
                if host := self.host_of(subject):
                    old, left = self.last.get(subject, (host.name, now))
                    if old != host.name:
                        self.moves.append((subject, left, now))
                    self.last[subject] = host.name, now

    def host_of(self, subject):
        """The host on which the subject runs, or None unless there is exactly one."""
        names = {name for seen, name, _ in self.seen if seen == subject}
        return self.hosts[names.pop()] if len(names) == 1 else None

    def check(self):
        assert self.thread.is_alive()
        assert not self.overlaps, f"on two hosts at once: {self.overlaps}"

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
