"""The dimension "setup" of bench/cost-growth: the commands for clusters, members, users and certificates.

They change the machine, so each runs in namespaces with an /etc and a /var/lib of their own. The steps form
the life of one cluster, and each depends on those before it.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
from argparse import Namespace
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from cost_growth_clients import BATCH, REQUESTS_A_KEY_MAX, VALUE_SIZE, Cost, cpu_seconds_of_children
from cost_growth_clients import print_costs, print_title, requests_in, sizes_for, timed
from sides import EtcdWithTls, Side, free_ports, require, wait_until

KEYS_A_USER = 100
INCOMPLETE = 7  # the status of bug-report, because these nodes do not log to the journal
MACHINES = {"a": 4711, "b": 4721, "c": 4731, "copy": 4741, "admin": 0, "client": 0}  # their nodes' ports
NEW_NODE = "--address=127.0.0.1 --port={port}"
FIRST_NODE = f"--endpoints=127.0.0.1:{MACHINES['a']}"
OWN_CA = "--authority={files}/ca"
PRIVATE = """echo "$1" > /proc/sys/kernel/hostname; mount -t tmpfs tmpfs /run; mount --bind "$0/lib" /var/lib
ip link set lo up; mount --bind "$0/etc" /etc; echo ready; exec cat"""


class Step(NamedTuple):
    words: str  # the names in braces are replaced; see Cluster.ctl()
    of_etcd: str = ""  # the same job for etcdctl
    machine: str = "a"
    starts: bool = False  # it sets up a node, whose start counts too
    before: str = ""  # a command on the first machine that is not measured
    keeps: str = ""  # the file for its output


def remote(words: str, of_etcd: str = "") -> Step:
    """A command of an administrator who, like etcdctl, has only a certificate."""
    return Step(f"{words} {FIRST_NODE}", of_etcd, "admin")


STEPS = [
    Step(f"init {NEW_NODE}", starts=True),  # Cluster.fill() follows
    remote("put single 1", "put single 1"),
    remote("role set other read:other/", "role add other"),
    remote("role remove other", "role delete other"),
    remote("user set shop", "user add shop --no-password"),
    remote("user password shop --file={files}/password", "user passwd shop --interactive=false"),
    remote("user token shop"),
    remote("auth disable", "auth disable"),
    remote("auth enable", "auth enable"),
    Step("invite --user=shop"),
    Step("join {token}", machine="client"),
    Step("certificate renew", machine="client"),
    Step("leave --yes", machine="client"),
    Step("join --cluster=named {token}", machine="client", before="invite --user=shop"),
    Step("leave --cluster=named --yes", machine="client"),
    Step("invitation list"),
    Step("invitation revoke unused", before="invite unused"),
    Step("certificate list"),
    Step("bug-report {files}/report"),
    Step("certificate renew a"),
    Step("certificate revoke user u0"),
    Step("certificate update-crl"),
    Step("invite b"),
    Step(f"join {{token}} {NEW_NODE}", "member add n1 --peer-urls={peer}", "b", starts=True),
    Step(f"join {{token}} {NEW_NODE}", machine="c", starts=True, before="invite c"),
    remote("demote-voter c"),
    remote("member add c 127.0.0.1:4732"),
    remote("transfer-leadership b", "move-leader {member}"),
    *map(remote, ("verify-leader", "barrier", "snapshot", "operations", "await {token}")),
    remote("member remove c", "member remove {member}"),
    Step("certificate rotate --yes --force --timeout=10"),  # no user renews, so it waits that long
    Step("leave --yes", machine="b", before="transfer-leadership a"),
    Step(
        f"init --restore={{files}}/saved --copy {NEW_NODE}", "snapshot restore {files}/saved", "copy",
        starts=True, before="backup {files}/saved",
    ),  # fmt: skip
    Step("recover --yes --force", starts=True),
    Step("certificate authority --directory={files}/ca", machine="client"),
    Step(f"certificate node n {OWN_CA} --directory={{files}}/node", machine="client"),
    Step(f"certificate user u {OWN_CA} --directory={{files}}/user", machine="client"),
    Step("certificate request user v --directory={files}/asker", machine="client", keeps="request"),
    Step(f"certificate sign {{files}}/request {OWN_CA}", machine="client", keeps="signed"),
    Step("certificate install {files}/signed --directory={files}/asker", machine="client"),
    Step("certificate show {files}/certificates", machine="client"),
]


class Measured(Side):
    """A side whose nodes come and go."""

    size = 0

    def cpu_seconds(self) -> list[float]:
        """Includes the commands, and the nodes that have ended."""
        self.processes = [process for process in self.processes if process.poll() is None]
        return [*super().cpu_seconds(), cpu_seconds_of_children()]

    def written_bytes(self) -> float:
        return 0  # a node may end at any time

    def execute(self, command: list[str], text: str, variables: dict[str, str] | None = None) -> str:
        peak = self.directory / "peak"
        command = timed(command, peak)
        ended = subprocess.run(command, input=text, capture_output=True, text=True, env=variables)
        if ended.returncode != 0 and not (ended.returncode == INCOMPLETE and "bug-report" in command):
            sys.exit(f"bench: {' '.join(command)}: {ended.returncode}: {ended.stderr[-1000:]}")
        self.peak_mib = int(peak.read_text()) / 1024
        return ended.stdout

    def value(self) -> str:
        return os.urandom(VALUE_SIZE // 2).hex()


class Cluster(Measured):
    """Machines on one private network, and what raftkvctl makes of them."""

    def start(self) -> None:
        self.holders: dict[str, subprocess.Popen[bytes]] = {}
        self.nodes_by_machine: dict[str, subprocess.Popen[bytes]] = {}
        self.token = ""
        for name in MACHINES:
            self.add_machine(name)
        (self.directory / "password").write_text("secret")

    def stop(self, how: signal.Signals) -> None:
        super().stop(how)
        for holder in self.holders.values():
            holder.communicate()

    def add_machine(self, name: str) -> None:
        for folder in "etc/raftkv", "lib/raftkv", "home":
            (self.directory / name / folder).mkdir(parents=True)
        network = ["nsenter", f"--target={self.holders['a'].pid}"] if self.holders else ["unshare"]
        command = [*network, "--net", "unshare", "--mount", "--uts", "sh", "-ec", PRIVATE]
        holder = self.holders[name] = subprocess.Popen(
            [*command, self.directory / name, name], stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        if not holder.stdout or not holder.stdout.readline():
            sys.exit("bench: cannot create the namespaces of a machine")

    def on(self, machine: str, program: str) -> list[str]:
        enter = "nsenter", f"--target={self.holders[machine].pid}", "--net", "--mount", "--uts"
        return [*enter, str(self.options.build / program)]

    def variables(self, machine: str) -> dict[str, str]:
        path = f"{self.options.build}/src/daemon:{os.environ['PATH']}"
        return {"HOME": f"{self.directory}/{machine}/home", "PATH": path, "OPENSSL_CONF": os.devnull}

    def ctl(self, line: str, machine: str = "a", text: str = "") -> str:
        names = {"token": self.token, "files": self.directory, "port": MACHINES[machine]}
        words = [word.format(**names) for word in line.split()]
        command = [*self.on(machine, "src/raftkvctl/raftkvctl"), "--output=json", *words]
        output = self.execute(command, text, self.variables(machine))
        if words[0] == "invite":
            self.token = json.loads(output)["token"]
        elif words[0] == "operations":
            self.token = json.loads(output)["operations"][-1]["token"]
        return output

    def launch(self, machine: str) -> None:
        variables = (f"{name}={value}" for name, value in self.variables(machine).items())
        self.spawn(machine, ["env", "-i", *variables, *self.on(machine, "src/daemon/raftkvd"), machine])
        self.nodes_by_machine[machine] = self.processes[-1]
        log = self.directory / f"{machine}.log"
        wait_until(f"the start of {machine}", lambda: " is ready" in log.read_text())

    def fill(self) -> None:
        items = [{"key": f"app/{number:06}", "value": self.value()} for number in range(self.size)]
        self.ctl("import -", text=json.dumps({"items": items}))
        self.ctl("role set app read-write:app/")
        self.ctl("invite --user=operator --role=admin")
        self.ctl("join {token}", "admin")
        for number in range(max(1, self.size // KEYS_A_USER)):
            self.ctl(f"invite --user=u{number} --role=app")
            self.ctl(f"join {{token}} --directory={{files}}/users/{number}", "client")
        certificates = map(Path.read_text, self.directory.glob("users/*/tls.crt"))
        (self.directory / "certificates").write_text("".join(certificates))
        self.ctl("snapshot")

    def requests(self) -> int:
        """The first node's count of requests, without those for reading it."""
        if "a" not in self.nodes_by_machine:
            self.own_requests = 0
            return 0
        first, second = (requests_in(json.loads(self.ctl(f"stats {FIRST_NODE}"))) for _ in range(2))
        self.own_requests += 2 * (second - first)
        return second - self.own_requests

    def cost(self, step: Step) -> Cost:
        if step.before:
            self.ctl(step.before)
        if step.starts and (old := self.nodes_by_machine.pop(step.machine, None)):
            old.terminate()
            old.wait()
        requests = self.requests()
        before = self.wait_until_idle()
        output, peak = self.ctl(step.words, step.machine), self.peak_mib
        if step.starts:  # without systemd, the command is repeated when the node runs
            self.launch(step.machine)
            self.ctl(step.words, step.machine)
        peak, spent = max(peak, self.peak_mib), self.wait_until_idle() - before
        cost = Cost(spent, peak, max(0, self.requests() - requests))
        if step.keeps:
            (self.directory / step.keeps).write_text(output)
        if step is STEPS[0]:
            self.fill()
        return cost

    def wait_until_idle(self) -> float:
        return super().wait_until_idle() if self.processes else sum(self.cpu_seconds())


