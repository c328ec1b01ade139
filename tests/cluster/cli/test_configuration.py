"""raftkvctl's configuration files, and how it finds the node of its machine."""

import json
import os
import subprocess
import sys

import pytest

from lib import python_package
from lib.bus import Bus
from lib.cluster import RAFTKVCTL, RAFTKVD, environment, free_port, run
from lib.machines import write
from lib.processes import start_child, start_process
from lib.small_disks import needs_mounts
from lib.tokens import fast_password
from lib.waiting import LIMIT, wait_until

TOKEN = fast_password()


def answer(result, member):
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)[member]


# A configuration file that the user names


def with_file(file, *words, **variables):
    return run(RAFTKVCTL, "--output=json", *words, variables={"RAFTKV_CONFIG": str(file), **variables})


def test_variables_override_the_file_and_options_override_both(cluster, tmp_path):
    a, b, c = (node.client_address for node in cluster.nodes)
    file = write(tmp_path / "client.conf", "[Client]", f"Endpoints=127.0.0.1:{free_port()}, {a} # two")
    assert answer(with_file(file, "status"), "node") == "nodeA"
    assert answer(with_file(file, "status", RAFTKV_ENDPOINTS=b), "node") == "nodeB"
    assert answer(with_file(file, f"--endpoints={c}", "status", RAFTKV_ENDPOINTS=b), "node") == "nodeC"
    write(tmp_path / "client.conf.d/later.conf", "[Client]", f"Endpoints={b}")
    assert answer(with_file("/nonexistent", f"--config={file}", "status"), "node") == "nodeB"


def test_the_command_of_a_lock_inherits_the_file(cluster, tmp_path):
    write(tmp_path / "own.conf", "[Client]", f"Endpoints={cluster.nodes[0].client_address}")
    child = ["sh", "-c", 'echo "$RAFTKV_CONFIG"; cd / && "$0" members > /dev/null', RAFTKVCTL]
    result = run(RAFTKVCTL, "--config=own.conf", "lock", "inherited", "--", *child, cwd=tmp_path)
    assert (result.returncode, result.stdout) == (0, f"{tmp_path.resolve()}/own.conf\n")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[Client]\nEndpoint=a:1", ":2: unknown key Endpoint=; did you mean Endpoints= under [Client]?"),
        ("[client]\nUser=a", ":1: unknown section [client]; did you mean [Client]?"),
        ("User=a", ":1: User= belongs under [Client]"),
        ("[Client]\nEndpoints=alice:secret@a:1", ":2: Endpoints= is invalid; expected addresses (HOST:PORT)"),
        ("[Client]\nUser=alice:secret", ":2: User= is invalid"),
        ("[Client]\nPassword=secret", "did you mean PasswordFile="),
        ("[Client]\nPasswordFile=secret", "expected the absolute path"),
        ("[Client]\nTLS=yes", ":2: TLS=yes is invalid"),
        ("[Node]\nBootstrap=yes", "the configuration of a node"),
    ],
)
def test_an_error_names_the_line_and_shows_no_secret(tmp_path, text, message):
    file = write(tmp_path / "client.conf", text)
    result = with_file(file, f"--endpoints=127.0.0.1:{free_port()}", "status")
    assert result.returncode == 2 and message in result.stderr
    assert "secret" not in result.stderr.replace(str(file), "")


def test_a_file_is_read_only_where_it_matters(cluster, tmp_path):
    missing, node = tmp_path / "missing", cluster.nodes[0]
    assert with_file(missing, f"--endpoints={node.client_address}", "status").returncode == 2
    assert with_file(missing, f"--bus={cluster.bus.address}", "--node=nodeA", "status").returncode == 0
    assert with_file(missing, "help").returncode == 0


