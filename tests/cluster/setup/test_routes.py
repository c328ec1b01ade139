"""Where a command connects and as whom, for each kind of machine, option, variable and file."""

import json
import re
import shlex
import signal
from contextlib import ExitStack

import pytest

from documents import REPOSITORY, blocks, commands, examples, form, section
from lib.cluster import RAFTKVCTL, make_directory, run
from lib.locks import Program
from lib.machines import Network, add_user, form_cluster, refusal, write
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

pytestmark = needs_mounts

UNREACHABLE, USAGE, UNAUTHENTICATED = 1, 2, 23
ONE, TWO, THREE, PLAIN = (f"192.0.2.{number}:4711" for number in (11, 12, 13, 14))
SHOP = "/etc/shop"  # the files of an application, on the first two members
BUS = ""  # the user that root has over D-Bus: none. Over TCP to a member, there is always a user


@pytest.fixture(scope="module")
def machines():
    """Three members, a cluster without TLS on db-4, and the machine of the user alice."""
    network = Network(make_directory())
    first, joined, third = form_cluster(network, 3)
    plain = network.add(with_bus=False)
    write(
        plain.etc / "db-4.conf",
        "[Node]",
        f"ListenClients={PLAIN}",
        "Bootstrap=yes",
        "[TLS]",
        "AllowPlain=yes",
    )
    plain.launch("db-4")
    first.ok("user", "set", "bob", "app")
    password = first.ok("user", "token", "bob")["token"]
    for member in (first, joined):
        member.ok("join", f"--directory={SHOP}", first.ok("invite", "--user=shop", "--role=app")["token"])
        write(member.directory / "etc/password", password, mode=0o600)
        write(member.directory / "etc/three.conf", "[Client]", f"Endpoints={THREE}")
        write(member.directory / "etc/plain.conf", "[Client]", f"Endpoints={PLAIN}")
        member.write_hosts("192.0.2.12 two.example")
    user = add_user(network, first, "alice")
    yield {"first": first, "joined": joined, "third": third, "plain": plain, "user": user}
    network.close()


def ctl(machine, line, *words):
    """Runs raftkvctl with the environment variables and options in `line`."""
    variables = dict(word.split("=") for word in line.split() if word[0].isupper())
    return machine.ctl(*(word for word in line.split() if word[0] == "-"), *words, **variables)


FILES = f"--cacert={SHOP}/ca.crt --cert={SHOP}/tls.crt --key={SHOP}/tls.key"
BOB = "--user=bob --password-file=/etc/password"
MEMBER = "db-[123]"

