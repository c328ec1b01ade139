"""Clients that keep running on a Machine while their cluster is replaced."""

import re
from subprocess import PIPE

from lib.cluster import assert_no_complaint, environment
from lib.machines import write
from lib.processes import start_child, start_process
from lib.waiting import BUILD, LIMIT

REFUSAL = "which a recovery or a restore has replaced"


class Reader:
    """A program with the libraftkv of the machine's build."""

    def __init__(self, machine, endpoints, key, **variables):
        variables["LD_LIBRARY_PATH"] = str(machine.raftkvctl.parents[1] / "library")
        command = [*machine.enter, BUILD / "tests/lib/programs/library-reader", endpoints, key]
        variables = environment(**machine.variables | variables)
        self.process = start_child(command, variables, stdin=PIPE, stdout=PIPE, text=True)

    def read(self):
        print(file=self.process.stdin, flush=True)
        return self.process.stdout.readline().strip()

    def close(self):
        self.process.communicate(timeout=LIMIT)
        assert self.process.returncode == 0


class Archiver:
    def __init__(self, machine, endpoints, **variables):
        self.path, self.journal = machine.directory / "archive", write(machine.directory / "archiver.journal")
        command = [machine.raftkvctl, f"--endpoints={endpoints}", "archive", self.path]
        variables = environment(**machine.variables | variables)
        self.process = start_process(command, self.journal, variables, machine.enter)

    @property
    def clusters(self):
        """The IDs of the clusters whose changes the archiver has saved, in that order."""
        return [int(each, 16) for each in re.findall(r"changes of cluster (\w+)", self.journal.read_text())]

    def close(self):
        self.process.kill()
        self.process.wait(LIMIT)
        assert_no_complaint(self.journal.read_text())