def test_the_password_file_is_private_and_for_one_user(make_cluster, tmp_path):
    node = make_cluster(1).nodes[0]
    with node.client() as client:
        for name in ("alice", "bob"):
            client.call("set_user", user={"name": name}, password=TOKEN)
    password = write(tmp_path / "password", TOKEN, mode=0o600)
    lines = [f"Endpoints={node.client_address}", "User=alice", f"PasswordFile={password}"]
    file = write(tmp_path / "client.conf", "[Client]", *lines)
    assert answer(with_file(file, "whoami"), "user") == "alice"
    assert answer(with_file(file, "whoami", RAFTKV_USER=""), "user") == ""
    assert "no terminal to prompt" in with_file(file, "--user=bob", "whoami").stderr

    password.chmod(0o640)
    assert with_file(file, "whoami").returncode == (0 if os.geteuid() == 0 else 1)
    password.chmod(0o644)
    refused = with_file(file, "whoami")
    assert refused.returncode == 1 and "accessible to other users (mode 0644)" in refused.stderr
    assert answer(with_file(file, f"--password-file={password}", "whoami"), "user") == "alice"


def test_a_node_refuses_the_file_of_a_client(tmp_path):
    file = write(tmp_path / "client.conf", "[Client]", "Endpoints=a:1")
    result = run(RAFTKVD, f"--config={file}", "--check-config", "client")
    assert result.returncode == 78 and "the configuration of raftkvctl" in result.stderr


# The default files and addresses


class Machine:
    """Namespaces with their own /etc, /var/lib and loopback interface, and a private system bus and home."""

    def __init__(self, directory):
        self.directory, self.etc, self.home = directory, directory / "etc/raftkv", directory / "home"
        self.etc.mkdir(parents=True)
        self.bus, self.nodes = Bus(), {}
        self.variables = {
            "HOME": str(self.home), "XDG_CONFIG_HOME": "", "RAFTKV_CONFIG": "", "RAFTKV_TLS": "",
            "XDG_STATE_HOME": "", "DBUS_SYSTEM_BUS_ADDRESS": self.bus.address,
        }  # fmt: skip
        (directory / "lib/raftkv").mkdir(parents=True)
        script = 'ip link set lo up && mount --bind "$0/etc" /etc && mount --bind "$0/lib" /var/lib'
        script += " && echo ready && exec cat"
        self.holder = start_child(
            ["unshare", "--net", "--mount", "--propagation=private", "sh", "-c", script, directory],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
        )  # fmt: skip
        assert self.holder.stdout.readline() == "ready\n"
        self.enter = ["nsenter", f"--target={self.holder.pid}", "--net", "--mount"]

    def ctl(self, *words, **variables):
        return run(*self.enter, RAFTKVCTL, "--output=json", *words, variables=self.variables | variables)

    def finds(self, *words, **variables):
        return answer(self.ctl(*words, "status", **variables), "node")

    def start(self, name, address, *settings, place=None):
        """A cluster of one node."""
        lines = [f"ListenClients={address}", f"ListenPeers=127.0.0.1:{free_port()}", "Bootstrap=yes"]
        lines += [f"DataDirectory={self.directory / name}", *settings]
        if (
            not all(each.startswith(("127.", "[::1]")) for each in address.split())
            and not (self.etc / name).exists()
        ):
            lines += ["[TLS]", "AllowPlain=yes"]
        file = write((place or self.etc) / f"{name}.conf", "[Node]", *lines)
        journal = self.directory / f"{name}.journal"
        command = [RAFTKVD, f"--config={file}", name]
        self.nodes[name] = start_process(command, journal, environment(**self.variables), self.enter)
        wait_until(f"{name} leads", lambda: "is now the leader" in journal.read_text())
        wait_until(f"{name} is on the bus", lambda: f"org.raftkv1.{name}" in self.bus.busctl("list").stdout)

    def stop(self, name):
        node = self.nodes.pop(name)
        node.kill()
        node.wait(LIMIT)

    def close(self):
        for name in list(self.nodes):
            self.stop(name)
        self.holder.communicate(timeout=LIMIT)
        self.bus.close()


@pytest.fixture
def machine(directory):
    made = Machine(directory)
    yield made
    made.close()


