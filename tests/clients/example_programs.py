"""The programs of examples/ in every language, side by side on machines next to a cluster."""

import itertools
import os
import re
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from signal import SIGKILL

from documents import REPOSITORY
from lib.certificates import client_context
from lib.locks import Program
from lib.machines import set_up, write
from lib.python_package import VARIABLES
from lib.waiting import BUILD, wait_until
from programs import Programs, build_go

EXAMPLES = REPOSITORY / "examples"
TTL = 30  # seconds; no example has a longer one


@dataclass
class Language:
    """A program with the commands and the output of demo.py or, with `only_elects`, those of leader.c."""

    command: list
    variables: dict = field(default_factory=dict)
    only_elects: bool = False


# The commands run in a directory that has the Go program and raftkv_pb2.py.
LANGUAGES = {
    "python": Language(["/usr/bin/python3", "-B", EXAMPLES / "python/demo.py"], {"PYTHONPATH": "."}),
    "package": Language(["/usr/bin/python3", "-B", REPOSITORY / "tests/clients/package_demo.py"], VARIABLES),
    "go": Language(["./demo"]),
    "node": Language(["node", EXAMPLES / "node/demo.js"]),
    "curl": Language(["bash", EXAMPLES / "curl/demo.sh"]),
    "c": Language([BUILD / "examples/c/leader"], only_elects=True),
}
DEMOS = [name for name, language in LANGUAGES.items() if not language.only_elects]


def build_examples(directory):
    build_go(Programs(directory), EXAMPLES / "go/demo.go")
    Programs(directory).run("protoc", f"-I{REPOSITORY}/proto", "--python_out=.", "raftkv.proto")
    os.mkfifo(directory / "keyboard")


def wait_for(program, pattern, provoke=lambda: None):
    def found():
        provoke()
        has_exited, match = program.process.poll() is not None, re.search(pattern, program.said())
        assert match or not has_exited, f"{program.output.name} has exited: {program.said()}"
        return match

    return wait_until(f"{program.output.name} prints {pattern}", found, interval=0.2)


def is_working(program):
    """Whether it acts as the holder of its lock."""
    states = re.findall("^(locked|leads|waits)", program.said(), re.M)
    return bool(states) and states[-1] != "waits" and program.process.poll() is None


class Site(ExitStack):
    """Three members, and the machines `active` and `standby`, which share one user's certificate."""

    def __init__(self, network, built, has_tls):
        super().__init__()
        self.network, self.built, self.numbers = network, built, itertools.count()
        self.members = [network.add(with_bus=has_tls) for _ in range(3)]
        self.active, self.standby = network.add(with_bus=False), network.add(with_bus=False)
        self.files = network.directory / "shop" if has_tls else None
        self.tls = None  # the administrator's TLS context
        self.serving = self.members[0]  # the member that the test itself uses
        for member in self.members:
            drop_ins = member.etc / f"{member.name}.conf.d"
            write(drop_ins / "etcd.conf", "[Node]", f"ListenEtcd={self.address(member)}:2379")
            write(drop_ins / "patient.conf", "[Raft]", "ElectionTimeoutSec=2s")
        if has_tls:
            self.form_with_init()
        else:
            self.form_by_hand()
        self.wait_until_healthy()

    def address(self, machine):
        return f"192.0.2.{11 + self.network.machines.index(machine)}"

    def form_with_init(self):
        first, *others = self.members
        set_up(first, "init")
        for member in others:
            set_up(member, "join", first.ok("invite", member.name)["token"])
        first.ok("role", "set", "app", "read-write:app/", "read-write:locks/", "read-write:elections/")
        token = first.ok("invite", "--user=shop", "--role=app")["token"]
        self.active.ok("join", f"--directory={self.files}", token)
        self.tls = client_context(first.home / ".config/raftkv")

    def form_by_hand(self):
        peers = ",".join(f"{member.name}={self.address(member)}:4712" for member in self.members)
        for member in self.members:
            address = self.address(member)
            write(
                member.etc / f"{member.name}.conf", "[Node]", f"InitialCluster={peers}",
                "ListenClients=0.0.0.0:4711", f"AdvertiseClients={address}:4711",
                f"ListenPeers={address}:4712", "[TLS]", "AllowPlain=yes",
            )  # fmt: skip
            member.launch(member.name)

    def wait_until_healthy(self):
        for member in self.members:
            wait_until(f"{member.name} serves", lambda: self.call("members", through=member))

    def call(self, kind, through=None, **fields):
        """Repeats the request until it succeeds."""

        def attempt():
            with (through or self.serving).client(self.tls) as client:
                return client.call(kind, **fields)

        return wait_until(f"{kind} succeeds", attempt)

    def start(self, language, machine, *words, **changes):
        """Starts an example program. Its standard input stays open and empty."""
        addresses, scheme = list(map(self.address, self.members)), "https" if self.files else "http"
        variables = machine.variables | LANGUAGES[language].variables | {
            "PATH": "/usr/bin", "no_proxy": "*", "RAFTKV_TLS": str(self.files or "no"),
            "RAFTKV_ENDPOINTS": ",".join(f"{address}:4711" for address in addresses),
            "ETCD_ENDPOINTS": ",".join(f"{scheme}://{address}:2379" for address in addresses),
        } | changes  # fmt: skip
        shell = ["setsid", "sh", "-c", 'cd "$0" && exec "$@" <> keyboard', self.built]
        name = f"{language}-{words[0]}-{next(self.numbers)}"
        command = [*machine.enter, *shell, *LANGUAGES[language].command, *words]
        program = self.enter_context(Program(machine.directory, name, *command, **variables))
        self.callback(end_group, program)
        return program

    def start_demos(self, *words, **changes):
        return [self.start(language, self.active, *words, **changes) for language in DEMOS]


