"""Machines that follow one prefix, and restart a service whose behaviour is in the file "version"."""

import fcntl
import json
import os
from contextlib import suppress
from pathlib import Path

from lib.cluster import RAFTKVCTL, RAFTKVD, assert_no_complaint, environment, run
from lib.ctl import printed_command
from lib.processes import start_child
from lib.pulling import Site, for_this_machine
from lib.waiting import LIMIT, wait_until

INCOMPLETE, NOT_FOUND = 6, 12
# A "bad" version fails, and a "slow" one waits to be released. If two machines start a version for the first
# time at once, that is recorded in the file "overlaps". A "fatal" version also breaks the machine: all starts
# fail while the file NAME.broken exists. The file NAME.stumbles makes one start fail. A backend fails while
# the file BACKEND.starting exists.
RESTART = """
cd "${0%/*}"
version=none
[ ! -e $1/version ] || read -r version < $1/version
exec 3> restarting
[ $version = none ] || grep -qx "$1 $version" runs || flock -n 3 || echo $version >> overlaps
echo "$1 $version" >> runs
case $version in
*bad*) echo "cannot start with $version"; exit 1 ;;
*fatal*) : > $1.broken ;;
*slow*) until [ -e released-$version ]; do sleep 0.05; done ;;
esac
[ ! -e $1.stumbles ] || { rm $1.stumbles; exit 1; }
for backend in $1/backends/*; do [ ! -e "${backend##*/}.starting" ] || exit 1; done
[ ! -e $1.broken ] && [ ! -e $1/backends/bad ]
"""
# This option rejects a "typo" version. For an "unchecked" version, it creates checking-VERSION and waits to
# be released.
PREPARE = """--prepare=if grep -q unchecked version; then
    : > {0}/checking-$(cat version)
    until [ -e {0}/released-$(cat version) ]; do sleep 0.05; done
fi
! grep typo version"""


class Machine:
    def __init__(self, fleet, name, words, program, where, prefix):
        self.fleet, self.name, self.directory = fleet, name, fleet.directory / name
        self.output = fleet.directory / f"{name}.output"
        self.broken = fleet.directory / f"{name}.broken"
        self.folder = f".rollouts/{prefix.rstrip('/')}//"
        self.command = [program, *where, "pull", prefix, self.directory, "--follow", *for_this_machine(words)]
        self.start()

    def start(self, *words):
        command = [
            *self.command,
            *for_this_machine(words),
            "--",
            "sh",
            self.fleet.directory / "restart",
            self.name,
        ]
        with self.output.open("a") as file:
            variables = environment(**self.fleet.variables)
            self.process = start_child(command, env=variables, stdout=file, stderr=file)

    def is_running(self):
        return self.process.poll() is None

    def stop(self):
        self.process.terminate()
        assert self.process.wait(LIMIT) == 0
        wait_until("its lease is revoked", lambda: not self.lease())

    def restart(self):
        self.stop()
        self.start()
        wait_until("it reports again", self.lease)

    def kill(self):
        """Kills the pull, and waits for its command to end. The work directory stays locked until then."""
        self.process.kill()
        self.process.wait(LIMIT)
        with suppress(FileNotFoundError):
            work = os.open(self.directory.with_name(f".{self.name}.raftkv"), os.O_RDONLY)
            fcntl.flock(work, fcntl.LOCK_EX)
            os.close(work)

    def lease(self):
        for item in self.fleet.call("list", prefix=f"{self.folder}running/".encode()).items:
            if json.loads(item.value)["directory"] == str(self.directory):
                return item.lease

    def expire(self):
        """Revokes the machine's lease, as the cluster does after 20 s of silence."""
        self.fleet.ctl("lease", "revoke", self.lease())

    def said(self):
        return self.output.read_text()

    def version(self):
        with suppress(FileNotFoundError):
            return (self.directory / "version").read_text().strip()

    def backends(self):
        return {path.name for path in self.directory.glob("backends/*")}

    def starts(self):
        return [version for name, version in self.fleet.starts() if name == self.name]


class Fleet(Site):
    def __init__(self, cluster, directory, **variables):
        super().__init__(cluster, directory)
        self.machines, self.variables, self.folder = {}, variables, f".rollouts/{self.prefix}/"
        (directory / "restart").write_text(RESTART)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for machine in self.machines.values():
            machine.kill()
            print(f"---- {machine.name}\n{machine.said()}")
        for machine in self.machines.values():
            assert_no_complaint(machine.said())

    def add(self, name, *words, program=RAFTKVCTL, where=None, prefix=None):
        where, prefix = where or self.ctl.where, prefix or self.prefix
        self.machines[name] = Machine(self, name, words, program, where, prefix)
        return self.machines[name]

    def start(self, names, *words, **options):
        self.deploy("first")
        machines = [self.add(name, PREPARE.format(self.directory), *words, **options) for name in names]
        self.wait_for_states(**dict.fromkeys(names, "current"))
        return machines

    def deploy(self, version, *words, **options):
        return self.push({"version": f"{version}\n"}, *words, **options)

    def undo(self, push):
        self.ctl(*printed_command(push.stdout + push.stderr, "To undo this: "), "--yes")

    def register(self, backend):
        return self.ctl.json("put", f"{self.prefix}backends/{backend}", "up", "--ttl=1h")["revision"]

    def restore(self, backup):
        """Restores the cluster from the backup. The cluster must have one node."""
        (node,) = self.cluster.nodes
        node.stop()
        node.wipe()
        run(RAFTKVD, *node.command()[1:], f"--restore={backup}", check=True)
        node.start()
        self.cluster.leader()

    def release(self, version):
        (self.directory / f"released-{version}").touch()

    def completed(self):
        """The version that is recorded as completed."""
        (record,) = self.records("completed")
        return json.loads(record.value)["held"]

    def starts(self):
        return [tuple(line.split()) for line in self.log.read_text().splitlines()]

    def takers(self, version):
        return [self.machines[name] for name, started in self.starts() if started == version]

    def call(self, kind, **fields):
        with self.cluster.nodes[0].client() as client:
            return client.call(kind, **fields)

    def records(self, name=""):
        return list(self.call("list", prefix=(self.folder + name).encode()).items)

    def rollouts(self):
        result = run(RAFTKVCTL, *self.ctl.where, "--output=json", "rollout", self.prefix)
        assert result.returncode in (0, INCOMPLETE, NOT_FOUND), result.stderr
        return json.loads(result.stdout)["rollouts"]

    def states(self):
        rows = [row for rollout in self.rollouts() for row in rollout["machines"]]
        return {Path(row["directory"]).name: row["state"] for row in rows}

    def wait_for_states(self, **states):
        wait_until(f"the states are {states}", lambda: states.items() <= self.states().items())
