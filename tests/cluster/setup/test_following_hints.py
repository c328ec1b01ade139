"""The hints that the random administrator rarely or never meets."""

import re
import shutil

import pytest

from documents import REPOSITORY
from lib.administrator.actions import Administrator
from lib.administrator.follower import Follower
from lib.administrator.hints import COMMAND, FOLLOWED, TESTED, parse
from lib.administrator.site import TIMEOUT, Command, Site
from lib.small_disks import needs_mounts
from lib.waiting import wait_until

STRING = r'"((?:[^"\\\n]|\\.)*)"'
MACROS = {"CONFIG_DIRECTORY": '"/etc/raftkv"', "ADMINISTRATOR": '"admin"', r"name \\\n": '"db-1"'}
MACROS["PRIu64"] = '"lu"'


def messages_in(path):
    source = re.sub(r"(?s)/\* .*?\*/|'\"'", "", path.read_text())
    for macro, value in MACROS.items():
        source = re.sub(macro, value, source)
    joined = ("".join(re.findall(STRING, run[0])) for run in re.finditer(rf"(?:{STRING}[\s\\]*)+", source))
    return "\n".join(joined).replace('\\"', '"')


def test_every_hint_in_the_sources_is_followed():
    client = REPOSITORY / "src/raftkvctl"
    assert parse(messages_in(client / "setup/hazards.c"))[1] == []
    sources = *client.glob("setup/*.[ch]"), *client.glob("rotation/*.[ch]")
    for path in *sources, client / "certificates/certificate_revoke.c":
        assert parse(messages_in(path), f'(?=")({COMMAND})|: raftkvctl ')[1] == []
    tests = "".join(path.read_text() for path in REPOSITORY.glob("tests/cluster/*/*.py"))
    assert [name for name in TESTED if f"def {name}(" not in tests] == []
    assert [kind for kind in FOLLOWED if not hasattr(Follower, kind)] == []


def test_each_advice_to_remove_this_machines_member_allows_for_a_replacement():
    """A machine that cannot reach its cluster does not know whether its name is another machine's by now."""
    setup = REPOSITORY / "src/raftkvctl/setup"
    source = "".join((setup / name).read_text() for name in ("hazards.h", "hazards.c", "leave.c"))
    caveat = r"replacement has|another machine's address|ONLY_FORCE|NO_REMOVAL"
    removal = r"member remove (?:\{node\}|%s)|remove the member from"
    advice = re.findall(rf"(?s)(?:{removal})(.*?)(?:\)[,;]\n|\n#)", source)
    assert len(advice) >= 9
    assert [text for text in advice if not re.search(caveat, text)] == []


@pytest.mark.parametrize(
    "line", ['Run "raftkvctl verify", or use --force.', "Add --stale.", 'Try "raftkvctl invite db-1" here.']
)
def test_a_new_hint_is_noticed(line):
    assert parse(line)[1] == [line]


@pytest.fixture
def administrator(directory):
    site = Site(directory, 3)
    try:
        made = Administrator(site, seed=1)
        made.set_up()
        yield made
    finally:
        print(*site.log, sep="\n")
        site.network.close()


def follow(administrator, kind, server, *words, backup=None):
    """Runs the command until it prints that kind of hint, and follows the hint."""
    command, model = Command(server, list(words), backup), administrator.model

    def provoke():
        command.runs.clear()
        administrator.execute(command)
        return [hint for hint in command.hints if hint.kind == kind]

    def settle():
        wait_until("it serves", lambda: administrator.observe() or not model.may_serve(model.current))

    hint = wait_until("the hint is printed", provoke, interval=2)[0]
    follower = Follower(administrator, command, hint)
    wait_until("the hint applies", lambda: settle() or follower.follow(), interval=2)
    settle()


def lose_data(server):
    server.stop()
    shutil.rmtree(server.machine.data / server.name)


@needs_mounts
def test_machines_that_have_lost_their_data(administrator):
    first, second, third = administrator.site.servers
    follow(administrator, "list_names", first, "certificate", "revoke", "node", "db-9")
    lose_data(third)
    follow(administrator, "remove_and_force", third, "leave", "--yes")
    lose_data(first)
    lose_data(second)
    follow(administrator, "restore", first, "recover", "--yes")
    first.stop()
    follow(administrator, "leave_first", second, "init")


@needs_mounts
def test_machines_that_were_reinstalled_or_left_behind(administrator):
    first, second, third = administrator.site.servers
    follow(administrator, "confirm_keys", first, "certificate", "rotate", "--yes", "--stolen")
    third.reinstall()
    follow(administrator, "return_to_cluster", third, "init")
    second.stop()
    third.reinstall()
    follow(administrator, "recover_there", third, "init")
    second.start()
    follow(administrator, "join_there", second, "recover", "--yes")


@needs_mounts
def test_a_survivor_that_does_not_sign(administrator):
    first, *others = administrator.site.servers
    for server in others:
        server.stop()
    first.file.write_text(re.sub("SigningDirectory=.*\n", "", first.file.read_text()))
    first.start()
    follow(administrator, "add_by_hand", first, "recover", "--yes")

    for server in administrator.site.servers:
        server.stop()
    (first.authority / "ca.key").chmod(0o600)
    wait_until("it is down", lambda: not administrator.observe())
    [backup] = administrator.backups
    restore = "init", "--replace", f"--restore={backup.path}", "--force"
    follow(administrator, "name_own_ca", first, *restore, backup=backup)
    (first.authority / "ca.key").unlink()
    follow(administrator, "complete_ca", first, *restore, backup=backup)
    assert first.ca_key and administrator.leader is first


@needs_mounts
def test_a_rotation_that_has_stopped(administrator):
    first, _, third = administrator.site.servers
    first.machine.ok("member", "remove", third.name)
    wait_until("it has ended", lambda: not third.runs)
    third.start()
    follow(administrator, "show_status_elsewhere", third, "recover", "--yes")
    token = first.machine.ok("invite", third.name)["token"]
    rotate = "certificate", "rotate", "--yes", TIMEOUT
    wait_until("it waits for users", lambda: "[users-behind]" in first.machine.ctl(*rotate).stderr)
    follow(administrator, "finish_rotation", third, "join", token)
