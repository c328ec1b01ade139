"""raftkvctl bug-report, on a machine with a real journal."""

import json
import re
import shutil
import signal
import sys

import pytest

from lib.client import Refused
from lib.cluster import environment, run
from lib.machines import form_cluster, refusal, stop, write
from lib.processes import start_child
from lib.small_disks import needs_mounts
from lib.certificates import client_context
from lib.waiting import LIMIT, wait_until

pytestmark = needs_mounts

JOURNALD = "/lib/systemd/systemd-journald"
PARTS = ["versions", "status", "health", "settings", "metrics", "journal"]
INCOMPLETE = 7
AS_UNIT = [
    "systemd-cat", "--identifier=raftkvd",
    "sh", "-c", 'JOURNAL_STREAM=$(stat -Lc %d:%i /proc/self/fd/2) exec "$@"', "sh",
]  # fmt: skip
SEND = """
import socket, sys
with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journal:
    for entry in sys.stdin.read().split("\\0"):
        journal.sendto(entry.encode() + b"\\n", "/run/systemd/journal/socket")
"""


class Journal:
    """The journald of a machine."""

    def __init__(self, machine):
        if not shutil.which(JOURNALD):
            pytest.skip("needs systemd-journald")
        self.machine = machine
        write(machine.etc.parent / "machine-id", "5" * 32)
        settings = "[Journal]", "Storage=volatile", "ReadKMsg=no", "Audit=", "RateLimitBurst=0"
        write(machine.etc.parent / "systemd/journald.conf", *settings, "ForwardToWall=no")
        self.processes = []

    def __enter__(self):
        self.run("mount", "-t", "tmpfs", "tmpfs", "/var/log")
        self.start(JOURNALD)
        wait_until("journald runs", lambda: self.run("systemd-cat", "true").returncode == 0)
        return self

    def __exit__(self, *_):
        for process in reversed(self.processes):
            process.kill()
            process.wait(LIMIT)

    def run(self, *words, **options):
        return run(*self.machine.enter, *words, variables=self.machine.variables, **options)

    def start(self, *words, **variables):
        command = [*self.machine.enter, *map(str, words)]
        self.processes.append(start_child(command, env=environment(**self.machine.variables, **variables)))
        return self.processes[-1]

    def send(self, *entries):
        texts = ("\n".join(f"{name}={value}" for name, value in entry.items()) for entry in entries)
        self.run(sys.executable, "-c", SEND, input="\0".join(texts), check=True)

    def wait_for(self, text):
        def has_it():
            return text in self.run("journalctl", "--all", "--output=cat", "--lines=300").stdout

        wait_until(f"the journal has {text}", has_it)


def report(machine, status, *options, **variables):
    """Returns the parts of a new report, and the names of those that are incomplete."""
    path = machine.directory / "report"
    path.unlink(missing_ok=True)
    result = machine.ctl(*options, "bug-report", path, **variables)
    assert result.returncode == status, result.stderr
    assert path.stat().st_mode & 0o777 == 0o600
    head, *rest = re.split(r"^==== (\w+) ====\n", path.read_text(), flags=re.MULTILINE)
    listed = json.loads(result.stdout)["parts"]
    assert rest[::2] == [part["name"] for part in listed] == PARTS and "can name keys" in head
    return dict(zip(rest[::2], rest[1::2])), [part["name"] for part in listed if part["problem"]]


