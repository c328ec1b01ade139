"""Long output on a terminal goes through the pager."""

import json
import os
import signal

import pytest

from lib.cluster import RAFTKVCTL
from lib.ctl import over_tcp
from lib.terminal import Terminal
from lib.waiting import wait_until

KEYS = [f"paged/{number:04}" for number in range(2500)]  # several pages, and more than a pipe holds
VALUE = "v" * 100


@pytest.fixture(scope="module")
def node(_shared_cluster):
    node = _shared_cluster.nodes[0]
    over_tcp(node)("import", "-", input=json.dumps({"items": [{"key": key, "value": VALUE} for key in KEYS]}))
    return node


@pytest.fixture
def start(node, directory):
    """Runs raftkvctl with a pager that is a shell script, or else with the default one."""

    def start(*words, script=None, shell='exec "$@"', **variables):
        if script:
            (directory / "my pager").write_text(script)
            variables["PAGER"] = f"sh '{directory}/my pager'"
        unset = [f"--unset={name}" for name in ("RAFTKV_PAGER", "PAGER", "SUDO_UID") if name not in variables]
        command = "sh", "-c", shell, "sh", RAFTKVCTL, f"--endpoints={node.client_address}", *words
        variables = {"TERM": "xterm", **variables}
        return Terminal("env", f"--chdir={directory}", *unset, *command, controlling=True, **variables)

    return start


MARKING = "echo PAGED $LESS; cat; echo END"


@pytest.mark.parametrize(
    "words", ["list --limit=21", "get --prefix=paged/", "list -ojson", "--help", "help", "metrics"]
)
def test_long_output_is_paged(start, words):
    with start(*words.split(), script=MARKING) as terminal:
        shown = terminal.wait()
    assert "PAGED FRSXMK\r\n" in shown and shown.endswith("\nEND\r\n")


def test_the_pager_gets_what_the_terminal_would_get(start, directory):
    with start("list", script="cat > seen") as paged, start("list", "--no-pager") as direct:
        shown = direct.wait()
        wait_until("the pager has exited", lambda: paged.process.poll() is not None)
    assert (directory / "seen").read_text().splitlines() == [
        line.rpartition("\r\033[K")[2] for line in shown.split("\r\n")[:-1]  # without the progress line
    ]


@pytest.mark.parametrize(
    "words, options",
    [
        (["list", "--limit=20"], {}),
        (["list", "--limit=30"], {"shell": 'stty rows 40; exec "$@"'}),
        (["list", "--no-pager"], {}),
        (["list"], {"shell": '"$@" | cat'}),
        (["list"], {"shell": '"$@" 2> /dev/null'}),
        (["list"], {"shell": 'set -m; "$@" & wait'}),
        (["list"], {"RAFTKV_PAGER": ""}),
        (["list"], {"RAFTKV_PAGER": "cat"}),
        (["list"], {"TERM": "dumb"}),
    ],
)
def test_there_is_no_pager(start, words, options):
    with start(*words, "--to=paged/0100", script=MARKING, **options) as terminal:
        shown = terminal.wait()
    assert "paged/0019" in shown and "PAGED" not in shown


def test_a_message_keeps_its_place_and_status(start, node):
    with start("get", "missing", script=MARKING) as terminal:
        assert "NotFound" in terminal.wait(12) and "PAGED" not in terminal.text
    with start("diff", "--prefix=paged/00", "--from=1", script=MARKING) as terminal:
        assert "PAGED" in terminal.wait(6)
    with start("revert", "--prefix=paged/00", "--to=1", "--dry-run", script=MARKING) as terminal:
        assert "PAGED" in terminal.wait()


@pytest.mark.parametrize("words, status", [(["list"], -signal.SIGPIPE), (["help"], 0)])
def test_less_shows_the_first_screen_and_quits(start, words, status):
    with start(*words, "--timeout=600") as terminal:
        terminal.wait_for("lines 1-")
        terminal.type("q")
        assert "raftkvctl:" not in terminal.wait(status) and "paged/0100" not in terminal.text


def test_ctrl_c_waits_for_the_pager(start, directory):
    script = "trap '' INT; echo PAGED; read key < /dev/tty; cat > /dev/null; touch ended"
    with start("list", script=script) as terminal:
        terminal.wait_for("PAGED")
        terminal.type("\x03")
        terminal.wait_for(r"\^C")
        terminal.type("\n")
        terminal.wait(-signal.SIGINT)
    assert (directory / "ended").exists()


def test_the_list_is_read_while_the_user_looks_at_its_start(start, node, directory):
    """Otherwise the history would have to keep its revision for as long as the user likes."""
    script = "echo PAGED; read key < /dev/tty; cat > seen"
    with start("list", "--full", script=script) as terminal:
        terminal.wait_for("PAGED")
        descriptors = f"/proc/{terminal.process.pid}/fd"

        def has_spooled_the_last_key():
            files = [f"{descriptors}/{name}" for name in os.listdir(descriptors)]
            spools = [file for file in files if os.readlink(file).endswith("(deleted)")]
            return any(KEYS[-1] in open(file, errors="replace").read() for file in spools)

        wait_until("the list has been read", has_spooled_the_last_key)
        terminal.type("\n")
        terminal.wait()
    assert [line.split()[0] for line in (directory / "seen").read_text().splitlines()[1:]] == KEYS


@pytest.mark.parametrize("pager", ["no-such-pager", "less | cat", "x" * 5000], ids=range(3))
def test_a_pager_that_cannot_run_is_replaced(start, pager):
    with start("help", PAGER=pager) as terminal:
        terminal.wait_for("lines 1-")
        terminal.type("q")
        assert "Cannot run the pager" in terminal.wait()


def test_without_any_pager_the_output_is_printed(start):
    with start("help", shell='PATH=/nowhere exec "$@"') as terminal:
        assert "Exit status" in terminal.wait()


def test_under_sudo_the_pager_runs_no_commands(start):
    with start("help", script=MARKING, SUDO_UID="1000") as terminal:
        terminal.wait_for("lines 1-")
        terminal.type("v")
        terminal.wait_for("Command not available")
        terminal.type("q")
        assert "PAGED" not in terminal.wait()