@needs_mounts
def test_a_node_without_a_file_waits_on_loopback_until_one_call_makes_it_a_cluster(machine):
    journal, variables = machine.directory / "journal", environment(**machine.variables)
    machine.nodes["nodeA"] = start_process([RAFTKVD, "nodeA"], journal, variables, machine.enter)
    wait_until("it waits", lambda: "nodeA is not in a cluster" in journal.read_text())
    assert "clients on 127.0.0.1:4711, peers on 127.0.0.1:4712" in journal.read_text()
    wait_until("it is on the bus", lambda: "org.raftkv1.nodeA" in machine.bus.busctl("list").stdout)
    assert "cluster_id" in machine.bus.call("nodeA", "Cluster.CreateCluster", "a{sv}", "0")[0]
    assert machine.ctl("put", "key", "value").returncode == 0
    assert "Request by root: create-cluster nodeA." in journal.read_text()

    machine.stop("nodeA")
    machine.start("other", "127.0.0.1:4721")
    result = machine.ctl("delete", "key")
    assert result.returncode == 1 and "Node nodeA has no file" in result.stderr
    (machine.directory / "lib/raftkv/nodeA").rename(machine.directory / "lib/raftkv/nodeA.old")
    assert machine.finds() == "other"

    (machine.etc / "nodeB.conf").symlink_to("not-mounted")
    assert run(*machine.enter, RAFTKVD, "--check-config", "nodeB").returncode == 78


@needs_mounts
def test_the_file_of_the_user_overrides_that_of_the_machine(machine):
    machine.start("first", "127.0.0.1:4711")
    machine.start("second", "127.0.0.1:4721")
    assert machine.finds() == "first"
    write(machine.etc / "client.conf", "[Client]", "Endpoints=127.0.0.1:4721")
    assert machine.finds() == "second"
    assert machine.finds("--config=none") == "first"
    write(machine.home / ".config/raftkv/client.conf", "[Client]", "Endpoints=")
    assert machine.finds() == "first"
    write(machine.home / "other/raftkv/client.conf", "[Client]", "TLS=no")
    assert machine.finds(XDG_CONFIG_HOME=str(machine.home / "other")) == "second"


@needs_mounts
def test_the_only_node_is_found_unless_something_has_the_default_address(machine):
    write(machine.etc / "client.conf", "# not a node")
    machine.start("db-1.example", "127.0.0.2:4711")
    assert machine.finds() == "db-1.example"
    assert machine.ctl("--config=none", "status").returncode == 1
    machine.start("tunnel", "127.0.0.1:4711", place=machine.home)
    assert machine.finds() == "tunnel"
    machine.stop("tunnel")
    result = machine.ctl("delete", "key")
    assert result.returncode == 1 and "use --endpoints=127.0.0.2:4711" in result.stderr
    (machine.home / ".local/state/raftkv/default-endpoint").unlink()
    assert machine.finds() == "db-1.example"


@needs_mounts
def test_the_python_package_finds_the_same_node(machine):
    def put(value):
        text = f"import raftkv; raftkv.Client().put('key', '{value}')"
        variables = machine.variables | python_package.VARIABLES
        return run(*machine.enter, os.path.realpath(sys.executable), "-c", text, variables=variables).stderr

    python_package.load()
    machine.start("only", "127.0.0.1:5711")
    assert put("first") == "" and "first" in machine.ctl("get", "key").stdout
    machine.start("tunnel", "127.0.0.1:4711", place=machine.directory)
    assert machine.finds() == "tunnel"
    assert put("second") == "" and "second" in machine.ctl("get", "key").stdout
    machine.stop("tunnel")
    assert "Unavailable" in put("third")


def test_a_node_whose_new_address_awaits_a_restart_is_not_taken_for_a_tunnel(machine):
    machine.start("db1", "127.0.0.1:4711")
    write(machine.etc / "db1.conf", "[Node]", "ListenClients=127.0.0.2:4711")
    assert machine.finds() == "db1"
    machine.stop("db1")
    machine.start("db1", "127.0.0.2:4711")
    assert machine.finds() == "db1"


@needs_mounts
def test_a_certificate_for_a_host_name_serves_a_node_of_either_spelling(machine):
    (machine.etc / "old_1").mkdir()
    write(machine.etc / "new-1.conf")
    for words in ["authority"], ["node", "old-1"], ["node", "new-1"], ["node", "db-1"], ["renew", "db_1"]:
        result = machine.ctl("certificate", *words)
        assert result.returncode == 0, result.stderr
    assert {path.parent.name for path in machine.etc.glob("*/tls.key")} == {"old_1", "new-1", "db-1", "db_1"}
    assert os.readlink(machine.etc / "db_1") == "db-1"