class Rival(Measured, EtcdWithTls):
    """etcd with the same keys, with mutual TLS and access control."""

    def start(self) -> None:
        self.settings = ["--strict-reconfig-check=false"]  # or a member can be added only after 5 s
        super().start()
        self.issue_certificate("n1", "node", "n1")
        self.client, self.peer = (f"https://127.0.0.1:{port}" for port in free_ports(2))
        self.member, self.route = "", f"https://{self.endpoints[0]}"
        for first in range(0, self.size, BATCH):
            puts = (f"put app/{number:06} {self.value()}\n" for number in range(first, first + BATCH))
            self.ctl("txn", f"\n{''.join(puts)}\n\n")
        for user in "root", "bench":
            self.ctl(f"user add {user} --no-password")
            self.ctl(f"user grant-role {user} root")
        self.ctl("auth enable")

    def ctl(self, line: str, text: str = "") -> str:
        files = self.directory / "user"
        tls = f"--cacert={files}/ca.crt", f"--cert={files}/tls.crt", f"--key={files}/tls.key"
        words = [w.format(peer=self.peer, member=self.member, files=self.directory) for w in line.split()]
        return self.execute(["etcdctl", f"--endpoints={self.route}", *tls, *words], text)

    def launch(self, members: str) -> None:
        command = self.command(1, self.client, self.peer, members)
        self.spawn("n1", [*command, "--initial-cluster-state=existing"])
        wait_until("the start of etcd", lambda: self.is_healthy(self.client))

    def prepare(self, line: str) -> str:
        if line.startswith("user passwd"):
            self.ctl("user delete shop")  # etcd gives no password to a user who was added without one
            self.ctl("user add shop:old")
        if not line.startswith("snapshot restore"):
            return line
        self.ctl("snapshot save {files}/saved")
        shutil.rmtree(self.directory / "data1")
        where = "--name=n1 --data-dir={files}/data1"
        return f"{line} {where} --initial-cluster=n1={{peer}} --initial-advertise-peer-urls={{peer}}"

    def cost(self, step: Step) -> float:
        if step.of_etcd.startswith("member remove"):  # remove a follower, as in raftkv
            first, self.route = self.route, self.client
            member = self.ctl("member list").partition(", started, n0")[0].split()[-1]
            self.ctl(f"move-leader {member}")
            self.route = first
        line = self.prepare(step.of_etcd)
        before = self.wait_until_idle()
        output = self.ctl(line, "secret\n")
        if line.startswith("member add"):
            self.member = output.split()[1]
            self.launch(output.split('ETCD_INITIAL_CLUSTER="')[1].split('"')[0])
        elif step.starts:
            self.launch(f"n1={self.peer}")
        return self.wait_until_idle() - before


def title_of(step: Step) -> str:
    words = [word for word in step.words.split() if "{" not in word or word.startswith("--restore")]
    line = " ".join(word.split("={")[0] for word in words if "127.0.0.1" not in word)
    return f"{step.machine}: {line}"


def measure(options: Namespace, selects: Callable[[str], object]) -> None:
    if subprocess.run(["unshare", "--net", "--mount", "--uts", "true"], capture_output=True).returncode != 0:
        print("\nThe dimension setup is skipped, because it needs the right to create namespaces.")
        return
    require("etcdctl", "ip", "nsenter", "time", options.etcd)
    sizes = sizes_for(options)
    small, large, etcd = Cluster("small", options), Cluster("large", options), Rival("etcd", options, nodes=1)
    with ExitStack() as running:
        for side, size in zip((small, large, etcd), (*sizes, sizes[1])):
            side.size = size
            running.enter_context(side)
        print_title("setup", sizes)
        for step in STEPS:
            costs = small.cost(step), large.cost(step), etcd.cost(step) if step.of_etcd else 0
            if selects(title_of(step)):
                print_costs(title_of(step), *costs, requests_max=sizes[1] * REQUESTS_A_KEY_MAX)
