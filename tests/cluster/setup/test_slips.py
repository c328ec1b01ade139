"""An administrator's small mistake has small consequences, and the advice that it gets works."""

import os
import re
import shlex
import shutil

import pytest

from documents import blocks, section
from lib.cluster import make_directory, run, with_wrong_clock
from lib.machines import Network, form_cluster, refusal, set_up, stop, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

UNREACHABLE, USAGE, INVALID_ARGUMENT, ALREADY_EXISTS = 1, 2, 11, 13


@pytest.fixture(scope="module")
def members():
    """A cluster with host names, whose nodes therefore listen on all addresses. Root has a certificate
    only on the first member. The third has no D-Bus, and other ports."""
    network = Network(make_directory())
    machines = first, joined, odd = network.add(), network.add(), network.add(with_bus=False)
    for machine in machines:
        others = [f"192.0.2.1{other.name[-1]} {other.name}" for other in machines if other is not machine]
        machine.write_hosts(f"127.0.1.1 {machine.name}", *others)
        write(machine.etc / "conf.d/log.conf", "[Node]", "LogWrites=app/")
    set_up(first, "init", "--address=db-1")
    set_up(joined, "join", "--address=db-2", first.ok("invite", "db-2")["token"])
    set_up(odd, "join", "--address=db-3", "--port=5711", first.ok("invite", "db-3")["token"])
    shutil.rmtree(odd.home / ".config")
    first.ok("role", "set", "app", "read-write:app/")
    yield machines
    network.close()


def advised(message, start):
    """The arguments of the command in the message that starts with these words."""
    return shlex.split(re.search(f'"raftkvctl ({start}[^"]*)"', message)[1])


# Each slip is a file in /etc/raftkv and its text. {own} stands for the text of the node's own file.
SLIPS = [
    ("conf.d/typo.conf", "[Node]\nLogWrite=app/"),
    ("{name}.conf.d/value.conf", "[Raft]\nHistorySec=one week"),
    ("{name}.conf.d/address.conf", "[Node]\nAdvertiseClients=\nListenClient=:1"),
    ("{name}-old.conf", "{own}"),
    ("copy.conf", "{own}\n[Node]\nDataDirectory=/var/lib/raftkv/{name}"),
    ("a-misplaced-drop-in.conf", "[Node]\nLogWrites=app/"),
    ("notes.conf", "Remember the backups."),
    ("shop.conf", "[Client]\nEndpoints=192.0.2.99:4711"),
    ("empty.conf", ""),
]


@pytest.mark.parametrize("file, text", SLIPS, ids=[file for file, _ in SLIPS])
def test_an_invalid_or_unrelated_file_does_not_keep_root_from_the_node(members, file, text):
    for member in members:
        own = (member.etc / f"{member.name}.conf").read_text()
        path = write(member.etc / file.format(name=member.name), text.format(name=member.name, own=own))
        try:
            assert member.ok("whoami")["administers"]
            assert member.ctl("lock", "job", "--", "true").returncode == 0
            assert member.ctl("--endpoints=db-1:4711", "whoami").returncode == 0
        finally:
            path.unlink()


def test_a_pipe_or_a_stopped_node_with_the_same_port_does_not_keep_root_from_the_node(members):
    joined = members[1]
    pipe, data = joined.etc / "pipe.conf", joined.data / "second"
    os.mkfifo(pipe)
    second = write(joined.etc / "second.conf", "[Node]", "Bootstrap=yes")
    data.mkdir()  # as after a start that has failed on the port
    try:
        assert joined.ok("whoami")["administers"]
        assert joined.ctl("lock", "job", "--", "true").returncode == 0
    finally:
        pipe.unlink()
        second.unlink()
        data.rmdir()


@pytest.mark.parametrize("suffix", [".conf.bak", "-old.conf"])
def test_a_node_whose_file_was_renamed_is_reached_or_the_file_is_named(members, suffix):
    _, joined, odd = members
    files = {member.etc / f"{member.name}.conf": member.etc / (member.name + suffix) for member in members}
    for file, renamed in files.items():
        file.rename(renamed)
    try:
        assert joined.ok("whoami")["administers"]
        assert joined.ctl("lock", "job", "--", "true").returncode == 0
        assert joined.ctl("--endpoints=db-1:4711", "whoami").returncode == 0
        for words in ["status"], ["lock", "job", "--", "true"]:
            assert "/etc/raftkv/db-3.conf does not exist" in refusal(odd.ctl(*words), UNREACHABLE)
    finally:
        for file, renamed in files.items():
            renamed.rename(file)


def test_an_invalid_file_that_hides_the_address_is_named(members):
    odd = members[2]
    file = odd.etc / "db-3.conf"
    text = file.read_text()
    try:
        file.write_text(text.replace("Clients=", "Client="))
        assert re.search(r"hint: .* /etc/raftkv/db-3.conf:\d+: unknown key", refusal(odd.ctl("status"), 1))
    finally:
        file.write_text(text)


def test_an_applications_token_leaves_root_an_administrator(members):
    first, joined, _ = members
    token = first.ok("invite", "--user=shop", "--role=app")["token"]
    for member in first, joined:
        assert "--directory=" in refusal(member.ctl("join", token), ALREADY_EXISTS)
        assert member.ok("whoami")["administers"]
    assert "warning" not in refusal(joined.ctl("join", "--directory=/etc/shop", token), 0)

    warning = refusal(joined.ctl("join", "--force", first.ok("invite", "--user=shop")["token"]), 0)
    assert joined.ok("whoami")["user"] == "shop"
    joined.ok(*advised(warning, "leave"), "--yes")
    assert joined.ok("whoami")["administers"]

    token = first.ok("invite", "--user=operator", "--role=admin")["token"]
    assert "warning" not in refusal(joined.ctl("join", token), 0)
    joined.ok("leave", f"--directory={joined.home}/.config/raftkv", "--yes")


