"""Debian's nginx, PostgreSQL and Redis and a floating address, set up by the guide, under random events.

Each host has its own data. An observer outside the hosts looks at their processes and addresses up to 20
times a second. RAFTKV_SINGLETON_SEED selects the events. The long form makes 200 handovers. To show that
the test can fail, it also runs release 0.5.0, and must find a service running on two hosts at once there:

    scripts/test system -- -m long -k 'test_handovers or many_addresses' -s
"""

import os
import random
import re
import statistics
import time
from collections import defaultdict

import pytest

from hosts import Host, wait_until
from lib.releases import build_release
from packages import in_directory
from servers import Observer, root_with_servers
from singletons import ADDRESS, ADDRESS_OF_NGINX, UNITS, cut, each, follow, form_cluster, mend

TTL = 10  # seconds, the default
# nginx does not stop by itself while a client is slow to read.
DOWNLOAD = r"exec 3<> /dev/tcp/127.0.0.1/80; printf 'GET /large HTTP/1.0\r\n\r\n' >&3; read -u 3; sleep 30 &"


class Site:
    """The hosts and the events. Each event is a generator that strikes a host and some of its subjects,
    yields while they move, and then undoes its fault."""

    CLEAN = ["stop", "reboot", "enable_and_reboot"]
    FAULTS = ["power_loss", "partition", "freeze", "kill", "partition_and_freeze"]
    ALL = [*CLEAN, *FAULTS, "blackout", "upgrade", "crash"]

    def __init__(self, hosts, packages):
        seed = int(os.environ.get("RAFTKV_SINGLETON_SEED") or 1)
        print(f"RAFTKV_SINGLETON_SEED={seed}")
        self.hosts, self.packages, self.random = hosts, packages, random.Random(seed)
        self.version = hosts[0].run("ls", "/etc/postgresql").strip()
        self.units = {
            "nginx": "nginx", "postgres": f"postgresql@{self.version}-main", "redis": "redis-server",
            ADDRESS: "address",
        }  # fmt: skip
        self.observer, self.times = Observer(hosts), defaultdict(list)
        each(self.install, hosts)
        form_cluster(hosts)
        for heading in "## A floating address", "## nginx and Redis", "## PostgreSQL":
            follow(heading, hosts, lambda text: text.replace("15", self.version))

    def install(self, host):
        host.write("/etc/hosts", "127.0.0.1 localhost\n")
        host.run("rm", "/etc/apt/apt.conf.d/99needrestart")
        host.write(f"{UNITS}/raftkv-singleton@.service.d/test.conf", "[Service]\nRestartSec=1\n")
        host.run("truncate", "--size=1G", "/var/www/html/large")
        self.packages.install(host)

    def singletons(self, subjects, kind="singleton"):
        return [f"raftkv-{kind}@{self.units[subject]}.service" for subject in subjects]

    def wait(self, what, condition):
        wait_until(what, lambda: self.observer.check() or condition())

    def settle(self, with_enabled=None):
        def is_settled(host):
            shown = host.run("systemctl", "show", "--value", "-pStatusText", *self.singletons(self.units))
            shown, warnings = re.subn(r"; warning: \S+ is enabled, .*", "", shown)
            if warnings != (3 if host == with_enabled else 0):
                return False
            return list(filter(None, shown.splitlines())) == [
                holder and ("active here" if holder == host else f"standby; active on {holder.name}")
                for holder in map(self.observer.host_of, self.units)
            ]

        self.wait("all run", lambda: all(map(self.observer.host_of, [*self.units, ADDRESS_OF_NGINX])))
        for host in self.hosts:
            self.wait(f"{host.name} knows where they run", lambda: is_settled(host))

    # Events

    def stop(self, host, subjects):
        subjects = self.random.sample(subjects, self.random.randint(1, len(subjects)))
        host.run("systemctl", "stop", *self.singletons(subjects))
        yield subjects
        host.run("systemctl", "start", *self.singletons(subjects))

    def reboot(self, host, subjects):
        host.shut_down()
        yield subjects
        host.boot()

    def enable_and_reboot(self, host, subjects):
        """Enables the servers and reboots, like configuration management that knows nothing of singletons."""
        servers = [self.units[subject] for subject in ("nginx", "postgres", "redis")]
        host.run("systemctl", "enable", *servers)
        yield from self.reboot(host, subjects)
        host.run("systemctl", "restart", "postgresql", *servers, ok=(0, 1))
        self.settle(with_enabled=host)
        host.run("systemctl", "disable", *servers)

    def power_loss(self, host, subjects):
        host.power_off()
        yield subjects
        host.boot()

    def partition(self, host, subjects):
        cut(host, [other for other in self.hosts if other != host])
        yield subjects
        mend(self.hosts)

    def freeze(self, host, subjects):
        each(host.freeze, self.singletons(subjects))
        yield subjects
        each(lambda unit: host.freeze(unit, False), self.singletons(subjects))

    def kill(self, host, subjects):
        host.run("systemctl", "kill", "--signal=KILL", *self.singletons(subjects))
        yield subjects

    def partition_and_freeze(self, host, subjects):
        host.run("systemctl", "kill", "--signal=STOP", *self.singletons(subjects, "guard"))
        for _ in self.freeze(host, subjects):
            yield from self.partition(host, subjects)

    def blackout(self, host, subjects):
        each(Host.power_off, self.hosts)
        for other in self.hosts:
            if other != host:
                other.boot()
        yield subjects
        host.boot()

    def crash(self, host, subjects):
        host.run("systemctl", "kill", "--signal=KILL", *map(self.units.get, subjects), ok=(0, 1))
        # These units have no Restart=.
        yield [subject for subject in subjects if subject in ("nginx", "postgres")]

    def upgrade(self, *_):
        """Reinstalls the same versions on a random host, which runs the package scripts of an upgrade."""
        host = self.random.choice(self.hosts)
        show = ["systemctl", "show", "-pMainPID", *self.singletons(self.units)]
        before = host.run(*show)
        servers = f"/var/cache/apt/archives/{{nginx,nginx-common,redis-server,postgresql-{self.version}}}_*"
        host.copy_in(self.packages.files[1], "/tmp/client.deb")
        host.run("bash", "-c", f"dpkg --install {servers} /tmp/client.deb", limit=600)
        assert "raftkv-singleton@" in host.run("sh", "-c", "needrestart -l -r a 2>&1")
        assert host.run(*show) == before
        yield []

    def strike(self, event, subject=None):
        """Applies the event to the host that runs the subject, by default a random subject."""
        self.settle()
        subject = subject or self.random.choice(list(self.units))
        host = wait_until(f"{subject} runs", lambda: self.observer.host_of(subject))
        subjects = [other for other in self.units if other == subject or self.observer.host_of(other) == host]
        if event in self.FAULTS:
            if "nginx" in subjects:
                host.run("bash", "-c", f"exec > /dev/null 2>&1; {DOWNLOAD}")
            time.sleep(self.random.uniform(0, TTL / 6))  # any moment between two renewals
        since, known = time.monotonic(), len(self.handovers())
        for moving in getattr(self, event)(host, subjects):
            self.wait(f"{moving} move", lambda: not {None, host} & set(map(self.observer.host_of, moving)))
        self.settle()
        for _, left, arrived in self.handovers()[known:]:
            self.times[event].append(arrived - (left if event in self.CLEAN else since))
        print(f"{event} of {host.name}: {len(self.handovers())} handovers so far", flush=True)

    def handovers(self):
        return [move for move in self.observer.moves if move[0] in self.units]

    def strike_until(self, handovers):
        while len(self.handovers()) < handovers:
            for event in self.random.sample(self.ALL, len(self.ALL)):
                if len(self.handovers()) < handovers:
                    self.strike(event)


