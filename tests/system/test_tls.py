"""A cluster with TLS on fresh hosts, set up as in docs/reference/by-hand.md."""

import json
import subprocess

import pytest
from documents import blocks, commands, section

from cluster import Node
from hosts import Host, wait_until

SIGN = " | ssh db1.example raftkvctl certificate sign | "
ALL_MAY_READ = """polkit.addRule(function(action) {
    if (action.id == "org.raftkv1.read-keys")
        return polkit.Result.YES;
});
"""


def follow(block, host, hosts, second="db2"):
    """Runs the commands of a block, and passes data between the hosts directly where they use ssh."""
    for _, command, _ in commands(block):
        command = command.replace("db2", second)
        if SIGN in command:
            request, install = command.split(SIGN)
            signed = hosts[0].run("raftkvctl", "certificate", "sign", input=host.run("sh", "-c", request))
            host.run("sh", "-c", install, input=signed)
        else:
            host.run("sh", "-c", command)


@pytest.fixture(scope="module")
def machines(work, installed_root):
    hosts = [Host(work, installed_root, number) for number in (11, 12, 13)]
    names = "".join(f"{host.address} db{number}.example\n" for number, host in enumerate(hosts, 1))
    for host in hosts:
        host.boot()
        host.write("/etc/hosts", "127.0.0.1 localhost\n" + names)
    for number, host in enumerate(hosts, 1):
        host.write(f"/etc/raftkv/db{number}.conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=5s\n")
    guide = section("docs/reference/by-hand.md#setup", "## Between two machines")
    first, other, add = blocks(guide, "console")
    follow(first, hosts[0], hosts)
    for name, host in zip(("db2", "db3"), hosts[1:]):
        follow(other, host, hosts, name)
        follow(add, hosts[0], hosts, name)
    yield hosts
    for host in hosts:
        host.scrap()


def ctl(*words, files="/root/.config/raftkv", at="db2.example:4711"):
    return ["env", f"RAFTKV_TLS={files}", "raftkvctl", f"--endpoints={at}", *words]


def make_user(host, name, *options):
    host.run("raftkvctl", "certificate", "user", name, f"--directory=/root/{name}", *options)
    return f"/root/{name}"


def logged(hosts, sentence, *fields):
    wait_until(f"a journal has: {sentence}", lambda: any(sentence in host.journal(*fields) for host in hosts))


def test_users_do_what_their_roles_allow_and_the_journal_names_them(machines):
    first = machines[0]
    first.run(*ctl("user", "set", "admin", "admin"))
    first.run(*ctl("user", "token", "admin"))
    first.run(*ctl("role", "set", "admin", "administer"))
    first.run(*ctl("role", "set", "app", "read-write:app/"))
    first.run(*ctl("user", "set", "shop", "app"))
    shop, guest = make_user(first, "shop"), make_user(first, "guest")
    first.run(*ctl("put", "app/x", "a-secret-value", files=shop))
    assert first.run(*ctl("get", "app/x", files=shop, at="db3.example:4711")) == "a-secret-value\n"
    assert 'may not write the key "x"' in first.fails(*ctl("put", "x", "a-secret-value", files=shop)).output
    assert 'only part of this range: the keys from "app/"' in first.fails(*ctl("list", files=shop)).output
    assert "There is no user guest" in first.fails(*ctl("get", "app/x", files=guest)).output
    logged(machines, "add-voter db3", "RAFTKV_USER=admin", "RAFTKV_SUBJECT=db3")
    logged(machines, "set-role app", "RAFTKV_USER=admin")
    logged(machines, "PermissionDenied", "RAFTKV_USER=shop", "RAFTKV_REQUEST=put")
    assert not any("a-secret-value" in host.journal() for host in machines)

    # The same user over D-Bus: polkit decides first, then the user's roles.
    first.run("useradd", "--uid=4711", "shop")
    first.run(*ctl("user", "set", "shop", "app", "--account=4711"))
    get = ["raftkvctl", "--bus=system", "--node=db1", "get"]
    first.fails(*get, "app/x", user="shop")
    first.write("/etc/polkit-1/rules.d/50-read.rules", ALL_MAY_READ)
    wait_until("polkit has the rule", lambda: first.run(*get, "app/x", user="shop") == "a-secret-value\n")
    assert 'may not read the key "x"' in first.fails(*get, "x", user="shop").output
    assert "does not belong to one" in first.fails(*get, "app/x", user="nobody").output


def test_who_does_not_belong_is_refused_with_the_cause(machines, tmp_path):
    first = machines[0]
    first.run("raftkvctl", "certificate", "authority", "--directory=/root/foreign")
    stranger = make_user(first, "stranger", "--authority=/root/foreign")
    first.run("cp", "/etc/raftkv/authority/ca.crt", stranger)
    late = make_user(first, "late")
    end_certificate(first, late, tmp_path)
    for files, hears, journal in (
        (stranger, "does not trust the CA", "from an untrusted CA"),
        (late, "has expired", "the certificate of the other side has expired"),
        ("no", "this port requires TLS", "the connection is plain"),
    ):
        assert hears in first.fails(*ctl("status", files=files)).output
        logged(machines, journal)


def end_certificate(host, files, directory):
    """Replaces the certificate in the directory `files` with one for the same key that expires at once."""
    authority = "/etc/raftkv/authority"
    for place, name in [(authority, "ca.crt"), (authority, "ca.key"), (files, "tls.key")]:
        (directory / name).write_text(host.run("cat", f"{place}/{name}"))
    command = (
        "openssl req -new -key tls.key -subj /CN=late -addext extendedKeyUsage=clientAuth"
        " | openssl x509 -req -copy_extensions copy -CA ca.crt -CAkey ca.key -days 0"
    )
    host.write(f"{files}/tls.crt", subprocess.check_output(["sh", "-c", command], cwd=directory, text=True))


def test_a_node_does_not_start_with_the_certificate_of_a_member(machines):
    node = Node("impostor", machines[1], clients=5711, peers=5712)
    node.configure(has_tls=True)
    node.host.run("cp", "-a", "/etc/raftkv/db2", "/etc/raftkv/impostor")
    node.host.fails("systemctl", "start", node.unit)
    node.systemctl("stop")
    logged(machines, "is the certificate of 'db2', and this node is impostor")


def test_a_node_without_tls_starts_and_is_shown_as_such(machines):
    node = Node("plain", machines[0], ["Bootstrap=yes"], clients=5711, peers=5712)
    node.configure()
    node.systemctl("start")
    logged(machines, "is not loopback, and there is no TLS")
    assert "is not TLS" in node.host.fails(*ctl("status", at=node.client_address)).output
    status = ctl("--output=json", "status", files="no", at=node.client_address)
    assert json.loads(node.host.run(*status))["members"][0]["unprotected"]
    assert "can reach plain without TLS" in node.host.run("sh", "-c", '"$@" 2>&1', "sh", *status)
    assert "unprotected" not in node.host.run(*ctl("--output=json", "status"))