def end_group(program):
    """Kills the program's process group. Prints the end of its output, which pytest shows if the test has
    failed."""
    print(f"---- {program.output.name}: status {program.process.poll()}\n{program.said()[-600:]}")
    if program.process.poll() is None:
        with suppress(ProcessLookupError):
            os.killpg(program.process.pid, SIGKILL)


class Contest:
    """A lock of one language, with its holder on the machine `active` and a waiter on `standby`."""

    def __init__(self, site, language):
        self.site, self.language = site, language
        elects = LANGUAGES[language].only_elects
        self.prefix = f"{'elections' if elects else 'locks'}/{language}/".encode()
        self.words = [language, "value"] if elects else ["lock", language]
        self.holder = site.start(language, site.active, *self.words)
        self.waiter = self.places = None

    def add_waiter(self):
        wait_for(self.holder, "locked|leads")
        self.waiter = self.site.start(self.language, self.site.standby, *self.words)

    def note_places(self):
        wait_until(f"{self.language} waits", lambda: len(self.queue()) == 2)
        self.places = self.queue()

    def queue(self):
        return sorted(self.site.call("list", prefix=self.prefix).items, key=lambda item: item.create_revision)

    def tokens(self):
        return [item.create_revision for item in self.queue()]

    def has_changed_hands(self):
        assert self.waiter.process.poll() is None, f"the waiter of {self.language} has exited"
        if not is_working(self.waiter):
            return False
        assert not is_working(self.holder), f"the lock of {self.language} has two holders"
        return True


class Workload:
    """A holder, a waiter and a watch in each language."""

    def __init__(self, site):
        self.site = site
        self.contests = [Contest(site, language) for language in LANGUAGES]
        self.watches = site.start_demos("watch", "app/")
        for step in Contest.add_waiter, Contest.note_places:
            for contest in self.contests:
                step(contest)
        for watch in self.watches:
            wait_for(watch, "app/ready", lambda: site.call("put", key=b"app/ready"))

    def wait_for_renewals(self, *places):
        """Waits until the leases are renewed. Place 0 selects the holders' leases, and 1 the waiters'."""
        pending = {each.places[place].lease: each.language for each in self.contests for place in places}
        earlier = {}

        def all_are_renewed():
            remaining = {lease.id: lease.remaining_ms for lease in self.site.call("leases").leases}
            for lease, language in list(pending.items()):
                assert lease in remaining, f"a lease of {language} has ended"
                if remaining[lease] > earlier.get(lease, remaining[lease]):
                    del pending[lease]
            earlier.update(remaining)
            return not pending

        wait_until("the leases are renewed", all_are_renewed, interval=0.3)

    def check_keys(self):
        """New programs write, and each watch has printed every write once and in order."""
        site = self.site
        keys = {name: f"app/key-{next(site.numbers)}" for name in DEMOS}
        for put in [site.start(name, site.active, "put", key, name) for name, key in keys.items()]:
            assert put.wait() == 0, put.output.name
        items = sorted(site.call("list", prefix=b"app/key-").items, key=lambda item: item.create_revision)
        assert sorted(item.value.decode() for item in items[-len(DEMOS) :]) == sorted(DEMOS)
        expected = [f"put {item.key.decode()} {item.value.decode()}" for item in items]
        for watch in self.watches:
            wait_for(watch, expected[-1])
            assert re.findall("put app/key-.*", watch.said()) == expected

    def check_all_go_on(self):
        self.check_keys()
        self.wait_for_renewals(0, 1)
        for contest in self.contests:
            wait_until(f"{contest.language} holds its lock", lambda: is_working(contest.holder))
            assert not contest.has_changed_hands()
            assert contest.tokens() == [item.create_revision for item in contest.places], contest.language

    def check_waiters_take_over(self):
        wait_until("the waiters work", lambda: all([each.has_changed_hands() for each in self.contests]))
        for contest in self.contests:
            assert contest.tokens() == [contest.places[1].create_revision], contest.language

    def end_holders(self):
        """Kills the holders and revokes their leases, to save the wait for their expiry."""
        for contest in self.contests:
            contest.holder.end(SIGKILL)
            self.site.members[0].ctl("lease", "revoke", contest.places[0].lease)
