"""Types the commands of a guide on machines of lib.machines, and stands in for their systemd."""

import json
import re

from advice import check_advice
from documents import blocks, document, entering
from lib.cluster import run


def steps(text):
    """Returns each command in the console blocks as (host name in its prompt, command, lines of its
    output)."""
    pattern = r"^([\w-]*)[#$] (.*)\n((?:(?![\w-]*[#$] ).*\n)*)"
    found = re.findall(pattern, "".join(blocks(text, "console")), re.MULTILINE)
    return [(name, command, shown.splitlines()) for name, command, shown in found]


def first_steps(page):
    return document(f"docs/guide/{page}").partition("\n## ")[0]


class GuideReader:
    """Types the commands of a guide. A command whose prompt has no host name runs on the first machine."""

    def __init__(self, machines, **others):
        self.machines = {"": machines[0]} | {machine.name: machine for machine in machines} | others
        self.token = ""
        self.advice = set()  # the names of the warnings and hints so far

    def shell(self, name, command):
        machine = self.machines[name]
        variables = {"PATH": f"{machine.raftkvctl.parent}:{machine.variables['PATH']}", "no_proxy": "*"}
        return run(*machine.enter, "bash", "-c", command, variables=machine.variables | variables)

    def systemctl(self, name, verb, unit):
        machine = self.machines[name]
        assert unit == f"raftkv@{machine.name}"
        if verb in ("stop", "restart"):
            machine.stop(machine.name)
        if verb in ("start", "restart"):
            machine.launch(machine.name)

    def set_up(self, name, words):
        """Runs a set-up command, starts the node as systemd would, and repeats the command."""
        machine = self.machines[name]
        for finished in False, True:
            result = machine.ctl(*words)
            assert result.returncode == 0, result.stderr + machine.describe_journals()
            self.advice |= check_advice(f"raftkvctl {' '.join(words)}", result.stderr)
            report = json.loads(result.stdout)
            assert report["finished"] == finished
            if not finished:
                machine.launch(report["name"])

    def type(self, name, command):
        """Runs a command, which must succeed, on the machine `name`. Returns its output, unless it starts or
        stops a node."""
        program, *words = command.removesuffix(" > /dev/null").split()
        if program == "systemctl":
            self.systemctl(name, *words)
            return ""
        if words[0] == "init" or words == ["join"]:
            self.set_up(name, words if words[0] == "init" else [*words, self.token])
            return ""
        result = self.shell(name, entering(command, self.token).replace(" 2> /dev/null", ""))
        assert result.returncode == 0, f"{command}: {result.stderr}"
        self.advice |= check_advice(command, result.stdout + result.stderr)
        if words[0] == "invite":
            self.token = result.stdout.strip()
        return result.stdout.strip()

    def follow(self, text):
        """Runs all commands of `text`, and returns the output of the last one."""
        return [self.type(name, command) for name, command, _ in steps(text)][-1]

    def follow_on_each_member(self, text):
        """Follows the text, which shows the commands for db-1, on each of three members."""
        texts = [text.replace("db-1", f"db-{n}").replace("192.0.2.11", f"192.0.2.1{n}") for n in (1, 2, 3)]
        return list(map(self.follow, texts))
