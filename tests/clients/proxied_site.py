"""A cluster from a plain init, a machine with the proxy of raftkv-proxy@.service, and what can happen to
them."""

import re
import signal
from contextlib import ExitStack, contextmanager

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL
from lib.guide_reader import GuideReader
from lib.locks import Program
from lib.machines import form_cluster, set_up, stop, write
from lib.waiting import LIMIT, wait_until

UNIT = (REPOSITORY / "systemd/raftkv-proxy@.service.in").read_text()


class ProxiedSite(GuideReader, ExitStack):
    """`host` is the name of the application's machine in a guide."""

    def __init__(self, network, host):
        ExitStack.__init__(self)
        self.network, self.members = network, form_cluster(network, 3)
        self.host, self.proxy, self.files = network.add(with_bus=False), None, None
        GuideReader.__init__(self, self.members, **{host: self.host})

    def ok(self, *words):
        """Runs a command as an administrator, and repeats it while the cluster elects a leader."""
        wait_until(f"{words} succeeds", lambda: self.members[-1].ctl(*words).returncode == 0)

    def ask(self, *words):
        return self.members[-1].ok(*words, f"--timeout={LIMIT}")

    def start(self, name, *command, **variables):
        variables = self.host.variables | variables
        program = Program(self.host.directory, name, *self.host.enter, *command, **variables)
        self.callback(lambda: print(f"---- {name}\n{program.said()[-2000:]}"))
        return self.enter_context(program)

    def systemctl(self, name, *words):
        """Starts the proxy as its unit says."""
        instance = re.fullmatch(r"enable --now raftkv-proxy@(.*)", " ".join(words))[1]
        self.files = "/" + instance.replace("-", "/")
        command = re.search("^ExecStart=@BINDIR@/raftkvctl (.*)", UNIT, re.M)[1].replace("%f", self.files)
        command = command.replace("${LISTEN}", re.search("^Environment=LISTEN=(.*)", UNIT, re.M)[1])
        # The leak check cannot inspect a process that has changed its account.
        self.proxy = self.start("proxy", RAFTKVCTL, *command.split(), ASAN_OPTIONS="detect_leaks=0")
        self.restart_proxy = lambda: (self.proxy.end(), self.systemctl(name, *words))
        self.member_in_use()

    def member_in_use(self):
        addresses = wait_until("it has a member", lambda: re.findall("at (.*):4711", self.proxy.said()))
        return self.network.machines[int(addresses[-1].rpartition(".")[2]) - 11]

    def wait_until_healthy(self):
        self.ok("health", "--strict")

    # The events. Each is a context, within which the application must work.

    @contextmanager
    def frozen_member(self):
        frozen = self.member_in_use()
        self.members.sort(key=lambda member: member is not frozen)
        frozen.nodes[frozen.name].send_signal(signal.SIGSTOP)
        try:
            yield
            assert self.member_in_use() is not frozen
        finally:
            frozen.nodes[frozen.name].send_signal(signal.SIGCONT)
        self.wait_until_healthy()

    @contextmanager
    def new_certificate(self):
        """The old certificate is revoked, and all members restart. A proxy that kept it is locked out."""
        user = self.host.ok(f"--config={self.files}/client.conf", "whoami")["user"]
        token = self.ask("invite", f"--user={user}")["token"]
        self.host.ok("join", "--force", f"--directory={self.files}", token)
        for member in self.members:
            stop(member)
            member.launch(member.name)
            self.wait_until_healthy()
        yield

    @contextmanager
    def replaced_members(self):
        for _ in range(3):
            old, new = self.members[0], self.network.add()
            write(new.etc / f"{new.name}.conf.d/patient.conf", "[Raft]", "ElectionTimeoutSec=2s")
            set_up(new, "join", self.ask("invite", new.name)["token"])
            self.members = [*self.members[1:], new]
            self.ask("member", "remove", old.name)
            old.wait_until_it_has_left()
            self.wait_until_healthy()
        yield

    @contextmanager
    def restarted_proxy(self):
        """As in an upgrade of its package."""
        self.restart_proxy()
        yield

    def events(self):
        return self.frozen_member, self.restarted_proxy, self.new_certificate, self.replaced_members
