"""The long-lived objects that docs/guide/troubleshooting.md#after-an-outage is about. Each is judged by
its effect, never by what it reports about itself."""

import re
import sys
from pathlib import Path

from lib.archiver import numbers_in
from lib.certificates import client_context
from lib.client import Client
from lib.cluster import RAFTKVCTL
from lib.machines import write
from lib.outages.site import CLIENT_DISK
from lib.python_package import VARIABLES
from lib.waiting import BUILD, wait_until

BOUND = 10  # seconds within which a thing must work again after a fault
PATIENCE = 20  # seconds for which raftkvctl's watches and waiting locks look for a node
DAY = 24 * 3600
EVENT = re.compile(r"events/\d+")


class Thing:
    """A long-lived object, which the constructor starts. Where a method takes `events`, that is the list of
    items below events/, in the order in which they were written."""

    name = None
    program = None

    def __init__(self, site):
        self.site = site

    def is_ready(self, events):
        """Whether the fault can begin."""
        return self.works(events)

    def during_fault(self):
        """Is called about once a second."""

    def after_fault(self):
        """Is called when the cluster takes writes again."""

    def works(self, events):
        raise NotImplementedError

    def expected_error(self, seconds):
        """The pattern of the error with which a fault of this length may end the program, or None."""

    def has_ended_with_error(self, seconds):
        error = self.expected_error(seconds)
        return error and self.program.has_failed() and re.search(error, self.program.said())

    def bound(self, fault, seconds):
        return BOUND

    def items(self, prefix):
        return self.site.call("list", prefix=prefix).items


def keys_of(events):
    return [event.key.decode() for event in events]


def application(site):
    """Returns the process of application.py, which the first call starts."""
    words = [sys.executable, "-uP", Path(__file__).with_name("application.py")]
    return site.programs.get("application") or site.start("application", *words, **VARIABLES)


class Links(Thing):
    name = "links between members"

    def works(self, events):
        for node in self.site.cluster.nodes:
            members = self.site.call("status", node, cluster=True).members
            if not all(member.answers for member in members):
                return False
            self.site.call("put", node, key=b"links", value=b"")
            self.site.call("get", node, key=events[-1].key, stale=True)
        return True


# ---- watches ----


class Watch(Thing):
    def seen(self):
        return EVENT.findall(self.program.said())

    def works(self, events):
        """Whether the watch has received each event once, and in order."""
        return self.seen()[:len(events)] == keys_of(events)


class TcpWatch(Watch):
    name = "`raftkvctl watch` over TCP"

    def __init__(self, site, *route):
        super().__init__(site)
        words = [RAFTKVCTL, *route, "watch", "--prefix=events/", "--from-revision=1"]
        self.program = site.start(type(self).__name__, *words)

    def expected_error(self, seconds):
        return seconds > PATIENCE and "to resume, use --from-revision="


class BusWatch(TcpWatch):
    name = "`raftkvctl watch` over D-Bus"

    def __init__(self, site):
        super().__init__(site, "--bus=system", f"--node={site.node.name}")


class EtcdWatch(Watch):
    name = "`etcdctl watch`"

    def __init__(self, site):
        super().__init__(site)
        files = [f"--cacert={site.tls}/ca.crt", f"--cert={site.tls}/tls.crt", f"--key={site.tls}/tls.key"]
        words = ["etcdctl", f"--endpoints=https://{site.node.advertised_etcd}", *files]
        self.program = site.start("etcdctl", *words, "watch", "--prefix", "--rev=1", "events/")

    def expected_error(self, seconds):
        """etcdctl asks the node to cancel its watch if there is no leader."""
        return "watch was canceled .etcdserver: no leader"

    def bound(self, fault, seconds):
        """gRPC's pauses between connection attempts grow with the outage."""
        return BOUND + seconds


class PythonWatch(Watch):
    name = "a watch in a program"

    def __init__(self, site):
        super().__init__(site)
        self.program = application(site)

    def seen(self):
        return re.findall(r"^watch (.*)", self.program.said(), re.M)


class Mirror(PythonWatch):
    name = "a mirror"

    def works(self, events):
        copies = re.findall(r"^mirror (.*)", self.program.said(), re.M)
        return copies and set(copies[-1].split()) >= set(keys_of(events))


# ---- locks and registrations ----


class HeldLock(Thing):
    name = "a held lock"

    def __init__(self, site):
        super().__init__(site)
        words = [RAFTKVCTL, "lock", "held", *site.lock_options, "--", "sleep", "infinity"]
        self.program = site.start("holder", *words)
        self.lease = self.remaining_ms = None

    def is_ready(self, events):
        self.lease = next((item.lease for item in self.items(b"locks/held/")), None)
        return self.lease

    def works(self, events):
        """Whether the lock's lease has been renewed since the last call."""
        [lease] = self.site.call("leases", lease=self.lease).leases
        before, self.remaining_ms = self.remaining_ms, lease.remaining_ms
        return before and self.remaining_ms > before and self.program.process.poll() is None

    def expected_error(self, seconds):
        return "lock held is lost"


