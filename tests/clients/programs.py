"""Other projects' programs as children of a test, and the guides' settings for them."""

import os
import subprocess
from pathlib import Path

from advice import check_advice
from lib.cache import CACHE
from lib.processes import start_process
from lib.waiting import LIMIT, wait_until

# No proxy, endpoint or credential of the user's environment reaches a program.
ENVIRONMENT = {"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "RAFTKV_CONFIG": "none"}
GUIDE_ADDRESSES = ("192.0.2.11:2379", "192.0.2.12:2379", "192.0.2.13:2379")
GOPATH = Path("/usr/share/gocode")
SHOWN_LINES = 30


def with_addresses(text, nodes):
    """Replaces the addresses that the guides use for the three etcd ports."""
    for address, node in zip(GUIDE_ADDRESSES, nodes):
        text = text.replace(address, node.etcd_address)
    return text


def kill_leader(cluster):
    """Kills the leader and returns it, without waiting for an election."""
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
        """Waits for the condition, but fails at once if the program exits."""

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

    def run(self, *command, succeeds=True, stdin="", limit=LIMIT, from_guide=False, **variables):
        """Returns standard output, or standard error if the command is expected to fail."""
        result = subprocess.run(
            [str(word) for word in command], input=stdin, capture_output=True, text=True, timeout=limit,
            cwd=self.directory, env={**self.environment, **variables},
        )  # fmt: skip
        assert (result.returncode == 0) == succeeds, f"{command}: {result.stdout}{result.stderr}"
        if from_guide:
            check_advice(" ".join(result.args), result.stderr)
        return result.stdout if succeeds else result.stderr

    def close(self):
        """Kills the programs. Prints the end of their output, which pytest shows if the test has failed."""
        for program in reversed(self.started):
            program.kill()
            lines = program.output().splitlines()[-SHOWN_LINES:]
            print(f"---- {program.log.name}", *(line[:400] for line in lines), sep="\n")


def build_go(programs, *files):
    for file in files:
        source = file.read_text()
        if not (GOPATH / "src/go.etcd.io/etcd/client/v3").exists():  # etcd 3.4, in Debian 12
            source = source.replace("etcd/client/v3", "etcd/clientv3")
            source = source.replace("etcd/client/pkg/v3", "etcd/pkg")
            source = source.replace("etcd/api/v3/v3rpc", "etcd/etcdserver/api/v3rpc")
        (programs.directory / file.name).write_text(source)
    variables = {"GO111MODULE": "off", "GOPATH": str(GOPATH), "GOCACHE": str(CACHE / "go")}
    # Without optimization the first build is quicker. The standard library may come precompiled.
    quick = [f"-gcflags={host}/...=-N -l -dwarf=false" for host in os.listdir(GOPATH / "src")]
    names = [file.name for file in files]
    programs.run("go", "build", *sorted(quick), "-ldflags=-s -w", *names, limit=5 * LIMIT, **variables)
    return programs.directory / files[0].stem