def test_a_report_holds_no_planted_secret(network):
    [machine] = form_cluster(network, 1)
    drop_in = machine.etc / "db-1.conf.d/extra.conf"
    password = write(machine.directory / "password", "PLANTED-password", mode=0o600)
    machine.ok("user", "set", "shop", "app")
    machine.ok("user", "set", "alice", "admin")
    machine.ok("user", "password", "alice", f"--file={password}")
    token = machine.ctl("--output=table", "user", "token", "shop").stdout.strip()
    invitation = machine.ok("invite", "db-9")["token"]
    keys = [path.read_text() for path in machine.directory.rglob("*.key")]
    assert len(keys) >= 3 and token.startswith("raftkv-token-")
    good = "[Node]", "LogLevel=debug", "LogWrites=app/", "SlowRequestSec=1ms", "# PLANTED-comment"
    write(drop_in, *good, "InitialClusterToken=PLANTED old token", "Password=PLANTED-unknown")
    variables = {"RAFTKV_TOKEN": token, "ETCDCTL_PASSWORD": "PLANTED-variable", "OTHER": keys[0]}
    stop(machine)

    with Journal(machine) as journal:
        node = journal.start(*AS_UNIT, machine.raftkvd, "db-1", **variables)
        journal.wait_for("db-1 is ready")
        machine.ok("put", "app/a", "PLANTED-value")
        machine.ok("delete", "--prefix=app/gone")
        refusal(machine.ctl("put", "app/a", "PLANTED-new", "--if-value=PLANTED-compared"), 14)
        with machine.client(client_context(machine.home / ".config/raftkv")) as client:
            ticket = client.call("authenticate", user="shop", password=token, ticket=True).ticket
            for name in "other/visible", token, invitation, ticket, " ".join(keys[0].split())[:120]:
                with pytest.raises(Refused):
                    client.call("put", key=name.encode(), value=b"PLANTED-refused")
            with pytest.raises(Refused):
                client.call("authenticate", user="PLANTED-swapped", password="alice")
        journal.wait_for("Refused request authenticate")

        write(drop_in, *good, "InitialClusterToken=PLANTED new token")
        node.send_signal(signal.SIGHUP)
        journal.wait_for("takes effect when the node is restarted")
        wrong = "Join=alice:PLANTED-url@db-2:4712", "PLANTEDline=", "[TLS]", "Key=PLANTED-key", *keys
        write(drop_in, *good, "InitialClusterToken=PLANTED new token", *wrong)
        node.send_signal(signal.SIGHUP)
        journal.wait_for("Key=PLANTED-key")
        journal.run(*AS_UNIT, machine.raftkvd, "--check-config", "db-1")
        journal.run("systemd-cat", "--identifier=sh", "echo", "PLANTED-hook")
        unit = dict(UNIT="raftkv@db-1.service", SYSLOG_IDENTIFIER="systemd")
        journal.send(
            dict(unit, MESSAGE="Invalid assignment PLANTED-unit", CONFIG_FILE="/etc/a.conf", CONFIG_LINE=2),
            dict(UNIT="shop.service", MESSAGE="PLANTED-neighbour"),
            dict(unit, MESSAGE=f"https://alice:PLANTED-url@db-2 \x1b[2J {token.upper()} the last entry"),
        )
        journal.wait_for("the last entry")
        login = "--user=alice", f"--password-file={password}"
        parts, _ = report(machine, 0, f"--timeout={LIMIT}", *login, **variables)
        report(machine, 0, "--bus=system", "--node=db-1")

    text = "".join(parts.values())
    lines_of_keys = [line[:32] for key in keys for line in key.splitlines()]
    secrets = token[-32:], invitation[14:46], ticket[5:37], "\x1b", *lines_of_keys
    assert not re.findall("PLANTED.*", text) + [each for each in secrets if each.lower() in text.lower()]
    assert re.search(r"^raftkvd \d.*\nlibraft", parts["versions"], re.MULTILINE)
    assert "leader" in parts["status"] and "Exit status: 0" in parts["health"]
    assert "LogLevel=debug\n" in parts["settings"]
    assert f"{drop_in.name}:7 causes an error" in parts["settings"]
    assert "\nraftkv_alarm" in parts["metrics"]
    for said in "db-1 is ready", "other/visible", "/etc/a.conf:2: ", "the last entry":
        assert said in parts["journal"]


def test_a_report_is_written_without_a_leader_and_without_a_node(network):
    first, second = form_cluster(network, 2)
    stop(second)
    wait_until("no leader", lambda: not any(member["leader"] for member in first.ok("status")["members"]))
    with Journal(first):
        parts, incomplete = report(first, INCOMPLETE)
        assert incomplete == ["journal"]
        assert "db-2" in parts["status"] and "Exit status: 0" not in parts["health"]
        assert "\nraftkv_alarm" in parts["metrics"]

        stop(first)
        parts, incomplete = report(first, INCOMPLETE)
        assert incomplete == ["status", "metrics", "journal"]
        assert "Name=db-1\n" in parts["settings"] and "raftkvctl: " in parts["status"]


def test_the_journal_has_the_latest_entries_and_the_last_words_of_a_node(network):
    machine = network.add()
    with Journal(machine) as journal:
        messages = (f"<{number}> " + "x" * 20000 for number in range(150))
        journal.send(*(dict(SYSLOG_IDENTIFIER="raftkvd", MESSAGE=message) for message in messages))
        crash = SEND + "print('Broken invariant', flush=True)"
        entry = "SYSLOG_IDENTIFIER=raftkvd\nMESSAGE=It runs"
        journal.run(*AS_UNIT, sys.executable, "-c", crash, input=entry, check=True)
        journal.wait_for("It runs")
        journal.wait_for("Broken invariant")
        text = report(machine, INCOMPLETE)[0]["journal"]
    assert "<149> " in text and "Broken invariant" in text
    assert "<0> " not in text and len(text) < 2.1 * 2**20


def test_a_report_replaces_no_file_and_can_go_to_a_pipe(network):
    machine = network.add()
    precious = write(machine.directory / "precious", "old")
    assert "exists" in refusal(machine.ctl("bug-report", precious), 1)
    assert precious.read_text() == "old\n"
    result = machine.ctl("--output=table", "bug-report", "-")
    assert re.findall(r"^==== (\w+)", result.stdout, re.MULTILINE) == PARTS
    assert re.findall(r"^  (\w+) ", result.stderr, re.MULTILINE) == PARTS