@pytest.fixture
def machines(work, root, bare_hosts):
    lower = root_with_servers(work, root)
    hosts = [Host(work, lower, number) for number in (71, 72, 73)]
    for host in hosts:
        host.boot()
    yield hosts
    for host in hosts:
        if host.is_on():
            print(host.journal("--lines=150", "--output=short-precise"))
        host.scrap()


@pytest.mark.long
def test_no_server_or_address_is_ever_on_two_hosts(machines, packages):
    site = Site(machines, packages)
    events = ["enable_and_reboot", "partition_and_freeze", "upgrade"]
    events.append(site.random.choice(["power_loss", "blackout"]))
    with site.observer:
        for event in site.random.sample(events, len(events)):
            site.strike(event, "nginx")
    assert site.observer.host_of("postgres").run("psql", "-Atc", "SELECT 1", user="postgres") == "1\n"


@pytest.mark.long
def test_200_handovers(machines, packages):
    site = Site(machines, packages)
    with site.observer:
        site.strike_until(200)
    medians = {event: statistics.median(seconds) for event, seconds in site.times.items()}
    for event, seconds in sorted(site.times.items()):
        print(f"{event}: {len(seconds)} times, median {medians[event]:.2f} s, longest {max(seconds):.2f} s")
    assert all(medians[event] < 1 for event in Site.CLEAN)
    assert all(medians[event] < TTL + 2 for event in Site.FAULTS)


@pytest.mark.long
def test_the_same_events_find_an_overlap_with_0_5_0(machines):
    site = Site(machines, in_directory(build_release("8426d4df", "packages")))
    site.ALL = [event for event in Site.ALL if event != "upgrade"]  # an upgrade would fail for another reason
    with site.observer, pytest.raises(AssertionError, match="on two hosts at once") as found:
        site.strike_until(200)
    print(found.value)
