"""Machines without systemd on a private network, each with its own host name, /etc and /var/lib."""

import ctypes
import json
import os
import shutil
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

from lib.bus import Bus
from lib.client import Client
from lib.cluster import BUILD, EXIT_STATUS_REMOVED, RAFTKVCTL, RAFTKVD, assert_no_complaint, environment, run
from lib.processes import start_child, start_process
from lib.rights import require_namespaces
from lib.terminal import Terminal
from lib.waiting import LIMIT, PATIENT, wait_until

NAMESPACES = ["--net", "--mount", "--uts"]


def write(path, *lines, mode=0o644):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(f"{line}\n" for line in lines))
    path.chmod(mode)
    return path


class Namespaces:
    """Linux namespaces that a shell script prepares, and that exist until close()."""

    def __init__(self, script, *arguments):
        require_namespaces()
        script += "; echo ready; exec cat"
        command = ["unshare", *NAMESPACES, "--propagation=private", "sh", "-ec", script]
        self.holder = start_child(
            [*command, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        )  # fmt: skip
        assert self.holder.stdout.readline() == "ready\n"
        self.enter = ["nsenter", f"--target={self.holder.pid}", *NAMESPACES]

    def ip(self, *commands):
        subprocess.run([*self.enter, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)

    def close(self):
        self.holder.communicate(timeout=LIMIT)


class Machine(Namespaces):
    """A machine with a loopback interface, a home directory and, if `with_bus`, a system bus."""

    def __init__(self, directory, name="machine", with_bus=True):
        self.directory, self.name = directory, name
        self.etc, self.data = directory / "etc/raftkv", directory / "lib/raftkv"
        self.home = directory / "home"
        self.raftkvctl, self.raftkvd = RAFTKVCTL, RAFTKVD
        self.etc.mkdir(parents=True)
        self.data.mkdir(parents=True)
        write(directory / "etc/nsswitch.conf", "hosts: files")
        self.write_hosts(f"127.0.1.1 {name}")
        self.bus, self.nodes = Bus() if with_bus else None, {}
        self.variables = {
            "HOME": str(self.home), "XDG_CONFIG_HOME": "", "RAFTKV_CONFIG": "", "RAFTKV_TLS": "",
            "XDG_STATE_HOME": "", "PATH": f"{RAFTKVD.parent}:{os.environ['PATH']}",
            "DBUS_SYSTEM_BUS_ADDRESS": self.bus.address if with_bus else f"unix:path={directory}/no-bus",
        }  # fmt: skip
        # An empty /run hides the real machine's systemd.
        super().__init__(
            'ip link set lo up; echo "$1" > /proc/sys/kernel/hostname; mount -t tmpfs tmpfs /run;'
            'mount --bind "$0/lib" /var/lib; mount --bind "$0/etc" /etc', directory, name,
        )  # fmt: skip

    def use_programs(self, programs):
        """`programs` is the directory src of a build. raftkvctl finds raftkvd through PATH."""
        self.raftkvctl, self.raftkvd = programs / "raftkvctl/raftkvctl", programs / "daemon/raftkvd"
        self.variables["PATH"] = f"{self.raftkvd.parent}:{os.environ['PATH']}"

    def write_hosts(self, *lines):
        write(self.directory / "etc/hosts", "127.0.0.1 localhost", *lines)

    def ctl(self, *words, wrapper=(), input=None, **variables):
        command = [*self.enter, *wrapper, self.raftkvctl, "--output=json", *words]
        return run(*command, input=input, variables=self.variables | variables)

    def ok(self, *words, **options):
        """Returns the JSON output of a command that must succeed."""
        result = self.ctl(*words, **options)
        assert result.returncode == 0, result.stderr + self.describe_journals()
        return json.loads(result.stdout)

    def describe_journals(self):
        """Returns the last lines of the nodes' journals, including those on the other machines."""
        paths = sorted(self.directory.parent.glob("*/*.journal"))
        return "".join(f"\n{path}:\n{path.read_text(errors='replace')[-2500:]}" for path in paths)

    def terminal(self, *words):
        variables = [f"{name}={value}" for name, value in self.variables.items()]
        return Terminal(*self.enter, "env", *variables, self.raftkvctl, *words)

    def client(self, tls):
        """Connects to the machine's node, from a thread that has entered its network namespace."""

        def connect():
            with open(f"/proc/{self.holder.pid}/ns/net") as namespace:
                assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0
            return Client(4711, tls=tls)

        with ThreadPoolExecutor(1) as thread:
            return thread.submit(connect).result()

    def alarms(self):
        """The most severe alarm of each member that has one."""
        return {member["name"]: member["alarm"] for member in self.ok("status")["members"] if member["alarm"]}

    def launch(self, name):
        """Starts raftkvd, and waits until it is ready."""
        journal = write(self.directory / f"{name}.journal")
        command = [self.raftkvd, name]
        self.nodes[name] = start_process(command, journal, environment(**self.variables), self.enter)
        wait_until(f"{name} is ready", lambda: " is ready" in journal.read_text() or self.nodes[name].poll())
        assert self.nodes[name].poll() is None, journal.read_text()
        if self.bus:
            wait_until("it is on the bus", lambda: self.bus.has_name(f"org.raftkv1.{name}"))

    def wait_until_it_has_left(self):
        """Waits until the removed node has exited. A node learns of its removal only after "member remove"
        has returned; it then records the removal and exits."""
        assert self.nodes[self.name].wait(LIMIT) == EXIT_STATUS_REMOVED

    def stop(self, name):
        node = self.nodes.pop(name)
        node.kill()
        node.wait(LIMIT)
        assert_no_complaint((self.directory / f"{name}.journal").read_text())

    def close(self):
        for name in list(self.nodes):
            self.stop(name)
        super().close()
        if self.bus:
            self.bus.close()


class Network(Namespaces):
    """A bridge for the machines db-1, db-2 ... at 192.0.2.11, 192.0.2.12 ..."""

    def __init__(self, directory):
        super().__init__("ip link add switch type bridge; ip link set switch up")
        self.directory, self.machines = directory, []

    def add(self, **options):
        number = len(self.machines) + 1
        machine = Machine(self.directory / f"db-{number}", f"db-{number}", **options)
        self.machines.append(machine)
        self.ip(
            f"link add port{number} type veth peer name eth0 netns {machine.holder.pid}",
            f"link set port{number} master switch up",
        )
        machine.ip(f"address add 192.0.2.{10 + number}/24 dev eth0", "link set eth0 up")
        write(machine.etc / f"{machine.name}.conf.d/patient.conf", *PATIENT)
        return machine

    def close(self):
        for machine in self.machines:
            machine.close()
        super().close()


def set_up(machine, *command, **options):
    begun = machine.ok(*command, **options)
    assert not begun["finished"] and begun["start"] == f"raftkvd {begun['name']}"
    machine.launch(begun["name"])
    repeated = machine.ok(*command, **options)
    twice = set(repeated["steps"]) & set(begun["steps"])
    assert repeated["finished"] and all(step.startswith("Replaced the certificate") for step in twice)
    return repeated


def stop(*machines):
    for machine in machines:
        machine.stop(machine.name)


def purge(machine):
    """Empties raftkv's configuration and data directories. Root's home directory is kept."""
    for directory in machine.etc, machine.data:
        shutil.rmtree(directory)
        directory.mkdir()


def refusal(result, status):
    assert result.returncode == status, result.stderr
    return result.stderr


def killed_at(machine, call, number, *command):
    """Kills the command before its nth use of a system call. Returns whether the command was killed."""
    kill = f"--inject={call}:signal=KILL:when={number}"
    strace = ["strace", "-qq", "--output=/dev/null", f"--trace={call}", kill]
    # The leak check needs ptrace, which strace is using.
    result = machine.ctl(*command, wrapper=strace, ASAN_OPTIONS="detect_leaks=0")
    assert result.returncode in (0, -signal.SIGKILL), result.stderr
    return result.returncode != 0


def losing_answers(machine, request, count, *command):
    """Runs a command that loses the answers to its first `count` requests with the bytes `request`.
    Its standard error has "lost an answer" for each of them."""
    return machine.ctl(
        *command, LD_PRELOAD=BUILD / "tests/lib/programs/lost-answers.so", LOST_REQUEST=request.hex(),
        LOST_ANSWERS=str(count), ASAN_OPTIONS="exitcode=99:verify_asan_link_order=0",
    )  # fmt: skip


def form_cluster(network, count, **options):
    """Returns machines that form a cluster with one node each. The cluster has the role "app"."""
    first, *others = machines = [network.add(**options) for _ in range(count)]
    for machine in machines:
        write(machine.etc / f"{machine.name}.conf.d/patient.conf", "[Raft]", "ElectionTimeoutSec=2s")
    set_up(first, "init")
    for machine in others:
        set_up(machine, "join", first.ok("invite", machine.name)["token"])
    first.ok("role", "set", "app", "read-write:app/")
    return machines


def add_user(network, member, name, role="app"):
    machine = network.add(with_bus=False)
    machine.ok("join", member.ok("invite", f"--user={name}", f"--role={role}")["token"])
    return machine


def files_of(*directories):
    """The contents and modes of all files below the directories."""
    paths = (path for directory in directories for path in directory.rglob("*") if path.is_file())
    return {path: (path.read_bytes(), path.stat().st_mode) for path in paths}
