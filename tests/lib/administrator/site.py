"""The machines of the random administrator, and what a person can do and see on them."""

import json
import re
import shutil
import ssl
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass, field

from lib.administrator.hints import parse
from lib.certificates import client_context
from lib.client import Refused
from lib.cluster import environment, run
from lib.machines import Network, write
from lib.processes import start_process
from lib.waiting import wait_until

USERS = "shop", "shop", "mail"  # one machine each
TIMEOUT = "--timeout=3"
STRACE = ["strace", "-qq", "--output=/dev/null", "--trace=fsync"]


def text_of(path):
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""


class Server:
    """A machine that may have a node."""

    def __init__(self, machine):
        self.machine, self.name, self.etc = machine, machine.name, machine.etc
        self.file, self.authority = self.etc / f"{self.name}.conf", self.etc / "authority"
        self.address = f"192.0.2.1{self.name[-1]}"
        self.marker = self.etc / self.name / "unfinished"
        self.reinstall()

    def reinstall(self):
        self.stop()
        for directory in self.etc, self.machine.data, self.machine.home:
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir(exist_ok=True)
        write(self.etc / f"{self.name}.conf.d/timing.conf", "[Raft]", "HeartbeatSec=300ms")
        self.is_off = False
        self.last = None  # the last Command
        self.begun = None  # the Command that has written the marker
        self.said = []  # the output since the unfinished command on this server began

    def start(self):
        """Starts the node, which may refuse to run, for example if half of its files are missing."""
        self.stop()
        machine, journal = self.machine, write(self.machine.directory / f"{self.name}.journal")
        if not self.file.exists():
            return
        command, variables = [machine.raftkvd, self.name], environment(**machine.variables)
        machine.nodes[self.name] = start_process(command, journal, variables, machine.enter)
        wait_until("it is up", lambda: not self.runs or " is ready" in text_of(journal) and self.state())

    def stop(self):
        if self.name in self.machine.nodes:
            self.machine.stop(self.name)

    @property
    def runs(self):
        return self.name in self.machine.nodes and self.machine.nodes[self.name].poll() is None

    @property
    def cluster_id(self):
        identity = text_of(self.machine.data / self.name / "identity")
        found = re.search(r"^cluster=([1-9]\d*)", identity, re.M)
        return found and found[1]

    @property
    def ca_key(self):
        return text_of(self.authority / "ca.key")

    @property
    def signs(self):
        return self.ca_key and "SigningDirectory=" in text_of(self.file)

    @property
    def trusted(self):
        return text_of(self.etc / self.name / "ca.crt")

    @property
    def is_unfinished(self):
        return self.marker.exists()

    @property
    def is_rotating(self):
        return self.trusted.count("BEGIN CERTIFICATE") > 1 or (self.authority / "rotation").exists()

    def state(self):
        words = "get-property", f"org.raftkv1.{self.name}", "/org/raftkv1", "org.raftkv1.Node", "State"
        return self.machine.bus.busctl(*words).stdout[3:-2]

    def ask(self, *words):
        """The JSON output of a command over D-Bus, which needs no certificate. Returns None if the command
        fails."""
        result = self.machine.ctl("--bus=system", f"--node={self.name}", "--timeout=2", *words)
        return json.loads(result.stdout) if result.returncode == 0 else None

    def keys(self, *options):
        listed = self.ask("list", "step/", *options)
        return listed and {item["key"] for item in listed["items"]}

    def files(self):
        """The files that a refused command must not change. Certificates are left out during a rotation, when
        the node changes them by itself."""
        patterns = ["*.conf", "*/tls.key"] + ["*/ca.*", "*/tls.crt"] * (not self.is_rotating)
        contents = {path: text_of(path) for pattern in patterns for path in self.etc.glob(pattern)}
        return contents | {"data": (self.cluster_id, sorted(self.machine.data.glob("*/former/*")))}

    def admits(self, context):
        """Whether a client can write. Returns None if the node has neither accepted nor refused the
        client."""
        try:
            with self.machine.client(context) as client:
                return bool(client.put(b"app/probe", b"", timeout_ms=1000))
        except Refused as refused:
            return False if "no user" in refused.message or refused.code == "PERMISSION_DENIED" else None
        except (OSError, EOFError) as error:
            return False if re.search("alert|verify failed", str(error)) else None


