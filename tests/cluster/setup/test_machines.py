"""A cluster from init outlives its machines: they move, are replaced, and sit behind firewalls."""

import json
import shutil
import subprocess
import time
from contextlib import contextmanager

import pytest

from documents import REPOSITORY
from lib.cluster import BUILD, RAFTKVCTL, environment, make_directory, run
from lib.locks import Program
from lib.machines import Network, refusal, write
from lib.python_package import OF_SOURCE
from lib.small_disks import needs_mounts
from lib.waiting import SANITIZED, wait_until

pytestmark = needs_mounts

LIBRARY_USER = BUILD / "tests/lib/programs/library-user"


@pytest.fixture(scope="module")
def network():
    made = Network(make_directory())
    yield made
    made.close()


@pytest.fixture(scope="module")
def first(network):
    """A cluster that tests share. They remove the voters that they add."""
    machine = network.add()
    set_up(machine, "init", "--etcd-port=2379", "--metrics-port=4713")
    return machine


@pytest.fixture
def machine(network, first):
    made = network.add()
    yield made
    first.ctl("member", "remove", made.name)
    for name in list(made.nodes):
        made.stop(name)


def set_up(machine, *command):
    name = machine.ok(*command)["name"]
    machine.launch(name)
    assert machine.ok(*command)["finished"]


def join(machine, member, *options):
    set_up(machine, "join", member.ok("invite", machine.name)["token"], *options)


def address(machine):
    return f"192.0.2.{10 + int(machine.name.removeprefix('db-'))}"


def names(machine):
    return [member["name"] for member in machine.ok("members")["members"]]


def configuration(machine):
    return machine.etc / f"{machine.name}.conf"


def listening(machine):
    return run(*machine.enter, "ss", "--listening", "--tcp", "--numeric").stdout


def start(machine, name, *words):
    return Program(machine.directory, name, *machine.enter, *words, **machine.variables)


def add_user(machine, member, name, prefix):
    member.ok("role", "set", name, f"read-write:{prefix}")
    machine.ok("join", member.ok("invite", f"--user={name}", f"--role={name}")["token"])
    return machine.home / ".config/raftkv"


# Applications


