"""What README.md and docs/ tell to do without packages, and beside the configuration, is done, and gives what it shows.
Nodes from packages are a system test; what by-hand.md#recovery says is done by test_disaster.py."""

import os
import re
import socket
import subprocess
from pathlib import Path

import pytest

from documents import REPOSITORY, STATUS_ON_TERMINAL, assert_demo_is_complete, blocks, commands, form, section
from lib.client import Client
from lib.cluster import BUILD, RAFTKVD, assert_no_complaint, free_port, run
from lib.rights import refusal_of
from lib.shell import Shell
from lib.waiting import SANITIZED, wait_until

# It waits: the directory goes next.
CLEAN_UP = "trap 'kill $(jobs -p) $BUS_PID 2> /dev/null; wait' EXIT"
# As PATIENT: the leader moves only as README says.
PATIENCE = "'[Raft]' 'ElectionTimeoutSec=5s' '[Node]'"


class Reader:
    """Who follows README without packages: its directory and ports become those of the test."""

    def __init__(self, directory):
        self.place = directory / "raftkv"
        self.ports = {port: str(free_port()) for port in ("4711", "4712", "4721", "4722", "4731", "4732")}

    def address(self, port):
        return f"127.0.0.1:{self.ports[port]}"

    def own(self, command):
        listen = f"'ListenClients={self.address('4711')}' 'ListenPeers={self.address('4712')}'"
        command = re.sub(r"\b47[123][12]\b", lambda port: self.ports[port[0]], command)
        command = command.replace("'InitialCluster=", f"{listen} 'InitialCluster=").replace("'[Node]'", PATIENCE)
        return command.replace("/tmp/raftkv", str(self.place))

    def follow(self, shell, command, shown):
        def as_shown(said):
            return [form(line.replace(str(self.place), "/tmp/raftkv")) for line in said] == [form(line) for line in shown]

        said = shell.run(self.own(command))
        # How others are is asked of them, and the last commit is told them a little later.
        if shown and "raftkvctl status" in command:
            wait_until(f"the status is {shown}", lambda: as_shown(shell.run(STATUS_ON_TERMINAL)))
        else:
            assert as_shown(said), f"{command}: {said}"

    def assert_no_node_complained(self):
        for file in self.place.glob("*.log"):
            assert_no_complaint(file.read_text(errors="replace"))


def quickstart_shell(directory):
    (directory / "scripts").symlink_to(REPOSITORY / "scripts")
    return Shell(directory, "trap 'scripts/quickstart stop' EXIT", RAFTKV_BUILD_ROOT=str(directory))


def path_without(directory, program):
    """A directory with the machine's programs, except that one."""
    path = directory / "bin"
    path.mkdir()
    for file in Path("/usr/bin").iterdir():
        if file.name != program:
            (path / file.name).symlink_to(file)
    return path


def test_the_first_command_starts_a_node_and_can_be_repeated(directory):
    [(_, start, shown)], *others = map(commands, blocks(section("README.md", "## Try it"), "console"))
    assert [command for [(_, command, _)] in others] == ["scripts/demo", "scripts/test"]
    port = free_port()
    start += f" --built='{BUILD}' --ports={port},{free_port()},{free_port()}"
    with quickstart_shell(directory) as shell:
        fresh = shell.run(f"PATH={path_without(directory, 'etcdctl')} {start}")
        assert [form(line.replace(f" --endpoints=127.0.0.1:{port}", "")) for line in fresh] == list(map(form, shown))
        printed = shell.run(start)
        put, get, python, etcdctl, busctl, stop = [line for line in printed if line.startswith(" ")]
        assert shell.run(put)[0].startswith("revision ")
        assert shell.run(start) == printed
        assert shell.run(stop)[0].startswith("raftkv has stopped.")
        with socket.create_server(("127.0.0.1", port)):
            *_, error, status = shell.run(f"{start}; echo $?")
            assert "failed to start" in error and status == "1"
        assert shell.run(f"{stop}; echo $?") == ["0"]
        assert shell.run(start) == printed
        assert shell.run(get) == ["hello"]
        assert SANITIZED or shell.run(python) == ["hello"]  # python3 lacks the sanitizer's runtime
        assert shell.run(etcdctl) == ["greeting", "hello"]
        assert shell.run(busctl)[0].startswith('st "hello" ')
        shell.run("kill -KILL $(< build-quickstart/pid)")
        command_line = f"/proc/{(directory / 'build-quickstart/pid').read_text().strip()}/cmdline"
        wait_until("the node has exited", lambda: not run("cat", command_line).stdout)
        assert shell.run(start) == printed
        shell.run(stop)
        assert "Connection refused" in shell.run(f"{busctl} || true")[0], "the bus still runs"
    assert_no_complaint((directory / "build-quickstart/node.log").read_text())


