"""Runs raftkvctl against one node, or with a fixed route and an expected exit status."""

import json
import os
import pty
import re
import shlex
import subprocess
from contextlib import contextmanager

from lib.cluster import RAFTKVCTL, assert_no_complaint, environment, run
from lib.processes import start_child
from lib.waiting import LIMIT


def ctl(node, *words, bus=False, program=RAFTKVCTL, **options):
    """Runs raftkvctl against only this node, over TCP or D-Bus. The caller checks the exit status."""
    if bus:
        return run(program, f"--bus={node.bus.address}", f"--node={node.name}", *words, **options)
    return run(program, f"--endpoints={node.client_address}", *words, **options)


class Ctl:
    def __init__(self, *where):
        self.where = where

    def __call__(self, *words, status=0, **options):
        result = run(RAFTKVCTL, *self.where, *map(str, words), **options)
        assert result.returncode == status, result.stdout + result.stderr
        return result

    def json(self, *words, **options):
        return json.loads(self("--output=json", *words, **options).stdout)

    @contextmanager
    def asking(self, *words, command="revert", wrapper=()):
        """Runs a command that waits for the answer to its confirmation prompt."""
        keyboard, terminal = pty.openpty()
        with start_child(
            [*wrapper, RAFTKVCTL, *self.where, command, *words], stdin=terminal, stdout=subprocess.PIPE,
            bufsize=0, stderr=subprocess.PIPE, env=environment(),
        ) as process:  # fmt: skip
            try:
                yield Question(process, keyboard)
            finally:
                process.kill()
                os.close(keyboard)
                os.close(terminal)


class Question:
    def __init__(self, process, keyboard):
        self.process, self.keyboard, self.summary = process, keyboard, ""
        while not self.summary.endswith("[y/N] "):
            part = process.stderr.read(4096)
            assert part, self.summary
            self.summary += part.decode()

    def answer(self, text="y"):
        os.write(self.keyboard, f"{text}\n".encode())

    def result(self, status):
        output, errors = (part.decode() for part in self.process.communicate(timeout=LIMIT))
        assert_no_complaint(errors)
        assert self.process.returncode == status, errors
        return output, errors


def over_tcp(*nodes):
    return Ctl("--endpoints=" + ",".join(node.client_address for node in nodes))


def printed_command(text, label):
    """The arguments of the raftkvctl command that follows the label, without its route to the cluster."""
    words = shlex.split(re.search(f"{label}(.*)", text)[1])
    route = "--endpoints=", "--bus=", "--node="
    return [word for word in words[words.index("raftkvctl") + 1 :] if not word.startswith(route)]
