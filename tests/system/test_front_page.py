"""Follows README.md from top to bottom on fresh hosts, including its link to the steps for getting a
certificate. tests/fresh runs the two commands of "Try it", which need the network."""

import re
import shutil

import pytest
from documents import REPOSITORY, blocks, document, entering, section

from hosts import Host, wait_until
from singletons import each, type_command

CERTIFICATE = "docs/guide/install.md#add-an-application-or-a-person"
PROGRAM = """import raftkv
with raftkv.Client(config="/etc/shop/raftkv/client.conf") as store:
    store.update("app/visits", lambda old: str(int(old or 0) + 1))
    print(store.get("app/colour"))
"""


class Reader:
    def __init__(self, hosts):
        self.hosts, self.token = hosts, ""
        self.nodes = [host for name, host in hosts.items() if name != "web"]

    def type(self, block):
        """Runs the commands of a block, and returns the last output. A command whose prompt names none of the
        machines runs on the first one."""
        for line in block.splitlines():
            name, _, command = line.partition("# ")
            if command:
                said = type_command(self.hosts.get(name, self.nodes[0]), entering(command, self.token))
                self.token = said.strip() if " invite " in command else self.token
        return said

    def leave_running(self, line, output):
        """Starts a command that runs until Ctrl-C, as in a terminal of its own. Returns its host."""
        name, _, command = line.partition("# ")
        host = self.hosts[name]
        host.run("systemd-run", "-pType=exec", f"-pStandardOutput=file:{output}", "sh", "-c", command)
        return host

    def run_program(self, program, **options):
        return self.hosts["web"].run("sh", "-c", "python3 2>&1", input=program, user="www-data", **options)


@pytest.fixture
def reader(work, root, bare_hosts, packages):
    names = ["nodeA", "nodeB", "nodeC", "web"]
    hosts = {name: Host(work, root, number) for number, name in enumerate(names, 81)}
    for name, host in hosts.items():
        host.boot()
        host.run("hostname", name)
        host.write(f"/etc/raftkv/{name}.conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")
    each(packages.install, hosts.values())
    packages.for_python().install(hosts["web"])
    yield Reader(hosts)
    for host in hosts.values():
        host.scrap()


def check_keys(reader, block):
    put, get, shown, watch = block.splitlines()
    reader.type(put)
    assert reader.type(get) == f"{shown}\n"
    host = reader.leave_running(watch, "/run/watch.out")
    wait_until(
        "the watch shows a put",
        lambda: reader.type(put) and "put\tapp/colour\tred" in host.run("cat", "/run/watch.out"),
    )


def check_revert(reader, block):
    """The cluster is younger than the block's point, so a revision takes its place."""
    host = reader.nodes[0]
    [revision] = re.findall(r"\d+", host.run("raftkvctl", "put", "app/size", "small"))
    host.run("raftkvctl", "delete", "app/size")
    reader.type(block.replace('"10 min ago"', revision))
    assert host.run("raftkvctl", "get", "app/size") == "small\n"


def check_proxy(reader, block):
    command, shown = block.splitlines()
    host = reader.hosts["nodeB"]
    host.copy_in(shutil.which("etcdctl"), "/usr/local/bin/etcdctl")
    host.run("chmod", "755", "/usr/local/bin/etcdctl")
    assert reader.type(command) == f"{shown}\n"
    assert reader.nodes[2].run("raftkvctl", "get", "app/size") == "large\n"


def check_python_package(reader):
    """Checks that Python finds the package's metadata, and cannot import it after its removal."""
    web = reader.hosts["web"]
    version = web.run("python3", "-c", "import raftkv, importlib.metadata as m; print(m.version('raftkv'))")
    assert version.strip() in web.run("raftkvctl", "--version").split()
    web.run("dpkg", "--remove", "python3-raftkv")
    assert "No module named 'raftkv'" in reader.run_program("import raftkv", ok=(1,))


def check_access_over_dbus(reader):
    """The part of the D-Bus guide that needs polkit, and so a booted host."""
    text = section("docs/guide/programs.md#d-bus", "## Access for a user other than root").replace(
        "db-1", "nodeA"
    )
    [rule], [block], host = blocks(text, "js"), blocks(text, "console"), reader.nodes[0]
    host.write(re.search("`(/etc/polkit.*?)`", text)[1], rule)
    wait_until("polkit has read the rule", lambda: reader.type(block) is not None)
    assert host.run("raftkvctl", "get", "app/colour") == "green\n"


def test_the_front_page_works_from_top_to_bottom(reader):
    page = (REPOSITORY / "README.md").read_text().partition("\n## Set up a cluster\n")[2]
    set_up, revert, proxy, keys, bus, protobuf = blocks(page, "console")
    reader.type(set_up)
    reader.type("\n".join(set_up.splitlines()[-2:]).replace("nodeB", "nodeC"))
    check_revert(reader, revert)
    check_proxy(reader, proxy)
    check_keys(reader, keys)
    reader.type(bus)
    assert reader.nodes[2].run("raftkvctl", "get", "app/colour") == "green\n"

    assert f"[a certificate]({CERTIFICATE})" in page
    for block in blocks(document("docs/guide/install.md#add-an-application-or-a-person"), "console"):
        reader.type(block)
    reader.nodes[0].run("raftkvctl", "put", "app/colour", "not yet set by the protobuf client")
    reader.type(protobuf)
    assert reader.run_program(PROGRAM) == "blue\n"
    assert "shop" in reader.run_program(PROGRAM.replace("app/", "other/"), ok=(1,))
    check_python_package(reader)
    check_access_over_dbus(reader)
