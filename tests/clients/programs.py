"""Other projects' programs as children of a test, and the guides' settings for them."""

import subprocess

from lib.processes import start_process
from lib.waiting import LIMIT, wait_until

# No proxy, endpoint or credential of the user's environment reaches a program.
ENVIRONMENT = {"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "RAFTKV_CONFIG": "none"}
GUIDE_ADDRESSES = ("192.0.2.11:2379", "192.0.2.12:2379", "192.0.2.13:2379")
SHOWN_LINES = 30


def with_addresses(text, nodes):
    """Replaces the addresses that the guides use for the three etcd ports."""
    for address, node in zip(GUIDE_ADDRESSES, nodes):
        text = text.replace(address, node.etcd_address)
    return text


def kill_leader(cluster):
    """Returns the killed node without waiting for an election."""
    leader = cluster.leader()
    leader.kill()
    return leader


class Program:
    def __init__(self, log, command, environment):
        self.log = log
        self.process = start_process(command, log, environment)

    def output(self):
        return self.log.read_text(errors="replace")

    def wait_until(self, what, condition):
        """Fails at once if the program exits."""

        def holds():
            status = self.process.poll()
            result = condition()
            assert result or status is None, f"{self.log.stem} exited with status {status}"
            return result

        return wait_until(what, holds, interval=0.1)

    def wait_for_output(self, text):
        self.wait_until(f"{self.log.stem} prints {text!r}", lambda: text in self.output())

    def kill(self):
        self.process.kill()
        self.process.wait(LIMIT)


class Programs:
    def __init__(self, directory):
        self.directory = directory
        self.environment = {**ENVIRONMENT, "HOME": str(directory)}
        self.started = []

    def start(self, name, *command):
        log = self.directory / f"{name}-{len(self.started)}.log"
        self.started.append(Program(log, command, self.environment))
        return self.started[-1]

    def run(self, *command, succeeds=True, stdin="", limit=LIMIT, **variables):
        """Returns standard output, or standard error if the command is expected to fail."""
        result = subprocess.run(
            [str(word) for word in command], input=stdin, capture_output=True, text=True, timeout=limit,
            cwd=self.directory, env={**self.environment, **variables},
        )  # fmt: skip
        assert (result.returncode == 0) == succeeds, f"{command}: {result.stdout}{result.stderr}"
        return result.stdout if succeeds else result.stderr

    def close(self):
        """pytest shows what is printed here if the test has failed."""
        for program in reversed(self.started):
            program.kill()
            lines = program.output().splitlines()[-SHOWN_LINES:]
            print(f"---- {program.log.name}", *(line[:400] for line in lines), sep="\n")
