"""The guides "From your program" and "D-Bus", and their programs in examples/, on a cluster from init."""

import os
import re
import shutil
from contextlib import ExitStack

import pytest

from documents import REPOSITORY, blocks, document, form, section
from lib.cluster import RAFTKVCTL, make_directory
from lib.guide_reader import GuideReader, steps
from lib.locks import Program
from lib.machines import Network, form_cluster
from lib.small_disks import needs_mounts
from lib.waiting import wait_until
from programs import Programs, build_go

pytestmark = needs_mounts

NOT_ACQUIRED = 5
DEMOS = {
    "python": "python3 python/demo.py",
    "go": "go/demo",
    "node": "node node/demo.js",
    "curl": "bash curl/demo.sh",
}


class Developer(GuideReader):
    """Has followed the guide on the machine web."""

    def __init__(self, network):
        self.members, self.web = form_cluster(network, 3), network.add(with_bus=False)
        super().__init__(self.members, web=self.web)
        self.first = self.members[0]
        self.follow_on_each_member(section("docs/guide/patroni.md", "## Open the etcd port"))
        wait_until("the cluster serves", lambda: self.first.ctl("health", "--strict").returncode == 0)
        token = self.first.ok("invite", "--user=shop", "--role=app")["token"]
        self.web.ok("join", "--directory=/etc/shop/raftkv", token)
        self.web.variables |= {"PATH": "/usr/bin", "no_proxy": "*"}
        self.follow_guide(build_go(Programs(network.directory), REPOSITORY / "examples/go/demo.go"))

    def follow_guide(self, go_demo):
        """The files come from the source tree, and the Go client from Debian, without a network."""
        text = document("docs/guide/programs.md")
        text = text.replace("/usr/share/doc/raftkv-client", f"'{REPOSITORY}'")
        text = text.replace("/usr/share/raftkv-client", f"'{REPOSITORY}/proto'")
        text = re.sub("go mod init .* go build", f"cp '{go_demo}' .", text)
        script, expected = [f"set -e; cd '{self.web.directory}'"], []
        for name, command, shown in steps(text):
            if name == "web":
                script.append(command)
                expected += shown
            else:
                self.type(name, command)
        assert self.type("web", "\n".join(script)).splitlines() == expected
        self.web.variables |= dict(re.findall("export (.*?)=(.*)", text))

    def command(self, demo, arguments):
        return f"cd '{self.web.directory}/examples' && exec {DEMOS[demo]} {arguments}"

    def start_lock(self, demo, name):
        """It reads from a pipe, for press_enter()."""
        pipe = self.web.directory / f"{demo}.input"
        if not pipe.exists():
            os.mkfifo(pipe)
        return start(self.web, f"{demo}.lock", self.command(demo, f"lock {name} <> '{pipe}'"))

    def press_enter(self, demo):
        (self.web.directory / f"{demo}.input").write_text("\n")

    def queue(self, name):
        return self.first.ok("list", f"locks/{name}/")["items"]


def start(machine, name, command):
    variables = machine.variables | {"PATH": f"{RAFTKVCTL.parent}:/usr/bin"}
    return Program(machine.directory, name, *machine.enter, "sh", "-c", command, **variables)


def wait_for(program, pattern, provoke=lambda: None):
    def found():
        provoke()
        has_exited, match = program.process.poll() is not None, re.search(pattern, program.said())
        assert match or not has_exited, program.said()
        return match

    return wait_until(f"{program.output.name} prints {pattern}", found)


@pytest.fixture(scope="module")
def developer():
    network = Network(make_directory())
    try:
        yield Developer(network)
    finally:
        network.close()
        shutil.rmtree(network.directory)


@pytest.mark.parametrize("demo", DEMOS)
def test_a_demo_reports_errors(developer, demo):
    refused = dict.fromkeys(["put other/key value", "watch other/", "lock other"], "denied|may not")
    for arguments, error in {"get app/none": "no such key", **refused}.items():
        result = developer.shell("web", developer.command(demo, arguments))
        assert result.returncode != 0 and re.search(error, result.stderr), arguments


