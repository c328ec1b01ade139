"""The parts "Connect directly" and "D-Bus" of programs.md, and their demos, on a cluster from init."""

import itertools
import os
import re
import shutil
from contextlib import ExitStack

import pytest

from documents import REPOSITORY, blocks, document, form, section
from example_programs import wait_for
from lib.cluster import RAFTKVCTL, free_port, make_directory
from lib.guide_reader import GuideReader, steps
from lib.locks import Program
from lib.machines import Network, form_cluster, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until
from programs import Programs, build_go

pytestmark = needs_mounts

GUIDE, OPEN_PORT = "docs/guide/programs.md#connect-directly", "## Open the etcd port"
NOT_ACQUIRED = 5
DEMOS = {
    "python": "python3 python/demo.py",
    "go": "go/demo",
    "node": "node node/demo.js",
    "curl": "bash curl/demo.sh",
}


class Developer(GuideReader):
    """A developer who has followed the guide on the machine "web"."""

    def __init__(self, network):
        self.members = form_cluster(network, 3)
        self.spare, self.web = network.add(), network.add(with_bus=False)
        super().__init__(self.members, web=self.web)
        self.first = self.members[0]
        self.follow_on_each_member(section(GUIDE, OPEN_PORT))
        wait_until("the cluster serves", lambda: self.first.ctl("health", "--strict").returncode == 0)
        token = self.first.ok("invite", "--user=shop", "--role=app")["token"]
        self.web.ok("join", "--directory=/etc/shop/raftkv", token)
        self.web.variables |= {"PATH": "/usr/bin", "no_proxy": "*"}
        self.follow_guide(build_go(Programs(network.directory), REPOSITORY / "examples/go/demo.go"))

    def follow_guide(self, go_demo):
        """The files come from the source tree, and the Go client from Debian, without a network."""
        text = document(GUIDE).replace(section(GUIDE, OPEN_PORT), "")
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
        """Starts the demo's lock command. It reads from a pipe, to which press_enter() writes."""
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


@pytest.fixture(scope="module")
def developer():
    network = Network(make_directory())
    try:
        yield Developer(network)
    finally:
        network.close()
        shutil.rmtree(network.directory)


def test_the_go_demo_reaches_a_node_like_that_of_the_quick_start(make_cluster, directory):
    program = build_go(Programs(directory), REPOSITORY / "examples/go/demo.go")
    address = f"127.0.0.1:{free_port()}"
    [node] = make_cluster(1, [f"ListenEtcd={address}"]).nodes
    quick_start = document(GUIDE).partition("For the quick start")[2].partition("\n\n")[0]
    settings = re.findall(r"`(\w+)=(\S+)`", quick_start)
    variables = {name: value.replace("127.0.0.1:4779", address) for name, value in settings}
    Programs(directory).run(program, "put", "app/colour", "green", **variables)
    assert node.contents()[b"app/colour"][0] == b"green"


@pytest.mark.parametrize("demo", DEMOS)
def test_a_demo_reports_errors(developer, demo):
    refused = dict.fromkeys(["put other/key value", "watch other/", "lock other"], "denied|may not")
    for arguments, error in {"get app/none": "no such key", **refused}.items():
        result = developer.shell("web", developer.command(demo, arguments))
        assert result.returncode != 0 and re.search(error, result.stderr), arguments


def test_the_variable_overrides_the_saved_endpoints_of_the_python_demo(developer, directory):
    files = directory / "shop"
    shutil.copytree(developer.web.directory / "etc/shop/raftkv", files)
    (files / "client.conf").write_text("[Client]\nEndpoints=192.0.2.11:1\n")
    variables = f"export RAFTKV_TLS='{files}' RAFTKV_ENDPOINTS=192.0.2.11:4711"
    result = developer.shell("web", f"{variables}; {developer.command('python', 'get app/none')}")
    assert "no such key" in result.stderr