# Each row has the machine, the variables and options, and the expected result: either the node and the user,
# or an exit status.
ROUTES = [
    ("first", "", ("db-1", "admin")),
    ("first", f"--endpoints={THREE}", ("db-3", "admin")),
    ("first", "--endpoints=localhost:4711", ("db-1", "admin")),
    ("first", f"RAFTKV_ENDPOINTS={TWO} --endpoints={THREE}", ("db-3", "admin")),
    ("first", f"RAFTKV_ENDPOINTS={TWO} --config=/etc/three.conf", ("db-2", "admin")),
    ("first", f"RAFTKV_ENDPOINTS={TWO} RAFTKV_USER=bob --bus=system --node=db-1", ("db-1", BUS)),
    ("first", "--config=none", ("db-1", "admin")),
    ("first", BOB, ("db-1", "bob")),
    ("first", FILES, ("db-1", "shop")),
    ("first", f"RAFTKV_TLS=no {FILES}", ("db-1", "shop")),
    ("first", f"RAFTKV_TLS={SHOP} RAFTKV_CACERT=/missing", ("db-1", "shop")),
    ("first", f"--config={SHOP}/client.conf", (MEMBER, "shop")),
    ("first", f"--endpoints={PLAIN}", UNREACHABLE),
    ("first", f"RAFTKV_TLS=no --endpoints={PLAIN}", ("db-4", "")),
    ("joined", "", ("db-2", BUS)),
    ("joined", "RAFTKV_TLS=no", UNAUTHENTICATED),
    ("joined", f"RAFTKV_TLS=no --endpoints={THREE}", UNAUTHENTICATED),
    ("joined", f"RAFTKV_TLS={SHOP}", ("db-2", "shop")),
    ("joined", f"CREDENTIALS_DIRECTORY={SHOP} --endpoints={THREE}", ("db-3", "shop")),
    ("joined", f"{FILES} --endpoints={THREE}", ("db-3", "shop")),
    ("joined", f"--cacert={SHOP}/ca.crt --endpoints={THREE}", UNREACHABLE),
    ("joined", f"--config={SHOP}/client.conf --endpoints={THREE}", ("db-3", "shop")),
    ("joined", f"--endpoints={PLAIN}", ("db-4", "")),
    ("joined", "--config=/etc/plain.conf", ("db-4", "")),
    ("plain", "", ("db-4", "")),
    ("plain", "--config=none", UNREACHABLE),
    ("plain", f"--endpoints={ONE}", UNAUTHENTICATED),
    ("user", "", (MEMBER, "alice")),
    ("user", f"--endpoints={TWO}", ("db-2", "alice")),
    ("user", "--config=none", UNREACHABLE),
    # The rows above hold for 0.5.0 too.
    ("joined", f"--endpoints={ONE}", ("db-1", "admin")),
    ("joined", f"HOME= --endpoints={THREE}", ("db-3", "admin")),
    ("joined", "--endpoints=localhost:4711", ("db-2", "admin")),
    ("joined", "--config=/etc/three.conf", ("db-3", "admin")),
    ("joined", "--config=none", ("db-2", "admin")),
    ("joined", BOB, ("db-2", "bob")),
    ("joined", f"{BOB} --endpoints={THREE}", ("db-3", "bob")),
]
VARIABLES = {
    "--endpoints": "RAFTKV_ENDPOINTS", "--config": "RAFTKV_CONFIG", "--user": "RAFTKV_USER",
    "--password-file": "RAFTKV_PASSWORD_FILE", "--cacert": "RAFTKV_CACERT", "--cert": "RAFTKV_CERT",
    "--key": "RAFTKV_KEY_FILE",
}  # fmt: skip


@pytest.mark.parametrize(("place", "line", "expected"), ROUTES)
def test_a_command_takes_its_route_with_options_and_with_their_variables(machines, place, line, expected):
    as_variables = line if "RAFTKV_" in line else re.sub("--[a-z-]+", lambda found: VARIABLES[found[0]], line)
    for settings in {line, as_variables}:
        result = ctl(machines[place], settings, "whoami")
        assert result.returncode == (expected if isinstance(expected, int) else 0), result.stderr
        if result.returncode == 0:
            assert json.loads(result.stdout)["user"] == expected[1]
            status = json.loads(ctl(machines[place], settings, "status").stdout)
            assert re.fullmatch(expected[0], status["node"])


def test_the_file_beside_the_certificate_is_used_or_named(machines):
    files = machines["first"].directory / SHOP[1:]
    assert machines["user"].ok("whoami", RAFTKV_TLS=str(files), HOME="/missing")["user"] == "shop"
    message = refusal(machines["plain"].ctl("whoami", RAFTKV_TLS=str(files)), UNREACHABLE)
    option = re.search(r"use (--config=.*)\.", message)[1]
    assert machines["plain"].ok(option, "whoami", RAFTKV_TLS=str(files))["user"] == "shop"


def start(machine, name, *words):
    return Program(machine.directory, name, *machine.enter, RAFTKVCTL, *words, **machine.variables)


def shell(machine, command):
    """Runs a shell command in the machine's directory, and returns the lines of all its output."""
    path = f"{RAFTKVCTL.parent}:{REPOSITORY}/examples:{machine.directory}/bin:{machine.variables['PATH']}"
    words = ["bash", "-c", f'exec 2>&1; set -o pipefail; cd "$0"; {command}', machine.directory]
    result = run(*machine.enter, *words, variables=machine.variables | {"PATH": path})
    assert result.returncode == 0, f"{command}: {result.stdout}"
    return result.stdout.splitlines()