@pytest.mark.parametrize(("missing", "hint"), [("dbus-daemon", "bus.log"), ("busctl", "install busctl")])
def test_the_first_command_starts_a_node_without_a_bus(directory, missing, hint):
    start = f"scripts/quickstart --built='{BUILD}' --ports={free_port()},{free_port()}"
    with quickstart_shell(directory) as shell:
        printed = shell.run(f"PATH={path_without(directory, missing)} {start}")
        assert hint in printed[-3] and not any(" call " in line for line in printed)
        assert shell.run(printed[1])[0].startswith("revision ")


@pytest.mark.skipif(
    Path("/run/systemd/system").exists() and os.geteuid() == 0, reason="needs a machine where it starts no units"
)
def test_the_demo_shows_what_readme_promises(directory):
    others = {"RAFTKV_ENDPOINTS": "127.0.0.1:1", "RAFTKV_TLS": "/nonexistent", "RAFTKV_USER": "me"}
    variables = {**os.environ, **others, "TMPDIR": str(directory)}
    said = subprocess.check_output([REPOSITORY / "scripts/demo", f"--built={BUILD}"], env=variables, text=True)
    assert_demo_is_complete(said)
    assert not list(directory.glob("raftkv-demo.*"))


def test_the_first_command_keeps_nothing_from_a_mistake(directory):
    start, ports = f"sh scripts/quickstart --built='{BUILD}'", f"--ports={free_port()},{free_port()}"
    with quickstart_shell(directory) as shell:
        assert "from 1 to 65535" in shell.run(f"{start} --ports=99999,2 || true")[-1]
        without_space = f"(trap '' XFSZ; ulimit -f 0; {start} {ports}) 2>&1 | cat || true"
        assert "cannot write to" in shell.run(without_space)[-1]
        assert not (directory / "build-quickstart/node.conf").exists()
        shell.run(f"{start} {ports}")
        assert "already running" in shell.run(f"{start} {ports},{free_port()} || true")[-1]


@pytest.mark.parametrize(
    "setting", ["RAFTKV_ENDPOINTS=127.0.0.1:5711", "RAFTKV_CONFIG=client.conf", "RAFTKV_USER=me"]
)
def test_the_printed_commands_leave_the_users_other_cluster_alone(directory, setting):
    namespaces = ["unshare", "--net", "--pid", "--kill-child", "--mount-proc"]  # for the default ports
    if refusal_of(*namespaces):
        pytest.skip("needs a network namespace and a process namespace")
    (directory / "client.conf").write_text("[Client]\nEndpoints=127.0.0.1:5711\n")
    script = f"""ip link set lo up; cd '{directory}'; export XDG_STATE_HOME=$PWD
        start() {{ '{REPOSITORY}/scripts/quickstart' --built='{BUILD}' "$@"; }}
        RAFTKV_BUILD_ROOT=other start --ports=5711,5712 > /dev/null
        RAFTKV_BUILD_ROOT=. {setting} start | grep ' put ' | {setting} sh > /dev/null
        RAFTKV_BUILD_ROOT=. start | grep -x ' *build-quickstart/raftkvctl get greeting' | sh
        ! build-quickstart/raftkvctl --endpoints=127.0.0.1:5711 get greeting"""
    result = run(*namespaces, "bash", "-ec", script)
    assert (result.returncode, result.stdout) == (0, "hello\n"), result.stderr


@pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")
def test_the_printed_python_command_logs_in_only_if_the_node_knows_the_user(directory):
    port = free_port()
    start = f"scripts/quickstart --built='{BUILD}' --ports={port},{free_port()}"
    client = f"RAFTKV_USER= build-quickstart/raftkvctl --endpoints=127.0.0.1:{port}"
    with quickstart_shell(directory) as shell:
        shell.run("echo secret > token; export RAFTKV_USER=me RAFTKV_PASSWORD_FILE=token")
        assert shell.run(f"{start} | grep greeting | grep -v busctl | sh")[1:] == ["hello", "hello"]
        for command in "user set me all", "user token me > token", "role set all administer read-write:":
            shell.run(f"{client} {command}")
        assert shell.run(f"{start} | grep greeting | grep -v busctl | sh")[1:] == ["hello", "hello"]