class Application:
    def __init__(self, machine, user):
        self.machine, self.name, self.user = machine, machine.name, user
        self.directory = machine.home / ".config/raftkv"
        self.loaded = None, None

    @property
    def key(self):
        return text_of(self.directory / "tls.key")

    @property
    def certificates(self):
        return text_of(self.directory / "tls.crt") + text_of(self.directory / "ca.crt")

    def context(self):
        if self.loaded[0] != self.certificates:
            self.loaded = self.certificates, client_context(self.directory)
        return self.loaded[1]

    def copy(self):
        """Returns an SSL context with the current certificate and key, which accepts any server."""
        context = client_context(self.directory)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        return context


@dataclass
class Command:
    """A command line and its runs. Without systemd, a command may need several runs to finish."""

    server: Server
    words: list
    backup: object = None  # the backup that the command restores
    killed_at: int = 0  # each run is killed at its fsync() of this number; 0: never
    runs: list = field(default_factory=list)
    changed: set = field(default_factory=set)  # the files that the last run has changed

    def again(self, *options):
        return Command(self.server, [*self.words, *options], self.backup)

    @property
    def result(self):
        return self.runs[-1]

    @property
    def forced(self):
        return self.words + ["--force"] * ("--force" not in self.words)

    @property
    def hazards(self):
        """The names of the hazards that the command's refusal lists."""
        return set(re.findall(r"^raftkvctl: (?:[A-Z]\w+: )?\[([a-z-]+)\]", self.result.stderr, re.M))

    @property
    def hints(self):
        return parse(self.result.stdout + self.result.stderr)[0]

    @property
    def announced(self):
        """The command's output and warnings, without the reasons for a refusal."""
        warnings = re.findall("warning: .*", "".join(each.stderr for each in self.runs))
        return "\n".join([each.stdout for each in self.runs] + warnings)

    def run_once(self):
        machine, wrapper, variables = self.server.machine, [], self.server.machine.variables
        if self.killed_at:
            wrapper = [*STRACE, f"--inject=fsync:signal=KILL:when={self.killed_at}"]
            variables = variables | {"ASAN_OPTIONS": "detect_leaks=0"}
        before, marker = self.server.files(), text_of(self.server.marker)
        self.runs.append(run(*machine.enter, *wrapper, machine.raftkvctl, *self.words, variables=variables))
        if text_of(self.server.marker) != marker:
            self.server.begun = self
        after = self.server.files()
        self.changed = {name for name in before if before[name] != after.get(name)}
        self.changed |= {name for name in after.keys() - before.keys() if name.suffix == ".conf"}

    def obey(self):
        """Stops or starts the node if the last run asks for it. Returns whether to repeat the command."""
        if "Stop it, and repeat" in self.result.stderr:
            self.server.stop()
        elif "Not finished yet" in self.result.stdout:
            self.server.start()
        else:
            return False
        return len(self.runs) < 4


class Site:
    def __init__(self, directory, size, programs=None):
        """`programs` is the directory src of another build."""
        self.directory, self.network, self.log = directory, Network(directory), []
        self.is_other_build, self.unknown_hints = bool(programs), []
        self.programs = programs
        self.servers = [Server(self.add_machine()) for _ in range(size)]
        self.applications = [Application(self.add_machine(with_bus=False), user) for user in USERS]

    def add_machine(self, **options):
        machine = self.network.add(**options)
        if self.programs:
            machine.use_programs(self.programs)
        return machine

    def execute(self, commands, meanwhile=None):
        """Runs the commands at the same time, each to its end."""
        while commands:
            with ThreadPoolExecutor() as pool:
                futures = [pool.submit(command.run_once) for command in commands]
                while wait(futures, timeout=2.5).not_done:
                    if meanwhile:
                        meanwhile()
            for command, future in zip(commands, futures):
                future.result()
                result, line = command.result, " ".join(command.words)
                self.log.append(f"{command.server.name}# {line}: {result.returncode}")
                self.log.append(result.stdout + result.stderr)
                if command.words[0] not in ("help", "status"):
                    self.unknown_hints += parse(result.stdout + result.stderr)[1]
            commands = [command for command in commands if command.obey()]