@needs_mounts
def test_any_listen_address_of_a_node_may_be_the_default_one(machine):
    machine.start("first", "127.0.0.2:4721 127.0.0.1:4711")
    machine.start("second", "127.0.0.2:4731 0.0.0.0:4731 127.0.0.1:4731", "AdvertiseClients=127.0.0.2:4731")
    assert machine.finds() == "first" and machine.finds("--endpoints=127.0.0.3:4731") == "second"
    machine.stop("first")
    assert "/etc/raftkv/first.conf" in machine.ctl("status").stderr
    (machine.etc / "first.conf").unlink()
    assert machine.finds() == "second"


@needs_mounts
def test_a_stopped_node_is_not_replaced_by_another(machine):
    machine.start("first", "127.0.0.1:4711")
    machine.start("second", "127.0.0.1:4721")
    machine.stop("first")
    result = machine.ctl("put", "key", "value")
    assert result.returncode == 1 and "127.0.0.1:4711: Connection refused" in result.stderr
    write(machine.etc / "first.conf", "[Node]", "ListenClients=127.0.0.1:4731")
    result = machine.ctl("put", "key", "value")
    assert result.returncode == 1 and "first (127.0.0.1:4731), second (127.0.0.1:4721)" in result.stderr


@needs_mounts
def test_a_node_that_only_seems_to_have_the_default_address_is_not_chosen(machine, authority):
    authority.sign(machine.etc / "first", "first")
    machine.start("first", "127.0.0.1:4731")
    machine.start("second", "127.0.0.1:4721")
    file = machine.etc / "first.conf"
    text = file.read_text()
    file.write_text(text.replace("ListenClients=", "ListenClient="))
    result = machine.ctl("put", "key", "value")
    assert result.returncode == 1 and "first (/etc/raftkv/first.conf:2: unknown key" in result.stderr

    # "second" is down, and has the default address. "first" is configured for that address too, but still
    # listens on its old one.
    machine.stop("second")
    file.write_text(text.replace(":4731\n", ":4711\n"))
    write(machine.etc / "second.conf", "[Node]", f"DataDirectory={machine.directory / 'second'}")
    result = machine.ctl("put", "key", "value")
    assert result.returncode == 1 and "Choose a node" in result.stderr


@needs_mounts
def test_a_node_named_client_keeps_its_file(machine):
    machine.start("client", "0.0.0.0:4721", "AdvertiseClients=192.0.2.1:4721")
    assert machine.finds() == "client" and not machine.ctl("whoami").stderr


@needs_mounts
@pytest.mark.parametrize("host", ["127.0.0.1", "127.0.0.2"])
def test_a_node_with_tls_is_reached_with_a_certificate_or_else_over_the_bus(machine, authority, host):
    def user(**variables):
        return answer(machine.ctl("whoami", **variables), "user")

    authority.sign(machine.etc / "db1", "db1", hosts=f"IP:{host}")
    machine.start("db1", f"{host}:4711")
    assert machine.finds() == "db1"
    for name in ("alice", "shared"):
        assert machine.ctl("user", "set", name).returncode == 0
    assert machine.ctl("status", RAFTKV_TLS="no").returncode == 23
    assert "requires TLS" in machine.ctl("lock", "name", "--", "true").stderr

    shared = authority.sign(machine.directory / "shared", "shared", "clientAuth")
    write(machine.etc / "client.conf", "[Client]", f"TLS={shared}")
    assert user() == "shared"
    authority.sign(machine.home / ".config/raftkv", "alice", "clientAuth")
    assert user() == "alice"
    write(machine.home / ".config/raftkv/client.conf", "[Client]", f"TLS={shared}")
    assert user() == "shared"
    assert user(RAFTKV_TLS=str(machine.home / ".config/raftkv")) == "alice"


@needs_mounts
def test_a_certificate_that_is_not_in_use_yet_changes_nothing(machine, authority):
    machine.start("db1", "127.0.0.1:4711")
    authority.sign(machine.etc / "db1", "db1")
    assert "TCP" in [client["interface"] for client in answer(machine.ctl("clients"), "clients")]
