"""Nodes on a volume, and what systemd and an administrator do for them when the disk fails."""

import json
import re
from dataclasses import replace

from guest import NO_SYNCS, CommandFailed
from lib.client import Refused
from lib.waiting import LIMIT, poll_until

EXIT_STATUS_FAILURE = 1  # the only exit status after which systemd should restart a node
# raftkvctl found no node or no leader in time, as on a slow machine.
EXIT_STATUSES_NOT_YET = (15, 16, 17, 19, 22)
# A node notices a failed write only at its next sync, so it can also exit after the fault has ended.
RESTARTS_FOR_A_FAULT = 3


class NotYet(Exception):
    pass


class Scenario:
    """`known` is what the programs have acknowledged. It is noted in the disk's history, so that a check can
    compare a power cut at any moment with what was known then. A subclass has these members:

    ACTIVITIES    names generator methods. Each prepares an activity, yields, and then performs it.
    work()        waits until the nodes have recovered, and has them acknowledge some more writes.
    check()       starts the nodes from whatever is on the volume, and compares them with `known`.
    verify()      kills the nodes, and has raftkvd read all their files."""

    def __init__(self, volume, size, known, syncs=True):
        self.volume, self.guest, self.size = volume, volume.guest, size
        self.variables = "" if syncs else f"LD_PRELOAD={NO_SYNCS}"
        self.known = known
        self.nodes = {}  # the commands of those that should be running, by name
        self.fault, self.restarts_left, self.remounts = None, 0, 0
        self.guest.run("rm -rf /run/nodes; mkdir /run/nodes")
        self.remember()

    def remember(self, **changes):
        self.known = replace(self.known, **changes)
        self.volume.disk.history.note(self.known)

    # Nodes

    def start(self, name, command):
        """Starts a node, unless it was started before and has not been killed."""
        if name not in self.nodes:
            self.nodes[name] = command
            self._launch(name)

    def _launch(self, name):
        self.guest.run(f"""cd /run/nodes; rm -f {name}.status {name}.pid
            ({self.variables} {self.nodes[name]} >> {name}.log 2>&1 &
             echo $! > {name}.pid; wait $!; echo $? > {name}.new; mv {name}.new {name}.status) &""")

    def kill(self, *names):
        """Kills the named nodes, or all nodes if no name is given."""
        names = names or list(self.nodes)
        self.guest.run(f"""cd /run/nodes; for name in {' '.join(names)}; do
            until [ -e $name.status ]; do kill -KILL $(cat $name.pid); usleep 5000; done; done; true""")
        for name in names:
            del self.nodes[name]

    def exit_statuses(self):
        """The exit statuses of the nodes that have ended by themselves, by name."""
        found = re.findall(r"(\S+)\.status:(\d+)", self.guest.run("cd /run/nodes; grep -sH . *.status; true"))
        return {name: int(status) for name, status in found if name in self.nodes}

    def journal(self, name):
        return self.guest.run(f"cat /run/nodes/{name}.log")

    def ends_of_journals(self):
        return self.guest.run("tail -v -n 25 /run/nodes/*.log; true")

    # Faults

    def end_fault(self):
        """Ends a fault that has struck."""
        if self.fault and self.fault.has_struck():
            self.fault.end()
            self.fault, self.restarts_left = None, RESTARTS_FOR_A_FAULT * self.size

    def recover(self):
        """Restarts the nodes that have exited. If at all possible, the file system stays mounted, so that the
        page cache still has the data that the disk has refused."""
        ended = self.exit_statuses()
        self.end_fault()
        for name, status in ended.items():
            may_restart = status == EXIT_STATUS_FAILURE and self.restarts_left > 0
            assert may_restart, f"{name} has exited with status {status}: {self.journal(name)[-1000:]}"
        if self.restarts_left > 0 and self.volume.has_shut_down():
            ended = dict(self.nodes)
            self.kill()
            self.volume.remount()
            self.nodes, self.remounts = dict(ended), self.remounts + 1
        for name in ended:
            self._launch(name)
        self.restarts_left -= len(ended)

    def persist(self, what, step):
        """Repeats a step until it returns a true value, and recovers between the attempts."""

        def attempt():
            try:
                result = step()
            except (CommandFailed, EOFError, Refused) as error:
                self.recover()
                raise NotYet(error) from error
            if not result:
                self.recover()
            return result

        return poll_until(what, attempt, LIMIT, NotYet, 0.3, 1)

    def run(self, command):
        """Runs a command and returns its output. A failed command is repeated only if a fault or a slow
        cluster explains the failure."""
        for _ in range(RESTARTS_FOR_A_FAULT + 3):
            try:
                return self.guest.run(f"{self.variables} {command}")
            except CommandFailed as error:
                failure = error
            self.recover()
            if self.restarts_left <= 0 and failure.status not in EXIT_STATUSES_NOT_YET:
                break
        raise failure

    def run_for_json(self, command):
        """Runs a command, and parses its JSON output, ignoring the warnings around it."""
        return json.loads(re.search(r"^{.*", self.run(command), re.MULTILINE)[0])

    def boot_from(self, image, known):
        """Continues as after a power cut that has left this image."""
        self.kill()
        self.volume.detach()
        self.volume.attach(image)
        self.known, self.restarts_left = known, 0
        self.remember()

    def cut_power(self, random=None):
        history = self.volume.disk.history
        self.boot_from(history.image_after_cut(history.now(), random), self.known)

    def close(self):
        self.volume.disk.fails = None
        self.kill()
        self.volume.detach()
