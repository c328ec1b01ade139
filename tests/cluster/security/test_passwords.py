"""How raftkvctl takes passwords and permissions from its user."""

import os
import signal
import termios
from pathlib import Path

import pytest

from lib.cluster import RAFTKVCTL, run
from lib.ctl import over_tcp
from lib.terminal import Terminal
from lib.tokens import fast_password
from lib.waiting import wait_until

TOKEN = fast_password()
USAGE, NOT_FOUND = 2, 12


@pytest.fixture
def ctl(cluster):
    """The start of a command line, for a cluster that has the user alice."""
    command = [RAFTKVCTL, f"--endpoints={cluster.nodes[0].client_address}"]
    run(*command, "user", "set", "alice", check=True)
    return command


def set_password(ctl, contents):
    return run(*ctl, "user", "password", "alice", "--file=-", input=contents, text=False)


def log_in(ctl, contents):
    return run(*ctl, "--user=alice", "--password-file=-", "whoami", input=contents, text=False)


def test_a_byte_order_mark_and_crlf_are_not_part_of_a_password(ctl):
    from_notepad = f"\ufeff{TOKEN}\r\n".encode()
    assert set_password(ctl, from_notepad).returncode == 0
    assert log_in(ctl, TOKEN.encode()).returncode == 0
    assert log_in(ctl, from_notepad).returncode == 0


@pytest.mark.parametrize("form", ["{} \n", "\t{}", "\ufeff  {}\xa0\r\n"], ids=["space", "tab", "pasted"])
def test_spaces_around_a_token_do_not_count(ctl, form):
    padded = form.format(TOKEN).encode()
    for stored, given in (TOKEN.encode(), padded), (padded, TOKEN.encode()):
        assert set_password(ctl, stored).stderr == b""
        assert log_in(ctl, given).returncode == 0


def test_a_password_that_was_stored_with_its_spaces_keeps_them(cluster, ctl):
    for password in f"{TOKEN} ", "no token ":
        with cluster.nodes[0].client() as client:
            client.call("set_user", user={"name": "alice"}, password=password)
        assert log_in(ctl, password.encode()).returncode == 0
        assert log_in(ctl, password.strip().encode()).returncode != 0


def test_a_file_with_a_nul_byte_still_logs_in_with_a_warning(ctl):
    assert set_password(ctl, TOKEN.encode()).returncode == 0
    result = log_in(ctl, TOKEN.encode() + b"\0")
    assert result.returncode == 0 and b"NUL" in result.stderr


def test_a_password_file_that_would_be_misread_is_refused(ctl):
    for contents, cause in [
        (b"ab\0c\n", b"NUL"),
        (b"a\rb\n", b"carriage return"),
        ("secret\n".encode("utf-16"), b"UTF-16"),
        ("secret\n".encode("utf-16-be"), b"UTF-16"),
        ("sécret\n".encode("latin-1"), b"UTF-8"),
        ("\ufeff\n".encode(), b"empty"),
        (b"x" * 1025, b"1024"),
    ]:
        result = set_password(ctl, contents)
        assert result.returncode == 1 and cause in result.stderr, contents


def test_a_secret_on_the_command_line_is_not_repeated(ctl):
    for line in [
        "--user=alice --password=5e5e whoami",
        "whoami --user alice --password 5e5e",
        "--user=alice:5e5e whoami",
        f"--user={TOKEN} whoami",
        f"--user=alice --password-file={TOKEN} whoami",
        "user set bob:5e5e",
        "user password bob:5e5e",
        "user add bob --new-user-password=5e5e",
    ]:
        result = run(*ctl, *line.split())
        assert result.returncode != 0 and "file" in result.stderr, line
        assert "5e5e" not in result.stdout + result.stderr, line


def test_ctrl_c_ends_the_prompt_and_restores_echo(ctl):
    def echoes():
        return termios.tcgetattr(terminal.ours)[3] & termios.ECHO

    with Terminal(*ctl, "user", "password", "alice", controlling=True) as terminal:
        wait_until("the prompt is shown", lambda: "alice:" in terminal.read())
        assert not echoes()
        os.write(terminal.ours, b"half\x03")
        wait_until("raftkvctl has ended", lambda: terminal.process.poll() is not None)
        assert terminal.process.returncode == -signal.SIGINT and echoes()


def test_an_unknown_role_or_a_wildcard_is_refused_and_changes_nothing(make_cluster):
    anyone = over_tcp(make_cluster(1).leader())
    assert "role admin does not exist" in anyone("user", "set", "alice", "admin").stderr
    anyone("user", "password", "alice", "--file=-", input=TOKEN)

    def ask(line, status=0):
        return anyone("--user=alice", "--password-file=-", *line.split(), input=TOKEN, status=status)

    for line in "role set admin administer", "role set app read:app/", "user set bob app":
        assert ask(line).stderr == ""
    before = ask("user list").stdout, ask("role list").stdout
    for line, status, said in [
        ("user set bob ap", NOT_FOUND, "role ap does not exist"),
        ("user set bob app ap", NOT_FOUND, "role ap does not exist"),
        ("user set new App", NOT_FOUND, "role App does not exist"),
        ("role set app read:app/*", USAGE, 'did you mean "read:app/"'),
        ("role set app read:logs/ write:*", USAGE, 'did you mean "write:"'),
        ("role set new read-write:app/*/port", USAGE, "--force"),
    ]:
        assert said in ask(line, status).stderr
    assert (ask("user list").stdout, ask("role list").stdout) == before
    assert ask("role set app read:certificates/*.example.org --force").stderr == ""
    assert "certificates/*.example.org" in ask("role list").stdout


def test_a_home_directory_that_cannot_be_searched_is_skipped(ctl, directory):
    if os.path.exists("/etc/raftkv/client/ca.crt"):
        pytest.skip("needs a machine without /etc/raftkv/client/ca.crt")
    home = directory / "home"
    home.symlink_to(home)  # unlike a mode of 0, a loop also stops root
    run(*ctl, "whoami", variables={"HOME": str(home), "RAFTKV_TLS": ""}, check=True)


def test_only_the_current_password_is_checked_quickly(cluster, ctl):
    def cpu_time():
        return sum(map(int, Path(f"/proc/{cluster.nodes[0].process.pid}/stat").read_text().split()[13:15]))

    def cost(password, status):
        before = cpu_time()
        assert [log_in(ctl, password).returncode for _ in range(4)] == [status] * 4
        return cpu_time() - before

    assert set_password(ctl, b"first").returncode == 0
    assert log_in(ctl, b"first").returncode == 0
    assert 2 * cost(b"first", 0) < cost(b"wrong", 23)
    assert set_password(ctl, b"second").returncode == 0
    assert log_in(ctl, b"first").returncode == 23
    assert log_in(ctl, b"second").returncode == 0