@pytest.mark.parametrize("place", ["first", "joined"])
@pytest.mark.parametrize(
    ("line", "user"),
    [
        (f"raftkvctl --endpoints={THREE}", "admin"),
        ("raftkvctl " + BOB.replace("/etc", "etc"), "bob"),
        ("raftkvctl " + FILES.replace("/etc", "etc"), "shop"),
        ("raftkvctl --config=etc/shop/client.conf", "shop"),
        ("RAFTKV_TLS=etc/shop raftkvctl", "shop"),
    ],
)
def test_the_command_of_a_lock_is_the_same_user_in_any_directory(machines, place, line, user):
    machines["first"].ok("role", "set", "app", "read-write:app/", "read-write:locks/")
    [answer] = shell(machines[place], f"{line} lock job -- sh -c 'cd /proc && raftkvctl -o json whoami'")
    assert json.loads(answer)["user"] == user


def test_join_saves_the_members_in_an_order_that_varies(machines):
    def first_endpoint(number):
        token = machines["first"].ok("invite", "--user=shop")["token"]
        machines["plain"].ok("join", f"--directory=/etc/{number}", token)
        file = machines["plain"].directory / f"etc/{number}/client.conf"
        text = file.read_text()
        machines["plain"].ok(f"--config={file}", "whoami")
        assert file.read_text() == text, "the order then stays"
        endpoints = re.search("^Endpoints=(.*)", text, re.MULTILINE)[1].split()
        assert sorted(endpoints) == [ONE, TWO, THREE]
        return endpoints[0]

    one = first_endpoint(0)
    assert any(first_endpoint(number) != one for number in range(1, 30))


# A command that raftkvctl has started


SHOP_VARIABLES = f"RAFTKV_CACERT={SHOP}/ca.crt RAFTKV_CERT={SHOP}/tls.crt RAFTKV_KEY_FILE={SHOP}/tls.key"
AS_SHOP, ELSEWHERE = f"--config={SHOP}/client.conf", "--config=/etc/plain.conf"


@pytest.mark.parametrize(
    ("lines", "node", "user"),
    [
        ([AS_SHOP, ELSEWHERE], "db-4", ""),
        ([AS_SHOP, "XDG_CONFIG_HOME=/etc/other/.config"], "db-4", ""),
        ([AS_SHOP, "HOME=/etc/other", ""], "db-4", ""),
        ([f"HOME=/etc/other {AS_SHOP}", ""], MEMBER, "shop"),
        ([AS_SHOP, "HOME=/etc/account"], MEMBER, "shop"),
        ([AS_SHOP, "HOME=/missing"], MEMBER, "shop"),
        ([f"RAFTKV_TLS=no {ELSEWHERE}", f"CREDENTIALS_DIRECTORY={SHOP}"], MEMBER, "shop"),
        ([AS_SHOP, "--config=none"], "db-2", "admin"),
        ([ELSEWHERE, "", "RAFTKV_CONFIG=none"], "db-2", "admin"),
        ([AS_SHOP, "RAFTKV_CONFIG=/etc/plain.conf"], "db-4", ""),
        ([f"{FILES} {BOB}", ELSEWHERE], "db-4", ""),
        ([f"RAFTKV_ENDPOINTS={ONE}", ELSEWHERE], "db-4", ""),
        ([f"RAFTKV_TLS=no {ELSEWHERE}", AS_SHOP], MEMBER, "shop"),
        ([f"RAFTKV_TLS={SHOP} --endpoints={ONE}", "--config=/etc/three.conf"], "db-3", "shop"),
        ([AS_SHOP, f"RAFTKV_ENDPOINTS={ONE} --config=/etc/three.conf"], "db-1", "admin"),
        ([f"{BOB} --config=/etc/three.conf", "--config=/etc/three.conf"], "db-3", "bob"),
        ([f"{BOB} --endpoints={THREE}", f"--endpoints={ONE}"], "db-1", "bob"),
        ([f"{BOB} --endpoints={THREE}", "--config=none"], "db-3", "bob"),
        ([f"{BOB} --endpoints={THREE}", AS_SHOP], MEMBER, "shop"),
        ([f"{BOB} --endpoints={THREE}", FILES], "db-3", "shop"),
        ([f"--endpoints={THREE}", "--config=/etc/bob.conf"], "db-3", "bob"),
        ([f"--endpoints={THREE} --config=/etc/bob.conf", f"RAFTKV_TLS={SHOP}"], "db-3", "shop"),
        ([f"RAFTKV_TLS=no {ELSEWHERE}", f"{SHOP_VARIABLES} --endpoints={ONE}"], "db-1", "shop"),
        ([f"{FILES} {BOB}", ELSEWHERE, ""], "db-4", ""),
        ([AS_SHOP, ELSEWHERE, f"RAFTKV_CONFIG={SHOP}/client.conf"], MEMBER, "shop"),
    ],
)
def test_what_a_child_names_overrides_what_it_inherits(machines, lines, node, user):
    """Each line has the variables and options of one raftkvctl, which runs the next one under a lock."""

    def start_of(line):
        words = line.split()
        return ["env", *(w for w in words if w[0] != "-"), RAFTKVCTL, *(w for w in words if w[0] == "-")]

    def ask(command):
        locks = ([*start_of(line), "lock", f"parent-{depth}", "--"] for depth, line in enumerate(lines[:-1]))
        parents = [word for lock in locks for word in lock]
        words = [*machine.enter, *parents, *start_of(lines[-1]), "--output=json", command]
        result = run(*words, variables=machine.variables)
        assert result.returncode == 0, result.stderr
        return json.loads(result.stdout)

    machine = machines["joined"]
    machine.ok("role", "set", "app", "read-write:app/", "read-write:locks/")
    write(machine.directory / "etc/bob.conf", "[Client]", "User=bob", "PasswordFile=/etc/password")
    for home in "other", "account":
        write(machine.directory / f"etc/{home}/.config/raftkv/client.conf", "[Client]", f"Endpoints={PLAIN}")
    accounts = write(machine.directory / "etc/passwd", "root:x:0:0::/etc/account:/bin/sh")
    try:
        assert re.fullmatch(node, ask("status")["node"]) and ask("whoami")["user"] == user
    finally:
        accounts.unlink()