def test_the_printed_commands_omit_an_unknown_user_also_if_its_login_is_slow(directory):
    port = free_port()
    start = f"scripts/quickstart --built='{BUILD}' --ports={port},{free_port()}"
    with quickstart_shell(directory) as shell:
        shell.run(f"{start}; echo secret > token; export RAFTKV_USER=me RAFTKV_PASSWORD_FILE=token")
        with Client(port) as guesser:
            for _ in range(25):  # a later login of this user waits for all of these hashes
                guesser.send("authenticate", timeout_ms=60_000, user="me", password="wrong")
            put, _, python, *_ = [line for line in shell.run(start) if line.startswith(" ")]
        assert "RAFTKV_USER= " in put and "RAFTKV_USER= " in python


def test_three_nodes_without_packages_do_what_is_shown(directory):
    build, start = blocks(section("docs/guide/one-machine.md", "## From source"), "console")
    tour = blocks(section("docs/guide/one-machine.md", "## The tour"), "console")
    tour += blocks(section("docs/guide/one-machine.md", "## A protobuf client: forward to leader"), "console")
    end = blocks(section("docs/guide/one-machine.md", "## Stop the nodes built from source"), "console")
    *building, (_, path, _) = commands(build)
    # scripts/test has done the same, in a directory of its own.
    assert [command for _, command, _ in building] == ["scripts/deps demo", "meson setup build", "ninja -C build"]
    (directory / "build").symlink_to(BUILD)
    for name in "examples", "proto":
        (directory / name).symlink_to(REPOSITORY / name)
    reader = Reader(directory)
    with Shell(directory, CLEAN_UP, RAFTKV_ENDPOINTS=reader.address("4711")) as shell:
        reader.follow(shell, path, [])
        for _, command, shown in [command for block in [start, *tour, *end] for command in commands(block)]:
            reader.follow(shell, command, shown)
            if command == "wait":
                reader.assert_no_node_complained()
        assert not reader.place.exists() and shell.run("jobs -r") == []


class Administrator:
    """Who has the nodes 192.0.2.11 to 192.0.2.13: nodeA and what joins it."""

    def __init__(self, cluster):
        self.cluster = cluster

    def own(self, text):
        for number, node in enumerate(self.cluster.nodes + self.cluster.outsiders, 11):
            text = text.replace(f"192.0.2.{number}:4711", node.client_address)
            text = text.replace(f"192.0.2.{number}:4712", node.peer_address)
        return text.replace("/srv/", f"{self.cluster.directory}/")

    def shell(self):
        return Shell(self.cluster.directory, RAFTKV_ENDPOINTS=self.cluster.nodes[0].client_address)


def test_a_node_asks_to_join_and_is_accepted_as_shown(make_cluster):
    cluster = make_cluster(1)
    [block] = blocks(section("docs/reference/by-hand.md#setup", "## Let a node ask to join"))
    asks, pending, accept = block.splitlines()
    node = cluster.make_node("nodeB")
    administrator = Administrator(cluster)
    node.settings = [administrator.own(asks.removeprefix("# on the new node: "))]
    node.write_configuration()
    node.start()
    with administrator.shell() as shell:
        wait_until("nodeB is listed", lambda: any(line.startswith("nodeB ") for line in shell.run(pending)))
        assert shell.run(accept)[-1].startswith("configuration index ")
    cluster.outsiders.remove(node)
    cluster.nodes.append(node)
    assert cluster.member_roles() == {"nodeA": "voter", "nodeB": "voter"}


def test_the_log_is_cut_and_the_state_saved_as_shown(make_cluster):
    cluster = make_cluster(2)
    administrator = Administrator(cluster)
    with administrator.shell() as shell:
        [cut] = blocks(section("docs/guide/disk-space.md#full-disks-and-the-quota", "## Compact the log"))[0].splitlines()
        assert re.match(r"index \d+", shell.run(administrator.own(cut))[-1])
        [block] = blocks(section("docs/guide/backups.md#take-backups", "## Take and check a backup"))
        save, check = block.splitlines()
        saved = shell.run(administrator.own(save))[-1]
        assert re.match(r"index \d+, \d+ keys", saved)
        assert shell.run(administrator.own(check)) == [saved]


def test_the_examples_of_a_configuration_are_valid(directory):
    for path, heading, kind in [("docs/guide/members.md#run-a-node", "## Configure a node", "ini"), ("man/raftkv.conf.5.scd", "# EXAMPLE", "")]:
        [example] = blocks(section(path, heading), kind)
        file = directory / "nodeA.conf"
        file.write_text(example)
        result = run(RAFTKVD, "nodeA", f"--config={file}", "--check-config")
        assert result.returncode == 0 and not result.stderr, result.stderr
