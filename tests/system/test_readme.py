"""Nodes from packages on a fresh host of each Debian release. Every command of docs/guide/one-machine.md is run, and prints
what the page shows, but for numbers, ids and times."""

import pytest
from documents import STATUS_ON_TERMINAL, blocks, commands, form, section

from cluster import Node
from hosts import Host, wait_until
from roots import SHORT_INDEX, pristine_root, suites
from singletons import type_command


def of_page(page, heading):
    return [commands(block) for block in blocks(section(f"docs/guide/{page}", heading), "console")]


BUILD, INSTALL, *REST = [
    *of_page("install.md#debian-and-ubuntu", "## Install the packages"),
    *of_page("one-machine.md", "## As units"),
    *of_page("one-machine.md", "## The tour"),
    *of_page("one-machine.md", "## Units: restart, journal, reload"),
    *of_page("members.md#retire-a-machine", "## Remove the packages"),
]


def install(host, packages):
    """As the guide says. The packages were built where the tests run (packages.py)."""
    assert [command for _, command, _ in BUILD] == ["scripts/deps package", "scripts/package /tmp/raftkv-packages"]
    assert "backports" not in host.run("apt-cache", "policy")
    host.run("mkdir", "/tmp/raftkv-packages")
    for file in packages.files[0].parent.iterdir():
        host.copy_in(file, f"/tmp/raftkv-packages/{file.name}")
    [(_, command, _)] = INSTALL
    host.run("bash", "-c", command.replace("sudo apt-get", "apt-get -y"))


def as_shown(said, shown):
    return [form(line) for line in said] == [form(line) for line in shown]


@pytest.fixture(scope="module", params=suites())
def host(request, work, bare_hosts, packages):
    host = Host(work, pristine_root(request.param), 8)
    host.boot()
    host.run("rm", SHORT_INDEX)
    install(host, packages)
    yield host
    host.scrap()


@pytest.fixture
def waiting_node(host):
    """A node with a host name as its name, and no file. The host is fresh again afterwards."""
    node = Node("db-1.example", host)
    node.systemctl("start")
    yield node
    others = "raftkv-renew@root-.config-raftkv.service", f"raftkv-backup@{node.name}.timer"
    host.run("systemctl", "disable", "--now", node.unit, *others)
    host.run("sh", "-c", "rm -rf /etc/raftkv/* /var/lib/raftkv/* /var/backups/raftkv/* /root/.config/raftkv")


def test_init_adopts_a_waiting_node_whose_name_is_a_host_name(host, waiting_node):
    assert "Enabled and started raftkv@db-1.example.service." in host.run("raftkvctl", "init")
    host.run("raftkvctl", "put", "greeting", "hello")
    assert waiting_node.call("KV.Get", "s", "greeting").startswith('st "hello"')
    assert host.run("systemctl", "service-log-level", waiting_node.unit) == "info\n"
    host.run("systemctl", "restart", "raftkv-backup@db-1.example.service")  # that of init may still be running
    assert ", 1 key" in host.run("sh", "-c", "raftkvctl check $(ls /var/backups/raftkv/db-1.example/* | tail -n 1)")
    waiting_node.systemctl("reload")
    assert "already set up" in host.run("raftkvctl", "init")


def test_a_start_under_a_wrong_name_leaves_nothing_behind(host, waiting_node):
    host.fails("systemctl", "restart", "raftkv@typo")
    assert host.show("raftkv@typo", "ActiveState") == "failed"
    assert host.run("ls", "/var/lib/raftkv").split() == [waiting_node.name]
    host.run("systemctl", "reset-failed", "raftkv@typo")


def test_presets_leave_an_enabled_node_enabled(host, waiting_node):
    waiting_node.systemctl("enable")
    assert "raftkv" not in host.run("sh", "-c", "systemctl preset-all 2>&1")
    assert waiting_node.show("UnitFileState") == "enabled"


def test_the_tour_goes_as_shown(host):
    host.run("systemctl", "start", "raftkv@nodeA")  # as a reader may have tried before
    for _, command, shown in [command for block in REST for command in block]:
        if command.startswith("apt-get"):
            command = command.replace("apt-get", "apt-get -y")
            host.run("bash", "-c", command)
            continue
        # The journal gets what is said a moment later, and a follower the last commit.
        if command.startswith(("journalctl", "raftkvctl status")):
            command = command.replace("raftkvctl status", STATUS_ON_TERMINAL)
            wait_until(f"{command} shows {shown}", lambda: as_shown(host.run("bash", "-c", command).splitlines(), shown))
            continue
        said = type_command(host, command).splitlines()
        assert as_shown(said, shown), f"{command}: {said}"
        if "systemctl kill" in command:
            node = Node("nodeC", host)
            wait_until("systemd has started it again", lambda: node.restarts() == 1 and node.is_active())
    assert not host.run("sh", "-c", "ls /var/lib/raftkv /etc/raftkv 2> /dev/null || true")