def test_applications_follow_the_members(network):
    old, new, served, person = (network.add() for _ in range(4))
    set_up(old, "init")
    files = {user: add_user(user, old, user.name, "app/") / "client.conf" for user in (served, person)}
    own = write(person.directory / "own.conf", "[Client]", f"Endpoints={address(old)}:4711")
    by_other_name = files[person].read_text().replace(address(old), old.name)
    proxied = write(person.directory / "proxied.conf", by_other_name)
    person.write_hosts(f"{address(old)} {old.name}")
    kept = {path: path.read_text() for path in (own, proxied)}
    with files[served].open("a") as file:
        file.write("# A remark.\n")
    revision = person.ok("put", "app/key", "first")["revision"]

    def has_endpoints(user, *members):
        endpoints = files[user].read_text().partition("\nEndpoints=")[2].splitlines()[0].split()
        return sorted(endpoints) == sorted(f"{address(member)}:4711" for member in members)

    def put(program):
        program.stdin.write("value\n")
        program.stdin.flush()
        assert program.stdout.readline().startswith("ok ")

    prompted = [*served.enter, LIBRARY_USER, f"{address(old)}:4711", "prompted", "app/other"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    follow = ["certificate", "renew", "--follow", f"--directory={files[served].parent}"]
    with (
        start(served, "renewal", RAFTKVCTL, *follow),
        start(served, "watch", RAFTKVCTL, "watch", "app/key", f"--from-revision={revision}") as watch,
        subprocess.Popen(prompted, env=environment(**served.variables), **pipes) as idle,
    ):
        watch.lines(1)
        put(idle)
        join(new, old)
        for path in (files[person], own, proxied):
            person.ok(f"--config={path}", "get", "app/key")
        assert has_endpoints(person, old, new), "any command updates the file"
        assert kept == {path: path.read_text() for path in kept}
        wait_until("the renewal has updated the file", lambda: has_endpoints(served, old, new))
        asked = time.monotonic()
        wait_until("the watch may ask again", lambda: time.monotonic() > asked + 1)
        person.ok("put", "app/key", "second")
        watch.lines(2)

        new.ok("member", "remove", old.name)
        old.stop(old.name)
        wait_until("the removed member is dropped", lambda: has_endpoints(served, new))
        person.ok("put", "app/key", "third")
        wait_until("the watch has moved", lambda: "third" in watch.said())
        put(idle)
    assert files[served].read_text().endswith("# A remark.\n")
    served.ok("certificate", "renew")
    result = run(*served.enter, LIBRARY_USER, "", "get", "app/key", variables=served.variables)
    assert result.stdout.endswith(" third\n"), "a program without endpoints reads the file"


def test_an_address_that_the_user_has_added_stays_among_the_endpoints(network, first, machine):
    user = network.add(with_bus=False)
    file = add_user(user, first, user.name, "app/") / "client.conf"
    file.write_text(file.read_text().replace("\nEndpoints=", "\nEndpoints=127.0.0.1:14711 "))
    kept = f"\nEndpoints=127.0.0.1:14711 {address(first)}:4711"

    def has(line):
        return user.ok("whoami") and line in file.read_text()

    join(machine, first)
    wait_until("the new member is added", lambda: has(f"{kept} {address(machine)}:4711\n"))
    first.ok("member", "remove", machine.name)
    wait_until("it is dropped again", lambda: has(f"{kept}\n"))


def test_a_machine_does_not_need_its_own_node(network):
    own, *others = (network.add() for _ in range(3))
    set_up(own, "init")
    for other in others:
        join(other, own)
    own.ok("transfer-leadership", others[0].name)
    script = f"echo started; until '{RAFTKVCTL}' get go; do sleep 0.1; done"
    with start(own, "holder", RAFTKVCTL, "lock", "job", "--", "sh", "-c", script) as holder:
        holder.lines(1)
        own.stop(own.name)
        own.ok("put", "go", "now")
        assert holder.wait() == 0 and "warning" not in holder.said()
    assert run(*own.enter, LIBRARY_USER, "", "get", "go", variables=own.variables).stdout.endswith(" now\n")
    assert own.ctl("status").returncode == 1, "that command is about the local node"

    # Root on a joined machine has no certificate, and normally uses D-Bus.
    own.launch(own.name)
    joined, revision = others[1], own.ok("put", "key", "before")["revision"]
    watch = ["watch", "key", f"--from-revision={revision}", "--", RAFTKVCTL, "get", "key"]
    with start(joined, "watch", RAFTKVCTL, *watch) as watcher:
        wait_until("the command has run", lambda: "before" in watcher.said())
        joined.stop(joined.name)
        joined.ok("put", "key", "after")
        wait_until("it has run again", lambda: "after" in watcher.said())
    assert joined.ctl("lock", "job", "--", "true").returncode == 0


def test_a_service_needs_no_home_variable(network):
    machine, service = network.add(with_bus=False), network.add(with_bus=False)
    write(machine.directory / "etc/passwd", f"root:x:0:0::{machine.home}:/bin/sh")
    machine.variables["HOME"] = service.variables["HOME"] = ""
    set_up(machine, "init")
    assert machine.ok("whoami")["user"] == "admin"

    machine.ok("role", "set", "app", "read-write:app/")
    files = machine.directory / "shop"
    machine.ok("join", f"--directory={files}", machine.ok("invite", "--user=shop", "--role=app")["token"])
    credentials = files.rename(machine.directory / "credentials")
    unit = {"CREDENTIALS_DIRECTORY": str(credentials)}
    for place in (machine, service):
        assert place.ok("whoami", **unit)["user"] == "shop"
        result = run(*place.enter, LIBRARY_USER, "", "put", "app/a", "b", variables=place.variables | unit)
        assert result.stdout.startswith("ok ")

    shutil.copytree(credentials, machine.etc / "client")
    assert machine.ok("whoami")["user"] == "shop", "the machine's certificate comes before root's"


def test_a_members_loopback_address_does_not_become_an_endpoint(network):
    public, private, user = (network.add() for _ in range(3))
    set_up(public, "init")
    file = add_user(user, public, user.name, "app/") / "client.conf"
    join(private, public)
    private.stop(private.name)
    write(private.etc / f"{private.name}.conf.d/local.conf", "[Node]", "AdvertiseClients=127.0.0.1:4711")
    private.launch(private.name)
    wait_until("it is advertised", lambda: "127.0.0.1:4711" in public.ctl("members").stdout)
    user.ok("put", "app/key", "value")
    assert f"\nEndpoints={address(public)}:4711\n" in file.read_text()
    late = add_user(network.add(), public, "late", "app/") / "client.conf"
    assert f"\nEndpoints={address(public)}:4711\n" in late.read_text()


@pytest.mark.skipif(SANITIZED, reason="python3 lacks the sanitizer's runtime")
def test_the_example_in_python_uses_the_users_certificate(first, machine):
    add_user(machine, first, "peer", "peers/")
    program = ["env", *map("=".join, OF_SOURCE.items()), REPOSITORY / "examples/peers.py"]
    with start(machine, "peers", *program, f"{address(first)}:4711", "me") as peers:
        assert peers.lines(1)[0] == "me"


# New addresses


@pytest.mark.parametrize("by_name", [True, False])
def test_a_node_is_reached_after_its_address_has_changed(network, machine, by_name):
    client, before, after = network.add(with_bus=False), address(machine), f"192.0.2.{200 + by_name}"
    options = ["--etcd-port=2379", *([f"--address={machine.name}"] if by_name else [])]
    set_up(machine, "init", *options)
    machine.stop(machine.name)
    machine.ip(f"address del {before}/24 dev eth0", f"address add {after}/24 dev eth0")
    if not by_name:
        configuration(machine).write_text(configuration(machine).read_text().replace(before, after))
    client.write_hosts(f"{after} {machine.name}")
    host, files = machine.name if by_name else after, machine.home / ".config/raftkv"
    for _ in range(2):  # the second start finds the certificate that the first has saved
        machine.launch(machine.name)
        client.ok(f"--endpoints={host}:4711", "put", "key", "value", RAFTKV_TLS=str(files))
        assert "Add the address" not in (machine.directory / f"{machine.name}.journal").read_text()
        if not by_name:
            shown = ["certificate", "show", f"/etc/raftkv/{machine.name}/tls.crt"]
            wait_until("it is saved", (machine.data / machine.name / "tls.crt").exists)
            assert after in machine.ok(*shown)["certificates"][0]["addresses"]
        machine.stop(machine.name)


def test_init_accepts_the_file_that_an_earlier_release_wrote_for_a_name(machine):
    command = ["init", f"--address={machine.name}"]
    set_up(machine, *command)
    text = configuration(machine).read_text()
    assert "ListenPeers=:4712\n" in text
    configuration(machine).write_text(text.replace("=:", f"={address(machine)}:"))
    assert machine.ok(*command)["finished"]
    assert "other settings" in machine.ctl(*command, "--metrics-port=4713").stderr


def test_certificate_show_reports_the_certificate_that_the_node_uses(machine):
    path = f"/etc/raftkv/{machine.name}/tls.crt"
    machine.ok("init", "--lifetime=2s")
    configuration(machine).write_text(configuration(machine).read_text().replace("Sec=2s", "Sec=30d"))
    wait_until("it has expired", lambda: "expired at" in machine.ctl("certificate", "show", path).stderr)
    machine.launch(machine.name)
    wait_until("it is renewed", (machine.data / machine.name / "tls.crt").exists)
    result = machine.ctl("certificate", "show", path)
    (shown,) = json.loads(result.stdout)["certificates"]
    assert "expire" not in result.stderr and not shown["ends_soon"]
    assert shown["file"] == f"/var/lib/raftkv/{machine.name}/tls.crt"


# join


@contextmanager
def blocked(machine, port):
    """The machine cannot connect to this port of other machines."""
    rule = f"pref 10 ipproto 6 dport {port} prohibit"
    machine.ip(f"rule add {rule}")
    try:
        yield
    finally:
        machine.ip(f"rule del {rule}")


@pytest.mark.parametrize("outgoing", [True, False])
def test_join_names_a_blocked_peer_port_and_adds_no_member(first, machine, outgoing):
    command = ["join", first.ok("invite", machine.name)["token"]]
    source, target = (machine, first) if outgoing else (first, machine)
    with blocked(source, 4712):
        machine.ok(*command)
        machine.launch(machine.name)

        def names_the_port():  # is retried, because join may time out first on a busy machine
            result = machine.ctl(*command, "--timeout=2")
            assert result.returncode != 0
            return f"{address(target)}:4712" in result.stderr and "firewall" in result.stderr

        wait_until("join names the port", names_the_port)
        assert names(first) == [first.name]
    assert machine.ok(*command)["finished"]


def test_with_systemd_join_installs_nothing_while_the_peer_port_is_blocked(first, machine):
    subprocess.run([*machine.enter, "mkdir", "-p", "/run/systemd/system"], check=True)
    with blocked(machine, 4712):
        assert "peer port" in machine.ctl("join", first.ok("invite", machine.name)["token"]).stderr
    left = {path.name for path in machine.etc.rglob("*") if path.is_file()}
    assert left == {"patient.conf", "unfinished"}, "only the key with which the token works again"


def test_a_member_that_is_slow_to_catch_up_can_be_awaited_again(first, machine):
    machine.ok("join", first.ok("invite", machine.name)["token"])
    machine.launch(machine.name)
    add = ["add-voter", machine.name, f"{address(machine)}:4712"]
    with blocked(machine, 4712):
        wait_until("it is added", lambda: first.ctl(*add, "--timeout=1") and machine.name in names(first))
        assert "Timeout" in first.ctl(*add, "--timeout=1").stderr
    first.ok(*add)


def test_join_opens_the_ports_that_the_members_have(first, machine):
    join(machine, first)
    for port in (2379, 4713):
        assert f"{address(machine)}:{port} " in listening(machine)

    refusal(first.ctl("join", "--port=4721", "--metrics-port=4723", first.ok("invite", "second")["token"]), 7)
    text = (first.etc / "second.conf").read_text()
    (first.etc / "second.conf").unlink()
    assert "ListenEtcd" not in text, "the port is in use on that machine"
    assert text.count("ListenMetrics=") == 1 and ":4723" in text


def test_root_on_a_joined_node_gets_a_lock_or_is_told_how(first, machine):
    join(machine, first)
    lock = ["lock", "job", "--", "true"]
    assert machine.ctl(*lock).returncode == 0
    (machine.etc / "authority").rename(machine.etc / "away")
    hint = machine.ctl(*lock).stderr
    (machine.etc / "away").rename(machine.etc / "authority")
    assert "raftkvctl invite --user=admin | raftkvctl join -" in hint and "--bus" not in hint
    machine.ok("join", "-", input=machine.ok("invite", "--user=admin")["token"])
    assert machine.ctl(*lock).returncode == 0
