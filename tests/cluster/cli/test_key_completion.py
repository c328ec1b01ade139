"""The Tab key completes keys in an interactive bash and zsh."""

import os
import shlex
import subprocess
from contextlib import closing

import pytest

from documents import REPOSITORY
from lib.cluster import RAFTKVCTL, WITHOUT_LEAKS, run
from lib.ctl import Ctl
from lib.fake_node import FakeNode
from lib.processes import start_child
from lib.terminal import Terminal
from lib.waiting import wait_until

COMPLETION = REPOSITORY / "src/raftkvctl/completion"
SET_UP = {
    "bash": f". {COMPLETION}/raftkvctl.bash",
    "zsh": f"""bindkey -e; unsetopt auto_menu; fpath=({COMPLETION} $fpath)
        autoload -Uz compinit; compinit -u -d $DUMP
        zstyle ':completion:*' completer _complete _approximate
        zstyle ':completion:*' matcher-list '' 'm:{{a-z}}={{A-Z}}'""",
}
SHELLS = {"bash": ["bash", "--norc", "--noprofile", "-i"], "zsh": ["zsh", "-f", "-i"]}
ODD_NAMES = [
    "$(touch ran)", "`touch ran`", "a b;touch ran", "it's", 'say "hi"!', "*", "~", "back\\slash", "k=v:w@x",
    "ä", "#{a,b}>ran&",
]  # fmt: skip


@pytest.fixture(scope="module")
def node(_shared_cluster):
    node = _shared_cluster.nodes[0]
    keys = ["app/colour", "app/db/host", "app/db/port", "--yes", "raw/\x1b[2J\n", "raw/text"]
    keys += [f"odd/{number:02}{name}/{name}" for number, name in enumerate(ODD_NAMES)]
    keys += [f"wide/a{number:04}" for number in range(1001)] + ["wide/b"]
    with node.client() as client:
        client.put_all(((key.encode(), b"") for key in keys), 200)
    return node


class Shell:
    def __init__(self, terminal, directory):
        self.terminal, self.record = terminal, directory / "record"

    def words_after(self, keys):
        """Types the keys after "raftkvctl ", and returns the arguments that the command would get."""
        self.record.unlink(missing_ok=True)
        self.terminal.type(f"raftkvctl {keys}\x01record \n")
        wait_until("the line is recorded", lambda: self.terminal.read() and self.record.exists())
        return self.record.read_text().split("\0")[1:-1]

    def completes(self, keys, *words):
        """Completion gives up after a second, so a machine under load may need several tries."""

        def is_complete():
            found = self.words_after(keys)
            print(repr(keys), found)
            return found == [*words]

        wait_until(f"{keys!r} is completed", is_complete)


@pytest.fixture(params=SHELLS)
def shell(request, node, directory):
    (directory / "bin").mkdir()
    record = """record() { printf '%s\\0' "$@" > recording; mv recording record; }"""
    (directory / "set-up").write_text(f"{SET_UP[request.param]}\n{record}\necho READY$((1 + 1))\n")
    variables = dict(
        PATH=f"{directory}/bin:{RAFTKVCTL.parent}:{os.environ['PATH']}", RAFTKV_ENDPOINTS=node.client_address,
        TERM="dumb", HOME=str(directory), DUMP=str(node.data.parent / "zcompdump"), **WITHOUT_LEAKS,
    )  # fmt: skip
    command = "env", f"--chdir={directory}", *SHELLS[request.param]
    with Terminal(*command, controlling=True, **variables) as terminal:
        terminal.type(". ./set-up\n")
        terminal.wait_for("READY2")
        yield Shell(terminal, directory)
    assert not (directory / "ran").exists()


def test_keys_are_completed_level_by_level(shell):
    shell.completes("get ap\t", "get", "app/")
    shell.completes("get ap\td\th\tnext", "get", "app/db/host", "next")
    shell.completes("delete --prefix=app/d\t", "delete", "--prefix=app/db/")
    shell.completes("list --from app/c\t", "list", "--from", "app/colour")
    shell.completes("watch app/colour app/c\t", "watch", "app/colour", "app/colour")
    shell.completes("push . ap\t", "push", ".", "app/")
    for command in "put", "edit", "list", "history", "revert":
        shell.completes(f"{command} app/c\t", command, "app/colour")
    assert shell.words_after("put key app/c\t") == ["put", "key", "app/c"]


