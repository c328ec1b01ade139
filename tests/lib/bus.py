"""A private dbus-daemon or dbus-broker, and calls over it with the usual tools."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from lib.cluster import environment, make_directory, run
from lib.processes import start_child
from lib.waiting import LIMIT, wait_until

OBJECT = "/org/raftkv1"
BROKER = Path(__file__).resolve().parents[1] / "support/net/dbus_broker.py"
CONFIGURATION = """<!DOCTYPE busconfig PUBLIC "-//freedesktop//DTD D-Bus Bus Configuration 1.0//EN"
 "http://www.freedesktop.org/standards/dbus/1.0/busconfig.dtd">
<busconfig>
  <listen>unix:path={directory}/bus</listen>
{rules}
</busconfig>
"""
ALLOW_ALL = """
  <policy context="default">
    <allow send_destination="*" eavesdrop="true"/>
    <allow eavesdrop="true"/>
    <allow own="*"/>
  </policy>
"""


@pytest.fixture(scope="module", params=["dbus-daemon", "dbus-broker"], name="bus_program")
def on_both_buses(request):
    """A test file that imports this fixture runs its clusters on each of the two buses."""
    return request.param


class BusError(Exception):
    def __init__(self, name, message):
        self.name = name.removeprefix("org.raftkv1.Error.")
        self.message = message
        super().__init__(f"{name}: {message}")


class Bus:
    def __init__(self, program="dbus-daemon", rules=ALLOW_ALL):
        self.program = program
        self.directory = make_directory()
        self.socket = self.directory / "bus"
        self.address = f"unix:path={self.socket}"
        configuration = self.directory / "bus.conf"
        configuration.write_text(CONFIGURATION.format(directory=self.directory, rules=rules))
        self.launch()

    def launch(self):
        configuration = self.directory / "bus.conf"
        if self.program == "dbus-broker":
            self._launch_broker(configuration)
        else:
            self.process = start_child(
                ["dbus-daemon", f"--config-file={configuration}", "--nofork", "--nopidfile"],
            )
        wait_until("the bus answers", lambda: self.has_name("org.freedesktop.DBus"))

    def _launch_broker(self, configuration):
        self.process = start_child([BROKER, configuration, self.socket], stdout=subprocess.PIPE)
        with self.process.stdout as output:
            if output.readline():
                return
        shutil.rmtree(self.directory)
        assert self.process.wait(LIMIT) == 77
        pytest.skip("needs dbus-broker and a mount namespace")

    def pid(self):
        """Of the process that passes the messages on."""
        pid = self.process.pid
        return int(run("pgrep", "-P", str(pid)).stdout) if self.program == "dbus-broker" else pid

    def has_name(self, name):
        """dbus-send takes a fraction of the CPU time of "busctl list"."""
        result = run(
            "dbus-send", f"--bus={self.address}", "--print-reply", "--dest=org.freedesktop.DBus",
            "/org/freedesktop/DBus", "org.freedesktop.DBus.NameHasOwner", f"string:{name}",
        )  # fmt: skip
        return "boolean true" in result.stdout

    def kill(self):
        self.process.kill()
        self.process.wait(LIMIT)
        self.socket.unlink(missing_ok=True)

    def close(self):
        self.process.terminate()
        self.process.wait(LIMIT)
        shutil.rmtree(self.directory, ignore_errors=True)

    def busctl(self, *arguments, **options):
        return run("busctl", f"--address={self.address}", *arguments, **options)

    def call(self, node, method, signature="", *arguments, at=OBJECT, timeout=LIMIT):
        """Calls a method such as "KV.Put" as people do, with busctl. Returns what it returns."""
        interface, member = method.split(".")
        result = self.busctl(
            "--json=short", f"--timeout={timeout}", "call", f"org.raftkv1.{node}", at,
            f"org.raftkv1.{interface}", member, *([signature] if signature else []), "--",
            *arguments,
            timeout=timeout + 10,
        )  # fmt: skip
        if result.returncode != 0:
            raise BusError("", result.stderr)
        return json.loads(result.stdout)["data"] if result.stdout.strip() else []

    def error(self, node, method, *arguments, at=OBJECT):
        """Calls a method with dbus-send (arguments as "string:x"), which has to fail: returns the
        error with its name, which busctl does not show."""
        result = run(
            "dbus-send", f"--bus={self.address}", "--print-reply",
            f"--reply-timeout={LIMIT * 1000}",
            f"--dest=org.raftkv1.{node}", at, f"org.raftkv1.{method}", *arguments,
        )  # fmt: skip
        assert result.returncode != 0, result.stdout
        name, message = re.match(r"Error ([\w.]+): (.*)", result.stderr, re.DOTALL).groups()
        return BusError(name, message.strip())

    def managed_objects(self, node):
        """The objects below that of a node, with their interfaces and properties."""
        result = self.busctl(
            "--json=short", "call", f"org.raftkv1.{node}", OBJECT,
            "org.freedesktop.DBus.ObjectManager", "GetManagedObjects",
        )  # fmt: skip
        assert result.returncode == 0, result.stderr
        return json.loads(result.stdout)["data"][0]

    def property(self, node, name, interface="Node", at=OBJECT):
        result = self.busctl(
            "--json=short", "get-property", f"org.raftkv1.{node}", at, f"org.raftkv1.{interface}", name
        )
        assert result.returncode == 0, result.stderr
        return json.loads(result.stdout)["data"]

    def unique_name(self, process):
        """Of the connection of a process."""
        listed = json.loads(self.busctl("--json=short", "list", "--unique").stdout)
        [name] = [each["name"] for each in listed if each["pid"] == process.pid]
        return name

    def send_signal(self, destination, at, signal, *arguments):
        """Sends a signal to one connection. The arguments are as for busctl."""
        result = self.busctl("emit", f"--destination={destination}", at, *signal.rsplit(".", 1), *arguments)
        assert result.returncode == 0, result.stderr
        assert self.has_name(destination)  # gives the bus its turn

    def start(self, *arguments):
        """Starts busctl without waiting for its end."""
        return start_child(
            ["busctl", f"--address={self.address}", *arguments],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            env=environment(),
        )