# Commands that act on this machine


@pytest.mark.parametrize(
    ("command", "line", "is_refused"),
    [
        ("leave", f"RAFTKV_CONFIG={SHOP}/client.conf", True),
        ("leave", f"RAFTKV_TLS={SHOP}", True),
        ("leave", f"RAFTKV_CERT={SHOP}/tls.crt", True),
        ("leave", "RAFTKV_USER=bob", False),
        ("leave", f"RAFTKV_ENDPOINTS={ONE}", True),
        ("leave", f"RAFTKV_ENDPOINTS={ONE},two.example:4711", False),
        ("leave", "RAFTKV_ENDPOINTS=localhost:4711 RAFTKV_CONFIG=none RAFTKV_TLS=no", False),
        ("leave --name=db-2", f"RAFTKV_ENDPOINTS={ONE}", False),
        (f"leave --directory={SHOP}", f"RAFTKV_CONFIG={SHOP}/client.conf", False),
        ("recover", f"RAFTKV_ENDPOINTS={PLAIN}", True),
        ("recover", f"RAFTKV_ENDPOINTS={ONE}", False),
        ("certificate rotate", "RAFTKV_CONFIG=/etc/plain.conf", True),
        ("certificate rotate", f"RAFTKV_CONFIG={SHOP}/client.conf", False),
    ],
)
def test_a_variable_that_selects_another_target_is_refused(machines, command, line, is_refused):
    """A command that is not refused gets as far as asking for confirmation."""
    variables = dict(word.split("=") for word in line.split())
    words = command.split() + ["--yes"] * is_refused
    message = refusal(machines["joined"].ctl(*words, input="", **variables), USAGE)
    assert (f"${next(iter(variables))} selects another" if is_refused else "asks for confirmation") in message


# The guides, as root on a machine from join


@pytest.mark.parametrize(
    "page", ["keys.md#basics", "keys.md#leases", "locks.md", "keys.md#transactions", "keys.md#watches"]
)
def test_the_examples_of_a_guide_give_what_it_shows(machines, page):
    for command, shown in examples(f"docs/guide/{page}"):
        assert list(map(form, shell(machines["joined"], command))) == list(map(form, shown)), command


@pytest.mark.parametrize("place", ["first", "joined"])
def test_the_crontab_line_runs_the_job(machines, place):
    text = section("docs/guide/locks.md", "## Run a job on one machine at a time")
    [line] = blocks(text, "cron")
    machine = machines[place]
    write(machine.directory / "bin/report", "#!/bin/sh", "raftkvctl list locks/report/ --count", mode=0o755)
    *_, user, command = line.replace("sleep 10", "true").replace("/usr/local/", "").split(maxsplit=6)
    assert user == "root" and "`/etc/cron.d/" in text, "only such a file has a column for the user"
    assert shell(machine, command) == ["1"]