def test_keys_are_data(shell):
    for number, name in enumerate(ODD_NAMES):
        shell.completes(f"get odd/{number:02}\t\t", "get", f"odd/{number:02}{name}/{name}")
    for quote in "'\"":
        for number in 0, 1, 7:
            folder = f"odd/{number:02}{ODD_NAMES[number]}/"
            shell.completes(f"get {quote}{folder[:6]}{quote}\t", "get", folder)
            closed = f"get {quote}{folder[:6]}{quote}\x02\t\x05"  # Tab inside the quotes
            shell.completes(closed, "get", folder)
    shell.completes("get raw/\t", "get", "raw/text")


def test_a_key_is_not_offered_as_an_option(shell):
    def lists_keys():
        shell.words_after("delete \t\t")
        return "wide/" in shell.terminal.text

    wait_until("the keys are listed", lists_keys)
    assert "--yes" not in shell.terminal.text


def test_a_level_beyond_the_limit_is_not_cut_to_its_first_keys(shell):
    shell.completes("get wide/a100\t", "get", "wide/a1000")
    assert shell.words_after("get wide/\tn")[1] in ("wide/", "wide/n")  # "n" may answer a question


def test_the_options_on_the_line_select_the_cluster(shell, node, make_cluster):
    (other,) = make_cluster(1).nodes
    with other.client() as client:
        client.put(b"apple", b"")
    bus = [f"--bus={other.bus.address}", f"--node={other.name}"]
    for route in ["--endpoints", other.client_address], bus:
        options = *route, "-o", "json"
        for words in (*options, "get"), ("get", *options):
            shell.completes(f"{shlex.join(words)} ap\t", *words, "apple")


def test_global_options_may_follow_the_command(shell):
    shell.completes("role --timeout=5 rem\t", "role", "--timeout=5", "remove")
    shell.completes("get --no-pager --ra\t", "get", "--no-pager", "--raw")
    shell.completes("bug-report --no-pager ./bi\tx", "bug-report", "--no-pager", "./bin/x")


def test_completion_neither_prompts_nor_waits(shell, directory):
    assert shell.words_after("--user=alice get ap\t") == ["--user=alice", "get", "ap"]
    assert "Password" not in shell.terminal.text
    hanging = directory / "bin/raftkvctl"
    hangs = "case $* in *--depth*) echo >> calls; exec sleep 3600; esac"
    hanging.write_text(f'#!/bin/sh\n{hangs}\n{RAFTKVCTL} "$@"\n')
    hanging.chmod(0o755)
    shell.terminal.type("hash -r\n")

    def calls_of_one_tab():
        (directory / "calls").write_text("")
        assert shell.words_after("get ap\t") == ["get", "ap"]
        return len((directory / "calls").read_text())

    assert wait_until("the hanging command is called", calls_of_one_tab) == 1


def test_no_ask_password_prevents_both_prompts(node, directory):
    with closing(FakeNode("silent")) as fake:
        words = f"--endpoints={fake.address}", "--user=alice", "--no-ask-password", "get", "key"
        with Terminal(RAFTKVCTL, *words, controlling=True) as terminal:
            assert "--password-file" in terminal.wait(2)
    log, ctl = directory / "calls", Ctl(f"--bus={node.bus.address}", f"--node={node.name}")
    command = ["busctl", f"--address={node.bus.address}", "monitor", "--json=short"]
    with log.open("w") as output, start_child(command, stdout=output, stderr=subprocess.DEVNULL) as monitor:

        def is_sent_with(flags, *words):
            ctl("get", "missing", *words, status=12)
            calls = [line for line in log.read_text().splitlines() if '"interface":"org.raftkv1.' in line]
            return calls and f'"flags":{flags},' in calls[-1]

        try:
            wait_until("a call allows polkit to ask", lambda: is_sent_with(4))
            wait_until("a call does not allow it", lambda: is_sent_with(0, "--no-ask-password"))
        finally:
            monitor.kill()


@pytest.mark.parametrize(
    "line, words, passed", [("get ", "get ''", "get"), ("get --prefix=", "get --prefix =", "= --prefix")]
)
def test_bash_completes_an_empty_word_after_sudo(node, line, words, passed):
    """There, bash-completion calls the function, with other arguments than bash would."""
    script = f"""{SET_UP["bash"]}; compopt() {{ :; }}
        COMP_LINE='raftkvctl {line}' COMP_WORDS=(raftkvctl {words})
        COMP_POINT=${{#COMP_LINE}} COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
        _raftkvctl raftkvctl {passed}; echo "${{COMPREPLY[@]}}" """
    path = f"{RAFTKVCTL.parent}:{os.environ['PATH']}"
    variables = dict(PATH=path, RAFTKV_ENDPOINTS=node.client_address, **WITHOUT_LEAKS)
    offered = wait_until("Tab works", lambda: run("bash", "-c", script, variables=variables).stdout[:-1])
    assert "app/" in offered.split()