def test_an_application_is_told_how_to_replace_its_own_certificate(network):
    [member] = form_cluster(network, 1)
    place = "/etc/shop"
    member.ok("join", f"--directory={place}", member.ok("invite", "--user=shop", "--role=app")["token"])
    stop(member)
    shutil.rmtree(member.home / ".config")
    member.enter = [*member.enter, *with_wrong_clock(write(member.directory / "clock", 400 * 86400))]
    member.launch(member.name)
    wait_until("the node serves", lambda: member.ctl("health").returncode == 0)
    put = f"--config={place}/client.conf", "put", "app/k", "v"
    message = refusal(member.ctl(*put), UNREACHABLE)
    assert "expired" in message and "--user=admin" not in message
    token = member.ok(*advised(message, "invite"))["token"]
    member.ok(*advised(message, "join"), input=token)
    member.ok(*put)


def test_ipv4_clients_are_shown_with_their_ipv4_addresses(members):
    first, joined, _ = members
    joined.ok("join", "--directory=/etc/till", first.ok("invite", "--user=till", "--role=app")["token"])

    def address_after_a_put():
        joined.ok("--endpoints=127.0.0.1:4711", "--config=/etc/till/client.conf", "put", "app/till", "v")
        return [row["address"] for row in first.ok("clients")["users"] if row["user"] == "till"]

    wait_until("clients names the member", lambda: address_after_a_put() == ["127.0.0.1 on db-2"])
    assert "by till from 127.0.0.1" in "".join(
        (member.directory / f"{member.name}.journal").read_text() for member in members
    )
    assert "ffff:" not in first.ctl("certificate", "list").stdout + first.describe_journals()


@pytest.mark.parametrize(
    "command, status, complaint",
    [
        ("init --restore=/missing", UNREACHABLE, "/missing"),
        ("init --restore=/missing --force", UNREACHABLE, "/missing"),
        ("init --name=second --address=db:4711", INVALID_ARGUMENT, "without a port"),
        ("role set other read:app/* reed:app/", USAGE, "invalid permission"),
        ("elect job --show --ttl=5 --nonblock", USAGE, "--nonblock"),
        ("--endpoints=db-1:4711 certificate renew --days=1 --directory=/missing", 12, "/missing"),
    ],
)
def test_a_wrong_argument_is_reported_before_any_consequence(members, command, status, complaint):
    message = refusal(members[0].ctl(*command.split()), status)
    assert complaint in message and not re.search(r"warning|--force", message), message


def test_a_node_from_a_mistaken_init_is_deleted_as_advised(network):
    [first], second = form_cluster(network, 1), network.add()
    set_up(second, "init", "--name=mistake")
    token = first.ok("invite", second.name)["token"]
    assert "raftkvctl leave" in refusal(second.ctl("init", "--name=db-2"), ALREADY_EXISTS)
    leave = advised(refusal(second.ctl("join", token), ALREADY_EXISTS), "leave")

    authority = second.etc / "authority"
    moved = authority.rename(second.directory / "authority")
    assert advised(refusal(second.ctl("join", token), ALREADY_EXISTS), "leave") == leave
    moved.rename(authority)

    second.stop("mistake")  # stops the node, as systemd would
    second.ok(*leave, "--yes")
    set_up(second, "join", token)


def test_root_with_the_home_of_another_user_leaves_that_user_its_directories(network):
    machine, home = network.add(), network.directory / "alice"
    home.mkdir()
    os.chown(home, 1000, 1000)
    write(machine.directory / "etc/passwd", f"root:x:0:0::{machine.home}:/bin/sh")
    set_up(machine, "init", HOME=str(home))
    assert machine.ok("whoami", HOME=str(home))["administers"]
    assert list(home.iterdir()) == [] and (machine.home / ".config/raftkv/tls.crt").exists()

    machine.ok("join", machine.ok("invite", "--user=alice")["token"], HOME=str(home))
    assert machine.ok("whoami", HOME=str(home))["user"] == "alice"
    assert (home / ".config").stat().st_uid == 1000


def test_a_cluster_that_has_moved_to_another_subnet_is_pointed_to_join(network):
    machines = form_cluster(network, 2)
    stop(*machines)
    for machine in machines:
        file = machine.etc / f"{machine.name}.conf"
        file.write_text(file.read_text().replace("192.0.2.", "198.51.100."))
        machine.ip("address flush dev eth0", f"address add 198.51.100.1{machine.name[-1]}/24 dev eth0")
        machine.launch(machine.name)
    hint = machines[1].ctl("health", "--output=table", "--timeout=1").stderr
    assert "Join=; see guide/members.md#add-or-move-a-member" in hint

    [lines] = blocks(
        section("docs/guide/members.md#add-or-move-a-member", "### When all machines get new addresses"),
        "ini",
    )
    for machine in machines:
        with (machine.etc / f"{machine.name}.conf").open("a") as file:
            file.write(lines)
        result = run(*machine.enter, machine.raftkvd, "--check-config", machine.name)
        assert result.returncode == 0 and "198.51.100.12:4712 198" in result.stdout, result.stderr