def test_the_guides_watch_runs_its_command(machines):
    [line] = blocks(section("docs/guide/keys.md#watches", "## Run a command for each change"), "sh")
    machine = machines["joined"]
    with start(machine, "watch", *shlex.split(line)[1:]) as watch:
        wait_until("it has run", lambda: machine.ok("put", "rooms/hall", "cold") and watch.said())
        assert watch.lines(1)[0] == "put rooms/hall cold"
    machine.ok("delete", "rooms/hall")


def test_the_guides_line_waits_until_the_cluster_serves(network):
    [line] = blocks(section("docs/guide/keys.md#basics", "## Wait for the cluster in a script"), "sh")
    members = first, _ = form_cluster(network, 2)
    first.ok("put", "app/state", "served")
    places = [*members, add_user(network, first, "alice")]
    for member in members:
        member.stop(member.name)
    script = f"PATH='{RAFTKVCTL.parent}':$PATH; {line}raftkvctl get app/state"
    with ExitStack() as stack:
        scripts = [
            stack.enter_context(Program(at.directory, "boot", *at.enter, "sh", "-ec", script, **at.variables))
            for at in places
        ]
        wait_until("each has failed once", lambda: all("raftkvctl: " in each.said() for each in scripts))
        for member in members:
            member.launch(member.name)
        for each in scripts:
            assert each.wait() == 0 and each.said().endswith("served\n")


def test_the_guide_on_backups_works(machines):
    machine, guide = machines["joined"], "docs/guide/backups.md#take-backups"
    [backups] = blocks(section(guide, "## Take and check a backup"))
    for command in backups.replace("/srv/", "srv-").splitlines():
        shell(machine, command)
    _, *words, _ = blocks(
        section("docs/guide/backups.md#continuous-archive", "## Archive on another machine")
    )[0].split()
    archive = machine.directory / "archive"
    with start(machine, "archiver", *words, archive):
        wait_until("there is a base", lambda: list(archive.glob("[!.]*.base")))


# Changes of the cluster


def test_root_reads_while_its_node_is_stopped_or_hangs(network):
    first, _, joined = form_cluster(network, 3)
    first.ok("put", "key", "value")
    joined.stop(joined.name)
    joined.ok("get", "key")  # the first command on this machine
    joined.launch(joined.name)
    for machine in (joined, first):
        machine.nodes[machine.name].send_signal(signal.SIGSTOP)
        machine.ok("get", "key", "--timeout=60")
        machine.nodes[machine.name].send_signal(signal.SIGCONT)


def test_the_documented_revocation_of_a_node_reaches_every_member(network):
    *members, revoked = form_cluster(network, 4)
    first = members[0]
    for member in members:
        write(first.directory / f"{member.name}.pid", member.nodes[member.name].pid)
        (first.directory / member.name).symlink_to(member.etc)
    remote = 'set -e; scp() { cp "$1" "${2/:?etc?raftkv}"; }; ssh() { kill -HUP "$(cat "$1.pid")"; }; '
    [block] = blocks(section("docs/reference/revocation.md", "## When a CRL is needed"), "console")
    for _, command, _ in commands(block):
        shell(first, remote + command)
    for endpoint in ONE, TWO, THREE:
        whoami, files = ["whoami", f"--endpoints={endpoint}"], "/etc/raftkv/db-4"
        wait_until("it is refused", lambda: "revoked" in revoked.ctl(*whoami, RAFTKV_TLS=files).stderr)


def test_a_user_who_names_endpoints_follows_a_rotation(network):
    [member] = form_cluster(network, 1)
    user = add_user(network, member, "alice")
    (user.home / ".config/raftkv/client.conf").unlink()

    def has_ended():
        user.ctl("whoami", RAFTKV_ENDPOINTS=ONE)
        return rotation.process.poll() is not None

    with start(member, "rotate", "certificate", "rotate", "--yes", "--timeout=600") as rotation:
        wait_until("the rotation has ended", has_ended)
        assert rotation.wait() == 0, rotation.said()
    assert user.ok("whoami", f"--endpoints={ONE}")["user"] == "alice"