class WaitingLock(Thing):
    """A waiter for a lock that the test itself holds, and releases as soon as the fault allows."""

    name, lock = "a waiting `raftkvctl lock`", "waiting"

    def __init__(self, site):
        super().__init__(site)
        self.holder = f"locks/{self.lock}/holder".encode()
        site.insist("put", key=self.holder, value=b"")
        self.program = self.start()

    def start(self):
        return self.site.start("waiter", RAFTKVCTL, "lock", self.lock, "--", "echo", "acquired")

    def is_ready(self, events):
        return len(self.items(f"locks/{self.lock}/".encode())) == 2

    def during_fault(self):
        self.site.attempt("delete", key=self.holder)

    def after_fault(self):
        self.site.insist("delete", key=self.holder)

    def works(self, events):
        return "acquired" in self.program.said().splitlines()

    def expected_error(self, seconds):
        return seconds > PATIENCE and "no node could be reached"


class PythonWaitingLock(WaitingLock):
    name, lock = "a waiting lock in a program", "python-waiting"
    expected_error = Thing.expected_error

    def start(self):
        return application(self.site)


class ReleasedLock(Thing):
    """A lock with a TTL of ten minutes, which its program releases during the fault."""

    name, prefix = "a released lock", b"locks/released/"

    def is_ready(self, events):
        return self.items(self.prefix)

    def during_fault(self):
        application(self.site).process.stdin.write(b"\n")

    def works(self, events):
        return not self.items(self.prefix)


class ClosedRegistration(ReleasedLock):
    name, prefix = "a closed registration", b"services/closed"


class Registration(Thing):
    """A registration whose key is deleted after the fault, and must come back."""

    name = "a registration"

    def after_fault(self):
        self.site.insist("delete", key=b"services/open")

    def works(self, events):
        return self.items(b"services/open")


# ---- units ----


class Pull(Thing):
    name, place = "a pull", CLIENT_DISK / "pulled"

    def __init__(self, site):
        super().__init__(site)
        site.start("pull", RAFTKVCTL, "pull", "--follow", "events/", self.place, unit="raftkv-pull")

    def works(self, events):
        pulled = {f"events/{file.name}" for file in self.site.path(self.place).iterdir()}
        return pulled >= set(keys_of(events))

    def bound(self, fault, seconds):
        """The pull's pause after a failed update doubles, up to a minute."""
        return BOUND + min(seconds, 60) if fault == "client's disk" else BOUND


class Singleton(Thing):
    name = "a singleton"

    def __init__(self, site):
        super().__init__(site)
        self.manager = site.start("service-manager", BUILD / "tests/lib/programs/service-manager")
        wait_until("the service manager is ready", lambda: "ready" in self.manager.said().split())
        words, notify = [RAFTKVCTL, "singleton", "job"], "/run/systemd/notify"
        site.start("guard", *words, "--guard", unit="raftkv-guard", NOTIFY_SOCKET=notify)
        site.start("singleton", *words, *site.lock_options, unit="raftkv-singleton", NOTIFY_SOCKET=notify)

    def works(self, events):
        """The unit runs, with the token of the lock's current holder."""
        tokens = [item.create_revision for item in self.items(b"locks/job.service/")]
        return tokens and self.manager.said().split()[-1] == str(min(tokens))


class Archiver(Thing):
    name, place = "the archiver", CLIENT_DISK / "archive"

    def __init__(self, site):
        super().__init__(site)
        words = [RAFTKVCTL, *site.archive_route, "archive", self.place]
        site.start("archiver", *words, unit="raftkv-archive")

    def works(self, events):
        """Whether the archive has the last event, and no gap. Only a step of the leader's clock may start a
        new timeline, which needs a base of its own."""
        place = self.site.path(self.place)
        revisions = [numbers_in(file.name)[-1] for file in (*place.glob("*.changes"), *place.glob("*.base"))]
        gaps, bases = ([*place.glob(pattern)] for pattern in ("*.gap", "*.base"))
        if not all(self.site.clock_of == "signer" and b"clock was set" in gap.read_bytes() for gap in gaps):
            return False
        ended = max((numbers_in(gap.name)[0] for gap in gaps), default=-1)
        is_whole = any(numbers_in(base.name)[0] > ended for base in bases)
        return is_whole and max(revisions) >= events[-1].modify_revision


class Renewal(Thing):
    """The renewal of a certificate that becomes due during the fault. This thing starts last."""

    name, place = "certificate renewal", CLIENT_DISK / "renewed"

    def is_ready(self, events):
        site, files = self.site, self.site.path(self.place)
        site.insist("set_user", user={"name": "shop"})
        write(files / "client.conf", "[Client]", f"Endpoints={site.endpoints}")
        site.authority.sign_renewable(files, "shop", "clientAuth", -DAY, DAY + 2 * 4)
        self.first = (files / "tls.crt").read_text()
        words = [RAFTKVCTL, "certificate", "renew", "--follow", f"--directory={self.place}"]
        program = site.start("renewal", *words, unit="raftkv-renew", RAFTKV_ENDPOINTS="")
        return wait_until("it has connected", program.has_socket)

    def works(self, events):
        """Whether there is a new certificate, and the clients' node admits it."""
        files = self.site.path(self.place)
        if (files / "tls.crt").read_text() == self.first:
            return False
        with Client(self.site.node.client_port, tls=client_context(files)) as client:
            return client.status()


# The order matters: the lock that the application waits for must be taken before the application starts.
THINGS = [
    Links, HeldLock, WaitingLock, PythonWaitingLock, ReleasedLock, Registration, ClosedRegistration, TcpWatch,
    BusWatch, EtcdWatch, PythonWatch, Mirror, Pull, Singleton, Archiver, Renewal,
]  # fmt: skip
