"""Recordings of whole machines, with their /etc and /var/lib. Each recorder fills a directory, and returns
the facts."""

import json
import shutil
from contextlib import closing, contextmanager

from lib.cluster import environment, make_directory, run
from lib.damage import FINISHED
from lib.machines import Network, stop, write
from lib.processes import start_process
from lib.recordings import HOME
from lib.rollouts import RESTART
from lib.waiting import LIMIT, wait_until

SECRET = "the-password-of-the-shop"


@contextmanager
def recorded_machines(programs, directory, count):
    with closing(Network(make_directory())) as network:
        for _ in range(count):
            machine = network.add()
            machine.use_programs(programs)
            machine.variables["HOME"] = HOME
            (machine.directory / "lib/home").mkdir()
        yield network.machines
    for machine in network.machines:
        for part in "etc", "lib":
            shutil.copytree(machine.directory / part, directory / machine.name / part, symlinks=True)


def set_up(machine, *command):
    machine.launch(machine.ok(*command)["name"])
    assert machine.ok(*command)["finished"]


def join(machine, member):
    set_up(machine, "join", member.ok("invite", machine.name)["token"])


def offline(machine, *words):
    result = run(*machine.enter, machine.raftkvd, machine.name, *words, variables=machine.variables)
    assert result.returncode == 0, result.stdout + result.stderr


def restart(machine, change):
    machine.nodes[machine.name].terminate()
    machine.nodes[machine.name].wait(LIMIT)
    machine.stop(machine.name)
    change(machine.data / machine.name)
    machine.launch(machine.name)


def wait_until_healthy(machine):
    wait_until("all members are well", lambda: machine.ctl("health", "--strict").returncode == 0)


def repair(machine, lost):
    restart(machine, lambda data: next(data.glob(lost)).unlink())
    journal = machine.directory / f"{machine.name}.journal"
    wait_until("it is repaired", lambda: FINISHED in journal.read_text())
    wait_until_healthy(machine)


def record_setup(recording, programs, directory):
    """The members db-1 and db-2 from init and join, with open invitations for db-3 and the user shop. db-4 is
    the machine of alice, and db-5 that of bob, who is revoked. db-1 has a backup, and a certificate for carol
    that was signed by hand."""
    with recorded_machines(programs, directory, 5) as (first, second, _, alice, bob):
        set_up(first, "init", "--lifetime=30d")
        used = first.ok("invite", second.name)["token"]
        set_up(second, "join", used)
        first.ok("role", "set", "app", "read:app/")
        first.ok("put", "app/key", "value")
        for name, machine in ("alice", alice), ("bob", bob):
            machine.ok("join", first.ok("invite", f"--user={name}", "--role=app")["token"])
        first.ok("user", "set", "carol", "app")
        for words in "user carol --directory=/var/lib/carol", "revoke user bob":
            result = first.ctl("certificate", *words.split())
            assert result.returncode == 0, result.stderr
        first.ok("backup", "/var/lib/backup")
        return dict(
            used=used,
            for_node=first.ok("invite", "db-3")["token"],
            for_user=first.ok("invite", "--user=shop", "--role=app")["token"],
            invitations=first.ok("invitation", "list")["invitations"],
        )


def record_by_hand(recording, programs, directory):
    """The node db1, whose certificates were made by hand."""
    with recorded_machines(programs, directory, 1) as (machine,):
        write(machine.directory / "etc/group", "raftkv:x:4711:")
        write(machine.etc / "db1.conf", "[Node]", "ListenClients=192.0.2.11:4711",
              "ListenPeers=192.0.2.11:4712", "Bootstrap=yes")  # fmt: skip
        for words in "authority", "node db1 --address=192.0.2.11", "user admin":
            result = machine.ctl("certificate", *words.split())
            assert result.returncode == 0, result.stderr
        machine.launch("db1")
        machine.ok("--endpoints=192.0.2.11:4711", "put", "key", "value")
    return {}


def record_past(recording, programs, directory):
    """Three members of a cluster that was restored, and whose second member was repaired."""

    def restore(data):
        data.rename(data.parents[1] / "before-the-restore")
        offline(first, "--restore=/var/lib/backup")

    with recorded_machines(programs, directory, 3) as (first, second, third):
        set_up(first, "init")
        first.ok("put", "shop/password", SECRET)
        first.ok("backup", "/var/lib/backup")
        restart(first, restore)
        for machine in second, third:
            join(machine, first)
        wait_until_healthy(first)
        repair(second, "log/floor")
        stop(first, second, third)
    return {}


class Rollout:
    """Pulls of site/ into directories below /var/lib of one machine, with the service of lib.rollouts."""

    def __init__(self, machine):
        self.machine, self.place, self.pulls = machine, machine.directory / "lib", {}

    def start(self, name):
        command = [self.machine.raftkvctl, "pull", "site/", f"/var/lib/{name}", "--follow", "--one-at-a-time"]
        command += ["--", "sh", "/var/lib/restart", name]
        output, variables = self.machine.directory / f"{name}.log", environment(**self.machine.variables)
        self.pulls[name] = start_process(command, output, variables, self.machine.enter)

    def stop(self, name):
        pull = self.pulls.pop(name)
        pull.terminate()
        assert pull.wait(LIMIT) == 0

    def close(self):
        for name in list(self.pulls):
            self.stop(name)

    def push(self, version, *words):
        write(self.place / "source/version", version)
        return self.machine.ctl("push", "/var/lib/source", "site/", "--yes", *words)

    def wait_until_it_has_stopped(self, name):
        output = self.machine.directory / f"{name}.log"
        wait_until(f"{name} has seen the stop", lambda: "has stopped at" in output.read_text())

    def wait_for_states(self, **states):
        def current():
            rollouts = json.loads(self.machine.ctl("rollout", "site/").stdout)["rollouts"]
            rows = [row for rollout in rollouts for row in rollout["machines"]]
            return {row["directory"].removeprefix("/var/lib/"): row["state"] for row in rows}

        wait_until(f"the states are {states}", lambda: current() == states)

    def takers(self, version):
        starts = [line.split() for line in (self.place / "runs").read_text().splitlines()]
        return [name for name, started in starts if started == version]


def record_rollout(recording, programs, directory):
    """A member with the pulls "broken" and "spared". The version "fatal" has stopped at the first of them."""
    with recorded_machines(programs, directory, 1) as (machine,), closing(Rollout(machine)) as rollout:
        set_up(machine, "init")
        write(rollout.place / "restart", RESTART)
        assert rollout.push("first").returncode == 0
        for name in "broken", "spared":
            rollout.start(name)
        rollout.wait_for_states(broken="current", spared="current")
        rollout.stop("spared")
        assert rollout.push("fatal", "--wait").returncode != 0
        rollout.start("spared")
        rollout.wait_until_it_has_stopped("spared")
        assert rollout.takers("fatal") == ["broken"]
    return {}


RECORDERS = {"by-hand": record_by_hand, "past": record_past, "rollout": record_rollout, "setup": record_setup}