@pytest.mark.parametrize("demo", DEMOS)
def test_the_locks_of_a_demo_and_of_raftkvctl_exclude_each_other(developer, demo):
    attempt = ["lock", "report", "--nonblock", "--", "true"]
    hold = "exec raftkvctl lock report --ttl=60 -- sh -c 'echo $RAFTKV_LOCK_TOKEN; sleep 600'"
    with start(developer.first, "holder", hold) as holder:
        [earlier_token] = holder.lines(1)
        with developer.start_lock(demo, "report") as waiter:
            wait_until("it is in the queue", lambda: len(developer.queue("report")) == 2)
            assert "locked" not in waiter.said()
            holder.end()
            token = int(wait_for(waiter, r"locked with token (\d+)\n")[1])
            assert token == developer.queue("report")[0]["create_revision"] > int(earlier_token)
            assert developer.first.ctl(*attempt).returncode == NOT_ACQUIRED
            developer.press_enter(demo)
            assert waiter.wait() == 0
    assert developer.first.ctl(*attempt).returncode == 0


def test_the_guide_on_dbus_gives_what_it_shows(developer):
    """tests/system/test_front_page.py has the section that needs polkit."""
    page, first = "docs/guide/dbus.md", developer.first
    first.ok("delete", "--prefix=app/")
    for name, command, shown in steps(section(page, "## Keys") + section(page, "## Members")):
        assert list(map(form, developer.type(name, command).splitlines())) == list(map(form, shown))
    watch, monitor = blocks(section(page, "## Watch keys"), "sh")[0].splitlines()
    example = f"'{REPOSITORY}/examples/python/dbus_watch.py' org.raftkv1.db-1 app/"
    expected = {watch: "put\tapp/bus\t1", monitor: '"member":"Changed"', example: "put app/bus 1"}
    with ExitStack() as stack:
        for number, (command, text) in enumerate(expected.items()):
            program = stack.enter_context(start(first, f"bus-{number}", f"exec {command}"))
            wait_for(program, text, lambda: first.ok("put", "app/bus", "1"))


def test_the_demos_outlast_each_member_and_notice_a_lost_lease(developer):
    first, expected = developer.first, []
    first.ok("role", "set", "app", "read-write:app/", "read-write:locks/")
    with ExitStack() as stack:
        commands = {demo: developer.command(demo, "watch app/") for demo in DEMOS}
        watches = [stack.enter_context(start(developer.web, *entry)) for entry in commands.items()]
        locks = [stack.enter_context(developer.start_lock(demo, demo)) for demo in DEMOS]
        for watch, lock in zip(watches, locks):
            wait_for(watch, "app/ready", lambda: first.ok("put", "app/ready", "1"))
            wait_for(lock, "locked")
        for member, survivor in zip(developer.members, [*developer.members[1:], first]):
            survivor.ok("transfer-leadership", survivor.name)
            member.stop(member.name)
            for demo in DEMOS:
                expected.append(f"put app/key-{demo} {member.name}")
                developer.type("web", developer.command(demo, expected[-1]))
            for watch in watches:
                wait_for(watch, expected[-1])
            member.launch(member.name)
            wait_until("it has caught up", lambda: member.ctl("health", "--strict").returncode == 0)
        first.ok("delete", "app/key-go")
        for watch in watches:
            wait_for(watch, "delete app/key-go")
            assert re.findall("put app/key-.*", watch.said()) == expected
        for demo, lock in zip(DEMOS, locks):
            assert lock.process.poll() is None, lock.said()
            first.ok("lease", "revoke", developer.queue(demo)[0]["lease"])
        for lock in locks:
            assert lock.wait() != 0 and "lock is lost" in lock.said()