def test_the_demos_report_a_wrong_ca_and_missing_tls(developer, authority, directory):
    web, files = developer.web, directory / "shop"
    shutil.copytree(web.directory / "etc/shop/raftkv", files)
    shutil.copy(authority.certificate, files / "ca.crt")
    mistakes = {
        f"RAFTKV_TLS='{files}'": "certificate (verify|problem|signed|chain)|verify the",
        "RAFTKV_TLS=no RAFTKV_ENDPOINTS=192.0.2.11:4711 ETCD_ENDPOINTS=http://192.0.2.11:2379": "TLS|HTTPS",
    }
    with ExitStack() as stack:
        started = []
        for demo, mistake in itertools.product(DEMOS, mistakes):
            command = f"export {mistake}; {developer.command(demo, 'watch app/')}"
            started.append((stack.enter_context(start(web, f"{demo}-{len(started)}", command)), mistake))
        for program, mistake in started:
            assert program.wait() != 0
            assert re.search(mistakes[mistake], program.said()), program.said()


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


def test_the_demos_print_a_delete_and_notice_a_revoked_lease(developer):
    first = developer.first
    first.ok("role", "set", "app", "read-write:app/", "read-write:locks/")
    with ExitStack() as stack:
        commands = {demo: developer.command(demo, "watch app/") for demo in DEMOS}
        watches = [stack.enter_context(start(developer.web, *entry)) for entry in commands.items()]
        locks = [stack.enter_context(developer.start_lock(demo, demo)) for demo in DEMOS]
        for demo, watch, lock in zip(DEMOS, watches, locks):
            wait_for(watch, "app/ready", lambda: first.ok("put", "app/ready", "1"))
            wait_for(lock, "locked")
            first.ok("lease", "revoke", developer.queue(demo)[0]["lease"])
        first.ok("delete", "app/ready")
        for watch, lock in zip(watches, locks):
            wait_for(watch, "delete app/ready")
            assert lock.wait() != 0 and "lock is lost" in lock.said()


def follow_on_dbus(developer, heading):
    """Follows a section of the D-Bus guide, and returns its last command. The section that needs polkit is
    tested in tests/system/test_front_page.py."""
    said = ""
    for name, command, shown in steps(section("docs/guide/programs.md#d-bus", heading)):
        command = re.sub(r"(?<=modify_revision t )\d+", said.rpartition(" ")[2], command)
        said = developer.type(name, command)
        assert list(map(form, said.splitlines())) == list(map(form, shown))
        # Make the store's revision differ from the revisions of the guide's keys.
        developer.first.ok("put", "other", "1")
    return command


def test_keys_are_read_and_swapped_on_dbus_as_shown(developer):
    developer.first.ok("delete", "--prefix=app/")
    follow_on_dbus(developer, "## Keys")
    swap = follow_on_dbus(developer, "## Compare-and-swap")
    assert "revision" in developer.shell("db-1", swap).stderr


def test_members_are_changed_on_dbus_as_shown(developer):
    new, first = developer.spare, developer.first
    first.ok("certificate", "node", new.name, "--address=192.0.2.14", f"--directory={new.etc / new.name}")
    write(new.etc / "db-4.conf", "[Node]", "ListenPeers=192.0.2.14:4712", "ListenClients=192.0.2.14:4711")
    new.launch(new.name)
    follow_on_dbus(developer, "## Members")
    new.wait_until_it_has_left()


def test_a_watch_on_dbus_gives_text_and_keeps_other_values(developer):
    first, [block] = developer.first, blocks(
        section("docs/guide/programs.md#d-bus", "## Watch keys with signals"), "sh"
    )
    commands = block.replace("/usr/share/doc/raftkv-client", f"'{REPOSITORY}'").splitlines()
    with start(first, "watch", f"exec {commands[0]}") as watch:
        with start(first, "monitor", f"exec {commands[1]}") as monitor:
            wait_for(monitor, r'\["app/bus","1",', lambda: first.ok("put", "app/bus", "1"))
        developer.type("db-1", r"raftkvctl put app/bus $'\xff' && raftkvctl delete app/bus")
        wait_for(watch, r"put app/bus 1\nput .* \[255\]\ndelete app/bus\n")
