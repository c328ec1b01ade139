"""Machines from init and join that run singletons, and the record of when a unit ran where."""

import itertools
import json
import re
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from advice import check_advice
from documents import blocks, document, entering, section

from hosts import NETWORK, wait_until

GUIDES = [
    "docs/guide/singleton.md#run-a-unit-on-one-machine",
    "docs/guide/singleton.md#examples",
    "docs/guide/configuration.md#push-and-pull",
    "docs/guide/configuration.md#rollouts",
]
ADDRESS, ADDRESS_OF_NGINX = f"{NETWORK}.200", f"{NETWORK}.201"
TTL = 6  # seconds
UNITS = "/etc/systemd/system"
# Appends the time to a file of its own, 50 times a second. All hosts have the same clock.
RECORDER = """#!/bin/bash
record=/var/lib/runs/${0##*/}
mkdir -p $record
exec >> $record/$RAFTKV_LOCK_TOKEN-$INVOCATION_ID 3<> <(:)
trap 'echo reloaded >&2' HUP
trap 'ending=yes' TERM
echo $EPOCHREALTIME
[ -z "$NOTIFY_SOCKET" ] || systemd-notify --ready
while [ -z "$ending" ] || [ -e $record.lingers ]; do
    [ ! -e $record.fails ] || exit 1
    read -r -t 0.02 -u 3
    echo $EPOCHREALTIME
done
"""

Run = namedtuple("Run", "start end token host")


def each(function, items):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(function, items))


def on_disk(host, path):
    """The path of a host's file on this machine. It is accessible even while the host is off."""
    return host.directory / "root" / path.lstrip("/")


def cut(host, others):
    for other in others:
        host.cut_to(other)
        other.cut_to(host)


def mend(hosts):
    each(lambda pair: pair[0].mend_to(pair[1]), itertools.permutations(hosts, 2))


def form_cluster(hosts):
    hosts[0].run("raftkvctl", "init")
    for host in hosts[1:]:
        host.run("raftkvctl", "join", "-", input=hosts[0].run("raftkvctl", "invite", host.name))


def addresses(host):
    """The host's IPv4 addresses, from /proc, which is cheap and works while the host is busy."""
    return set(re.findall(r"(\S+)\n\s+/32 host LOCAL", Path(f"/proc/{host.pid}/net/fib_trie").read_text()))


def overview(host):
    listed = json.loads(host.run("raftkvctl", "--output=json", "singleton"))["singletons"]
    return {singleton["unit"]: singleton for singleton in listed}


def guide_section(heading):
    [page] = [page for page in GUIDES if heading in document(page).splitlines()]
    return section(page, heading)


def words_of(output):
    """Splits the output into words, and masks revisions, which differ from run to run."""
    return re.sub(r"(revision |--to=)\d+", r"\1N", output).split()


def follow(heading, hosts, edit=str):
    """Saves the files of a section of the guide, and runs its commands."""
    text = edit(guide_section(heading)).replace("eth0", "host0")
    text = text.replace("192.0.2.100", ADDRESS).replace("192.0.2.101", ADDRESS_OF_NGINX)
    text = re.sub(r"db-(\d)", lambda found: hosts[int(found[1]) - 1].name, text)
    prompts = {"all": hosts[:3], "web": hosts[3:], **{host.name: [host] for host in hosts}}
    follow_text(text, hosts, prompts)


def type_command(host, command):
    """Returns the output of a command of a guide, which must succeed without unexpected advice."""
    result = host.complete("bash", "-c", command.replace(" 2> /dev/null", ""))
    check_advice(command, result.stdout + result.stderr)
    return result.stdout


def follow_text(text, hosts, prompts):
    """Saves the files that `text` shows on `hosts`, and runs its commands. `prompts` maps the name in each
    prompt to its hosts."""
    for file, path in re.findall(r"^```\w+\n((?:#!\S+\n)?# (/\S+)\n.*?)^```", text, re.M | re.S):
        each(lambda host: host.write(path, file), hosts)
    token = ""
    for prompt, command, shown in re.findall(
        r"^([\w-]+)# (.*)\n((?:(?![\w-]+# ).*\n)*)", "".join(blocks(text, "console")), re.M
    ):
        for host in prompts[prompt]:
            if shown == "TOKEN\n":
                token = type_command(host, command).strip()
            elif shown:
                wait_until(
                    f"{command} shows {shown}",
                    lambda: words_of(type_command(host, command)) == words_of(shown),
                )
            else:
                assert type_command(host, entering(command, token)) == ""


def overlaps(runs):
    return [(a, b) for a, b in itertools.combinations(runs, 2) if a.host != b.host and b.start <= a.end]


class Singleton:
    """A unit on all hosts. Its program, /usr/local/bin/NAME, is the recorder."""

    def __init__(self, hosts, instance):
        self.hosts, self.name = hosts, instance.split(".")[0]
        self.unit = instance if "." in instance else f"{instance}.service"
        self.supervisor = f"raftkv-singleton@{instance}.service"
        self.guard = f"raftkv-guard@{instance}.service"
        self.program = f"/usr/local/bin/{self.name}"
        for host in hosts:
            on_disk(host, f"/var/lib/runs/{self.name}").mkdir(parents=True, exist_ok=True)
            on_disk(host, self.program).write_text(RECORDER)
            on_disk(host, self.program).chmod(0o755)

    def install(self, *settings):
        for host in self.hosts:
            host.write(f"{UNITS}/{self.name}.service", "\n".join(["[Service]", *settings, ""]))
        return self

    def set(self, host, behaviour, on=True):
        """Turns a behaviour of the program on or off: it "lingers" after SIGTERM, or it "fails"."""
        file = on_disk(host, f"/var/lib/runs/{self.name}.{behaviour}")
        if on:
            file.touch()
        else:
            file.unlink(missing_ok=True)

    def runs(self):
        found = []
        for host in self.hosts:
            for file in on_disk(host, f"/var/lib/runs/{self.name}").iterdir():
                if times := file.read_text().split("\n")[:-1]:
                    found.append(Run(float(times[0]), float(times[-1]), int(file.name.split("-")[0]), host))
        return sorted(found, key=lambda run: run.start)

    def running(self, after=None):
        """Waits for a run that is alive now, with a later token than the run `after`."""
        now, token = time.time(), after.token if after else 0
        return wait_until(
            f"{self.unit} runs", lambda: [r for r in self.runs() if r.end > now and r.token > token]
        )[-1]

    def status(self, host):
        return host.show(self.supervisor, "StatusText")

    def settled(self):
        """Waits until one host is active and all others report it as the active one. Returns that host."""

        def active():
            texts = {host: self.status(host) for host in self.hosts}
            for host in self.hosts:
                standbys = [f"standby; active on {host.name}"] * (len(self.hosts) - 1)
                if texts[host] == "active here" and sorted(texts.values())[1:] == standbys:
                    return host

        return wait_until(f"all hosts agree where {self.unit} is active", active)

    def check(self):
        runs = self.runs()
        assert not overlaps(runs)
        assert all(a.token < b.token for a, b in itertools.pairwise(runs) if a.host != b.host)
